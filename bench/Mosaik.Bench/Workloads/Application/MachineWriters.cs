using Mosaik.Bench.Contracts;
using Mosaik.Collections;

namespace Mosaik.Bench.Workloads.Application;

/// <summary>A node without any settings, which keeps its database in the machine directory.</summary>
internal sealed class MachineWriters : LocalWriters
{
    private Network? _network;
    private Store _store = null!; // OpenAsync sets the field

    public override ValueTask DisposeAsync() => _network?.DisposeAsync() ?? default;

    protected override async Task OpenAsync()
    {
        _network = await Network.StartAsync("bench");
        _store = _network.Collections.Database("main", static schema => new Store(schema));
        await _store.When.Online();
    }

    protected override Task WriteAsync(Row row) => _store.Rows.SetAsync(row.Key, row).AsTask();

    private sealed class Store(DatabaseSchema schema) : Database(schema)
    {
        public Table<int, Row> Rows { get; } = schema.Table<int, Row>("rows");
    }
}
