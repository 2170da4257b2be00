using Mosaik.Collections;

namespace Mosaik.Tests.Tables;

/// <summary>A database whose releases give the table of orders different names and options. An order and its line are written together.</summary>
internal sealed class OrderShop : Database
{
    public OrderShop(DatabaseSchema schema, string name, TableOptions? options)
        : base(schema)
    {
        Orders = schema.Table<long, Order>(name, options);
        (Lines, Ids) = (schema.Table<(long, string), int>("lines"), schema.Sequence(Orders));
        ByCustomer = schema.UniqueIndex(Orders, static order => order.Customer);
    }

    public Table<long, Order> Orders { get; }

    public Table<(long Order, string Item), int> Lines { get; }

    public TableSequence Ids { get; }

    public UniqueIndex<string, long, Order> ByCustomer { get; }

    public static TableOptions MigrateFrom(string table) => new()
    {
        Migration = TableMigration.FromDatabase<long, Order, KeyValuePair<long, Order>>("main", table, static row => [new(row.Key, row.Value)]),
    };

    public ValueTask<long> PlaceAsync(string customer) => TransactAsync(t =>
    {
        var id = t.Next(Ids);
        t.Set(Orders, id, new Order(customer));
        t.Set(Lines, (id, customer), 1);
        return id;
    });

    internal sealed record Order(string Customer);
}
