using System.Diagnostics;
using System.Net;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Consensus;
using Mosaik.Collections;
using Mosaik.Groups;

namespace Mosaik.Bench.Workloads.ColdStart;

/// <summary>
/// A node with all other nodes as its seed peers. It reports ready after its first operation, and then stays idle.
/// </summary>
internal sealed class ColdStartNode : INodeRole
{
    private Network? _network;
    private DiskFolder? _folder;

    /// <summary>Starts the nodes concurrently, and waits until all are ready.</summary>
    /// <param name="nodes">The processes.</param>
    /// <param name="operation">
    /// The first operation: "datum" (a stream message), "write" (a map write), "majority" (a quorum write) or "services" (a write to
    /// each of 20 tables and a job in each of three queues, on a disk).
    /// </param>
    public static Task StartAllAsync(IReadOnlyList<NodeProcess> nodes, string operation)
    {
        var addresses = ClusterSide.FreeAddresses(nodes.Count);
        return Task.WhenAll(nodes.Select((node, i) => node.StartAsync(new(addresses[i], string.Join(' ', addresses), 0, 0) { Variant = operation })));
    }

    public async Task<NodeReady> StartAsync(NodeStart start)
    {
        var all = start.Key.Split(' ');
        _folder = start.Variant == "services" ? new DiskFolder() : null;

        // A single node is configured like a user's first program, without a fixed identity key or port.
        var nodeOptions = all.Length == 1 ? new() { BindAddresses = [new(IPAddress.Loopback, 0)] } : NodeOptions.Create(start, _folder?.Path);
        _network = await Network.StartAsync("bench", _folder is null ? OpenNode.Configure(nodeOptions) : nodeOptions);
        if (start.Variant == "services")
        {
            var database = _network.Collections.Database("main", static schema => new TwentyTables(schema));
            await Task.WhenAll(Enumerable.Range(0, 3).Select(i => UseQueueAsync(_network, i)));
            await database.When.Online();
            await Task.WhenAll(database.Tables.Select(static table => table.SetAsync(0, 0).AsTask()));
        }
        else if (start.Variant != "datum")
        {
            var options = new CollectionOptions { Safety = start.Variant == "majority" ? Safety.Majority(all.Length) : Safety.Available };
            await _network.Collections.Map<string, int>("map", options).SetAsync(start.Address, 0);
        }
        else if (start.Address == all[0])
        {
            var producer = _network.Streams.Produce<string>("words");
            await producer.When.Subscribed();
            await producer.WriteAsync("hello");
        }
        else
        {
            await _network.Streams.Consume<string>("words").ReadAsync();
        }

        return new NodeReady(start.Address, "");
    }

    public async Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        var (meter, start) = (new ResourceMeter(), Stopwatch.GetTimestamp());
        await Task.Delay(TimeSpan.FromSeconds(measure.WindowSeconds));
        return new MeasureResult(1, Stopwatch.GetElapsedTime(start).TotalSeconds, meter.Stop(), null);
    }

    public async ValueTask DisposeAsync()
    {
        if (_network is not null)
            await _network.DisposeAsync();
        _folder?.Dispose();
    }

    private static async Task UseQueueAsync(Network network, int number)
    {
        var queue = network.Jobs.WorkQueue<int>($"queue {number}");
        await queue.When.Online();
        _ = queue.ProcessAsync(static (_, _) => Task.CompletedTask); // the worker stops with the node
        await queue.EnqueueAsync(number);
    }

    private sealed class TwentyTables(DatabaseSchema schema) : Database(schema)
    {
        public Table<int, int>[] Tables { get; } = [.. Enumerable.Range(0, 20).Select(i => schema.Table<int, int>($"t{i}"))];
    }
}
