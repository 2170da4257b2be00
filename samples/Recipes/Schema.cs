using Mosaik;
using Mosaik.Collections;
using Mosaik.Testing;

namespace Recipes;

internal sealed record CustomerV1(string City);

internal sealed record CustomerV2(IReadOnlyList<string> Cities);

/// <summary>How three consecutive releases open the customers, to change one city into a list of cities.</summary>
internal static class Schema
{
    public static Table<int, CustomerV1> Release1(Network node) => node.Collections.Table<int, CustomerV1>("customers");

    // The new table has a new name. The copy starts when the last replica of release 1 has stopped, so it misses no write.
    public static Table<int, CustomerV2> Release2(Network node) => node.Collections.Table<int, CustomerV2>("customers-2", new CollectionOptions
    {
        Migration = TableMigration.From<int, CustomerV1, KeyValuePair<int, CustomerV2>>(
            "customers", row => [new(row.Key, new CustomerV2([row.Value.City]))]),
    });

    // When you no longer need a rollback, remove the migration and the old type.
    public static Table<int, CustomerV2> Release3(Network node) => node.Collections.Table<int, CustomerV2>("customers-2");
}

internal static class SchemaDemo
{
    public static async Task RunAsync(SimulatedWorld world)
    {
        var cluster = await new Cluster<CollectionReader>(world, Schema.Release1).StartAsync();
        string[] cities = ["Oslo", "Lima", "Pune"];
        cluster.Release = Schema.Release2;
        foreach (var (id, city) in cities.Index())
        {
            await ((Table<int, CustomerV1>)cluster[0]).SetAsync(id, new CustomerV1(city));
            await cluster.CrashOldestAsync();
        }

        await CheckAsync("Release 2 has every row, including the rows that release 1 wrote during the update.");
        cluster.Release = Schema.Release3;
        for (var crash = 0; crash < 3; crash++)
            await cluster.CrashOldestAsync();
        await CheckAsync("Release 3 has the same rows without the migration.");

        async Task CheckAsync(string claim)
        {
            var customers = (Table<int, CustomerV2>)cluster[2];
            await customers.When.Online();
            await customers.CatchUpAsync();
            Check.That(customers.Select(row => row.Value.Cities.Single()).SequenceEqual(cities, StringComparer.Ordinal), claim);
        }
    }
}
