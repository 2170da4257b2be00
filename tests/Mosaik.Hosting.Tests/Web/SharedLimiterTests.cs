using System.Threading.RateLimiting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using Mosaik.AspNetCore;
using Mosaik.AspNetCore.RateLimits;
using Mosaik.AspNetCore.RateLimits.Protocol;
using Mosaik.Groups;
using Mosaik.Testing;

namespace Mosaik.Hosting.Tests.Web;

/// <summary>A shared rate limiter under leader failures and network partitions, and with a queue.</summary>
public sealed class SharedLimiterTests : IDisposable
{
    private static readonly FixedWindowRateLimiterOptions TenAMinute = new() { PermitLimit = 10, Window = TimeSpan.FromMinutes(1) };

    private readonly SimulatedWorld _world = new();
    private readonly CapturedLog _log = new();

    public void Dispose()
    {
        _world.Dispose();
        _log.Dispose();
    }

    [Fact]
    public void A_hundred_times_the_limit_still_gets_the_limit() => _world.Run(async () =>
    {
        var servers = await StartAsync();
        for (var window = 0; window < 3; window++)
        {
            var leases = await Task.WhenAll(Enumerable.Range(0, 1000).Select(i => servers[i % 3].Limiter.AcquireAsync().AsTask()));
            Assert.Equal(10, leases.Count(static lease => lease.IsAcquired));
            await _world.DelayAsync(TimeSpan.FromSeconds(61));
        }
    });

    [Fact]
    public void Servers_count_locally_without_a_leader_and_jointly_again_after_an_election() => _world.Run(async () =>
    {
        var servers = await StartAsync();
        var leader = servers.Single(static server => server.Group.IsLeader);
        var (one, other) = (servers.First(s => s != leader), servers.Last(s => s != leader));
        Assert.Equal((4, 2), (await CountAdmittedAsync(one, 4), await CountAdmittedAsync(other, 2)));

        _world.Crash(leader.Node);
        var start = _world.Time.GetTimestamp();
        var alone = await Task.WhenAll(CountAdmittedAsync(one, 20), CountAdmittedAsync(other, 20));
        Assert.Equal([6, 4], alone);
        Assert.InRange(_world.Time.GetElapsedTime(start).TotalSeconds, 0, 0.5);
        Assert.Contains(_log.Warnings, static line => line.Contains("enforcing rate limits locally", StringComparison.Ordinal));
        Assert.Null(one.Limiter.IdleDuration); // it must be kept, because only it has the local count

        await _world.DelayAsync(TimeSpan.FromSeconds(61));
        Assert.NotNull(one.Limiter.IdleDuration);
        Assert.Equal(10, (await Task.WhenAll(CountAdmittedAsync(one, 20), CountAdmittedAsync(other, 20))).Sum());
    });

    [Fact]
    public void A_leader_that_comes_in_time_is_waited_for() => _world.Run(async () =>
    {
        var servers = await StartAsync(answerTimeout: 10);
        var leader = servers.Single(static server => server.Group.IsLeader);
        var (one, other) = (servers.First(s => s != leader), servers.Last(s => s != leader));
        Assert.Equal(4, await CountAdmittedAsync(one, 4));
        _world.Crash(leader.Node);
        await Task.WhenAny(one.Group.When.Offline().WaitAsync().AsTask(), other.Group.When.Offline().WaitAsync().AsTask());
        var orphan = one.Group.IsOnline ? other : one;
        Assert.False(orphan.Group.IsOnline);
        Assert.Equal((6, 0), (await CountAdmittedAsync(orphan, 20), await CountAdmittedAsync(orphan == one ? other : one, 20)));
        Assert.Empty(_log.Warnings);
    });

    [Theory, InlineData(true), InlineData(false)]
    public void A_request_that_was_canceled_or_timed_out_consumes_no_permits_later(bool cancels) => _world.Run(async () =>
    {
        var servers = await StartAsync(answerTimeout: cancels ? 10 : 0.2);
        var (orphan, other) = (servers.First(static s => !s.Group.IsLeader), servers.Single(static s => s.Group.IsLeader));
        _world.Isolate(orphan.Node);
        await orphan.Group.When.Offline();
        using var stop = new CancellationTokenSource(TimeSpan.FromSeconds(cancels ? 0.1 : 60), _world.Time);
        Assert.Equal(cancels, (await Task.WhenAny(orphan.Limiter.AcquireAsync(4, stop.Token).AsTask())).IsCanceled);
        _world.Heal();
        await _world.DelayAsync(TimeSpan.FromSeconds(20));
        Assert.True(orphan.Group.IsOnline);
        Assert.Equal(10, await CountAdmittedAsync(other, 20));
    });

    [Fact]
    public void Each_side_of_a_partition_grants_the_full_limit_until_it_heals() => _world.Run(async () =>
    {
        var servers = await StartAsync();
        _world.Isolate(servers[2].Node);
        await _world.DelayAsync(TimeSpan.FromSeconds(15));
        Assert.Equal((10, 0, 10), (await CountAdmittedAsync(servers[0], 20), await CountAdmittedAsync(servers[1], 20), await CountAdmittedAsync(servers[2], 20)));
        _world.Heal();
        await _world.DelayAsync(TimeSpan.FromSeconds(61));
        Assert.Equal(10, (await Task.WhenAll(servers.Select(static server => CountAdmittedAsync(server, 20)))).Sum());
    });

    [Fact]
    public void A_flood_that_is_refused_does_not_reach_the_group() => _world.Run(async () =>
    {
        var server = (await StartAsync())[1];
        Assert.Equal(10, await CountAdmittedAsync(server, 10));
        var before = server.Group.Committed;
        Assert.Equal(0, await CountAdmittedAsync(server, 1000));
        Assert.Equal(before, server.Group.Committed);
        var statistics = server.Limiter.GetStatistics()!;
        Assert.Equal((0, 10, 1000), (statistics.CurrentAvailablePermits, statistics.TotalSuccessfulLeases, statistics.TotalFailedLeases));
    });

    [Fact]
    public async Task The_queue_is_served_in_order_and_has_its_limit()
    {
        var time = new FakeTimeProvider();
        using var host = Hosts.Build(services => services.AddSingleton<TimeProvider>(time).AddMosaik("shop", Hosts.FastShutdown)
            .AddRateLimits(configure: static options => options with { Safety = Safety.Majority(2) })); // no leader, so only this clock counts
        var limits = host.Services.GetRequiredService<MosaikRateLimits>();
        for (var vain = limits.CreateFixedWindowLimiter("", TenAMinute).AcquireAsync().AsTask(); await Task.WhenAny(vain, Task.Delay(10)) != vain;)
            time.Advance(TimeSpan.FromSeconds(1));
        var limiter = limits.CreateTokenBucketLimiter(
            "\ud800", new() { TokenLimit = 1, TokensPerPeriod = 1, ReplenishmentPeriod = TimeSpan.FromSeconds(1), QueueLimit = 3 });
        Assert.False(limiter.AttemptAcquire().IsAcquired);
        Assert.True((await limiter.AcquireAsync()).IsAcquired);
        using var cancel = new CancellationTokenSource();
        var (first, second, third) = (limiter.AcquireAsync().AsTask(), limiter.AcquireAsync(1, cancel.Token).AsTask(), limiter.AcquireAsync().AsTask());
        Assert.True((await limiter.AcquireAsync()).TryGetMetadata(MetadataName.RetryAfter, out var wait));
        Assert.Equal(TimeSpan.FromSeconds(1), wait);

        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => second);
        time.Advance(TimeSpan.FromSeconds(1));
        Assert.True((await first.WaitAsync(BusyMachine.Timeout)).IsAcquired);
        await limiter.DisposeAsync();
        Assert.False((await third.WaitAsync(BusyMachine.Timeout)).IsAcquired);

        // One permit is there, but it is kept for the first in the queue, who needs two.
        await using var two = limits.CreateTokenBucketLimiter(
            "two", new() { TokenLimit = 2, TokensPerPeriod = 1, ReplenishmentPeriod = TimeSpan.FromSeconds(1), QueueLimit = 2 });
        Assert.True((await two.AcquireAsync()).IsAcquired);
        var large = two.AcquireAsync(2).AsTask();
        Assert.Equal((false, false), ((await two.AcquireAsync()).IsAcquired, large.IsCompleted));
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(() => two.AcquireAsync(3).AsTask());

        var error = Assert.Throws<ArgumentException>(() => limits.CreateSlidingWindowLimiter("", new() { PermitLimit = 1, Window = TimeSpan.FromSeconds(1) }));
        Assert.Contains("SegmentsPerWindow is 0", error.Message);
    }

    private static async Task<int> CountAdmittedAsync(Server server, int requests) =>
        (await Task.WhenAll(Enumerable.Range(0, requests).Select(_ => server.Limiter.AcquireAsync().AsTask()))).Count(static lease => lease.IsAcquired);

    private async Task<List<Server>> StartAsync(double answerTimeout = 0.5)
    {
        List<Server> servers = [];
        while (servers.Count < 3)
        {
            var node = await _world.StartAsync("shop");
            var group = node.Groups.Join(GroupKey.FromSecret("limits"), static () => new BucketTable(), new GroupOptions { AgreesOnTime = true });
            var batcher = new PermitBatcher(group, TimeSpan.FromSeconds(answerTimeout), _world.Time, _log);
            batcher.Start(group);
            var limits = new MosaikRateLimits(batcher);
            servers.Add(new Server(node, group, limits.CreateFixedWindowLimiter("ann", TenAMinute)));
        }

        await _world.DelayAsync(TimeSpan.FromSeconds(15));
        return servers;
    }

    private sealed record Server(Network Node, Group<Take, Unit, int, Decision> Group, RateLimiter Limiter);
}
