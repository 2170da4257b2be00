using Mosaik.Collections;

namespace Mosaik.Simulation.Costs;

internal sealed class ShopDatabase : Database
{
    private ShopDatabase(DatabaseSchema schema)
        : base(schema)
    {
        Stock = schema.Table<int, int>("stock");
        Orders = schema.Table<int, Order>("orders");
        schema.Index(Orders, order => order.Number);
    }

    public Table<int, int> Stock { get; }

    public Table<int, Order> Orders { get; }

    public static ShopDatabase Open(Network node) => node.Collections.Database("shop", static schema => new ShopDatabase(schema));

    /// <summary>Reads a row, writes to both tables and moves an index entry.</summary>
    public void Sell(DatabaseTransaction transaction, int key)
    {
        var stock = (transaction.Find(Stock, key)?.Value ?? 0) - 1;
        transaction.Set(Stock, key, stock);
        transaction.Set(Orders, key, Order.Sample with { Number = stock });
    }
}
