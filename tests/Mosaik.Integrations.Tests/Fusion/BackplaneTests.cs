using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Memory;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Mosaik.Hosting.Tests;
using ZiggyCreatures.Caching.Fusion;
using ZiggyCreatures.Caching.Fusion.Serialization.SystemTextJson;

namespace Mosaik.Integrations.Tests.Fusion;

/// <summary>The FusionCache backplane contract, with and without an L2 cache, on three servers on loopback.</summary>
public sealed class BackplaneTests : IAsyncDisposable
{
    private static readonly FusionCacheEntryOptions LocalOnly = new(TimeSpan.FromHours(1)) { SkipBackplaneNotifications = true, SkipDistributedCacheWrite = true };

    private readonly List<IHost> _hosts = [];
    private readonly MemoryDistributedCache _secondLevel = new(Options.Create(new MemoryDistributedCacheOptions()));

    [Theory, Slow, InlineData(false), InlineData(true)]
    public async Task Setting_removing_and_expiring_reach_all_servers(bool hasSecondLevel)
    {
        var caches = await StartAsync(hasSecondLevel);
        var failSafe = new FusionCacheEntryOptions(TimeSpan.FromHours(1)) { IsFailSafeEnabled = true, AllowStaleOnReadOnly = true };
        await FillAsync(caches, "set", "removed", "unheard");
        foreach (var cache in caches)
            await cache.SetAsync("expired", 1, failSafe.Duplicate().SetSkipBackplaneNotifications(true));

        caches[0].Set("set", 2); // the synchronous methods use a different code path
        await caches[1].RemoveAsync("removed");
        await caches[2].ExpireAsync("expired", failSafe);
        await caches[0].SetAsync("unheard", 2, LocalOnly);
        await WaitForNotificationsAsync(caches);

        Assert.Equal(hasSecondLevel ? [2, 2, 2] : [2, 0, 0], Read(caches, "set"));
        Assert.Equal([0, 0, 0], Read(caches, "removed"));
        Assert.Equal([2, 1, 1], Read(caches, "unheard"));
        Assert.Equal([0, 0, 0], Read(caches, "expired"));
        Assert.All(caches, cache => Assert.Equal(1, cache.GetOrDefault<int>("expired", options: failSafe)));
    }

    [Theory, Slow, InlineData(false), InlineData(true)]
    public async Task Tags_and_clearing_reach_all_servers(bool hasSecondLevel)
    {
        var caches = await StartAsync(hasSecondLevel);
        await FillAsync(caches, "a", "b", "c");
        await caches[1].RemoveByTagAsync(["of a", "of b"]);
        await WaitForNotificationsAsync(caches);
        Assert.Equal([0, 0, 0, 0, 0, 0, 1, 1, 1], [.. Read(caches, "a"), .. Read(caches, "b"), .. Read(caches, "c")]);

        foreach (var allowFailSafe in new[] { true, false })
        {
            await FillAsync(caches, "c");
            await caches[2].ClearAsync(allowFailSafe);
            await BusyMachine.UntilAsync(() => Read(caches, "c") is [0, 0, 0]);
        }
    }

    [Fact, Slow]
    public async Task A_factory_that_completes_in_the_background_notifies_other_servers()
    {
        var caches = await StartAsync(hasSecondLevel: true);
        var impatient = new FusionCacheEntryOptions(TimeSpan.FromHours(1)) { IsFailSafeEnabled = true, FactoryHardTimeout = TimeSpan.FromMilliseconds(1) };
        var slow = new TaskCompletionSource<int>();
        await FillAsync(caches[1..], "k");
        Assert.Equal(-1, await caches[0].GetOrSetAsync<int>("k", (_, _) => slow.Task, failSafeDefaultValue: -1, impatient));
        slow.SetResult(2);
        await BusyMachine.UntilAsync(() => Read(caches, "k") is [2, 2, 2]);
    }

    [Fact]
    public async Task Caches_with_different_names_are_independent()
    {
        var caches = await StartAsync(hasSecondLevel: false);
        var others = _hosts.Select(static host => host.Services.GetRequiredService<IFusionCacheProvider>().GetCache("other")).ToArray();
        await FillAsync([.. caches, .. others], "k");
        await others[0].RemoveAsync("k");
        await WaitForNotificationsAsync(others);
        await WaitForNotificationsAsync(caches);
        Assert.Equal([1, 1, 1, 0, 0, 0], Read([.. caches, .. others], "k"));
    }

    [Fact, Slow]
    public async Task A_graceful_replacement_evicts_nothing_and_a_crash_clears_the_cache()
    {
        var caches = await StartAsync(hasSecondLevel: false);
        await FillAsync(caches, "k");
        await _hosts[1].StopAsync();
        caches[1] = await AddAsync(hasSecondLevel: false);
        await WaitForNotificationsAsync(caches);
        Assert.Equal([1, 0, 1], Read(caches, "k"));

        _hosts[2].Services.GetRequiredService<Network>().Abort();
        await BusyMachine.UntilAsync(() => Read(caches[..1], "k") is [0]);
    }

    [Fact, Slow]
    public async Task A_malformed_message_is_treated_as_a_missed_message()
    {
        var caches = await StartAsync(hasSecondLevel: false);
        await FillAsync(caches, "k");
        caches[0].RemoveBackplane();
        var node = _hosts[0].Services.GetRequiredService<Network>();
        await using var rawSender = node.Streams.Broadcast<byte[]>($"fusion-cache/1/FusionCache.Backplane:{FusionCacheOptions.BackplaneWireFormatVersion}");
        await rawSender.SendAsync([0, 255, 255]);
        await BusyMachine.UntilAsync(() => Read(caches, "k") is [1, 0, 0]);
    }

    [Fact]
    public async Task A_removal_does_not_wait_for_a_second_level_that_hangs()
    {
        var caches = await StartAsync(hasSecondLevel: true);
        await FillAsync(caches, "slow", "removed");
        var hanging = new HangingCache(_secondLevel);
        caches[1].SetupDistributedCache(hanging, new FusionCacheSystemTextJsonSerializer());
        await caches[0].SetAsync("slow", 2);
        await hanging.Entered.Task.WaitAsync(BusyMachine.Timeout);
        await caches[0].RemoveAsync("removed");
        await BusyMachine.UntilAsync(() => Read(caches, "removed") is [0, 0, 0]);
        hanging.Released.SetResult();
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var host in _hosts)
        {
            host.Services.GetRequiredService<Network>().Abort();
            await host.StopAsync();
            host.Dispose();
        }
    }

    private static int[] Read(IFusionCache[] caches, string key) => Array.ConvertAll(caches, cache => cache.GetOrDefault<int>(key));

    private static async Task FillAsync(IFusionCache[] caches, params string[] keys)
    {
        foreach (var (cache, key) in caches.SelectMany(cache => keys.Select(key => (cache, key))))
            await cache.SetAsync(key, 1, LocalOnly, [$"of {key}"]);
    }

    /// <summary>Waits until all earlier notifications have arrived: each cache removes a marker entry, and all others must evict it.</summary>
    private static async Task WaitForNotificationsAsync(IFusionCache[] caches)
    {
        foreach (var sender in caches)
        {
            var mark = Guid.NewGuid().ToString();
            await FillAsync(caches, mark);
            await sender.RemoveAsync(mark);
            await BusyMachine.UntilAsync(() => Read(caches, mark).Sum() == 0);
        }
    }

    private async Task<IFusionCache[]> StartAsync(bool hasSecondLevel)
    {
        IFusionCache[] caches = [await AddAsync(hasSecondLevel), await AddAsync(hasSecondLevel), await AddAsync(hasSecondLevel)];
        await WaitForNotificationsAsync(caches);
        return caches;
    }

    private async Task<IFusionCache> AddAsync(bool hasSecondLevel)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.Configuration.AddInMemoryCollection([new("Mosaik:Listen", "127.0.0.1:0")]);
        if (_hosts.FirstOrDefault()?.Services.GetRequiredService<Network>().Local is { } first)
            builder.Configuration["Mosaik:Peers"] = $"{first.Id}@{first.Address.EndPoints.First()}";
        var cache = builder.Services.AddFusionCache().WithMosaikBackplane()
            .WithDefaultEntryOptions(static o => (o.Duration, o.AllowBackgroundBackplaneOperations) = (TimeSpan.FromHours(1), false));
        if (hasSecondLevel)
            cache.WithDistributedCache(_secondLevel, new FusionCacheSystemTextJsonSerializer());
        builder.Services.AddFusionCache("other").WithMosaikBackplane()
            .WithDefaultEntryOptions(static o => o.AllowBackgroundBackplaneOperations = false);
        builder.Services.AddProtocolNode("fusion", static o => o with { Discovery = o.Discovery with { GracefulDepartureWindow = TimeSpan.Zero } });
        var host = builder.Build();
        _hosts.Add(host);
        await host.StartAsync();
        return host.Services.GetRequiredService<IFusionCache>();
    }

    /// <summary>An L2 cache whose asynchronous reads of the key "slow" hang.</summary>
    private sealed class HangingCache(IDistributedCache inner) : IDistributedCache
    {
        public TaskCompletionSource Entered { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource Released { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public async Task<byte[]?> GetAsync(string key, CancellationToken token = default)
        {
            if (key.EndsWith("slow", StringComparison.Ordinal) && Entered.TrySetResult())
                await Released.Task;
            return await inner.GetAsync(key, token);
        }

        public byte[]? Get(string key) => inner.Get(key);

        public void Refresh(string key) => inner.Refresh(key);

        public Task RefreshAsync(string key, CancellationToken token = default) => inner.RefreshAsync(key, token);

        public void Remove(string key) => inner.Remove(key);

        public Task RemoveAsync(string key, CancellationToken token = default) => inner.RemoveAsync(key, token);

        public void Set(string key, byte[] value, DistributedCacheEntryOptions options) => inner.Set(key, value, options);

        public Task SetAsync(string key, byte[] value, DistributedCacheEntryOptions options, CancellationToken token = default) =>
            inner.SetAsync(key, value, options, token);
    }
}
