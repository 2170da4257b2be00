using System.ComponentModel;
using System.Net;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Mosaik.AspNetCore.Caching.Hybrid;

namespace Mosaik.Hosting.Tests.Web.Caching;

/// <content>Races, evictions and registrations that code written for .NET's implementation relies on.</content>
public sealed partial class HybridCacheTests
{
    private const string ReceiptKey = "__MSFT_HCT__mosaik-receipt-951eba6f21a33830"; // that of the key "k"

    private static readonly HybridCacheEntryOptions Peek = new() { Flags = HybridCacheEntryFlags.DisableUnderlyingData };

    [Theory, InlineData("of k"), InlineData("*")]
    public async Task A_removed_value_stays_removed_when_its_mark_is_evicted_and_when_it_is_restored(string tag)
    {
        var level = new HeldCache { Holds = static (_, _) => false };
        using var first = await StartOneAsync(level);
        await ReadAsync(first.Services.GetRequiredService<HybridCache>(), "k", "old");
        await first.Services.GetRequiredService<HybridCache>().RemoveByTagAsync(tag);
        level.Remove("__MSFT_HCT__" + tag);

        Assert.Null(await ReadOnNewServerAsync(level, "k"));
        await first.Services.GetRequiredService<HybridCache>().SetAsync("other", "new", tags: ["of k"]);
        Assert.Equal((null, "new"), (await ReadOnNewServerAsync(level, "k"), await ReadOnNewServerAsync(level, "other")));
    }

    [Fact]
    public async Task The_frozen_entry_is_read_only_with_its_receipt()
    {
        var level = new HeldCache { Holds = static (_, _) => false };
        foreach (var fields in File.ReadLines(Repository.Vectors("hybrid-receipt-1.txt")).Select(static line => line.Split(' ')))
            level.Set(fields[0], Convert.FromHexString(fields[1]), new());
        Assert.Equal("old", await ReadOnNewServerAsync(level, "k"));
        level.Remove(ReceiptKey);
        Assert.Null(await ReadOnNewServerAsync(level, "k"));
    }

    [Fact]
    public async Task A_restored_mark_does_not_undo_a_concurrent_removal()
    {
        var level = new HeldCache { Holds = static (key, _) => key == "__MSFT_HCT__of k" };
        using var host = await StartOneAsync(level);
        var cache = host.Services.GetRequiredService<HybridCache>();
        var setting = cache.SetAsync("k", "old", tags: ["of k"]).AsTask();
        await BusyMachine.UntilAsync(() => level.Get("k") is not null);
        level.Holds = static (_, _) => false;
        await cache.RemoveByTagAsync("of k");
        level.Release.SetResult();
        await setting;
        Assert.Null(await ReadOnNewServerAsync(level, "k"));
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task A_late_write_restores_the_value_that_was_set_meanwhile(bool isOfFactory)
    {
        var level = new HeldCache { Holds = static (_, value) => value.AsSpan().EndsWith("late"u8) };
        await using var farm = await StartAsync(level);
        var caches = farm.All<HybridCache>();
        var late = isOfFactory ? ReadAsync(caches[0], "k", "late") : caches[0].SetAsync("k", "late").AsTask();
        await level.HasBegun.Task.WaitAsync(BusyMachine.Timeout);
        await caches[isOfFactory ? 0 : 1].SetAsync("k", "set");
        level.Release.SetResult();
        await Task.WhenAll(late, level.HasWritten.Task);
        await BusyMachine.UntilAsync(() => level.Get("k") is { } entry && entry.AsSpan().EndsWith("set"u8) && entry.AsSpan(4, 16).SequenceEqual(level.Get(ReceiptKey)));
        Assert.Equal(("set", "set"), (await ReadAsync(caches[2], "k", "none"), await ReadOnNewServerAsync(level, "k")));
    }

    [Fact]
    public async Task The_last_value_reaches_the_second_level_although_every_repair_is_overtaken()
    {
        var level = new HeldCache { Holds = static (_, _) => false };
        using var host = await StartOneAsync(level);
        var (cache, sets, isNested) = (host.Services.GetRequiredService<HybridCache>(), 0, false);
        await cache.SetAsync("k", 0);
        level.Holds = (key, value) =>
        {
            // A single server completes the set before this write is applied.
            if (isNested || sets == 3)
                return false;
            isNested = true;
            _ = cache.SetAsync(key, ++sets).AsTask();
            return isNested = false;
        };
        await cache.SetAsync("k", 0);
        await BusyMachine.UntilAsync(() => level.Get("k").AsSpan().EndsWith("3"u8));
    }

    [Fact]
    public async Task Without_a_second_level_a_set_reaches_all_servers_and_no_concurrent_read_overwrites_it()
    {
        await using var farm = await StartAsync(hasSecondLevel: false);
        var caches = farm.All<HybridCache>();
        for (var i = 0; i < 60; i++)
        {
            var value = $"{i}".PadRight(i % 10 == 0 ? 1_200_000 : 0);
            var setting = caches[i % 3].SetAsync("k", value, tags: [$"tag {i / 2}"]).AsTask();
            Assert.Equal(value, await ReadAsync(caches[i % 3], "k", "loaded"));
            while (!setting.IsCompleted)
                await Task.Run(() => ReadAsync(caches[(i + 1) % 3], "k", "loaded"));
            await setting;
            foreach (var cache in caches)
                Assert.Equal(value, await cache.GetOrCreateAsync<string>("k", static _ => default, Peek));
        }

        await using var values = Values(farm.Service<Network>(0));
        await BusyMachine.UntilAsync(() => values.Count == 1);
    }

    [Fact]
    public async Task A_value_that_another_server_would_misread_or_must_not_get_is_a_miss_there()
    {
        await using var farm = await StartAsync(hasSecondLevel: false);
        var caches = farm.All<HybridCache>();
        await caches[0].SetAsync("type", 42);
        await caches[0].SetAsync("local", "secret", new() { Flags = HybridCacheEntryFlags.DisableDistributedCacheWrite });
        await caches[0].SetAsync("opaque", (Opaque?)new Opaque(7));
        await caches[0].SetAsync("immutable", new OpaqueClass { Number = 7 });
        Assert.Null(await caches[1].GetOrCreateAsync<OpaqueClass>("immutable", static _ => default));
        await caches[0].SetAsync("lossy", new Lossy { Number = 7 });
        Assert.Equal(("new", "new"), (await ReadAsync(caches[1], "type", "new"), await ReadAsync(caches[1], "local", "new")));
        Assert.Null(await caches[1].GetOrCreateAsync<Opaque?>("opaque", static _ => default));
        Assert.Null(await caches[1].GetOrCreateAsync<Lossy>("lossy", static _ => default));

        await caches[0].SetAsync("type", typeof(int)); // the serializer rejects it
        Assert.Equal("newer", await ReadAsync(caches[1], "type", "newer"));
    }

    [Fact]
    public async Task A_factory_runs_on_the_scheduler_of_its_caller_and_a_blocked_context_does_not_deadlock()
    {
        await using var farm = await StartAsync(hasSecondLevel: false);
        var (cache, scheduler) = (farm.Service<HybridCache>(0), new ConcurrentExclusiveSchedulerPair().ExclusiveScheduler);
        Assert.True(await Task.Factory.StartNew(
            () => cache.GetOrCreateAsync("k", _ => ValueTask.FromResult(TaskScheduler.Current == scheduler)).AsTask(), default, default, scheduler).Unwrap());

        foreach (var context in new TestContextOfCaller[] { new(isBlocked: false), new(isBlocked: true) })
        {
            var isInContext = await new CallerScheduler(TaskScheduler.Default, context).RunAsync(() => ValueTask.FromResult(SynchronizationContext.Current == context));
            Assert.Equal(!context.IsBlocked, isInContext);
        }
    }

    [Fact, Slow]
    public async Task A_caller_that_blocks_its_scheduler_gets_its_value()
    {
        await using var farm = await StartAsync(hasSecondLevel: false);
        var scheduler = new ConcurrentExclusiveSchedulerPair().ExclusiveScheduler;
        Assert.True(await Task.Factory.StartNew(Block, default, default, scheduler));

        bool Block() => ((IAsyncResult)ReadAsync(farm.Service<HybridCache>(0), "k", "value")).AsyncWaitHandle.WaitOne(BusyMachine.Timeout);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Values_leave_a_reachable_server_only_if_the_network_has_a_key(bool hasKey)
    {
        // The settings describe a reachable node, but its socket is on the loopback interface.
        using var socket = new SwitchedSocket(new IPEndPoint(IPAddress.Loopback, 0));
        var log = new CapturedLog();
        using var host = Hosts.Build(
            services => services.AddSingleton<ILoggerProvider>(log)
                .AddMosaik("shop", options => Hosts.FastShutdown(options) with { SocketFactory = _ => socket, Key = hasKey ? Hosts.GroupKey : null })
                .Services.AddHybridCache().AddMosaik(),
            "Listen=0.0.0.0:0");
        var cache = host.Services.GetRequiredService<HybridCache>();
        await using var values = Values(host.Services.GetRequiredService<Network>());
        await cache.SetAsync("k", "secret");
        Assert.Equal((hasKey ? 1 : 0, "secret"), (values.Count, await ReadAsync(cache, "k", "loaded")));
        Assert.Equal(!hasKey, log.Warnings.Any(static line => line.Contains("does not send the values")));
    }

    [Fact]
    public async Task A_keyed_cache_has_its_own_options_and_channel()
    {
        var level = new HeldCache { Holds = static (_, _) => false };
        await using var farm = await StartAsync(
            services => services.AddKeyedSingleton<IDistributedCache>("store", level).AddKeyedHybridCache("local").Services
                .AddKeyedHybridCache("x", "options of x", static options => options.DistributedCacheServiceKey = "store").AddMosaik(),
            hasLongTimeouts: true);
        var keyed = Array.ConvertAll(farm.All<IServiceProvider>(), static services => services.GetRequiredKeyedService<HybridCache>("x"));
        await Task.WhenAll(ReadAsync(keyed[1], "k", "old"), ReadAsync(farm.Service<HybridCache>(1), "unkeyed", "old"));
        await keyed[0].RemoveByTagAsync("*");
        await BusyMachine.UntilAsync(async () => await ReadAsync(keyed[1], "k", "new") == "new" && level.Get("k") is not null);
        Assert.Equal(("old", null), (await ReadAsync(farm.Service<HybridCache>(1), "unkeyed", "new"), level.Get("unkeyed")));
        Assert.IsNotType<MosaikHybridCache>(farm.Service<IServiceProvider>(0).GetRequiredKeyedService<HybridCache>("local"));

        // The same key in the keyed cache does not evict the entry of the unkeyed one.
        Assert.Equal(("keyed", "old"), (await ReadAsync(keyed[1], "unkeyed", "keyed"), await ReadAsync(farm.Service<HybridCache>(1), "unkeyed", "new")));
    }

    [Fact]
    public async Task A_set_value_that_is_too_large_for_the_L2_cache_reaches_the_other_servers()
    {
        var (level, large) = (new HeldCache { Holds = static (_, _) => false }, new string('x', 200));
        await using var farm = await StartAsync(
            services => services.AddSingleton<IDistributedCache>(level).Configure<HybridCacheOptions>(static options => options.MaximumPayloadBytes = 100),
            hasLongTimeouts: true);
        await farm.Service<HybridCache>(0).SetAsync("k", "small");
        await farm.Service<HybridCache>(0).SetAsync("k", large);
        Assert.Equal((large, null), (await ReadAsync(farm.Service<HybridCache>(1), "k", "loaded"), level.Get("k")));
    }

    [Fact]
    public void An_ambiguous_call_replaces_both_caches_with_a_warning()
    {
        var log = new CapturedLog();
        using var host = Hosts.Build(s => s.AddSingleton<ILoggerProvider>(log).AddMosaik("shop", Hosts.FastShutdown).Services.AddHybridCache().Services.AddKeyedHybridCache("x").AddMosaik());
        Assert.All([null, "x"], (string? key) => Assert.IsType<MosaikHybridCache>(host.Services.GetRequiredKeyedService<HybridCache>(key)));
        Assert.Contains(log.Warnings, static line => line.Contains("replaced both"));
        Assert.Throws<InvalidOperationException>(static () => new ServiceCollection().AddHybridCache().AddMosaik().AddMosaik());
    }

    /// <summary>Reads with nothing but the L2 cache, as after a restart of all servers.</summary>
    private static async Task<string?> ReadOnNewServerAsync(HeldCache level, string key)
    {
        using var host = await StartOneAsync(level);
        return await host.Services.GetRequiredService<HybridCache>().GetOrCreateAsync<string?>(key, static _ => default, Peek);
    }

    private readonly record struct Opaque(int Number)
    {
        internal int Number { get; } = Number;
    }

    [ImmutableObject(true)]
    private sealed record OpaqueClass
    {
        internal int Number { get; init; }
    }

    private sealed class Lossy
    {
        public int Number { get; internal set; }
    }

    private sealed class TestContextOfCaller(bool isBlocked) : SynchronizationContext
    {
        public bool IsBlocked => isBlocked;

        public override void Post(SendOrPostCallback d, object? state)
        {
            var outer = Current;
            SetSynchronizationContext(this);
            if (!isBlocked)
                d(state);
            SetSynchronizationContext(outer);
        }
    }
}
