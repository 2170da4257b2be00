using System.Text;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Primitives;

// The frozen samples contain this namespace, and the names and members of these types, so none of them can change.
namespace Mosaik.Hosting.Tests.Frozen;

internal sealed record Item(int Number, string Name, string? Note)
{
    public static Item Create(int number) => new(number, $"item ✓ {number}", number % 2 == 0 ? null : "odd");

    public override string ToString() => $"{Number} \"{Name}\" {Note ?? "null"}";
}

internal sealed record Customer(string Email, string City);

internal sealed record Order(int Customer, decimal Total);

internal sealed class Shop : Database
{
    public Shop(DatabaseSchema schema)
        : base(schema)
    {
        Customers = schema.Table<int, Customer>("customers");
        Orders = schema.Table<long, Order>("orders");
        OrderIds = schema.Sequence(Orders);
        CustomerByEmail = schema.UniqueIndex(Customers, customer => customer.Email, ignoreAsciiCase: true);
        CustomersByCity = schema.Index(Customers, customer => customer.City);
        OrdersByCustomer = schema.Index(Orders, order => order.Customer, order => order.Total);
    }

    public Table<int, Customer> Customers { get; }

    public Table<long, Order> Orders { get; }

    public TableSequence OrderIds { get; }

    public UniqueIndex<string, int, Customer> CustomerByEmail { get; }

    public TableIndex<string, int, Customer> CustomersByCity { get; }

    public TableIndex<(int, decimal), long, Order> OrdersByCustomer { get; }
}

#if !FIRST_RELEASE
/// <summary>A database at feature level 3, which an index over a member of a key activates.</summary>
internal sealed class Catalog : Database
{
    public Catalog(DatabaseSchema schema)
        : base(schema)
    {
        Tags = schema.Table<(int Article, string Tag), Item>("tags");
        ByTag = schema.Index(Tags, (key, _) => key.Tag);
    }

    public Table<(int Article, string Tag), Item> Tags { get; }

    public TableIndex<string, (int Article, string Tag), Item> ByTag { get; }
}
#endif

internal sealed class TypedMachine : IStateMachine<Item, Unit, string>, ISnapshotable<List<Item>>
{
    public List<Item> State { get; set; } = [];

    public UniqueId Signature => UniqueId.From("typed v1");

    public void Apply(Item command, in ApplyContext context) => State.Add(command);

    public string Query(Unit query) => string.Join('\n', State);
}

internal sealed class HandwrittenMachine : IStateMachine<Item, Unit, string>, ISnapshotable
{
    private List<string> _lines = [];

    public UniqueId Signature => UniqueId.From("handwritten v1");

    public IStateSync StateSync { get; } = new SnapshotSync(typeof(HandwrittenMachine));

    public void Apply(Item command, in ApplyContext context) => _lines.Add($"{command}");

    public string Query(Unit query) => string.Join('\n', _lines);

    public IEnumerable<ReadOnlyMemory<byte>> Save() => _lines.Select(static line => (ReadOnlyMemory<byte>)Encoding.UTF8.GetBytes(line));

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => _lines = [.. pieces.Select(static piece => Encoding.UTF8.GetString(piece.Span))];
}

/// <summary>A state machine without snapshots.</summary>
internal sealed class ReplayedMachine : IStateMachine<Item, Unit, string>
{
    private readonly List<Item> _items = [];

    public UniqueId Signature => UniqueId.From("replayed v1");

    public void Apply(Item command, in ApplyContext context) => _items.Add(command);

    public string Query(Unit query) => string.Join('\n', _items);
}
