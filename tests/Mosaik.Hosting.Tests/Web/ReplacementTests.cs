using Microsoft.AspNetCore.OutputCaching;
using Microsoft.AspNetCore.SignalR;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Mosaik.AspNetCore;
using Mosaik.Collections;
using Mosaik.Hosting.Tests.Web.Caching;
using Mosaik.Jobs;
using Mosaik.Primitives;
using Mosaik.Streams;

namespace Mosaik.Hosting.Tests.Web;

/// <summary>The integrations support the same usage as the components that they replace.</summary>
public sealed class ReplacementTests
{
    [Fact]
    public void A_service_provider_can_be_disposed_synchronously()
    {
        var provider = Build(static services => services.AddMosaikCache().AddMosaikOutputCache().AddHybridCache().AddMosaik().Services.AddSignalR().AddMosaik());
        foreach (var service in new[] { typeof(HybridCache), typeof(IOutputCacheStore), typeof(IHubContext<RenamedHub>) })
            provider.GetRequiredService(service);
        var stopped = provider.GetRequiredService<Network>().Local.Termination;
        provider.Dispose();
        Assert.True(stopped.IsCancellationRequested);
    }

    [Fact]
    public void Collections_groups_queues_and_streams_can_be_disposed_synchronously()
    {
        using var host = Hosts.Build(
            static services => services.AddMosaik("shop", Hosts.FastShutdown).AddMap<int, int>("map").AddTable<int, int>("table").AddCache<int, int>("cache")
                .AddProducer<int>("out").AddConsumer<int>("in").AddRateLimits().AddWorkQueue<int>("jobs"),
            "Replicas=1", $"Key={Hosts.GroupKey}");
        Type[] parts = [typeof(Map<int, int>), typeof(Table<int, int>), typeof(Producer<int>), typeof(Consumer<int>), typeof(WorkQueue<int>), typeof(MosaikRateLimits)];
        Array.ForEach(parts, part => host.Services.GetRequiredService(part));
        var (cache, stopped) = (host.Services.GetRequiredService<Cache<int, int>>(), host.Services.GetRequiredService<Network>().Local.Termination);
        ((IDisposable)host.Services).Dispose();
        Assert.True(stopped.IsCancellationRequested);
        Assert.Throws<ObjectDisposedException>(() => cache.TryGetValue(0, out _));
    }

    [Fact, Slow]
    public async Task A_replica_without_traffic_keeps_the_tag_records_of_FusionCache()
    {
        await using var farm = await new Farm(static builder => builder.Services.AddSingleton<IFusionCacheProvider>(static _ => throw new NotSupportedException())
            .AddMosaikCache(static options => options with { MaxBytes = 16 << 10 }, "l2")).StartAsync();
        await using var tags = farm.Service<Network>(0).Collections.Cache<string, byte[]>("l2/tags");
        await BusyMachine.UntilAsync(() => tags.Members.Count == 2);
        foreach (var key in Enumerable.Range(0, 100).Select(static i => $"{i}").Prepend("v2:__fc:t:prices"))
            await farm.Service<IDistributedCache>(0).SetStringAsync(key, "value");
        await farm.StopAsync(0);
        await BusyMachine.UntilAsync(async () => await farm.Service<IDistributedCache>(1).GetStringAsync("v2:__fc:t:prices") == "value");
    }

    [Fact]
    public async Task A_renamed_hub_keeps_the_channel_of_its_wire_name()
    {
        await using var provider = Build(static services => services.AddSignalR().AddMosaik());
        provider.GetRequiredService<IHubContext<RenamedHub>>();
        Assert.Contains(provider.GetRequiredService<Network>().Streams.GetCounters(), static end => end.Stream == StreamId.From("broadcast/signalr/1/Shop.ChatHub"));
    }

    [Fact]
    public async Task Values_do_not_evict_the_tag_records_of_FusionCache()
    {
        await using var provider = Build(static services => services.AddMosaikCache(static options => options with { MaxBytes = 16 << 10 }));
        var cache = provider.GetRequiredService<IDistributedCache>();
        foreach (var key in Enumerable.Range(0, 100).Select(static i => $"{i}").Prepend("v2:__fc:t:prices"))
            await cache.SetStringAsync(key, "value");
        Assert.Equal((null, "value"), (await cache.GetStringAsync("0"), await cache.GetStringAsync("v2:__fc:t:prices")));
        await cache.RemoveAsync("v2:__fc:t:prices");
        Assert.Null(await cache.GetAsync("v2:__fc:t:prices"));
    }

    private static ServiceProvider Build(Action<IServiceCollection> add)
    {
        var services = new ServiceCollection().AddLogging()
            .AddSingleton<IConfiguration>(new ConfigurationBuilder().AddInMemoryCollection([new("Mosaik:Listen", "127.0.0.1:0")]).Build());
        add(services.AddProtocolNode("shop", Hosts.FastShutdown).Services);
        return services.BuildServiceProvider();
    }

    /// <summary>Has the name of the service that <c>AddFusionCache</c> registers.</summary>
    private interface IFusionCacheProvider;

    [WireName("Shop::ChatHub")]
    private sealed class RenamedHub : Hub;
}
