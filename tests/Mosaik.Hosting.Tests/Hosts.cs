using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Mosaik.Groups;
using Mosaik.Hosting.Driver;

namespace Mosaik.Hosting.Tests;

/// <summary>Builds hosts on loopback with in-memory configuration.</summary>
internal static class Hosts
{
    public const string GroupKey = "a key that only tests have";

    /// <summary>Builds a host whose nodes have the settings of <see cref="ProtocolNode"/>; the settings are <c>key=value</c> below the section <c>Mosaik</c>.</summary>
    public static IHost Build(Action<IServiceCollection> add, params string[] settings)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.Configuration.AddInMemoryCollection(
            settings.Prepend("Listen=127.0.0.1:0").Select(s => s.Split('=', 2))
                .GroupBy(s => s[0], (key, all) => KeyValuePair.Create("Mosaik:" + key, (string?)all.Last()[1])));
        add(builder.Services);
        UseProtocolSettings(builder.Services);
        return builder.Build();
    }

    /// <summary>Gives the nodes that are registered so far the settings of <see cref="ProtocolNode"/>.</summary>
    public static void UseProtocolSettings(IServiceCollection services)
    {
        foreach (var node in services.Where(static s => s.IsKeyedService).Select(static s => s.KeyedImplementationInstance).OfType<NodeRegistration>())
            node.Merge(new(node.Key, node.Section, networkName: null, Configure));
    }

    /// <summary>Calls <c>AddMosaik</c> with the settings of <see cref="ProtocolNode"/>, for a test that builds its own host.</summary>
    public static MosaikBuilder AddProtocolNode(this IServiceCollection services, string network, Func<NetworkOptions, NetworkOptions>? configure = null) =>
        services.AddMosaik(network, options => Configure(configure?.Invoke(options) ?? options));

    /// <summary>The address of a running host's node, as others give it in <c>Peers</c>.</summary>
    public static string AddressOf(IHost host)
    {
        var local = host.Services.GetRequiredService<Network>().Local;
        return $"{local.Id}@{local.Address.EndPoints.First()}";
    }

    /// <summary>Runs the health checks that have a tag.</summary>
    public static Task<HealthReport> CheckAsync(IHost host, string tag) =>
        host.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync(r => r.Tags.Contains(tag));

    /// <summary>Speeds up the first election of a single-member group.</summary>
    public static GroupOptions FastElection(GroupOptions options) => options with
    {
        Consensus = new ConsensusOptions { BootstrapDelay = TimeSpan.FromMilliseconds(1), ElectionTimeout = TimeSpan.FromMilliseconds(700) },
    };

    /// <summary>Skips the wait that lets a leave notification reach peers at shutdown.</summary>
    public static NetworkOptions FastShutdown(NetworkOptions options) =>
        options with { Discovery = options.Discovery with { GracefulDepartureWindow = TimeSpan.Zero } };

    /// <summary>Stops and disposes a host.</summary>
    public static async Task StopAsync(IHost host)
    {
        await host.StopAsync();
        host.Dispose();
    }

    private static NetworkOptions Configure(NetworkOptions options) => ProtocolNode.Configure(options with { ReportsHealth = true });
}
