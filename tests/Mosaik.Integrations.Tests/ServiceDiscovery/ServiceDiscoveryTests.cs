using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.ServiceDiscovery;
using Mosaik.Hosting.Tests;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.ServiceDiscovery.Protocol;
using Yarp.ReverseProxy.Configuration;

namespace Mosaik.Integrations.Tests.ServiceDiscovery;

/// <summary>Web servers on loopback, called by name with a real <see cref="HttpClient"/> and through real YARP.</summary>
public sealed class ServiceDiscoveryTests : IAsyncDisposable
{
    private readonly string _network = NetworkId.Random().ToString();
    private readonly List<WebApplication> _apps = [];

    public async ValueTask DisposeAsync() => await Task.WhenAll(_apps.Select(static async app =>
    {
        await app.StopAsync();
        await app.DisposeAsync();
    }));

    [Fact, Slow]
    public async Task Clients_and_a_proxy_follow_servers_that_come_stop_and_die()
    {
        await ServerAsync("a");
        var front = await StartAsync(
            static services =>
            {
                services.AddServiceDiscoveryCore().AddMosaikServiceEndpointProvider(); // the core alone: no name goes to DNS
                services.AddHttpClient("stock", static http => http.BaseAddress = new("https+http://stock")).AddServiceDiscovery();
                services.AddReverseProxy().AddServiceDiscoveryDestinationResolver().LoadFromMemory(
                    [new RouteConfig { RouteId = "all", ClusterId = "stock", Match = new() { Path = "{**rest}" } }],
                    [new ClusterConfig
                    {
                        ClusterId = "stock",
                        LoadBalancingPolicy = "RoundRobin",
                        Destinations = new Dictionary<string, DestinationConfig> { ["all"] = new() { Address = "http://stock" } },
                    }]);
            },
            static app => app.MapReverseProxy());
        using var direct = front.Services.GetRequiredService<IHttpClientFactory>().CreateClient("stock");
        using var proxied = new HttpClient { BaseAddress = new(front.Urls.Single()) };
        await UntilAsync("a");

        var (b, c) = (await ServerAsync("b"), await ServerAsync("c"));
        await UntilAsync("abc");

        // The web server still responds and the node stays in the catalog, so only the node's silence can remove the endpoint.
        var killed = b.Services.GetRequiredService<Network>().Local;
        killed.Endpoint.Abort();
        await UntilAsync("ac");
        Assert.NotNull(front.Services.GetRequiredService<Network>().Discovery.Catalog.Get(killed.Id));

        await c.StopAsync();
        await UntilAsync("a");

        async Task UntilAsync(string servers)
        {
            using var patience = new CancellationTokenSource(BusyMachine.Timeout);
            foreach (var client in (HttpClient[])[direct, proxied])
            {
                while (await WhoAnswersAsync(client) != servers)
                    await Task.Delay(100, patience.Token);
            }
        }
    }

    [Fact, Slow]
    public async Task Announced_URLs_named_endpoints_and_other_providers_are_resolved()
    {
        var app = await StartAsync(
            static services => services.AddServiceDiscovery().AddMosaikServiceEndpointProvider()
                .AddMosaikServiceAnnouncement("Stock", "http://stock-1.example", "https://stock-1.example")
                .AddMosaikServiceAnnouncement("_admin.stock", "http://stock-1.example:9000")
                .AddMosaikServiceAnnouncement("prices", "http://announced.example"),
            static app => app.Configuration["Services:prices:http:0"] = "http://configured.example");
        var resolver = app.Services.GetRequiredService<ServiceEndpointResolver>();

        Assert.Equal("https://stock-1.example/", await ResolveAsync("https+http://stock"));
        Assert.Equal("http://stock-1.example/", await ResolveAsync("http://stock"));
        Assert.Equal("http://stock-1.example:9000/", await ResolveAsync("http://_admin.stock"));
        Assert.Equal("http://configured.example/", await ResolveAsync("http://prices"));
        Assert.Contains("elsewhere.example", await ResolveAsync("http://elsewhere.example"), StringComparison.Ordinal);

        async Task<string?> ResolveAsync(string name) => Assert.Single((await resolver.GetEndpointsAsync(name, default)).Endpoints).ToString();
    }

    [Theory]
    [InlineData("http://[::]:8080", false, "http://[fd00::5]:8080/"), InlineData("http://*:8080", false, "http://[fd00::5]:8080/")]
    [InlineData("http://0.0.0.0:8080", false, "http://10.0.0.5:8080/"), InlineData("https://10.9.9.9", false, "https://10.9.9.9/")]
    [InlineData("http://localhost:8080", true, "http://localhost:8080/"), InlineData("http://localhost:8080", false, null)]
    [InlineData("http://unix:/run/shop.sock", true, null), InlineData("file:///etc/hosts", true, null), InlineData("", true, null)]
    public void A_server_is_called_where_its_node_is_reached(string announced, bool isHere, string? called)
    {
        var place = new ServerLocation([IPAddress.Parse("fd00::5"), IPAddress.Parse("10.0.0.5")], isHere);
        Assert.Equal(called, ServiceOffer.Parse($"stock {announced}").Single().Urls.Select(place.Resolve).SingleOrDefault()?.ToString());
    }

    [Fact]
    public async Task Mistakes_are_named()
    {
        Assert.Throws<ArgumentException>("name", static () => new ServiceCollection().AddMosaikServiceAnnouncement("my stock"));
        Assert.Throws<ArgumentException>("urls", static () => new ServiceCollection().AddMosaikServiceAnnouncement("stock", "stock-1:80"));

        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddMosaikServiceAnnouncement("stock").AddProtocolNode(_network, static o => o with { BindAddresses = [new(IPAddress.Loopback, 0)] });
        using var worker = builder.Build();
        var error = await Assert.ThrowsAsync<MosaikConfigurationException>(() => worker.StartAsync());
        Assert.Contains("no web server", error.Message, StringComparison.Ordinal);
    }

    /// <summary>The servers that answer six requests, or nothing if one fails.</summary>
    private static async Task<string> WhoAnswersAsync(HttpClient client)
    {
        var names = new SortedSet<string>(StringComparer.Ordinal);
        try
        {
            for (var i = 0; i < 6; i++)
                names.Add(await client.GetStringAsync(new Uri("/", UriKind.Relative)));
        }
        catch (Exception error) when (error is HttpRequestException or SocketException or InvalidOperationException) // the latter: no server is known yet
        {
            names.Clear();
        }

        return string.Concat(names);
    }

    private Task<WebApplication> ServerAsync(string name) =>
        StartAsync(static services => services.AddMosaikServiceAnnouncement("stock"), app => app.MapGet("/", () => name));

    private async Task<WebApplication> StartAsync(Action<IServiceCollection> add, Action<WebApplication> map)
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        builder.Configuration.AddInMemoryCollection(new Dictionary<string, string?>
        {
            ["Mosaik:Key"] = "a key that only tests have",
            ["Mosaik:Listen"] = "127.0.0.1:0",
            ["Mosaik:Peers"] = _apps.Count == 0 ? null : _apps[0].Services.GetRequiredService<Network>().Local.Address.ToString(),
        });
        builder.Services.AddRouting().AddProtocolNode(_network);
        add(builder.Services);
        var app = builder.Build();
        _apps.Add(app);
        map(app);
        await app.StartAsync();
        return app;
    }
}
