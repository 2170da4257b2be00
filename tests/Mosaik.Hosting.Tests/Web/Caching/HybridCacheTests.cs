using System.Buffers;
using System.Collections.Concurrent;
using System.ComponentModel;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Collections;

namespace Mosaik.Hosting.Tests.Web.Caching;

/// <summary><see cref="HybridCache"/> on one server and on three.</summary>
public sealed partial class HybridCacheTests
{
    [Theory, InlineData(false), InlineData(true)]
    public async Task A_change_on_one_server_invalidates_only_the_affected_entries_on_all_servers(bool hasSecondLevel)
    {
        await using var farm = await StartAsync(hasSecondLevel);
        var caches = farm.All<HybridCache>();
        foreach (var cache in caches)
        {
            foreach (var key in new[] { "removed", "tagged", "set", "kept" })
            {
                // Wait for each write to the L2 cache, because this test is not about racing writes.
                await ReadAsync(cache, key, "old");
                await BusyMachine.UntilAsync(async () => !hasSecondLevel || await farm.Service<IDistributedCache>(0).GetAsync(key) is not null);
            }
        }

        await caches[0].RemoveAsync("removed");
        await caches[1].RemoveByTagAsync("of tagged");
        await caches[2].SetAsync("set", "given");

        foreach (var cache in caches)
        {
            Assert.Equal("new", await ReadAsync(cache, "removed", "new"));
            Assert.Equal("new", await ReadAsync(cache, "tagged", "new"));
            Assert.Equal("given", await ReadAsync(cache, "set", "new"));
            Assert.Equal("old", await ReadAsync(cache, "kept", "new"));
        }

        await caches[0].RemoveByTagAsync("*");
        Assert.Equal("new", await ReadAsync(caches[1], "kept", "new"));
    }

    [Theory, InlineData(false, false), InlineData(true, false), InlineData(false, true)]
    public async Task A_value_that_was_read_before_its_removal_is_not_stored_after_it(bool byTag, bool hasSecondLevel)
    {
        await using var farm = await StartAsync(hasSecondLevel);
        var (caches, began, read) = (farm.All<HybridCache>(), new TaskCompletionSource(), new TaskCompletionSource<string>());
        var slow = caches[0].GetOrCreateAsync(
            "k",
            _ =>
            {
                began.SetResult();
                return new ValueTask<string>(read.Task);
            },
            tags: ["of k"]).AsTask();
        await began.Task;
        await (byTag ? caches[1].RemoveByTagAsync("of k") : caches[1].RemoveAsync("k"));
        var late = ReadAsync(caches[0], "k", "new");
        read.SetResult("old");

        Assert.Equal(("old", "new"), (await slow, await late));
        foreach (var cache in caches)
            Assert.Equal("new", await ReadAsync(cache, "k", "new"));
    }

    [Theory, InlineData(null), InlineData("a key")]
    public async Task An_L2_write_that_a_removal_has_overtaken_is_undone(string? serviceKey)
    {
        var level = new HeldCache { Holds = static (key, _) => key == "k" };
        using var host = Hosts.Build(s => s.AddKeyedSingleton<IDistributedCache>(serviceKey, level).AddMosaik("shop", Hosts.FastShutdown)
            .Services.AddHybridCache(options => options.DistributedCacheServiceKey = serviceKey).AddMosaik());
        await host.StartAsync();
        var cache = host.Services.GetRequiredService<HybridCache>();
        await ReadAsync(cache, "k", "old");
        await level.HasBegun.Task.WaitAsync(BusyMachine.Timeout);
        await cache.RemoveAsync("k");
        level.Release.SetResult();
        await level.HasWritten.Task.WaitAsync(BusyMachine.Timeout);
        await BusyMachine.UntilAsync(() => level.Get("k") is null);
        Assert.Equal("new", await ReadAsync(cache, "k", "new"));
        await Hosts.StopAsync(host);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task No_server_reads_a_late_write_after_the_removal_has_completed(bool isSet)
    {
        var level = new HeldCache { Holds = static (key, _) => key == "k" };
        await using var farm = await StartAsync(level);
        var late = isSet ? farm.Service<HybridCache>(1).SetAsync("k", "old").AsTask() : ReadAsync(farm.Service<HybridCache>(1), "k", "old");
        await level.HasBegun.Task.WaitAsync(BusyMachine.Timeout);
        await farm.Service<HybridCache>(0).RemoveAsync("k");

        // The writer cannot undo its write until this has finished, as if it had crashed. One reader has started after the removal, and another knows no server.
        var reading = level.BeforeNextRemoval(async () =>
        {
            await farm.StopAsync(2);
            await farm.LaunchAsync(2);
            Assert.True(level.Get("k").AsSpan().EndsWith("old"u8));
            Assert.Null(await ReadOnNewServerAsync(level, "k"));
            return await Task.WhenAll(farm.All<HybridCache>().Select(static cache => cache.GetOrCreateAsync<string?>("k", static _ => default, Peek).AsTask()));
        });
        level.Release.SetResult();

        Assert.All(await reading.WaitAsync(BusyMachine.Timeout), Assert.Null);
        await late;
    }

    [Fact]
    public async Task No_server_reads_the_old_value_after_a_set_has_failed_in_the_second_level()
    {
        var level = new HeldCache { Holds = static (_, value) => value.AsSpan().EndsWith("fails"u8) ? throw new IOException() : false };
        await using var farm = await StartAsync(level);
        var caches = farm.All<HybridCache>();
        await caches[0].SetAsync("k", "old");
        await caches[0].SetAsync("k", "fails");
        await using var values = Values(farm.Service<Network>(0));
        await values.ClearAsync(); // the shared value expires after a minute

        Assert.Null(await caches[1].GetOrCreateAsync<string?>("k", static _ => default, Peek));
        await caches[0].SetAsync("k", "new");
        await values.ClearAsync();
        Assert.Equal("new", await ReadAsync(caches[1], "k", "loaded"));
    }

    [Fact]
    public async Task A_change_throws_if_the_stopped_node_cannot_tell_the_other_servers()
    {
        await using var farm = await StartAsync(hasSecondLevel: false);
        var cache = farm.Service<HybridCache>(0);
        await farm.Service<Network>(0).DisposeAsync();
        await Assert.ThrowsAsync<Networking.NetworkClosedException>(() => cache.RemoveAsync("k").AsTask());
        await Assert.ThrowsAsync<Networking.NetworkClosedException>(() => cache.RemoveByTagAsync("of k").AsTask());
        await Assert.ThrowsAsync<Networking.NetworkClosedException>(() => cache.SetAsync("k", "new").AsTask());
        Assert.Equal("loaded", await ReadAsync(cache, "k", "loaded"));
    }

    [Fact]
    public async Task What_is_read_from_the_second_level_during_its_removal_is_not_kept()
    {
        var level = new HeldCache();
        level.Release.SetResult();
        using var host = Hosts.Build(s => s.AddSingleton<IDistributedCache>(level).AddMosaik("shop", Hosts.FastShutdown).Services.AddHybridCache().AddMosaik());
        await host.StartAsync();
        var cache = host.Services.GetRequiredService<HybridCache>();
        await cache.SetAsync("k", "old", tags: ["of k"]);
        var reading = level.BeforeNextRemoval(() => ReadAsync(cache, "k", "new"));
        await cache.RemoveAsync("k");
        Assert.Equal(("old", "new"), (await reading, await ReadAsync(cache, "k", "new")));
        await Hosts.StopAsync(host);
    }

    [Fact]
    public async Task A_stalled_second_level_delays_neither_invalidations_nor_the_shutdown()
    {
        await using var farm = await StartAsync(new HeldCache());
        var caches = farm.All<HybridCache>();
        await Task.WhenAll(ReadAsync(caches[1], "tagged", "old"), ReadAsync(caches[1], "removed", "old"));
        var stalled = caches[0].RemoveByTagAsync("of tagged").AsTask();
        await caches[0].RemoveAsync("removed");
        Assert.Equal(("new", "new", false), (await ReadAsync(caches[1], "tagged", "new"), await ReadAsync(caches[1], "removed", "new"), stalled.IsCompleted));
        await farm.StopAsync(1).WaitAsync(BusyMachine.Timeout);
    }

    [Fact]
    public async Task A_server_that_leaves_or_is_killed_invalidates_nothing()
    {
        await using var farm = await StartAsync(hasSecondLevel: false, hasLongTimeouts: false);
        var cache = farm.Service<HybridCache>(0);
        await ReadAsync(cache, "k", "old");
        await farm.StopAsync(1);
        await farm.StopAsync(2, isKilled: true);
        await cache.RemoveAsync("other");
        await farm.Lines.UntilAsync("without an acknowledgement");
        Assert.Equal("old", await ReadAsync(cache, "k", "new"));
    }

    [Fact]
    public async Task The_second_level_outlives_all_servers_and_removals_reach_both_implementations()
    {
        var level = new HeldCache();
        level.Release.SetResult();
        using (var first = await StartOneAsync(level))
        {
            var cache = first.Services.GetRequiredService<HybridCache>();
            foreach (var key in new[] { "kept", "tag removed here", "tag removed there", "key removed there" })
                await cache.SetAsync(key, "old", tags: [$"of {key}"]);
            foreach (var key in new[] { "their tag", "their key", "theirs" })
                await MicrosoftCache().SetAsync(key, "old", tags: [$"of {key}"]);
            await cache.RemoveByTagAsync(["of tag removed here", "of their tag"]);
            await cache.RemoveAsync("their key");
            await Hosts.StopAsync(first);
        }

        await MicrosoftCache().RemoveByTagAsync("of tag removed there");
        await MicrosoftCache().RemoveAsync("key removed there");
        Assert.Equal(("new", "new"), (await ReadAsync(MicrosoftCache(), "their tag", "new"), await ReadAsync(MicrosoftCache(), "their key", "new")));
        using var second = await StartOneAsync(level);
        foreach (var key in new[] { "kept", "tag removed here", "tag removed there", "key removed there", "theirs" })
            Assert.Equal(key == "kept" ? "old" : "new", await second.Services.GetRequiredService<HybridCache>().GetOrCreateAsync(key, static _ => new ValueTask<string>("new")));
        await Hosts.StopAsync(second);

        // The first releases used .NET's implementation for the L2 cache.
        HybridCache MicrosoftCache() => new ServiceCollection().AddSingleton<IDistributedCache>(level).AddHybridCache().Services.BuildServiceProvider().GetRequiredService<HybridCache>();
    }

    [Fact]
    public async Task Concurrent_callers_share_one_factory_that_only_the_last_of_them_cancels()
    {
        using var host = await StartOneAsync();
        var (cache, calls) = (host.Services.GetRequiredService<HybridCache>(), 0);
        var (started, source) = (new TaskCompletionSource<CancellationToken>(), new TaskCompletionSource<List<int>>());
        using var cancel = new CancellationTokenSource();
        var (first, second, third) = (LoadAsync("k", cancel.Token), LoadAsync("k", default), LoadAsync("k", default));
        var token = await started.Task;
        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => first);
        source.SetResult([1]);
        (await second).Add(2);
        Assert.Equal((1, 1, 1, false), ((await third).Count, (await LoadAsync("k", default)).Count, calls, token.IsCancellationRequested));

        (started, source) = (new(), new());
        using var alone = new CancellationTokenSource();
        var only = LoadAsync("other", alone.Token);
        token = await started.Task;
        await alone.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => only);
        Assert.True(token.IsCancellationRequested);
        await Assert.ThrowsAsync<InvalidDataException>(() => cache.GetOrCreateAsync<List<int>>("other", static _ => throw new InvalidDataException()).AsTask());
        await Hosts.StopAsync(host);

        Task<List<int>> LoadAsync(string key, CancellationToken caller) => cache.GetOrCreateAsync(
            key,
            shared =>
            {
                calls++;
                started.SetResult(shared);
                return new ValueTask<List<int>>(source.Task);
            },
            cancellationToken: caller).AsTask();
    }

    [Theory]
    [InlineData(HybridCacheEntryFlags.None, HybridCacheEntryFlags.DisableDistributedCacheRead, "old")]
    [InlineData(HybridCacheEntryFlags.None, HybridCacheEntryFlags.DisableLocalCacheRead, "old")]
    [InlineData(HybridCacheEntryFlags.DisableLocalCacheWrite, HybridCacheEntryFlags.DisableDistributedCacheRead, "new")]
    [InlineData(HybridCacheEntryFlags.DisableDistributedCacheWrite, HybridCacheEntryFlags.DisableLocalCacheRead, "new")]
    [InlineData(HybridCacheEntryFlags.DisableLocalCacheWrite, HybridCacheEntryFlags.DisableUnderlyingData, "old")]
    [InlineData(HybridCacheEntryFlags.DisableLocalCacheWrite | HybridCacheEntryFlags.DisableDistributedCacheWrite, HybridCacheEntryFlags.DisableUnderlyingData, null)]
    public async Task Flags_select_the_levels(HybridCacheEntryFlags written, HybridCacheEntryFlags read, string? expected)
    {
        var level = new HeldCache();
        level.Release.SetResult();
        using var host = await StartOneAsync(level);
        var cache = host.Services.GetRequiredService<HybridCache>();
        await cache.SetAsync("k", "old", new() { Flags = written });
        Assert.Equal(expected, await cache.GetOrCreateAsync("k", static _ => new ValueTask<string>("new"), new() { Flags = read }));
        await Hosts.StopAsync(host);
    }

    [Fact]
    public async Task Serializers_immutable_types_nulls_and_expiration_apply()
    {
        var (level, serializer) = (new HeldCache(), new TokenSerializer());
        level.Release.SetResult();
        using var host = await StartOneAsync(level, builder => builder.AddSerializer<Token>(serializer));
        var (cache, token) = (host.Services.GetRequiredService<HybridCache>(), new Token(7));
        var fromSecondLevel = new HybridCacheEntryOptions { Flags = HybridCacheEntryFlags.DisableLocalCacheRead };
        await cache.SetAsync("k", token);
        Assert.Same(token, await cache.GetOrCreateAsync<Token>("k", static _ => default));
        Assert.Equal((token, 1), (await cache.GetOrCreateAsync<Token>("k", static _ => default, fromSecondLevel), serializer.Reads));

        await cache.SetAsync<string?>("null", null);
        Assert.Null(await cache.GetOrCreateAsync("null", static _ => new ValueTask<string?>("new"), fromSecondLevel));
        await cache.SetAsync("brief", "old", new() { Expiration = TimeSpan.FromMilliseconds(50) });
        await BusyMachine.UntilAsync(async () => await ReadAsync(cache, "brief", "new") == "new");
        await Hosts.StopAsync(host);
    }

    [Fact]
    public async Task Long_or_malformed_keys_and_tags_work_and_are_not_stored()
    {
        await using var farm = await StartAsync(hasSecondLevel: true);
        var caches = farm.All<HybridCache>();
        foreach (var name in new[] { "cut \uD83D", new string('x', 1_000_000) })
        {
            var key = name[..5];
            await caches[1].SetAsync(key, "old", tags: [name]);
            await caches[0].RemoveByTagAsync(name);
            Assert.Equal("new", await ReadAsync(caches[1], key, "new"));
            await caches[0].RemoveAsync(key);
            Assert.Equal("newer", await ReadAsync(caches[1], key, "newer"));

            await farm.Service<IDistributedCache>(0).SetStringAsync(name, "value");
            Assert.Equal(("value", null), (await farm.Service<IDistributedCache>(1).GetStringAsync(name), await farm.Service<IDistributedCache>(1).GetStringAsync(name + "y")));
        }

        await caches[0].SetAsync("large", "old");
        await caches[0].SetAsync("large", new string('x', 2 << 20));
        Assert.Equal((2 << 20, 2 << 20), ((await ReadAsync(caches[0], "large", "new")).Length, (await ReadAsync(caches[1], "large", "new")).Length));
        await using var generations = Generations(farm, 1);
        Assert.InRange(generations.Bytes, 1, 10_000);
    }

    [Fact]
    public async Task Calls_that_outlive_the_node_still_reach_the_factory_and_the_second_level()
    {
        var level = new HeldCache();
        level.Release.SetResult();
        using var host = await StartOneAsync(level);
        var cache = host.Services.GetRequiredService<HybridCache>();
        await cache.SetAsync("k", "old");
        await host.StopAsync();
        await cache.RemoveAsync("k");
        Assert.Equal((null, "new"), (level.Get("k"), await ReadAsync(cache, "k", "new")));
    }

    [Fact]
    public async Task A_partitioned_server_receives_the_invalidations_it_missed()
    {
        await using var farm = await StartAsync(hasSecondLevel: false, hasLongTimeouts: false);
        var caches = farm.All<HybridCache>();
        await ReadAsync(caches[2], "k", "old");
        farm.SetIsolated(2, true);
        await caches[0].RemoveAsync("k");
        Assert.Equal("old", await ReadAsync(caches[2], "k", "new"));
        farm.SetIsolated(2, false);
        await BusyMachine.UntilAsync(async () => await ReadAsync(caches[2], "k", "new") == "new");
    }

    private static Task<Farm> StartAsync(HeldCache level) => StartAsync(services => services.AddSingleton<IDistributedCache>(level), hasLongTimeouts: true);

    private static async Task<Farm> StartAsync(bool hasSecondLevel, bool hasLongTimeouts = true)
    {
        var farm = await StartAsync(services => _ = hasSecondLevel ? services.AddMosaikCache(static o => o with { ResponseTimeout = BusyMachine.Timeout }) : null, hasLongTimeouts);
        if (hasSecondLevel)
            await SessionTests.WaitForCacheMembersAsync(farm);
        return farm;
    }

    private static async Task<Farm> StartAsync(Action<IServiceCollection> add, bool hasLongTimeouts)
    {
        var farm = await new Farm(builder =>
        {
            // The first handle of a cache sets its options. A busy machine must not make a server look unresponsive.
            if (hasLongTimeouts)
                builder.Services.AddHostedService(static services => new LongTimeoutCaches(services.GetRequiredService<Network>()));
            add(builder.Services.AddHybridCache().AddMosaik().Services);
        }).StartAsync();
        for (var replica = 0; replica < 3; replica++)
        {
            await using var generations = Generations(farm, replica);
            await using var values = Values(farm.Service<Network>(replica));
            await BusyMachine.UntilAsync(() => generations.Members.Count == 2 && values.Members.Count == 2);
        }

        return farm;
    }

    private static async Task<IHost> StartOneAsync(HeldCache? level = null, Action<IHybridCacheBuilder>? configure = null)
    {
        var host = Hosts.Build(services =>
        {
            if (level is not null)
                services.AddSingleton<IDistributedCache>(level);
            var builder = services.AddMosaik("shop", Hosts.FastShutdown).Services.AddHybridCache().AddMosaik();
            configure?.Invoke(builder);
        });
        await host.StartAsync();
        return host;
    }

    private static Cache<ulong, ulong> Generations(Farm farm, int replica) => farm.Service<Network>(replica).Collections.Cache<ulong, ulong>("hybrid-cache/default");

    private static Cache<ulong, byte[]> Values(Network node) =>
        node.Collections.Cache<ulong, byte[]>("hybrid-cache-values/default", new() { ResponseTimeout = BusyMachine.Timeout });

    private static Task<string> ReadAsync(HybridCache cache, string key, string source) =>
        cache.GetOrCreateAsync(key, _ => ValueTask.FromResult(source), tags: [$"of {key}"]).AsTask();

    [ImmutableObject(true)]
    private sealed record Token(byte Id);

    private sealed class TokenSerializer : IHybridCacheSerializer<Token>
    {
        public int Reads { get; private set; }

        public Token Deserialize(ReadOnlySequence<byte> source)
        {
            Reads++;
            return new(source.FirstSpan[0]);
        }

        public void Serialize(Token value, IBufferWriter<byte> target) => target.Write([value.Id]);
    }

    private sealed class LongTimeoutCaches(Network node) : IHostedService
    {
        private readonly Cache<ulong, ulong> _cache = node.Collections.Cache<ulong, ulong>("hybrid-cache/default", new() { ResponseTimeout = BusyMachine.Timeout });
        private readonly Cache<ulong, byte[]> _values = Values(node);

        public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.WhenAll(_cache.DisposeAsync().AsTask(), _values.DisposeAsync().AsTask());
    }

    /// <summary>An L2 cache whose writes block until the test releases them.</summary>
    private sealed class HeldCache : IDistributedCache
    {
        private readonly ConcurrentDictionary<string, byte[]> _values = new();
        private Func<Task>? _beforeRemoval;

        /// <summary>Selects the writes that wait. The default is all.</summary>
        public Func<string, byte[], bool> Holds { get; set; } = static (_, _) => true;

        public TaskCompletionSource Release { get; } = new();

        public TaskCompletionSource HasBegun { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource HasWritten { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        /// <summary>Makes the next removal run <paramref name="act"/> first, and returns the result of that action.</summary>
        public Task<T> BeforeNextRemoval<T>(Func<Task<T>> act)
        {
            var result = new TaskCompletionSource<T>(TaskCreationOptions.RunContinuationsAsynchronously);
            _beforeRemoval = () => act().ContinueWith(result.SetFromTask, TaskScheduler.Default);
            return result.Task;
        }

        public byte[]? Get(string key) => _values.GetValueOrDefault(key);

        public void Set(string key, byte[] value, DistributedCacheEntryOptions options) => _values[key] = value;

        public void Remove(string key) => _values.TryRemove(key, out _);

        public void Refresh(string key) => throw new NotSupportedException();

        public Task<byte[]?> GetAsync(string key, CancellationToken token) => Task.FromResult(Get(key));

        public async Task SetAsync(string key, byte[] value, DistributedCacheEntryOptions options, CancellationToken token)
        {
            if (!Holds(key, value))
            {
                Set(key, value, options);
                return;
            }

            HasBegun.TrySetResult();
            await Release.Task;
            Set(key, value, options);
            HasWritten.TrySetResult();
        }

        public async Task RemoveAsync(string key, CancellationToken token)
        {
            if (Interlocked.Exchange(ref _beforeRemoval, null) is { } act)
                await act();
            Remove(key);
        }

        public Task RefreshAsync(string key, CancellationToken token) => throw new NotSupportedException();
    }
}
