using Mosaik.Primitives;
using Mosaik.Streams;

namespace Mosaik.Tests.Streams;

/// <summary>Many streams between two nodes: each has a connection, and all are dialled at once.</summary>
public sealed class ManyStreamsTests : IDisposable
{
    private const int Count = 50;

    private readonly StreamWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void All_streams_connect_on_the_first_attempt() => _world.Run(async () =>
    {
        var (host, node) = (await _world.StartAsync(), await _world.StartAsync());
        Produce(host);
        await _world.SyncAsync(host, node);
        var consumers = Consume(node);
        await _world.UntilAsync(() => consumers.All(c => c.IsOnline), 0.2, "all are online"); // before the first retry
    });

    [Theory]
    [InlineData(35), InlineData(41), InlineData(45), InlineData(52), InlineData(60)]
    public void All_streams_reconnect_within_seconds_after_their_host_restarts(double seconds) => _world.Run(async () =>
    {
        var key = SecretKey.FromText("the host");
        var (host, node) = (await _world.StartAsync(key: key), await _world.StartAsync());
        Produce(host);
        await _world.SyncAsync(host, node);
        var consumers = Consume(node);
        await _world.UntilAsync(() => consumers.All(c => c.IsOnline), 1, "all are online");
        _world.Transports.Crash(StreamWorld.HostOf(host));
        await _world.DelayAsync(seconds);
        Assert.DoesNotContain(consumers, c => c.IsOnline);
        host = await _world.StartAsync(key: key);
        Produce(host);
        await host.SyncWithAsync(node.Local.Address); // the restarted host initiates contact
        await _world.UntilAsync(() => consumers.All(c => c.IsOnline), 5, "all are online again");
    });

    private static void Produce(Network host)
    {
        for (var i = 0; i < Count; i++)
            host.Streams.Produce(new ProducerOptions<int> { StreamId = $"stream {i}" });
    }

    private static Consumer<int>[] Consume(Network node) =>
        [.. Enumerable.Range(0, Count).Select(i => node.Streams.Consume(new ConsumerOptions<int> { StreamId = $"stream {i}" }))];
}
