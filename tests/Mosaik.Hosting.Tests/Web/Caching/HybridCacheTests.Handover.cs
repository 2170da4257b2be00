using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Caching.Memory;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Primitives;

namespace Mosaik.Hosting.Tests.Web.Caching;

/// <content>Service providers that use the same <see cref="IMemoryCache"/> one after the other.</content>
public sealed partial class HybridCacheTests
{
    [Fact]
    public async Task Standalone_providers_pass_on_their_entries_and_their_removals()
    {
        using var memory = new MemoryCache(new MemoryCacheOptions());
        foreach (var value in new[] { "first", "second", "third" })
        {
            var (host, cache) = await StartOnAsync(memory);
            await cache.RemoveByTagAsync("of removed at start");
            Assert.Equal("first", await ReadAsync(cache, "kept", value));
            Assert.Equal(value, await ReadAsync(cache, "removed at start", value));
            Assert.Equal(value, await ReadAsync(cache, "removed at end", value));
            await cache.RemoveByTagAsync("of removed at end");
            await Hosts.StopAsync(host);
        }
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task A_removal_by_a_peer_between_two_providers_is_not_missed(bool connectsFirst)
    {
        using var memory = new MemoryCache(new MemoryCacheOptions());
        using var peer = await StartOneAsync();
        var (host, cache) = await StartOnAsync(memory);
        await ReadAsync(cache, "k", "old");
        if (connectsFirst)
            await ConnectAsync();
        await Hosts.StopAsync(host);
        await peer.Services.GetRequiredService<HybridCache>().RemoveAsync("k");

        (host, cache) = await StartOnAsync(memory);
        if (!connectsFirst)
            await ConnectAsync();
        Assert.Equal("new", await ReadAsync(cache, "k", "new"));
        await Hosts.StopAsync(host);

        async Task ConnectAsync()
        {
            var node = host.Services.GetRequiredService<Network>();
            await peer.Services.GetRequiredService<Network>().Discovery.DialAsync([node.Local.Address]);
            await BusyMachine.UntilAsync(() => node.Discovery.Catalog.PeersCount > 0);
        }
    }

    [Fact, Slow]
    public async Task A_provider_whose_configured_peer_is_silent_adopts_nothing()
    {
        using var memory = new MemoryCache(new MemoryCacheOptions());
        using var silent = new SwitchedSocket(new(System.Net.IPAddress.Loopback, 0));
        var (host, cache) = await StartOnAsync(memory);
        await ReadAsync(cache, "k", "old");
        await Hosts.StopAsync(host);

        (host, cache) = await StartOnAsync(memory, $"Peers:0={SecretKey.FromText("silent").PeerId}@{silent.LocalEndPoint}");
        Assert.Equal("new", await ReadAsync(cache, "k", "new"));
        await Hosts.StopAsync(host);
    }

    [Theory, InlineData("running"), InlineData("disposed")]
    public async Task A_late_removal_by_the_previous_provider_is_not_missed(string state)
    {
        using var memory = new MemoryCache(new MemoryCacheOptions());
        var previous = await StartOnAsync(memory);
        await ReadAsync(previous.Cache, "k", "old");
        if (state == "disposed")
            await Hosts.StopAsync(previous.Host);

        var (host, cache) = await StartOnAsync(memory);
        await previous.Cache.RemoveByTagAsync("of k");
        Assert.Equal(("new", "new"), (await ReadAsync(cache, "k", "new"), await ReadAsync(cache, "k", "newer")));
        previous.Host.Dispose();
        await Hosts.StopAsync(host);
    }

    private static async Task<(IHost Host, HybridCache Cache)> StartOnAsync(IMemoryCache memory, params string[] settings)
    {
        var host = Hosts.Build(services => services.AddSingleton(memory).AddMosaik("shop", Hosts.FastShutdown).Services.AddHybridCache().AddMosaik(), settings);
        await host.StartAsync();
        return (host, host.Services.GetRequiredService<HybridCache>());
    }
}
