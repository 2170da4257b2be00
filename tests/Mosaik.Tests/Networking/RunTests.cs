using Mosaik.Testing;

namespace Mosaik.Tests.Networking;

/// <summary>The graceful stop of a node without a host.</summary>
public sealed class RunTests : IDisposable
{
    private readonly SimulatedWorld _world = new();
    private readonly ListLogger _log = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_stop_request_cancels_the_work_before_the_node_leaves_gracefully() => _world.Run(async () =>
    {
        var (node, peer) = (await _world.StartAsync("shop"), await _world.StartAsync("shop"));
        using var request = new CancellationTokenSource(TimeSpan.FromMinutes(1), _world.Time);
        var wasRunning = false;
        await node.RunAsync(
            async stop =>
            {
                await Assert.ThrowsAnyAsync<OperationCanceledException>(async () => await node.Streams.Consume<int>().ReadAsync(stop));
                await _world.DelayAsync(TimeSpan.FromSeconds(1));
                wasRunning = peer.Discovery.Catalog.PeersCount == 1;
                stop.ThrowIfCancellationRequested();
            },
            request.Token);
        Assert.True(wasRunning);
        Assert.Equal(0, peer.Discovery.Catalog.PeersCount);
    });

    [Fact]
    public void Work_that_ignores_its_token_is_abandoned_with_a_warning() => _world.Run(async () =>
    {
        var node = await _world.StartAsync("shop", new NetworkOptions { LoggerFactory = _log });
        await node.RunAsync(_ => _world.DelayAsync(TimeSpan.FromDays(1)), new CancellationToken(canceled: true));
        Assert.True(node.Local.IsGracefulShutdown);
        Assert.Contains(_log.Lines, static line => line.Id == 9460);
    });

    [Fact]
    public void A_failure_of_the_work_or_of_the_node_is_thrown() => _world.Run(async () =>
    {
        var node = await _world.StartAsync("shop");
        await Assert.ThrowsAsync<OperationCanceledException>(() => node.RunAsync(static _ => throw new OperationCanceledException("a timeout of the work")));
        Assert.True(node.Local.IsGracefulShutdown);

        var failing = await _world.StartAsync("shop");
        var consumer = failing.Streams.Consume<int>();
        var run = failing.RunAsync(async stop => await consumer.ReadAsync(stop));
        failing.Local.Fail("the test", new InvalidDataException());
        await Assert.ThrowsAsync<InvalidDataException>(() => run);
    });
}
