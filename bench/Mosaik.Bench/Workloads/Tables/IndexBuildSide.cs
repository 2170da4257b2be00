using System.Diagnostics;
using Mosaik.Bench.Contracts;
using Mosaik.Collections;

namespace Mosaik.Bench.Workloads.Tables;

/// <summary>Benchmark T5: a new schema adds a unique index on random text to a million rows, while the old schema keeps writing.</summary>
internal sealed class IndexBuildSide : IWorkloadSide
{
    private const int Rows = 1_000_000;

    public string Name => "mosaik";

    public bool IsEncrypted => false;

    public ValueTask StartAsync(RunPlan plan) => default;

    public async ValueTask<Sample> RunAsync(RunPlan plan)
    {
        using var folder = new DiskFolder();
        await using var network = await Network.StartAsync("bench", new NetworkOptions { DataDirectory = folder.Path });
        var old = network.Collections.Database("main", static schema => new Shop(schema, hasIndex: false));
        await old.When.Online();
        foreach (var ids in Enumerable.Range(0, Rows).Chunk(2000))
            await old.Customers.TransactAsync(transaction => Array.ForEach(ids, id => transaction.Set(id, CreateCustomer())));
        await old.Customers.SetAsync(0, CreateCustomer());
        GC.Collect(); // a service has stored its rows long before it adds an index

        var (meter, latencies, watch) = (new ResourceMeter(), new Latencies(), Stopwatch.StartNew());
        var build = Task.Run(async () => await network.Collections.Database("main", static schema => new Shop(schema, hasIndex: true)).When.Online());
        var slowestWithoutGc = 0.0;
        while (!build.IsCompleted)
        {
            var (start, paused) = (Stopwatch.GetTimestamp(), GC.GetTotalPauseDuration());
            await old.Customers.SetAsync(Random.Shared.Next(Rows), CreateCustomer());
            latencies.Record(start);
            slowestWithoutGc = Math.Max(slowestWithoutGc, (Stopwatch.GetElapsedTime(start) - (GC.GetTotalPauseDuration() - paused)).TotalMilliseconds);
            await Task.Delay(1);
        }

        await build;
        return new Sample(watch.Elapsed.TotalSeconds, "s", IsHigherBetter: false, Rows, watch.Elapsed.TotalSeconds)
        {
            Resources = meter.Stop(),
            Latency = latencies.Summary(),
            Details = new Dictionary<string, double>(StringComparer.Ordinal) { ["slowestWriteWithoutGcMs"] = slowestWithoutGc },
        };
    }

    public ValueTask StopAsync() => default;

    private static Customer CreateCustomer() => new("A customer's name", $"{Random.Shared.NextInt64():x}@example.com", DateTime.UtcNow);

    private sealed record Customer(string Name, string Email, DateTime Since);

    private sealed class Shop : Database
    {
        public Shop(DatabaseSchema schema, bool hasIndex)
            : base(schema)
        {
            Customers = schema.Table<int, Customer>("customers");
            if (hasIndex)
                schema.UniqueIndex(Customers, customer => customer.Email);
        }

        public Table<int, Customer> Customers { get; }
    }
}
