using Mosaik.Collections;

namespace Mosaik.Ui.Shop;

internal sealed class Accounts : Database
{
    public Accounts(DatabaseSchema schema)
        : base(schema)
    {
        Customers = schema.Table<int, Customer>("customers");
        Credits = schema.Table<int, decimal>("credits");
        schema.UniqueIndex(Customers, customer => customer.Email);
        schema.Index(Customers, customer => customer.City);
    }

    public Table<int, Customer> Customers { get; }

    public Table<int, decimal> Credits { get; }

    internal sealed record Customer(string Email, string City);
}
