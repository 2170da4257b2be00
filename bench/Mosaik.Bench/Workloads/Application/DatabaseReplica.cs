using System.Runtime.CompilerServices;
using System.Text.Json.Serialization;
using Mosaik.Bench.Contracts;
using Mosaik.Collections;
using Mosaik.Primitives;

namespace Mosaik.Bench.Workloads.Application;

/// <summary>An application process that keeps its data in a database, with a data directory and default settings.</summary>
internal sealed partial class DatabaseReplica : ApplicationReplica
{
    private readonly DiskFolder _folder = new();
    private Network? _network;
    private Shop _shop = null!; // StartAsync sets the field

    public override async Task<NodeReady> StartAsync(NodeStart start)
    {
        _network = await Network.StartAsync("bench", NodeOptions.Create(start, _folder.Path));
        var options = new CollectionOptions { Format = RuntimeFeature.IsDynamicCodeSupported ? null : DatumFormat.Json(ShopJson.Default) };
        _shop = _network.Collections.Database("main", static schema => new Shop(schema), options);
        await _shop.When.Online();
        return new NodeReady(start.Address, "");
    }

    public override async ValueTask DisposeAsync()
    {
        if (_network is not null)
            await _network.DisposeAsync();
        _folder.Dispose();
    }

    protected override Task WriteAsync(int table, Row row) => _shop.Tables[table].SetAsync(row.Key, row).AsTask();

    protected override async Task<Row?> ReadAsync(int key) => (await _shop.Tables[0].GetAsync(key))?.Value;

    protected override Task IncrementAsync() => _shop.TransactAsync(transaction => Add(transaction, _shop.Counters, 0, 1)).AsTask();

    protected override Task PlaceAsync(Guid id, Order order) => _shop.TransactAsync(transaction =>
    {
        Add(transaction, _shop.Customers, order.Customer, 1);
        Add(transaction, _shop.Stock, order.Item, -1);
        transaction.Set(_shop.Orders, id, order);
    }).AsTask();

    private static void Add(DatabaseTransaction transaction, Table<int, long> table, int key, long amount) =>
        transaction.Set(table, key, transaction.TryGetValue(table, key, out var count) ? count + amount : amount);

    private sealed class Shop : Database
    {
        public Shop(DatabaseSchema schema)
            : base(schema)
        {
            Tables = [.. Enumerable.Range(0, TableCount).Select(i => schema.Table<int, Row>($"t{i}"))];
            Counters = schema.Table<int, long>("counters");
            Customers = schema.Table<int, long>("customers");
            Stock = schema.Table<int, long>("stock");
            Orders = schema.Table<Guid, Order>("orders");
            schema.UniqueIndex(Orders, order => order.Reference);
            schema.Index(Orders, order => order.Customer, order => order.PlacedAt);
        }

        public Table<int, Row>[] Tables { get; }

        public Table<int, long> Counters { get; }

        public Table<int, long> Customers { get; }

        public Table<int, long> Stock { get; }

        public Table<Guid, Order> Orders { get; }
    }

    [JsonSerializable(typeof(Row))]
    [JsonSerializable(typeof(Order))]
    [JsonSerializable(typeof(long))]
    private sealed partial class ShopJson : JsonSerializerContext;
}
