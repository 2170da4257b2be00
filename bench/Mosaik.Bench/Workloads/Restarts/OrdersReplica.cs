using System.Diagnostics;
using System.Globalization;
using Mosaik.Bench.Contracts;
using Mosaik.Collections;

namespace Mosaik.Bench.Workloads.Restarts;

/// <summary>A replica of benchmark P6.</summary>
internal sealed class OrdersReplica : INodeRole
{
    public const string Role = "orders-replica";

    private const int RowsPerTransaction = 10_000;

    private static readonly TimeSpan ProbeInterval = TimeSpan.FromMilliseconds(50), ServingTime = TimeSpan.FromSeconds(10);

    // A final snapshot may take half of this time, which is about as long as in a .NET host with its default timeout.
    private static readonly TimeSpan ShutdownTimeout = TimeSpan.FromSeconds(50);

    private Network? _network;
    private Shop _shop = null!; // StartAsync sets the field

    public async Task<NodeReady> StartAsync(NodeStart start)
    {
        _network = await Network.StartAsync("bench", NodeOptions.Create(start, start.DataDirectory) with { ShutdownTimeout = ShutdownTimeout });
        _shop = _network.Collections.Database("main", static schema => new Shop(schema));
        while (!_network.CheckReadiness().IsReady)
            await Task.Delay(ProbeInterval);
        return new NodeReady(start.Address, "");
    }

    /// <summary>Executes "insert,FIRST,COUNT", "save", "serve", "sync", "count" or "stop". All but the last return the number of local rows.</summary>
    public async Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        IReadOnlyDictionary<string, double>? details = null;
        switch (measure.Variant.Split(','))
        {
            case ["insert", var first, var count]:
                await InsertAsync(int.Parse(first, CultureInfo.InvariantCulture), int.Parse(count, CultureInfo.InvariantCulture));
                break;
            case ["save"]:
                await SaveAsync();
                break;
            case ["sync"]:
                await _shop.GetSnapshotAsync();
                break;
            case ["serve"]:
                details = await ServeAsync();
                break;
            case ["stop"]:
                await DisposeAsync();
                return MeasureResult.Empty;
        }

        return MeasureResult.Empty with { Operations = _shop.Orders.Count, Details = details };
    }

    public ValueTask DisposeAsync() => _network?.DisposeAsync() ?? default;

    // A second transaction is encoded while the first one is applied.
    private Task InsertAsync(int first, int count) => Parallel.ForEachAsync(
        Enumerable.Range(first, count).Chunk(RowsPerTransaction), new ParallelOptions { MaxDegreeOfParallelism = 2 },
        async (ids, cancellation) => await _shop.TransactAsync(
            transaction => Array.ForEach(ids, id => transaction.Set(_shop.Orders, id, CreateOrder(id))), cancellationToken: cancellation));

    /// <summary>Saves a snapshot of all rows, as <c>mosaik group compact</c> does.</summary>
    private async Task SaveAsync()
    {
        await _shop.GetSnapshotAsync(); // waits for the rows that another replica has inserted
        if (await _network!.Groups.Drivers.Single().RepairAsync(_network.Local.Id) is { } failure) // StartAsync has set the field
            throw new InvalidOperationException(failure);
    }

    /// <summary>Runs one reader and one writer on random rows. The reader alternates between the primary key and the unique index.</summary>
    private async Task<Dictionary<string, double>> ServeAsync()
    {
        var (startedAt, rowCount) = (Stopwatch.GetTimestamp(), _shop.Orders.Count);
        var tails = await Task.WhenAll(Task.Run(() => CallAsync(ReadAsync)), Task.Run(() => CallAsync(async id => await _shop.Orders.SetAsync(id, CreateOrder(id)))));
        return new(StringComparer.Ordinal) { ["readP99Ms"] = tails[0], ["writeP99Ms"] = tails[1] };

        async Task ReadAsync(int id)
        {
            var row = id % 2 == 0 ? await _shop.Orders.GetAsync(id) : await _shop.ByReference.GetAsync(GetReference(id));
            if (row?.Key != id || row.Value.Reference != GetReference(id))
                throw new InvalidOperationException($"The restarted replica does not find order {id}.");
        }

        async Task<double> CallAsync(Func<int, Task> call)
        {
            var latencies = new Latencies();
            while (Stopwatch.GetElapsedTime(startedAt) < ServingTime)
            {
                var calledAt = Stopwatch.GetTimestamp();
                await call(Random.Shared.Next(rowCount));
                latencies.Record(calledAt);
            }

            return latencies.Summary().P99 / 1000;
        }
    }

    private static string GetReference(int id) => $"R-{(uint)id * 2654435761u:X8}";

    private static Order CreateOrder(int id) => new(
        GetReference(id), Random.Shared.Next(RestartSide.CustomerCount), DateTimeOffset.UtcNow, Random.Shared.Next(100_000) / 100m, "paid",
        $"{id % 997} Example Street, {(id % 89_999) + 10_000} Sampletown");

    private sealed record Order(string Reference, int Customer, DateTimeOffset PlacedAt, decimal Total, string Status, string ShippingAddress);

    private sealed class Shop : Database
    {
        public Shop(DatabaseSchema schema)
            : base(schema)
        {
            Orders = schema.Table<long, Order>("orders");
            ByReference = schema.UniqueIndex(Orders, order => order.Reference);
            schema.Index(Orders, order => order.Customer, order => order.PlacedAt);
        }

        public Table<long, Order> Orders { get; }

        public UniqueIndex<string, long, Order> ByReference { get; }
    }
}
