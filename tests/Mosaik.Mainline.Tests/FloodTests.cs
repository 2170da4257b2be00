using System.Net;
using Mosaik.Mainline.Protocol;
using Mosaik.Testing;

namespace Mosaik.Mainline.Tests;

/// <summary>Runs the tests serially, because they measure the memory of the process.</summary>
[CollectionDefinition(nameof(FloodTests), DisableParallelization = true)]
public sealed class FloodCollection;

/// <summary>Measures the memory that a server retains after queries from many sources.</summary>
[Collection(nameof(FloodTests))]
public sealed class FloodTests
{
    private const int Queries = 300_000;

    /// <summary>The allowed growth in bytes, far less than one object per query.</summary>
    private const long MaxRetainedBytes = 4_000_000;

    [Fact, Slow]
    public void A_flood_of_queries_retains_almost_no_memory()
    {
        var random = new SimulationRandom(1);
        var server = new DhtCore(new DhtSettings { IsServer = true }, random, default);
        var now = TimeSpan.Zero;
        var answers = 0;
        Flood(1_000); // warms up the tables and the JIT
        var before = GC.GetTotalMemory(forceFullCollection: true);
        Flood(Queries);
        var after = GC.GetTotalMemory(forceFullCollection: true);
        Assert.InRange(answers, Queries, 2 * Queries); // every query is answered, and a few senders are also pinged
        Assert.InRange(after - before, long.MinValue, MaxRetainedBytes);
        GC.KeepAlive(server);

        void Flood(int count)
        {
            for (var i = 0; i < count; i++)
            {
                // Random source address, node id and target.
                var bytes = new byte[44];
                random.Fill(bytes);
                var body = new BencodeValue.Dictionary().Set("id", bytes.AsMemory(0, 20)).Set("target", bytes.AsMemory(20, 20));
                var query = new KrpcMessage { TransactionId = bytes.AsMemory(0, 2), Method = (i % 3) switch { 0 => "find_node", 1 => "get", _ => "ping" }, Body = body };
                server.Receive(query.Write(), new IPEndPoint(new IPAddress(bytes.AsSpan(40)), 1 + (i % 60_000)), now += TimeSpan.FromMicroseconds(100));
                if (server.NextTimeout <= now)
                    server.HandleTimeout(now);
                answers += server.Outgoing.Count;
                server.Outgoing.Clear();
            }
        }
    }
}
