using Mosaik.Collections;

internal sealed record Order(string Item, bool IsShipped = false);

internal sealed class ShopDatabase : Database
{
    public ShopDatabase(DatabaseSchema schema) : base(schema)
    {
        Stock = schema.Table<string, int>("stock");
        Orders = schema.Table<long, Order>("orders");
        OrderIds = schema.Sequence(Orders);
    }

    public Table<string, int> Stock { get; }
    public Table<long, Order> Orders { get; }
    public TableSequence OrderIds { get; }
}
