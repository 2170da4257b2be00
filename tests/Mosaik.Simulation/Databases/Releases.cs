using Mosaik.Collections;
using Mosaik.Primitives;

namespace Mosaik.Simulation.Databases;

/// <summary>The first release of the service in <see cref="DatabaseNodesWorld"/>.</summary>
internal class OldRelease(DatabaseSchema schema) : Database(schema)
{
    public Table<int, Customer> Customers { get; } = schema.Table<int, Customer>("customers");

    public Table<int, int> Debits { get; } = schema.Table<int, int>("debits");

    public Table<int, int> Credits { get; } = schema.Table<int, int>("credits");

    /// <summary>Moves one unit between two hot rows of different tables, and returns the number of transfers.</summary>
    public int Transfer(DatabaseTransaction transaction)
    {
        var count = (transaction.Find(Credits, 0)?.Value ?? 0) + 1;
        transaction.Set(Credits, 0, count);
        transaction.Set(Debits, 0, (transaction.Find(Debits, 0)?.Value ?? 0) - 1);
        return count;
    }
}

/// <summary>Adds a unique index, and a table with a sequence.</summary>
internal sealed class NewRelease : OldRelease
{
    public NewRelease(DatabaseSchema schema)
        : base(schema)
    {
        CustomerByEmail = schema.UniqueIndex(Customers, customer => customer.Email, ignoreAsciiCase: true);
        Orders = schema.Table<long, int>("orders");
        OrderIds = schema.Sequence(Orders);
    }

    public UniqueIndex<string, int, Customer> CustomerByEmail { get; }

    public Table<long, int> Orders { get; }

    public TableSequence OrderIds { get; }
}

/// <summary>Moves a standalone table into the database. Each converted row fills a batch of the copy.</summary>
internal sealed class MovingRelease(DatabaseSchema schema) : OldRelease(schema)
{
    private static readonly byte[] Photo = new byte[525_000];

    public Table<int, byte[]> Photos { get; } = schema.Table<int, byte[]>("photos", new()
    {
        Format = DatumFormat.Postcard,
        Migration = TableMigration.From<int, int, KeyValuePair<int, byte[]>>("photos", static row => [new(row.Key, Photo)]),
    });
}

internal sealed record Customer(string Email, string Note = "");
