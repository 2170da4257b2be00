using Aspire.Hosting;
using Aspire.Hosting.ApplicationModel;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Mosaik.Hosting.Tests;
using Mosaik.Networking;

namespace Mosaik.Integrations.Tests.AppHost;

/// <summary>Tests the Aspire application model, and runs hosts with the environment variables that it produces.</summary>
public sealed class AspireTests
{
    [Fact]
    public async Task Replicas_discover_each_other_through_the_AppHost_and_share_its_key()
    {
        var builder = Builder();
        var network = builder.AddMosaik("shop", replicas: 3);
        var web = builder.AddExecutable("web", "dotnet", ".").WithReference(network);
        await using var contact = network.Resource.SeedNode;

        var variables = await VariablesAsync(builder, web.Resource);
        Assert.Same(network.Resource.Key, variables["Mosaik__Key"]);
        Assert.True(network.Resource.Key.Secret);
        var key = await network.Resource.Key.GetValueAsync(default);
        var settings = variables.Select(v => KeyValuePair.Create(v.Key.Replace("__", ":", StringComparison.Ordinal), v.Value as string ?? key)).ToList();
        using IHost a = Replica(settings), b = Replica(settings);
        await Task.WhenAll(a.StartAsync(), b.StartAsync());

        using var patience = new CancellationTokenSource(BusyMachine.Timeout);
        var other = b.Services.GetRequiredService<Network>().Local.Id;
        await a.Services.GetRequiredService<Network>().Discovery.WatchCatalogAsync(patience.Token).FirstAsync(update => update.Catalog.Get(other) is not null);
        Assert.Equal("3", variables["Mosaik__Replicas"]);
        await Task.WhenAll(a.StopAsync(), b.StopAsync());
    }

    [Fact]
    public async Task Published_members_name_each_other_and_the_key_stays_a_parameter()
    {
        var builder = Builder("--operation", "publish", "--publisher", "manifest", "--output-path", Path.GetTempPath());
        var network = builder.AddMosaik("shop", key: builder.AddParameter("password", secret: true));
        var web = builder.AddContainer("Web", "shop").WithReference(network);
        builder.AddContainer("proxy", "proxy").WithReference(network);

        Assert.Equal(
            ["Mosaik__Key={password.value}", "Mosaik__Listen=0.0.0.0:7001", "Mosaik__Network=shop", "Mosaik__Peers=dns:web:7001,dns:proxy:7001"],
            (await VariablesAsync(builder, web.Resource))
                .Select(static v => $"{v.Key}={(v.Value as IManifestExpressionProvider)?.ValueExpression ?? v.Value}").Order(StringComparer.Ordinal));
        network.WithPublishedPeers("dns:shop-nodes:7001");
        Assert.Equal("dns:shop-nodes:7001", (await VariablesAsync(builder, web.Resource))["Mosaik__Peers"]);
    }

    [Theory]
    [InlineData("compose", "Set deploy.replicas"), InlineData("kubernetes", "Add a headless Service"), InlineData("apps", "do not support UDP")]
    [InlineData("headless", null), InlineData("manifest", null)]
    public async Task Publishing_warns_of_what_the_target_lacks(string target, string? warning)
    {
        using var lines = new CapturedLog();
        var builder = Builder("--operation", "publish", "--publisher", "manifest", "--output-path", Path.GetTempPath());
        var network = builder.AddMosaik("shop", replicas: 3);
        builder.AddContainer("web", "shop").WithReference(network);
        if (target == "headless")
            network.WithPublishedPeers("dns:shop-nodes:7001");
        if (target != "manifest")
        {
            builder.AddResource<Resource>(target switch
            {
                "compose" => new DockerComposeEnvironmentResource(),
                "apps" => new AzureContainerAppEnvironmentResource(),
                _ => new KubernetesEnvironmentResource(),
            });
        }

        builder.Services.AddSingleton<ILoggerProvider>(lines);
        await using var app = builder.Build();
        await builder.Eventing.PublishAsync(new BeforeStartEvent(app.Services, app.Services.GetRequiredService<DistributedApplicationModel>()));

        var warnings = lines.Warnings.Where(static line => line.StartsWith("The Mosaik network", StringComparison.Ordinal));
        if (warning is null)
            Assert.Empty(warnings);
        else
            Assert.Contains(warning, Assert.Single(warnings), StringComparison.Ordinal);
    }

    [Fact]
    public void Invalid_configurations_are_rejected_immediately()
    {
        var builder = Builder();
        var network = builder.AddMosaik("shop");
        Assert.Throws<ArgumentOutOfRangeException>("replicas", () => builder.AddMosaik("none", replicas: 0));
        Assert.Throws<MosaikConfigurationException>(() => network.WithPublishedPeers("shop-nodes:7001"));
        Assert.Throws<InvalidOperationException>(() => builder.AddContainer("boxed", "shop").WithReference(network));
        Assert.Throws<InvalidOperationException>(() => builder.AddExecutable("web", "dotnet", ".").WithReference(network).WithReference(builder.AddMosaik("audit")));
    }

    private static IDistributedApplicationBuilder Builder(params string[] args) =>
        DistributedApplication.CreateBuilder(new DistributedApplicationOptions { Args = args, DisableDashboard = true });

    private static async Task<Dictionary<string, object>> VariablesAsync(IDistributedApplicationBuilder builder, IResource resource)
    {
        var context = new EnvironmentCallbackContext(builder.ExecutionContext, resource);
        foreach (var annotation in resource.Annotations.OfType<EnvironmentCallbackAnnotation>())
            await annotation.Callback(context);
        return context.EnvironmentVariables;
    }

    private static IHost Replica(IEnumerable<KeyValuePair<string, string?>> settings)
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration.AddInMemoryCollection(settings);
        builder.Services.AddMosaik();
        return builder.Build();
    }

    // Stand-ins with the type names of Aspire's targets, whose packages the tests do not have.
    private sealed class DockerComposeEnvironmentResource() : Resource("target");

    private sealed class KubernetesEnvironmentResource() : Resource("target");

    private sealed class AzureContainerAppEnvironmentResource() : Resource("target");
}
