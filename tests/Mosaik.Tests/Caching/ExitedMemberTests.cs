using Mosaik.Collections;
using Mosaik.Testing;

namespace Mosaik.Tests.Caching;

/// <summary>Tests how a cache reacts to the failure detector, in virtual time.</summary>
public sealed class ExitedMemberTests : IDisposable
{
    private readonly SimulatedWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData(true, 0, 1), InlineData(false, 9, 11)]
    public void A_write_waits_for_a_silent_member_but_not_for_an_exited_member(bool isKilled, double minSeconds, double maxSeconds) => _world.Run(async () =>
    {
        Network[] nodes = [await _world.StartAsync("shop"), await _world.StartAsync("shop")];
        var options = new CacheOptions { ResponseTimeout = TimeSpan.FromSeconds(10) };
        var caches = Array.ConvertAll(nodes, node => node.Collections.Cache<string, int>("prices", options));
        await _world.DelayAsync(TimeSpan.FromSeconds(10));
        Assert.Single(caches[0].Members);
        if (isKilled)
            _world.Kill(nodes[1]);
        else
            _world.Crash(nodes[1]);

        var start = _world.Time.GetTimestamp();
        await caches[0].SetAsync("a", 1);
        Assert.InRange(_world.Time.GetElapsedTime(start).TotalSeconds, minSeconds, maxSeconds);
    });
}
