using System.Diagnostics;
using System.Net;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Consensus;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Bench.Workloads.ColdStart;

/// <summary>
/// A node with default settings and all other nodes as its seed peers. It reports ready after its first operation, and then stays idle.
/// </summary>
internal sealed class ColdStartNode : INodeRole
{
    private Network? _network;
    private DiskFolder? _folder;

    /// <summary>Starts the nodes concurrently, and waits until all are ready.</summary>
    /// <param name="nodes">The processes.</param>
    /// <param name="operation">
    /// The first operation: "datum" (a stream message), "write" (a map write), "majority" (a quorum write), "stored" (opening maps on a
    /// disk) or "services" (a table write and a job, on a disk).
    /// </param>
    /// <param name="maps">The number of maps that each node writes to.</param>
    public static Task StartAllAsync(IReadOnlyList<NodeProcess> nodes, string operation, int maps)
    {
        var addresses = ClusterSide.FreeAddresses(nodes.Count);
        return Task.WhenAll(nodes.Select((node, i) => node.StartAsync(new(addresses[i], string.Join(' ', addresses), maps, 0) { Variant = operation })));
    }

    /// <summary>Returns the options of one of several nodes. With a data directory, every node is a voting replica.</summary>
    public static NetworkOptions CreateOptions(NodeStart start, DiskFolder? folder) => new()
    {
        SecretKey = KeyOf(start.Address),
        BindAddresses = [IPEndPoint.Parse(start.Address)],
        Peers = [.. start.Key.Split(' ').Select(static address => $"{KeyOf(address).PeerId}@{address}")],
        DataDirectory = folder?.Path,
        Replicas = folder is null ? null : start.Key.Split(' ').Length,
    };

    public async Task<NodeReady> StartAsync(NodeStart start)
    {
        var all = start.Key.Split(' ');
        _folder = start.Variant is "services" or "stored" ? new DiskFolder() : null;

        // A single node is configured like a user's first program, without a fixed identity key or port.
        _network = await Network.StartAsync("bench", all.Length == 1 ? new() { BindAddresses = [new(IPAddress.Loopback, 0)] } : CreateOptions(start, _folder));
        if (start.Variant == "services")
        {
            await Task.WhenAll(Enumerable.Range(0, start.Concurrency).Select(i => UseTableAndQueueAsync(_network, i)));
        }
        else if (start.Variant == "stored")
        {
            await Task.WhenAll(Enumerable.Range(0, start.Concurrency).Select(i => _network.Collections.Map<string, int>($"map {i}").When.Online().WaitAsync().AsTask()));
        }
        else if (start.Variant != "datum")
        {
            var options = new CollectionOptions { Safety = start.Variant == "majority" ? Safety.Majority(all.Length) : Safety.Available };
            await Task.WhenAll(Enumerable.Range(0, start.Concurrency).Select(
                i => _network.Collections.Map<string, int>($"map {i}", options).SetAsync(start.Address, i).AsTask()));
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

    private static async Task UseTableAndQueueAsync(Network network, int number)
    {
        var table = network.Collections.Table<int, int>($"table {number}");
        var queue = network.Jobs.WorkQueue<int>($"queue {number}");
        await table.When.Online();
        await table.SetAsync(number, number);
        await queue.When.Online();
        _ = queue.ProcessAsync(static (_, _) => Task.CompletedTask); // the worker stops with the node
        await queue.EnqueueAsync(number);
    }

    private static SecretKey KeyOf(string address) => SecretKey.FromText($"bench {address}");
}
