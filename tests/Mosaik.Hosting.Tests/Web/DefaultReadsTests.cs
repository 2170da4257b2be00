using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Collections;
using Mosaik.Collections.Driver;
using Mosaik.Groups;
using Mosaik.Hosting.Driver;
using Mosaik.Networking;
using Mosaik.Testing;

namespace Mosaik.Hosting.Tests.Web;

/// <summary>Every way to register a node has read-your-writes, which affects only the reads that need a quorum.</summary>
public sealed class DefaultReadsTests : IAsyncDisposable
{
    private readonly List<WebApplication> _apps = [];
    private readonly HttpClient _client = new();

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        await Task.WhenAll(_apps.Select(static app => app.DisposeAsync().AsTask()));
    }

    [Theory]
    [InlineData("cluster", true), InlineData("services", true), InlineData("keyed", true), InlineData("workers", true)]
    [InlineData("off", false), InlineData("off, and another node", false), InlineData("off and on", true)]
    public async Task Requests_and_nodes_have_read_scopes_unless_they_are_turned_off(string form, bool expected)
    {
        var app = Build(new TestCluster(replicas: 1), builder => _ = form switch
        {
            "cluster" => builder.AddMosaikCluster("shop"),
            "services" => builder.Services.AddMosaik("shop"),
            "keyed" => builder.Services.AddKeyedMosaik("shop"),
            "workers" => builder.AddMosaikCluster("shop").UseReadYourWritesInWorkers(),
            "off" => builder.AddMosaikCluster("shop").UseReadYourWrites(false),
            "off and on" => builder.AddMosaikCluster("shop").UseReadYourWrites(false).UseReadYourWrites(),
            _ => builder.AddMosaikCluster("shop").UseReadYourWrites(false).Services.AddKeyedMosaik("shop"),
        });
        app.MapGet("/", static () => ReadScope.Current is not null);
        await app.StartAsync();

        Assert.Equal(expected ? "true" : "false", await _client.GetStringAsync(new Uri(app.Urls.Single())));
        var node = app.Services.GetKeyedService<Network>("shop") ?? app.Services.GetRequiredService<Network>();
        Assert.Equal(expected, node.Groups.Context.Policy.UsesReadYourWrites);
    }

    [Theory, InlineData("default", true), InlineData("workers", false), InlineData("off", false), InlineData("available", false)]
    public async Task A_web_application_without_the_package_is_refused_if_it_could_read_stale_data(string form, bool isRefused)
    {
        var app = Build(new TestCluster(replicas: 1), builder =>
        {
            var registration = new ReadYourWritesRegistration(builder.Services, static () => []);
            registration.SetEnabled(true);
            builder.Services.AddSingleton(registration);
            var mosaik = builder.AddMosaikCluster("shop").AddMap<string, int>("stock", options => form == "available" ? options with { Safety = Safety.Available } : options);
            _ = form == "workers" ? mosaik.UseReadYourWritesInWorkers() : mosaik.UseReadYourWrites(form != "off");
        });

        var error = await Record.ExceptionAsync(() => app.StartAsync());
        if (isRefused)
            Assert.Contains("dotnet add package MosaikNet.AspNetCore", Assert.IsType<MosaikConfigurationException>(error).Message, StringComparison.Ordinal);
        else
            Assert.Null(error);
    }

    [Fact, Slow]
    public async Task Probes_and_available_objects_never_ask_a_leader()
    {
        var cluster = new TestCluster(replicas: 3);
        for (var i = 0; i < 3; i++)
        {
            var app = Build(cluster, static builder => builder.AddMosaikCluster("shop").AddMap<string, int>("stock")
                .AddSet<string>("visitors", static options => options with { Safety = Safety.Available }));
            app.Use(static (context, next) =>
            {
                if (context.Request.Path != "/visitors")
                    context.Items["count"] = context.RequestServices.GetRequiredService<Map<string, int>>().Count;
                return next(context);
            });
            app.UseRouting();
            app.MapMosaikHealthChecks();
            app.MapHealthChecks("/alive", new() { Predicate = static check => check.Tags.Contains("live") });
            app.MapGet("/visitors", () => app.Services.GetRequiredService<Set<string>>().Count);
            await app.StartAsync();
        }

        await cluster.WaitUntilIdleAsync();
        var services = _apps[2].Services;
        Assert.Equal(HttpStatusCode.OK, await GetAsync("/alive")); // only a first request reveals that this path is a probe
        foreach (var node in _apps[..2].Select(static app => app.Services.GetRequiredService<Network>()))
        {
            node.Abort();
            await node.DisposeAsync();
        }

        ReadBarrier[] barriers = [services.GetRequiredService<Map<string, int>>().SharedInstance.ReadBarrier, services.GetRequiredService<Set<string>>().SharedInstance.ReadBarrier];
        var rounds = barriers.Sum(static barrier => barrier.RoundCount);
        foreach (var path in (string[])["/live", "/alive", "/visitors", "/visitors"])
            Assert.Equal((path, HttpStatusCode.OK), (path, await GetAsync(path)));
        Assert.Equal(rounds, barriers.Sum(static barrier => barrier.RoundCount));
        Assert.Equal(HttpStatusCode.ServiceUnavailable, await GetAsync("/other"));
    }

    private async Task<HttpStatusCode> GetAsync(string path)
    {
        using var response = await _client.GetAsync(new Uri(_apps[2].Urls.Single() + path));
        return response.StatusCode;
    }

    private WebApplication Build(TestCluster cluster, Action<IHostApplicationBuilder> add)
    {
        var builder = WebApplication.CreateEmptyBuilder(new());
        add(builder);
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        builder.Services.AddRouting();
        cluster.AddReplica(builder.Services);
        _apps.Add(builder.Build());
        return _apps[^1];
    }
}
