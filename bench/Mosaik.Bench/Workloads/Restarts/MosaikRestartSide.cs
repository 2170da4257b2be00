using System.Diagnostics;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Consensus;

namespace Mosaik.Bench.Workloads.Restarts;

/// <summary>Three processes of <see cref="OrdersReplica"/>. The last one loses its data, so the others keep the log that their writes have left.</summary>
internal sealed class MosaikRestartSide : RestartSide
{
    private const int RowsPerRequest = 100_000;

    private readonly NodeProcess?[] _nodes = new NodeProcess?[3];
    private DiskFolder[] _folders = [];
    private string[] _addresses = [];

    public override string Name => "mosaik";

    public override async Task CloseAsync()
    {
        await StopAsync(0, 1, 2);
        Array.ForEach(_folders, static folder => folder.Dispose());
        (_folders, RowCount) = ([], 0);
    }

    protected override async Task GrowAsync(int rowCount)
    {
        if (_folders.Length == 0)
            (_folders, _addresses) = ([new(), new(), new()], [.. ClusterSide.FreeAddresses(3)]);
        await StartAsync(0, 1, 2);
        await StopAsync(2); // two replicas fill the table faster
        for (; RowCount < rowCount; RowCount += RowsPerRequest)
            await SendAsync(0, $"insert,{RowCount},{RowsPerRequest}");
    }

    protected override async Task<TimeSpan> UpdateAndRestartAsync(string kind)
    {
        int[] restarted = kind switch { "restart" => [1], "empty" => [2], _ => [0, 1, 2] };
        if (kind != "empty")
            await StartAsync(2);
        await SendAsync(0, $"update,{RowCount},{UpdateCount}");
        if (kind == "killed")
        {
            Array.ForEach(_nodes, static node => node?.Kill());
            await Task.WhenAll(_nodes.Select(static node => node?.Process.WaitForExitAsync() ?? Task.CompletedTask));
        }

        await StopAsync(restarted);
        if (kind == "empty")
        {
            _folders[2].Dispose();
            _folders[2] = new();
        }

        var startedAt = Stopwatch.GetTimestamp();
        await StartAsync(restarted);
        var elapsed = Stopwatch.GetElapsedTime(startedAt);
        var counts = await Task.WhenAll(restarted.Select(replica => SendAsync(replica, "count,0,0")));
        return Array.TrueForAll(counts, count => count.Operations == RowCount) ? elapsed : throw new InvalidOperationException("A ready replica lacks rows.");
    }

    private Task<MeasureResult> SendAsync(int replica, string request) =>
        _nodes[replica]!.MeasureAsync(new MeasureRequest(0, 1, 0) { Variant = request }); // the replica is running

    private Task<NodeReady[]> StartAsync(params int[] replicas) => Task.WhenAll(replicas.Where(replica => _nodes[replica] is null).Select(replica =>
        (_nodes[replica] = NodeProcess.Launch(OrdersReplica.Role, core: null))
        .StartAsync(new NodeStart(_addresses[replica], string.Join(' ', _addresses), 0, 0) { Variant = _folders[replica].Path })));

    private async Task StopAsync(params int[] replicas)
    {
        foreach (var replica in replicas)
        {
            if (Interlocked.Exchange(ref _nodes[replica], null) is { } node)
                await node.DisposeAsync();
        }
    }
}
