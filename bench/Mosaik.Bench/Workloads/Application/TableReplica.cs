using Mosaik.Bench.Contracts;
using Mosaik.Bench.Workloads.ColdStart;
using Mosaik.Collections;

namespace Mosaik.Bench.Workloads.Application;

/// <summary>An application process that keeps its data in tables, with a data directory and default settings.</summary>
internal sealed class TableReplica : ApplicationReplica
{
    private readonly DiskFolder _folder = new();
    private Network? _network;
    private Table<int, Row>[] _tables = [];
    private Table<int, long> _counters = null!; // StartAsync sets the field

    protected override bool IsLeader => _tables[0].SharedInstance.Group.IsLeader;

    public override async Task<NodeReady> StartAsync(NodeStart start)
    {
        var network = _network = await Network.StartAsync("bench", ColdStartNode.CreateOptions(start, _folder));
        _tables = [.. Enumerable.Range(0, TableCount).Select(i => network.Collections.Table<int, Row>($"t{i}"))];
        _counters = network.Collections.Table<int, long>("counters");
        foreach (var group in _tables.Select(static table => table.SharedInstance.Group).Append(_counters.SharedInstance.Group))
            await group.When.RosterComplete();
        return new NodeReady(start.Address, "");
    }

    public override async ValueTask DisposeAsync()
    {
        if (_network is not null)
            await _network.DisposeAsync();
        _folder.Dispose();
    }

    protected override Task WriteAsync(int table, Row row) => _tables[table].SetAsync(row.Key, row).AsTask();

    protected override async Task<Row?> ReadAsync(int key) => (await _tables[0].GetAsync(key))?.Value;

    protected override Task IncrementAsync() =>
        _counters.TransactAsync(static transaction => transaction.Set(0, transaction.TryGetValue(0, out var count) ? count + 1 : 1)).AsTask();
}
