using Microsoft.Extensions.Hosting;
using Mosaik;
using Mosaik.Hosting;
using Mosaik.Hosting.Driver;

// Where every program that has services to add already looks.
#pragma warning disable IDE0130
namespace Microsoft.Extensions.DependencyInjection;
#pragma warning restore IDE0130

/// <summary>Adds nodes of Mosaik networks to a host.</summary>
public static class MosaikServiceCollectionExtensions
{
    /// <summary>
    /// Adds a node. It starts with the host, is injected as <see cref="Network"/>, and leaves its network when the host has stopped.
    /// </summary>
    /// <remarks>
    /// <para>Settings come from the section <c>Mosaik</c> of the configuration. The start waits for nobody else: not for peers, relays or
    /// names of hosts.</para>
    /// <para>Two health checks are added: <c>mosaik</c> with the tag <c>live</c>, and <c>mosaik-ready</c> with the tag <c>ready</c>. Both
    /// have the tag <c>mosaik</c>, too.</para>
    /// </remarks>
    /// <example>
    /// <code>
    /// builder.Services.AddMosaik("shop").AddMap&lt;string, int&gt;("stock");
    ///
    /// app.MapPut("/stock/{item}", async (string item, int count, Map&lt;string, int&gt; stock) => { await stock.SetAsync(item, count); });
    /// </code>
    /// </example>
    /// <param name="services">The services.</param>
    /// <param name="network">The network's name, unless the setting <c>Mosaik:Network</c> names another one, as for staging or tests.</param>
    /// <param name="configure">Changes the options that the settings gave; null = nothing.</param>
    /// <returns>To add groups, collections and streams.</returns>
    public static MosaikBuilder AddMosaik(
        this IServiceCollection services, string? network = null, Func<NetworkOptions, NetworkOptions>? configure = null) =>
        Add(services, new NodePlan(key: null, MosaikBuilder.RootSection, network, configure));

    /// <summary>
    /// Adds one of several nodes of a process. It is injected with <c>[FromKeyedServices("key")]</c>, and its settings are those of
    /// the section <c>Mosaik:Networks:key</c>.
    /// </summary>
    /// <param name="services">The services.</param>
    /// <param name="key">Tells the nodes of the process apart.</param>
    /// <param name="network">The network's name, unless the setting <c>Mosaik:Networks:key:Network</c> names another one; null = the key.</param>
    /// <param name="configure">Changes the options that the settings gave; null = nothing.</param>
    /// <returns>To add groups, collections and streams.</returns>
    public static MosaikBuilder AddKeyedMosaik(
        this IServiceCollection services,
        string key,
        string? network = null,
        Func<NetworkOptions, NetworkOptions>? configure = null)
    {
        ArgumentException.ThrowIfNullOrEmpty(key);
        return Add(services, new NodePlan(key, $"{MosaikBuilder.RootSection}:Networks:{key}", network, configure));
    }

    private static MosaikBuilder Add(IServiceCollection services, NodePlan plan)
    {
        ArgumentNullException.ThrowIfNull(services);
        if (services.Any(s => s.IsKeyedService && s.ServiceType == typeof(NodePlan) && Equals(s.ServiceKey, plan.ServiceKey)))
        {
            throw new InvalidOperationException(plan.Key is null
                ? "AddMosaik was called twice. Further nodes of the same process are added with AddKeyedMosaik."
                : $"AddKeyedMosaik was called twice with the key \"{plan.Key}\".");
        }

        var first = services.FirstOrDefault(static s => s.IsKeyedService && s.ServiceType == typeof(NodePlan))?.KeyedImplementationInstance;
        ((NodePlan?)first ?? plan).Nodes.Add(plan);
        services.AddKeyedSingleton(plan.ServiceKey, plan);
        services.AddKeyedSingleton(plan.ServiceKey, static (provider, key) => new NodeStarter(provider, provider.GetRequiredKeyedService<NodePlan>(key)));
        if (plan.Key is null)
            services.AddSingleton(provider => provider.GetRequiredKeyedService<NodeStarter>(plan.ServiceKey).Network);
        else
            services.AddKeyedSingleton(plan.Key, (provider, _) => provider.GetRequiredKeyedService<NodeStarter>(plan.ServiceKey).Network);

        services.AddSingleton<IHostedService>(provider => new NodeService(provider, plan));
        if (plan.Key is null)
            services.AddHostedService<LiveSettingsService>();
        services.Insert(0, ServiceDescriptor.Singleton<IHostedService>(
            provider => new NodeDeparture(provider, provider.GetRequiredKeyedService<NodeStarter>(plan.ServiceKey))));
        services.AddHealthChecks().Add(NodeHealth.Liveness(plan)).Add(NodeHealth.Readiness(plan));
        return new MosaikBuilder(services, plan);
    }
}
