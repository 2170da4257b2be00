using Mosaik.Testing;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Groups.Bootstrap;

/// <summary>The first start of more replicas than two bootstraps would need, after one replica has died.</summary>
public sealed class DeadReplicaTests : IDisposable
{
    private readonly SimulatedWorld _world = new();
    private readonly ListLogger _log = new();

    public void Dispose() => _world.Dispose();

    [Fact, Slow]
    public void A_dead_replica_delays_the_first_write_by_a_minute() => _world.Run(async () =>
    {
        var survivor = await StartAsync();
        var dead = await StartAsync();
        await _world.DelayAsync(TimeSpan.FromSeconds(2));
        _world.Crash(dead);
        var crashedAt = _world.Time.GetUtcNow();
        await _world.DelayAsync(TimeSpan.FromSeconds(10));
        for (var i = 0; i < 5; i++)
            await StartAsync();

        // One call suffices, because its timeout does not run during the wait.
        await survivor.Collections.Map<int, int>("map").SetAsync(1, 1);
        Assert.InRange((_world.Time.GetUtcNow() - crashedAt).TotalSeconds, 58, 66);
        Assert.Contains(_log.Lines, static line => line.Id == 4351);
    });

    private async Task<Network> StartAsync()
    {
        var node = await _world.StartAsync("shop", new() { Replicas = 3, LoggerFactory = _log });
        node.Collections.Map<int, int>("map");
        return node;
    }
}
