using Microsoft.Extensions.Hosting;
using Mosaik;
using Mosaik.Hosting;
using Mosaik.Hosting.Driver;

// The namespace deliberately differs from the folder, so that applications need no additional using directive.
#pragma warning disable IDE0130
namespace Microsoft.Extensions.DependencyInjection;
#pragma warning restore IDE0130

/// <summary>Registers Mosaik nodes with the .NET Generic Host.</summary>
public static class MosaikServiceCollectionExtensions
{
    /// <summary>
    /// Registers a Mosaik node, injected as <see cref="Network"/>. The node starts with the host and leaves its network
    /// after the host has stopped. It has the same defaults and rules as with <c>AddMosaikCluster</c>.
    /// </summary>
    /// <remarks>
    /// <para>
    /// The options are read from the <c>Mosaik</c> configuration section. Startup does not wait for peers, relays or
    /// DNS lookups. Each module can call this method. The calls share one node, and their callbacks apply in order.
    /// </para>
    /// <para>
    /// The method adds two health checks: <c>mosaik</c>, tagged <c>live</c>, and <c>mosaik-ready</c>, tagged
    /// <c>ready</c>. Both are also tagged <c>mosaik</c>.
    /// </para>
    /// </remarks>
    /// <example>
    /// <code>
    /// builder.Services.AddMosaik("shop").AddMap&lt;string, int&gt;("stock");
    ///
    /// app.MapPut("/stock/{item}", async (string item, int count, Map&lt;string, int&gt; stock) => { await stock.SetAsync(item, count); });
    /// </code>
    /// </example>
    /// <param name="services">The service collection.</param>
    /// <param name="network">The network name. The setting <c>Mosaik:Network</c> overrides it, for example in staging or tests.</param>
    /// <param name="configure">Changes the options read from the configuration. Null leaves them unchanged.</param>
    /// <returns>A builder for adding groups, collections and streams.</returns>
    public static MosaikBuilder AddMosaik(
        this IServiceCollection services, string? network = null, Func<NetworkOptions, NetworkOptions>? configure = null) =>
        Add(services, new NodeRegistration(key: null, MosaikBuilder.RootSection, network, configure));

    /// <summary>
    /// Registers one of several Mosaik nodes in a process. The node is injected with <c>[FromKeyedServices("key")]</c>,
    /// and its options are read from the <c>Mosaik:Networks:key</c> configuration section.
    /// </summary>
    /// <remarks>
    /// The node has the same defaults and rules as the default node. It does not inherit <c>Key</c> or <c>Replicas</c>.
    /// </remarks>
    /// <param name="services">The service collection.</param>
    /// <param name="key">The service key that identifies this node in the process.</param>
    /// <param name="network">
    /// The network name. Null uses the service key. The setting <c>Mosaik:Networks:key:Network</c> overrides it.
    /// </param>
    /// <param name="configure">Changes the options read from the configuration. Null leaves them unchanged.</param>
    /// <returns>A builder for adding groups, collections and streams.</returns>
    public static MosaikBuilder AddKeyedMosaik(
        this IServiceCollection services,
        string key,
        string? network = null,
        Func<NetworkOptions, NetworkOptions>? configure = null)
    {
        ArgumentException.ThrowIfNullOrEmpty(key);
        return Add(services, new NodeRegistration(key, $"{MosaikBuilder.RootSection}:Networks:{key}", network, configure));
    }

    private static MosaikBuilder Add(IServiceCollection services, NodeRegistration registration)
    {
        ArgumentNullException.ThrowIfNull(services);
        var nodeDescriptors = services.Where(static s => s.IsKeyedService && s.ServiceType == typeof(NodeRegistration));
        var existingDescriptor = nodeDescriptors.FirstOrDefault(s => Equals(s.ServiceKey, registration.ServiceKey));
        if (existingDescriptor?.KeyedImplementationInstance is NodeRegistration existing)
        {
            existing.Merge(registration);
            return new MosaikBuilder(services, existing);
        }

        var firstRegistration = (NodeRegistration?)nodeDescriptors.FirstOrDefault()?.KeyedImplementationInstance ?? registration;
        firstRegistration.Nodes.Add(registration); // the first registration lists all nodes of the host
        ReadYourWritesRegistration.GetOrAdd(services);

        // Every node has a ServiceKey for its internal services. Key is the application's key, which only AddKeyedMosaik sets.
        services.AddKeyedSingleton(registration.ServiceKey, registration);
        services.AddKeyedSingleton(registration.ServiceKey, static (provider, key) => new NodeStarter(provider, provider.GetRequiredKeyedService<NodeRegistration>(key)));
        if (registration.Key is null)
            services.AddSingleton(provider => provider.GetRequiredKeyedService<NodeStarter>(registration.ServiceKey).Network);
        else
            services.AddKeyedSingleton(registration.Key, (provider, _) => provider.GetRequiredKeyedService<NodeStarter>(registration.ServiceKey).Network);

        services.AddSingleton<IHostedService>(provider => new NodeService(provider, registration));
        if (registration.Key is null)
            services.AddHostedService<LiveSettingsService>();
        // Insert at the front, so that the host stops these services last.
        if (!services.Any(static service => service.ServiceType == typeof(DrainPhase)))
        {
            services.AddSingleton(provider => new DrainPhase(provider, services));
            services.Insert(0, ServiceDescriptor.Singleton<IHostedService>(static provider => provider.GetRequiredService<DrainPhase>()));
        }

        services.Insert(0, ServiceDescriptor.Singleton<IHostedService>(
            provider => new NodeDeparture(provider, provider.GetRequiredKeyedService<NodeStarter>(registration.ServiceKey))));
        services.AddHealthChecks().Add(NodeHealthCheck.CreateLivenessCheck(registration)).Add(NodeHealthCheck.CreateReadinessCheck(registration));
        return new MosaikBuilder(services, registration);
    }
}
