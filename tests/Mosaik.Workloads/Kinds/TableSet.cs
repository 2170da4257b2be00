using Mosaik.Collections;
using Mosaik.Primitives;

namespace Mosaik.Workloads.Kinds;

public sealed record Order(string State, int Customer);

public sealed record User(string Email);

/// <summary>The tables that the steps of a transaction use.</summary>
internal sealed class TableSet
{
    public TableSet(DatabaseSchema schema, string name)
    {
        var indexable = new TableOptions { Format = DatumFormat.Json() };
        Counters = schema.Table<int, long>($"{name}-counters");
        Notes = schema.Table<long, long>($"{name}-notes");
        Lines = schema.Table<(long, int), int>($"{name}-lines");
        Orders = schema.Table<long, Order>($"{name}-orders", indexable);
        Users = schema.Table<long, User>($"{name}-users", indexable);
        ByState = schema.Index(Orders, order => order.State);
        ByCustomer = schema.Index(Orders, order => order.Customer);
        ByEmail = schema.UniqueIndex(Users, user => user.Email);
        UserIds = schema.Sequence(Users);
    }

    public Table<int, long> Counters { get; }

    public Table<long, long> Notes { get; }

    public Table<(long, int), int> Lines { get; }

    public Table<long, Order> Orders { get; }

    public Table<long, User> Users { get; }

    public TableIndex<string, long, Order> ByState { get; }

    public TableIndex<int, long, Order> ByCustomer { get; }

    public UniqueIndex<string, long, User> ByEmail { get; }

    public TableSequence UserIds { get; }

    /// <summary>Returns an id that differs from all keys of a load, and from the ids of other calls and other traffic.</summary>
    public static long IdOf(int position, int number) => 1_000_000 + (3L * number) + position;

    public string Describe(DatabaseSnapshot snapshot) =>
        $"counters {snapshot.Of(Counters).Sum(static row => (row.Key + 1) * row.Value)}, notes {snapshot.Of(Notes).Count}, lines {snapshot.Of(Lines).Count}, "
        + $"orders {snapshot.Of(Orders).Count}, open {snapshot.Matching(ByState, "open").Count}, users {snapshot.Of(Users).Count}";
}
