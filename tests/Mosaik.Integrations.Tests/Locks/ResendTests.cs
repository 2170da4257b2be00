using Medallion.Threading;
using Mosaik.DistributedLock;
using Mosaik.Testing;

namespace Mosaik.Integrations.Tests.Locks;

public sealed class ResendTests : IDisposable
{
    private readonly SimulatedWorld _world = new(seed: 1);

    public void Dispose() => _world.Dispose();

    [Fact]
    public void An_acquisition_that_has_failed_is_left_out_when_its_batch_is_resent() => _world.Run(async () =>
    {
        List<Network> nodes = [];
        while (nodes.Count < 3)
            nodes.Add(await _world.StartAsync("shop", new NetworkOptions { Replicas = 3 }));
        var locks = nodes.ConvertAll(static node => new MosaikLockProvider(node));
        await _world.DelayAsync(TimeSpan.FromSeconds(15));
        var leader = locks.FindIndex(static provider => provider.When.IsLeader().IsMet);
        var follower = locks[(leader + 1) % 3];
        _world.Isolate(nodes[leader]);
        using var stop = new CancellationTokenSource(TimeSpan.FromMilliseconds(100), _world.Time);
        var before = follower.AcquireLockAsync("a").AsTask();
        var failed = follower.AcquireLockAsync("b", cancellationToken: stop.Token).AsTask();
        var after = follower.AcquireLockAsync("c").AsTask();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => failed);

        // The grants of one batch have consecutive fencing tokens.
        Assert.Equal(((MosaikLockHandle)await before).FencingToken + 1, ((MosaikLockHandle)await after).FencingToken);
    });
}
