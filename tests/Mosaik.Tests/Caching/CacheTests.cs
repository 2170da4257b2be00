using Mosaik.Collections;
using Mosaik.Networking;
using Mosaik.Testing;
using Mosaik.Tests.Collections;

namespace Mosaik.Tests.Caching;

/// <summary>Caches on whole nodes, under virtual time.</summary>
public sealed class CacheTests : IDisposable
{
    private readonly CollectionWorld _world = new();
    private Network[] _nodes = [];

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_single_node_serves_calls_without_delay() => _world.Run(async () =>
    {
        var node = await _world.Nodes.StartAsync();
        var start = _world.Nodes.Now;
        await using var cache = node.Collections.Cache<string, List<int>>("c");
        await cache.SetAsync("a", [1]);
        Assert.True(cache.TryGetValue("a", out var first));
        first.Add(2);
        Assert.Equal([1], (await cache.GetAsync("a")).Value);
        Assert.False((await cache.GetAsync("b")).HasValue);
        Assert.Equal([3], await cache.GetOrAddAsync("b", static (_, _) => new([3])));
        cache.Remove("a");
        Assert.Equal((1, false), (cache.Count, cache.TryGetValue("a", out _)));
        Assert.Equal(start, _world.Nodes.Now);
    });

    [Fact]
    public void Canceling_a_write_ends_only_the_wait_of_its_caller() => _world.Run(async () =>
    {
        var caches = await OpenAsync(2);
        using var cancellation = new CancellationTokenSource();
        var canceledWrite = caches[0].SetAsync("a", 1, cancellationToken: cancellation.Token).AsTask();
        cancellation.Cancel();
        await caches[0].SetAsync("b", 2);
        Assert.Equal((true, 2), (canceledWrite.IsCanceled, caches[1].Count));
    });

    [Fact]
    public void An_awaited_write_is_visible_on_all_nodes() => _world.Run(async () =>
    {
        var caches = await OpenAsync(3);
        for (var i = 0; i < 30; i++)
        {
            var start = _world.Nodes.Now;
            await caches[i % 3].SetAsync("k", i);
            Assert.All(caches, cache => Assert.Equal(i, Peek(cache, "k")));
            await caches[i / 10].RemoveAsync("k");
            Assert.All(caches, static cache => Assert.Null(Peek(cache, "k")));
            Assert.True(_world.Nodes.Now - start < TimeSpan.FromSeconds(0.2), "it has waited for a beat");
        }
    });

    [Fact]
    public void Entries_expire_on_time_on_all_nodes_with_subsecond_precision() => _world.Run(async () =>
    {
        var caches = await OpenAsync(3, new CacheOptions { Lifetime = TimeSpan.FromMilliseconds(400) });
        caches[0].Set("short", 1);
        caches[0].Set("long", 1, Timeout.InfiniteTimeSpan);
        await _world.DelayAsync(0.39);
        Assert.All(caches, static cache => Assert.Equal(1, Peek(cache, "short")));
        await _world.DelayAsync(0.06);
        Assert.All(caches, static cache => Assert.Equal((null, 1), (Peek(cache, "short"), Peek(cache, "long"))));
    });

    [Fact]
    public void Reads_on_any_node_renew_a_sliding_entry_up_to_its_absolute_expiration() => _world.Run(async () =>
    {
        var caches = await OpenAsync(3);
        caches[0].Set("read", 1, TimeSpan.FromSeconds(60), TimeSpan.FromSeconds(10));
        caches[0].Set("unread", 1, slidingLifetime: TimeSpan.FromSeconds(10));

        // The read after 2 s is not announced to other nodes, so the next reader has to ask them.
        foreach (var (pause, node) in new[] { (2, 1), (9.5, 2), (9.5, 0), (9.5, 1), (9.5, 2), (9.5, 0), (9.5, 1) })
        {
            await _world.DelayAsync(pause);
            Assert.True((await caches[node].GetAsync("read")).HasValue);
        }

        await _world.DelayAsync(1.1);
        Assert.False((await caches[1].GetAsync("read")).HasValue);
        Assert.False((await caches[1].GetAsync("unread")).HasValue);
    });

    [Fact]
    public void A_small_node_fetches_evicted_entries_from_its_peers() => _world.Run(async () =>
    {
        var large = (await OpenAsync(1))[0];
        await using var small = (await _world.JoinAsync(_nodes)).Collections.Cache<string, int>("c", new CacheOptions { MaxBytes = 4096 });
        await _world.Nodes.UntilAsync(() => large.Members.Count == 1, 10, "they have met");
        for (var i = 0; i < 200; i++)
            await large.SetAsync($"{i}", i);
        Assert.Null(Peek(small, "0"));
        for (var i = 0; i < 200; i++)
            Assert.Equal(i, await small.GetAsync($"{i}"));
        Assert.InRange(small.Bytes, 3000, 4096);
    });

    [Fact]
    public void Only_one_caller_in_the_cluster_runs_the_value_factory() => _world.Run(async () =>
    {
        var (caches, made) = (await OpenAsync(3), 0);
        var values = await Task.WhenAll(Enumerable.Range(0, 30).Select(i => caches[i % 3].GetOrAddAsync("k", async (_, _) =>
        {
            await _world.DelayAsync(5);
            return ++made;
        }).AsTask()));
        Assert.Equal(1, made);
        Assert.All(values, static value => Assert.Equal(1, value));
    });

    [Theory]
    [InlineData("dies", 3), InlineData("throws", 1), InlineData("is cancelled", 1), InlineData("hangs", 31)]
    public void Another_node_computes_the_value_when_the_first_factory_fails(string fate, double seconds) => _world.Run(async () =>
    {
        var caches = await OpenAsync(3);
        using var cancel = new CancellationTokenSource();
        var never = new TaskCompletionSource<int>();
        var first = caches[0].GetOrAddAsync("k", (_, token) => new(never.Task.WaitAsync(token)), cancellationToken: cancel.Token).AsTask();
        await _world.DelayAsync(0.5);
        var made = 0;
        var others = Task.WhenAll(caches[1..].Select(cache => cache.GetOrAddAsync("k", (_, _) => new(++made)).AsTask()));
        var beside = caches[0].GetOrAddAsync("k", (_, _) => new(++made)).AsTask();
        await _world.DelayAsync(0.5);
        Assert.Equal(0, made);

        if (fate == "dies")
            _world.Nodes.Partition(_nodes[..1], _nodes[1..]);
        else if (fate == "throws")
            never.SetException(new InvalidDataException());
        else if (fate == "is cancelled")
            cancel.Cancel();
        await others.WaitAsync(TimeSpan.FromSeconds(seconds), _world.Nodes.Time);
        Assert.InRange(made, 1, fate == "hangs" ? 2 : 1);
        if (fate == "throws")
            await Assert.ThrowsAsync<InvalidDataException>(() => beside);
        else if (fate == "is cancelled")
            Assert.Equal((1, true), (await beside, first.IsCanceled));
    });

    [Fact]
    public void A_value_that_is_removed_while_its_factory_runs_is_not_stored() => _world.Run(async () =>
    {
        var caches = await OpenAsync(2);
        var old = new TaskCompletionSource<int>();
        var making = caches[0].GetOrAddAsync("k", (_, _) => new(old.Task)).AsTask();
        await _world.DelayAsync(0.5);
        await caches[1].RemoveAsync("k");
        Assert.Equal(2, await caches[0].GetOrAddAsync("k", static (_, _) => new(2)));
        old.SetResult(1);
        Assert.Equal(1, await making);
        await _world.DelayAsync(0.5);
        Assert.All(caches, static cache => Assert.Equal(2, Peek(cache, "k")));
    });

    [Theory]
    [InlineData(true), InlineData(false)]
    public void Entries_that_nobody_reads_outlive_all_nodes(bool isKilled) => _world.Run(async () =>
    {
        var caches = await OpenAsync(3);
        for (var i = 0; i < 9000; i++)
            caches[i % 3].Set($"{i}", i);
        await _world.DelayAsync(1);
        for (var i = 0; i < 3; i++)
        {
            var others = _nodes.Where((_, other) => other != i).ToArray();
            if (isKilled)
                _world.Nodes.Partition([_nodes[i]], others);
            await _nodes[i].DisposeAsync();
            await _world.Nodes.WithinAsync(caches[(i + 1) % 3].RemoveAsync($"{i}"), isKilled ? 1.5 : 0.5);
            _nodes[i] = await _world.JoinAsync(others);
            caches[i] = _nodes[i].Collections.Cache<string, int>("c");
            Assert.Equal(100, await caches[i].GetAsync("100"));
            await _world.Nodes.WithinAsync(caches[i].WaitUntilWarmAsync(), 6);
        }

        await _world.DelayAsync(60);
        Assert.All(caches, static cache => Assert.Equal([0, 1, 2], Enumerable.Range(0, 9000).Where(i => Peek(cache, $"{i}") != i)));
    });

    [Theory]
    [InlineData(12), InlineData(90)]
    public void Both_sides_of_a_partition_stay_available_and_the_last_write_wins(double seconds) => _world.Run(async () =>
    {
        var caches = await OpenAsync(3);
        foreach (var key in new[] { "kept", "removed", "both" })
            await caches[0].SetAsync(key, 1);
        _world.Nodes.Partition(_nodes[..2], _nodes[2..]);
        await _world.Nodes.WithinAsync(caches[0].RemoveAsync("removed"), 1.5);
        await _world.Nodes.WithinAsync(caches[0].SetAsync("both", 2), 0.1); // only the first write waits for the unreachable node
        await _world.Nodes.WithinAsync(caches[2].SetAsync("both", 3), 1.5);
        await _world.DelayAsync(seconds);
        _world.Nodes.Transports.Links.Heal();
        await _world.DelayAsync(40);
        Assert.All(caches, static cache => Assert.Equal((1, null, 3), (Peek(cache, "kept"), Peek(cache, "removed"), Peek(cache, "both"))));
    });

    [Fact]
    public void An_overflow_of_the_write_log_leaves_no_stale_entry() => _world.Run(async () =>
    {
        var caches = await OpenAsync(2);
        await caches[0].SetAsync("kept", 1);
        await caches[0].SetAsync("removed", 1);
        caches[0].Remove("removed");
        for (var i = 0; i < 70_000; i++)
            caches[0].Set("busy", i);
        await _world.DelayAsync(7);
        Assert.Equal((1, null, 69_999), (Peek(caches[1], "kept"), Peek(caches[1], "removed"), Peek(caches[1], "busy")));
    });

    [Theory, Slow]
    [InlineData(300, 20_000), InlineData(8000, 2000), InlineData(8, 70_000)]
    public void A_burst_of_awaited_writes_loses_nothing(int keyLength, int count) => _world.Run(async () =>
    {
        var caches = await OpenAsync(2);
        await caches[0].SetAsync("session", 1);
        await Task.WhenAll(Enumerable.Range(0, count).Select(i => caches[0].SetAsync($"{i}".PadLeft(keyLength), i).AsTask()));
        await _world.DelayAsync(7);
        Assert.All(caches, cache => Assert.Equal((1, count + 1), (Peek(cache, "session"), cache.Count)));
    });

    [Fact]
    public void Long_keys_that_both_sides_of_a_partition_remove_cost_no_other_entry() => _world.Run(async () =>
    {
        var caches = await OpenAsync(2);
        await caches[0].SetAsync("session", 1);
        await Task.WhenAll(caches[0].SetAsync(LongKey(0), 1).AsTask(), caches[0].SetAsync(LongKey(5000), 1).AsTask());
        _world.Nodes.Partition(_nodes[..1], _nodes[1..]);
        await _world.DelayAsync(40);
        for (var i = 0; i < 2000; i++)
            caches[i % 2].Remove(LongKey(i));
        await _world.DelayAsync(1);
        _world.Nodes.Transports.Links.Heal();
        await _world.DelayAsync(40);
        Assert.All(caches, static cache => Assert.Equal((1, null, 1), (Peek(cache, "session"), Peek(cache, LongKey(0)), Peek(cache, LongKey(5000)))));

        static string LongKey(int i) => $"{i}".PadLeft(8000);
    });

    [Fact]
    public void Removals_of_absent_keys_evict_nothing() => _world.Run(async () =>
    {
        var caches = await OpenAsync(2, new CacheOptions { MaxBytes = 1 << 20 });
        for (var i = 0; i < 1000; i++)
            caches[0].Set($"{i}", i);
        await Task.WhenAll(Enumerable.Range(0, 1000).Select(i => caches[0].RemoveAsync($"{i}".PadLeft(8000)).AsTask()));
        Assert.All(caches, static cache => Assert.Equal(1000, cache.Count));
    });

    [Fact]
    public void A_prefix_or_all_is_removed_also_from_entries_that_the_caller_lacks() => _world.Run(async () =>
    {
        var large = (await OpenAsync(1))[0];
        await using var small = (await _world.JoinAsync(_nodes)).Collections.Cache<string, int>("c", new CacheOptions { MaxBytes = 4096 });
        await _world.Nodes.UntilAsync(() => large.Members.Count == 1 && small.IsWarm, 10, "they have met");
        await large.SetAsync("ä/" + new string('x', 300), 0);
        for (var i = 0; i < 100; i++)
            await large.SetAsync($"{(i % 2 == 0 ? "ä" : "b")}/{i}", i);

        await small.RemoveByPrefixAsync("ä/");
        Assert.Equal(Enumerable.Range(0, 50).Select(static i => (2 * i) + 1), large.GetLocalEntries().Select(static e => e.Value).Order());
        Assert.All(small.GetLocalEntries(), static entry => Assert.Equal($"b/{entry.Value}", entry.Key));
        Assert.Equal(1, await small.GetAsync("b/1"));

        await small.ClearAsync();
        await small.SetAsync("ä/new", 1);
        Assert.All([large, small], static cache => Assert.Equal("ä/new", Assert.Single(cache.GetLocalEntries()).Key));
        await Assert.ThrowsAnyAsync<ArgumentException>(() => small.RemoveByPrefixAsync("").AsTask());
    });

    [Fact, Slow]
    public void Large_values_on_a_slow_link_neither_delay_small_writes_nor_look_like_a_failure() => _world.Run(async () =>
    {
        _nodes = await _world.StartAsync(3);
        var caches = Array.ConvertAll(_nodes, static node => node.Collections.Cache<string, byte[]>("c"));
        await _world.Nodes.UntilAsync(() => caches.All(static cache => cache.IsWarm && cache.Members.Count == 2), 10, "all have met");
        _world.Nodes.Transports.Links.Default = new LinkConditions { Bandwidth = 2_500_000 };
        var value = Enumerable.Range(0, 10_000_000).Select(static i => (byte)(i % 251)).ToArray();
        var large = Task.WhenAll(Enumerable.Range(0, 2).Select(i => caches[0].SetAsync($"report {i}", value).AsTask()));
        await caches[0].SetAsync("cart", [0]);
        var early = caches[2].GetAsync("report 1").AsTask();
        for (byte i = 1; !large.IsCompleted; i++)
        {
            await _world.Nodes.WithinAsync(caches[0].SetAsync("cart", [i]), 0.5);
            Assert.True(caches[1].TryGetValue("cart", out var cart) && cart[0] == i, "a member has the old value");
        }

        Assert.All(caches, cache => Assert.True(cache.TryGetValue("report 1", out var report) && report.AsSpan().SequenceEqual(value)));
        Assert.True((await early).HasValue);

        await using var joining = (await _world.JoinAsync(_nodes)).Collections.Cache<string, byte[]>("c");
        await _world.Nodes.WithinAsync(joining.WaitUntilWarmAsync(), 30);
        Assert.Equal(3, joining.Count);
    });

    [Fact]
    public void A_write_behind_a_backlog_waits_for_a_member_that_makes_progress() => _world.Run(async () =>
    {
        var caches = await OpenAsync(2);
        await caches[0].SetAsync("cart", 1);
        _world.Nodes.Transports.Links.Default = new LinkConditions { Bandwidth = 500_000 };
        for (var i = 0; i < 3000; i++)
            caches[0].Set($"{i}".PadLeft(1000), i);
        await caches[0].SetAsync("cart", 2);
        Assert.Equal(2, Peek(caches[1], "cart"));
    });

    [Fact, Slow]
    public void The_cost_of_a_write_grows_linearly_with_the_nodes()
    {
        var costs = new[] { 3, 12, 30 }.Select(CostPerPeer).ToArray();
        TestContext.Current.TestOutputHelper?.WriteLine($"Messages and bytes per write and peer with 3, 12 and 30 nodes: {string.Join(", ", costs)}");
        Assert.All(costs, static cost => Assert.InRange(cost.Messages, 1.9, 2.3)); // the write and its acknowledgement
        Assert.All(costs, cost => Assert.InRange(cost.Bytes, 100, 1.25 * costs[0].Bytes));

        static (double Messages, double Bytes) CostPerPeer(int count)
        {
            const int Writes = 300;
            using var test = new CacheTests();
            (double, double) cost = default;
            test._world.Run(async () =>
            {
                var (caches, transports) = (await test.OpenAsync(count), test._world.Nodes.Transports);
                await test._world.DelayAsync(5);
                var (start, before) = (test._world.Nodes.Now, (transports.SentMessages, transports.SentBytes));
                for (var i = 0; i < Writes; i++)
                    await caches[i % count].SetAsync($"{i}".PadLeft(100), i);

                // The idle traffic of an equally long time is subtracted.
                var duration = Math.Ceiling((test._world.Nodes.Now - start).TotalSeconds);
                await test._world.DelayAsync(duration - (test._world.Nodes.Now - start).TotalSeconds);
                var after = (transports.SentMessages, transports.SentBytes);
                await test._world.DelayAsync(duration);
                var (messages, bytes) = (transports.SentMessages - after.SentMessages, transports.SentBytes - after.SentBytes);
                TestContext.Current.TestOutputHelper?.WriteLine($"{count} idle nodes: {messages / duration} messages/s, {bytes / duration} bytes/s");
                cost = (
                    (after.SentMessages - before.SentMessages - messages) / (Writes * (count - 1.0)),
                    (after.SentBytes - before.SentBytes - bytes) / (Writes * (count - 1.0)));
            });
            return cost;
        }
    }

    [Fact]
    public void A_new_node_copies_the_entries_over_one_connection() => _world.Run(async () =>
    {
        var caches = await OpenAsync(6);
        await Task.WhenAll(Enumerable.Range(0, 1000).Select(i => caches[0].SetAsync($"{i}".PadLeft(2000), i).AsTask()));
        await _world.DelayAsync(40); // a broadcast replays its latest messages to a new listener
        var before = _world.Nodes.Transports.SentBytes;
        await using var joining = (await _world.JoinAsync(_nodes)).Collections.Cache<string, int>("c");
        await _world.Nodes.WithinAsync(joining.WaitUntilWarmAsync(), 10);
        Assert.Equal(1000, joining.Count);
        Assert.InRange(_world.Nodes.Transports.SentBytes - before, 2_000_000, 3_000_000);
    });

    [Fact]
    public void A_job_that_removes_an_entry_and_exits_immediately_is_not_lost() => _world.Run(async () =>
    {
        var caches = await OpenAsync(2);
        await caches[0].SetAsync("k", 1);
        var job = await _world.JoinAsync(_nodes);
        job.Collections.Cache<string, int>("c").Remove("k");
        await job.DisposeAsync();
        await _world.DelayAsync(1);
        Assert.All(caches, static cache => Assert.Null(Peek(cache, "k")));
    });

    [Fact]
    public void Handles_share_a_cache_and_the_last_one_sends_what_was_written() => _world.Run(async () =>
    {
        var caches = await OpenAsync(2);
        var second = _nodes[0].Collections.Cache<string, int>("c");
        await caches[0].DisposeAsync();
        Assert.Throws<ObjectDisposedException>(() => caches[0].Set("k", 1));
        second.Set("k", 1);
        var leaving = second.DisposeAsync();
        await using var again = _nodes[0].Collections.Cache<string, int>("c");
        await leaving;
        await _world.DelayAsync(3);
        Assert.Equal((1, 1), (Peek(caches[1], "k"), Peek(again, "k")));
    });

    [Fact]
    public void Pending_calls_fail_when_the_node_stops() => _world.Run(async () =>
    {
        var caches = await OpenAsync(2, new CacheOptions { ResponseTimeout = TimeSpan.FromHours(1) });
        _world.Nodes.Partition(_nodes[..1], _nodes[1..]);
        Task[] calls = [caches[0].SetAsync("k", 1).AsTask(), caches[0].GetAsync("other").AsTask()];
        await _nodes[0].DisposeAsync();
        foreach (var call in calls)
            await Assert.ThrowsAsync<CollectionClosedException>(() => call);
        Assert.Throws<CollectionClosedException>(() => caches[0].Remove("k"));
        Assert.Null(Peek(caches[0], "k"));
    });

    [Fact]
    public void Mistakes_are_named() => _world.Run(async () =>
    {
        var collections = (await _world.Nodes.StartAsync()).Collections;
        Assert.Equal("MaxBytes", Assert.Throws<MosaikConfigurationException>(() => collections.Cache<int, int>("c", new() { MaxBytes = 1 })).Property);
        Assert.Equal("TKey", Assert.Throws<MosaikConfigurationException>(() => collections.Cache<double, int>("c")).Property);
        await using var cache = collections.Cache<string, string>("c", new() { MaxBytes = 4096 });
        Assert.Throws<ArgumentNullException>("key", () => cache.Set(null!, "")); // deliberately invalid
        Assert.Throws<ArgumentOutOfRangeException>("lifetime", () => cache.Set("k", "", TimeSpan.Zero));
        var error = Assert.Throws<CollectionEncodingException<string>>(() => cache.Set("k", new string('x', 1024)));
        Assert.Contains("MaxBytes", error.Message, StringComparison.Ordinal);
        Assert.False((await cache.GetAsync(new string('x', 20_000))).HasValue);
    });

    private static int? Peek(Cache<string, int> cache, string key) => cache.TryGetValue(key, out var value) ? value : null;

    private async Task<Cache<string, int>[]> OpenAsync(int count, CacheOptions? options = null)
    {
        _nodes = await _world.StartAsync(count);
        var caches = Array.ConvertAll(_nodes, node => node.Collections.Cache<string, int>("c", options));
        await _world.Nodes.UntilAsync(() => caches.All(cache => cache.IsWarm && cache.Members.Count == count - 1), 10, "all have met");
        return caches;
    }
}
