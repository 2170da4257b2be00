using Mosaik.Collections;
using Mosaik.Testing;

namespace Mosaik.Tests.Collections;

/// <summary>A joining member fetches a snapshot that needs many requests.</summary>
public sealed class LateMemberTests : IDisposable
{
    private readonly CollectionWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData(1), InlineData(3)]
    public void Requests_are_pipelined_on_a_high_latency_link(int sources) => _world.Run(async () =>
    {
        const int Items = 5000;
        var options = new CollectionOptions { Sync = new SnapshotSyncOptions { FetchBatchSize = 10 } };
        var nodes = await _world.StartAsync(sources);
        await using var writer = Bag.Write("Map", nodes[0], options);
        var readers = nodes.Skip(1).Select(n => Bag.Read("Map", n, options)).ToArray();
        await _world.OnlineAsync([writer.Reader, .. readers.Select(r => r.Reader)]);
        await _world.ReachAsync(await writer.AddMany(Enumerable.Range(0, Items).Select(i => (ulong)i)), [.. readers.Select(r => r.Reader)]);
        var node = await _world.JoinAsync(nodes);

        var latency = TimeSpan.FromMilliseconds(50);
        _world.Nodes.Transports.Links.Default = new LinkConditions { MinLatency = latency, MaxLatency = latency };
        var start = _world.Nodes.Now;
        await using var late = Bag.Read("Map", node, options);
        await _world.OnlineAsync(late.Reader);
        Assert.Equal(writer.Content(), late.Content());

        // Two of the 500 requests at a time would take 25 s.
        Assert.InRange((_world.Nodes.Now - start).TotalSeconds, 0, 5);
    });

    [Theory]
    [InlineData(1, 600, 5000), InlineData(3, 600, 5000), InlineData(1, 10, 300_000), InlineData(3, 10, 300_000)]
    public void The_transfer_completes_on_a_slow_link(int sources, int items, int length) => _world.Run(async () =>
    {
        const int Bandwidth = 100_000;
        var nodes = await _world.StartAsync(sources);
        await using var writer = nodes[0].Collections.Vec<string>("v");
        var readers = nodes.Skip(1).Select(n => n.Collections.VecReader<string>("v")).ToArray();
        await _world.OnlineAsync([writer, .. readers]);
        await _world.ReachAsync(await writer.PushBackManyAsync(Enumerable.Range(0, items).Select(i => new string((char)('a' + (i % 26)), length))), readers);
        var node = await _world.JoinAsync(nodes);

        _world.Nodes.Transports.Links.Default = new LinkConditions { Bandwidth = Bandwidth };
        var sent = _world.Nodes.Transports.SentBytes;
        await using var late = node.Collections.VecReader<string>("v");
        await _world.OnlineAsync(late);
        Assert.Equal(writer, late);
        Assert.InRange(_world.Nodes.Transports.SentBytes - sent, 0, sources * items * length * 3L / 2); // each source has its own link
    });

    [Fact]
    public void The_fetch_batch_size_can_be_unlimited() => _world.Run(async () =>
    {
        var options = new CollectionOptions { Sync = new SnapshotSyncOptions { FetchBatchSize = int.MaxValue, ChunkSoftLimitBytes = 1000 } };
        var nodes = await _world.StartAsync(2);
        await using var writer = Bag.Write("Vec", nodes[0], options);
        await _world.OnlineAsync(writer.Reader);
        await writer.AddMany(Enumerable.Range(0, 5000).Select(i => (ulong)i));
        await using var late = Bag.Read("Vec", nodes[1], options);
        await _world.OnlineAsync(late.Reader);
        Assert.Equal(writer.Content(), late.Content());
    });
}
