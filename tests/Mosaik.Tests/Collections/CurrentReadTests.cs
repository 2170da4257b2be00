using Mosaik.Collections;
using Mosaik.Collections.Driver;
using Mosaik.Groups;
using Mosaik.Testing;

namespace Mosaik.Tests.Collections;

/// <summary><c>GetAsync</c> and <c>CatchUpAsync</c>.</summary>
public sealed class CurrentReadTests : IDisposable
{
    private readonly CollectionWorld _world = new();
    private Network[] _nodes = [];

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_read_on_any_replica_sees_every_acknowledged_write() => _world.Run(async () =>
    {
        var maps = await OpenAsync();
        var (written, stale, isDone) = (0, 0, false);

        // Other readers keep a query in flight, which a caller must not share.
        var others = maps.Select(async map =>
        {
            while (!isDone)
                await map.CatchUpAsync();
        }).ToArray();
        while (++written <= 200)
        {
            var (writer, reader) = (maps[written % 3], maps[(written + 1 + (written / 3 % 2)) % 3]);
            await writer.SetAsync("k", [written]);
            stale += reader.TryGetValue("k", out var local) && local[0] == written ? 0 : 1;
            Assert.Equal([written], (await reader.GetAsync("k")).Value!);
        }

        isDone = true;
        await Task.WhenAll(others);
        Assert.True(stale > 0, "local reads were never stale, so this test shows nothing");
    });

    [Fact]
    public void The_result_is_a_copy() => _world.Run(async () =>
    {
        var map = (await OpenAsync())[0];
        await map.SetAsync("k", [1]);
        var shared = map["k"];
        (await map.GetAsync("k")).Value!.Add(2);
        Assert.Equal([1], shared);
        Assert.Equal([1], (await map.GetAsync("k")).Value!);
        Assert.False((await map.GetAsync("other")).HasValue);
    });

    [Fact]
    public void Concurrent_calls_share_a_query_that_is_sent_after_they_began() => _world.Run(async () =>
    {
        var maps = await OpenAsync();
        var follower = maps[(LeaderOf(maps) + 1) % 3];
        var before = follower.SharedInstance.ReadBarrier.RoundCount;
        var first = Enumerable.Range(0, 128).Select(_ => follower.GetAsync("k").AsTask()).ToArray();
        await _world.DelayAsync(0.001);
        Assert.DoesNotContain(first, static read => read.IsCompleted);
        await Task.WhenAll([.. first, .. Enumerable.Range(0, 128).Select(_ => follower.GetAsync("k").AsTask())]);
        Assert.Equal(before + 2, follower.SharedInstance.ReadBarrier.RoundCount);
    });

    [Fact]
    public void Requests_share_rounds_that_start_after_they_began_and_allocate_little() => _world.Run(async () =>
    {
        var maps = await OpenAsync();
        var barrier = maps[(LeaderOf(maps) + 1) % 3].SharedInstance.ReadBarrier;
        var (profile, before) = (new ReadProfile(), barrier.RoundCount);
        profile.RecordRead(barrier, blocks: true);
        var first = Enumerable.Range(0, 32).Select(_ => RequestAsync()).ToArray();
        await _world.DelayAsync(0.001);
        var allocatedBefore = GC.GetAllocatedBytesForCurrentThread();
        var second = Enumerable.Range(0, 32).Select(_ => RequestAsync()).ToArray();
        var bytesPerRequest = (GC.GetAllocatedBytesForCurrentThread() - allocatedBefore) / second.Length;
        await Task.WhenAll([.. first, .. second]);
        Assert.Equal(before + 2, barrier.RoundCount);
        Assert.InRange(bytesPerRequest, 1, 1600);

        async Task RequestAsync()
        {
            using var scope = ReadScope.Begin();
            await scope.PrepareAsync(profile, CancellationToken.None);
            Assert.False(barrier.MustWait(scope.StartRound));
        }
    });

    [Fact]
    public void Concurrent_reads_on_a_long_path_take_little_more_than_one_round_trip() => _world.Run(async () =>
    {
        var maps = await OpenAsync();
        var latency = TimeSpan.FromMilliseconds(50);
        _world.Nodes.Transports.Links.Default = new LinkConditions { MinLatency = latency, MaxLatency = latency };
        var follower = maps[(LeaderOf(maps) + 1) % 3];
        await follower.CatchUpAsync();
        var (before, reads) = (follower.SharedInstance.ReadBarrier.RoundCount, new List<Task<double>>());
        for (var i = 0; i < 500; i++, await _world.DelayAsync(0.002))
            reads.Add(TimeReadAsync());
        Assert.InRange((await Task.WhenAll(reads)).Average(), 100, 120);
        Assert.InRange(follower.SharedInstance.ReadBarrier.RoundCount - before, 30, 45);

        async Task<double> TimeReadAsync()
        {
            var start = _world.Nodes.Now;
            await follower.CatchUpAsync();
            return (_world.Nodes.Now - start).TotalMilliseconds;
        }
    });

    [Fact]
    public void An_isolated_leader_returns_no_old_value_and_the_others_read_through_the_election() => _world.Run(async () =>
    {
        var maps = await OpenAsync();
        await _world.ReachAsync(await maps[0].SetAsync("k", [1]), maps);
        var leader = LeaderOf(maps);
        var (isolated, other) = (maps[leader], maps[(leader + 1) % 3]);
        _world.Nodes.Partition([_nodes[leader]], _nodes.Where((_, i) => i != leader));
        var early = isolated.GetAsync("k").AsTask();

        Assert.Equal([1], (await other.GetAsync("k")).Value!);
        await other.SetAsync("k", [2]);
        var error = await Assert.ThrowsAnyAsync<CollectionOfflineException>(() => isolated.GetAsync("k").AsTask());
        Assert.True(error is { IsTransient: true, IsSafeToRepeat: true });
        await Assert.ThrowsAnyAsync<CollectionOfflineException>(() => early);
        Assert.Equal([1], isolated["k"]);

        _world.Nodes.Transports.Links.Heal();
        await _world.OnlineAsync(isolated);
        Assert.Equal([2], (await isolated.GetAsync("k")).Value!);
    });

    [Fact]
    public void A_cancelled_call_does_not_affect_others_and_closing_ends_all() => _world.Run(async () =>
    {
        var node = (await _world.StartAsync(1))[0];
        var map = node.Collections.Map<string, int>("m", new() { Safety = Safety.Majority(3) });
        using var cancel = new CancellationTokenSource();
        var (cancelled, waiting) = (map.GetAsync("k", cancel.Token).AsTask(), map.GetAsync("k").AsTask());
        cancel.Cancel();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cancelled);
        await _world.DelayAsync(5);
        Assert.False(waiting.IsCompleted);
        await map.DisposeAsync();
        await Assert.ThrowsAsync<CollectionClosedException>(() => waiting);
        await Assert.ThrowsAsync<ObjectDisposedException>(() => map.GetAsync("k").AsTask());
    });

    private int LeaderOf(Map<string, List<int>>[] maps) =>
        Enumerable.Range(0, maps.Length).Single(i => maps[i].SharedInstance.Group.When.Status.Current.IsLeader);

    private async Task<Map<string, List<int>>[]> OpenAsync()
    {
        _world.Nodes.Transports.Links.Default = new LinkConditions { MinLatency = TimeSpan.FromMilliseconds(2), MaxLatency = TimeSpan.FromMilliseconds(10) };
        _nodes = await _world.StartAsync(3);
        var maps = _nodes.Select(static n => n.Collections.Map<string, List<int>>("m", new() { Safety = Safety.Majority(3) })).ToArray();
        await _world.OnlineAsync(maps);
        return maps;
    }
}
