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

    /// <summary>Starts the nodes concurrently, and waits until all are ready.</summary>
    /// <param name="nodes">The processes.</param>
    /// <param name="operation">The first operation: "datum" (a stream message), "write" (a map write) or "majority" (a quorum write).</param>
    /// <param name="maps">The number of maps that each node writes to.</param>
    public static Task StartAllAsync(IReadOnlyList<NodeProcess> nodes, string operation, int maps)
    {
        var addresses = ClusterSide.FreeAddresses(nodes.Count);
        return Task.WhenAll(nodes.Select((node, i) => node.StartAsync(new(addresses[i], string.Join(' ', addresses), maps, 0) { Variant = operation })));
    }

    public async Task<NodeReady> StartAsync(NodeStart start)
    {
        var all = start.Key.Split(' ');

        // A single node is configured like a user's first program, without a fixed identity key or port.
        _network = await Network.StartAsync("bench", all.Length == 1 ? new() { BindAddresses = [new(IPAddress.Loopback, 0)] } : new NetworkOptions
        {
            SecretKey = KeyOf(start.Address),
            BindAddresses = [IPEndPoint.Parse(start.Address)],
            Peers = [.. all.Select(static address => $"{KeyOf(address).PeerId}@{address}")],
        });
        if (start.Variant != "datum")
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

    public ValueTask DisposeAsync() => _network?.DisposeAsync() ?? ValueTask.CompletedTask;

    private static SecretKey KeyOf(string address) => SecretKey.FromText($"bench {address}");
}
