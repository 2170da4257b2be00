using Mosaik.Functions;
using Mosaik.Groups;

namespace Mosaik.Simulation.Costs;

/// <summary>Lets two waves of clients with new identities leave or crash, and checks that only bounded tables remember the second wave.</summary>
/// <remarks>Those tables hold thousands of peers, so the size of the whole heap could not tell them from a leak within hours.</remarks>
internal sealed class DepartedClients(MeteredCluster cluster)
{
    private const int ClientsPerWave = 200, ToleratedBytesPerClient = 2;

    // A node probes a missing peer for an hour, and remembers its outage for ten more minutes.
    private static readonly TimeSpan Rest = TimeSpan.FromMinutes(80);

    private static readonly FunctionDefinition<int, int> Double = new("double");

    /// <summary>The owners that may grow. tests/README.md states their bounds.</summary>
    private static readonly string[] BoundedOwners =
    [
        "DialBudget._peerLimits", "SessionTable._sessions", "SessionEntry.Reply", "ListenerCore._disconnectedSenders", "SignatureBudget._neighborBuckets",
        "QuicEndpointCore._usedTokens", "QuicEndpointCore._usedTokenOrder", "QuicEndpointCore._storedTokens", "QuicEndpointCore._storedTokenOrder",
        "LogSegment._block", "LogSegment._endOffsets", "BlockPool._freeBlocks",
        "FrameBuffer._pool", "SimulatedLinks._queueStates", "HeadOnlyFile._head", // .NET's shared pool, and the simulator's network and disks
    ];

    public static int Run()
    {
        using var cluster = new MeteredCluster { HealthReporters = 1 };
        return cluster.Run(new NetworkOptions(), new DepartedClients(cluster).RunAsync);
    }

    private async Task<int> RunAsync()
    {
        foreach (var node in cluster.Nodes)
        {
            _ = node.Collections.Cache<long, string>("pages");
            _ = ListenAsync(node);
            _ = node.Functions.Serve(Double, static (number, _) => number * 2);
            _ = node.Jobs.WorkQueue<string>("mail").ProcessAsync(static (_, _) => Task.CompletedTask);
        }

        // The second wave is slower, so that pools and tables do not grow for a higher peak.
        var earlier = await RunWaveAsync(TimeSpan.FromSeconds(2));
        var later = await RunWaveAsync(TimeSpan.FromSeconds(4));
        var growth = later
            .Select(row => (Owner: row.Key, Bytes: (row.Value - earlier.GetValueOrDefault(row.Key)) / (ClientsPerWave * cluster.Nodes.Count)))
            .Where(static row => row.Bytes > ToleratedBytesPerClient).OrderByDescending(static row => row.Bytes).ToList();
        Console.WriteLine("Bytes that a node keeps for each departed client");
        foreach (var (owner, bytes) in growth)
            Console.WriteLine($"{(BoundedOwners.Contains(owner) ? "ok" : "FAIL"),-6}{owner,-48}{bytes,8}");
        var failed = growth.TrueForAll(static row => BoundedOwners.Contains(row.Owner)) ? 0 : 1;
        Console.WriteLine($"{1 - failed} passed, {failed} failed");
        return failed;
    }

    // An unread listener would retain a gap for each crashed client, up to the capacity of its buffer.
    private static async Task ListenAsync(Network node)
    {
        await foreach (var message in node.Streams.Broadcast<long>("news"))
            _ = message;
    }

    private async Task<Dictionary<string, long>> RunWaveAsync(TimeSpan interval)
    {
        for (var clients = 0; clients < ClientsPerWave; clients += 2)
            await Task.WhenAll(VisitAsync(crashes: false), VisitAsync(crashes: true), cluster.DelayAsync(interval));
        await cluster.DelayAsync(Rest);
        HeapCensus.ClearRealTimeCaches();
        return HeapCensus.Take(cluster.Nodes);
    }

    private async Task VisitAsync(bool crashes)
    {
        await using var client = await cluster.StartClientAsync();
        _ = client.Collections.Cache<long, string>("pages");
        _ = client.Streams.Broadcast<long>("news");
        await client.Jobs.WorkQueue<string>("mail", new() { Role = GroupRole.Client }).EnqueueAsync("hello");
        await client.Functions.Caller(Double).CallAsync(21);
        if (crashes)
            client.Abort();
    }
}
