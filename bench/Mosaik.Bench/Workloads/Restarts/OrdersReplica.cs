using System.Globalization;
using Mosaik.Bench.Contracts;
using Mosaik.Collections;

namespace Mosaik.Bench.Workloads.Restarts;

/// <summary>A replica of benchmark P6, with default settings. <see cref="NodeStart.Variant"/> carries its data directory.</summary>
internal sealed class OrdersReplica : INodeRole
{
    public const string Role = "orders-replica";

    private const int RowsPerTransaction = 10_000;

    private static readonly TimeSpan ProbeInterval = TimeSpan.FromMilliseconds(50);

    private Network? _network;
    private Shop _shop = null!; // StartAsync sets the field

    public async Task<NodeReady> StartAsync(NodeStart start)
    {
        _network = await Network.StartAsync("bench", NodeOptions.CreateWithDirectory(start, start.Variant));
        _shop = _network.Collections.Database("main", static schema => new Shop(schema));
        while (!_network.CheckReadiness().IsReady)
            await Task.Delay(ProbeInterval);
        return new NodeReady(start.Address, "");
    }

    /// <summary>Executes "insert,FIRST,COUNT", "update,ROWS,COUNT" or "count,0,0", and returns the number of rows.</summary>
    public async Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        var parts = measure.Variant.Split(',');
        var ids = Enumerable.Range(int.Parse(parts[1], CultureInfo.InvariantCulture), int.Parse(parts[2], CultureInfo.InvariantCulture));
        var rowCount = _shop.Orders.Count;
        var transactions = (parts[0] == "update" ? ids.Select(_ => Random.Shared.Next(rowCount)) : ids).Chunk(RowsPerTransaction);

        // A second transaction is encoded while the first one is applied.
        await Parallel.ForEachAsync(transactions, new ParallelOptions { MaxDegreeOfParallelism = 2 }, async (chunk, cancellation) => await _shop.TransactAsync(
            transaction => Array.ForEach(chunk, id => transaction.Set(_shop.Orders, id, CreateOrder(id))), cancellationToken: cancellation));
        return MeasureResult.Empty with { Operations = _shop.Orders.Count };
    }

    public ValueTask DisposeAsync() => _network?.DisposeAsync() ?? default;

    private static Order CreateOrder(int id) => new(
        $"R-{(uint)id * 2654435761u:X8}", Random.Shared.Next(RestartSide.CustomerCount), DateTimeOffset.UtcNow, Random.Shared.Next(100_000) / 100m, "paid",
        $"{id % 997} Example Street, {(id % 89_999) + 10_000} Sampletown");

    private sealed record Order(string Reference, int Customer, DateTimeOffset PlacedAt, decimal Total, string Status, string ShippingAddress);

    private sealed class Shop : Database
    {
        public Shop(DatabaseSchema schema)
            : base(schema)
        {
            Orders = schema.Table<long, Order>("orders");
            schema.UniqueIndex(Orders, order => order.Reference);
            schema.Index(Orders, order => order.Customer, order => order.PlacedAt);
        }

        public Table<long, Order> Orders { get; }
    }
}
