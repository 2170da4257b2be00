using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Mosaik.Hosting.Driver;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Hosting;

/// <summary>Registers a node's groups, collections and streams for dependency injection.</summary>
/// <remarks>
/// Every registered group, collection and stream is opened when the host starts, so the replica participates even before the service is
/// first injected. Each service can also be injected by name with <c>[FromKeyedServices("name")]</c>, which is required if several services
/// have the same type. If several nodes in one host register the same name, use <c>"key:name"</c>, where <c>key</c> is the node's service
/// key.
/// </remarks>
public sealed partial class MosaikBuilder
{
    internal const string RootSection = "Mosaik";

    private readonly NodeRegistration _registration;

    internal MosaikBuilder(IServiceCollection services, NodeRegistration registration) => (Services, _registration) = (services, registration);

    /// <summary>The application's service collection.</summary>
    public IServiceCollection Services { get; }

    internal NodeRegistration Registration => _registration;

    /// <summary>
    /// Sets the default serialization format for the application's collections, caches, streams, broadcasts and groups. To use JSON with
    /// default serializer options, you can set <c>Mosaik:Format</c> in the configuration instead.
    /// </summary>
    /// <example>
    /// <code>builder.Services.AddMosaik("shop").UseFormat(DatumFormat.Json(ShopJson.Default)).AddMap&lt;string, Basket&gt;("baskets");</code>
    /// </example>
    /// <param name="format">The format; see <see cref="NetworkOptions.Format"/>.</param>
    /// <returns>This builder.</returns>
    public MosaikBuilder UseFormat(DatumFormat format)
    {
        ArgumentNullException.ThrowIfNull(format);
        _registration.Format = format;
        return this;
    }

    /// <summary>
    /// Adds a singleton service that runs only on the leader of a group. A new instance is created in its own scope each time this node
    /// becomes the leader, and is stopped when the node loses leadership. The service starts only when the node's data is ready, and its
    /// open collections have every write that was acknowledged before the election.
    /// </summary>
    /// <remarks>
    /// <para>Set <c>Mosaik:Replicas</c> so that the leader needs a quorum. Without it the group uses <c>Safety.Available</c>, where every side
    /// of a network partition elects a leader and runs the service until the partition heals. With a quorum, an isolated leader steps down
    /// after the election timeout, so two instances can still overlap briefly: record work that must not happen twice as a group command.</para>
    /// <para>If the service throws, the exception is logged and the service is recreated after a delay that grows from a second to a minute.
    /// The host keeps running. When the host stops the service, the node transfers leadership.</para>
    /// </remarks>
    /// <example>
    /// <code>builder.Services.AddMosaik("shop", options => options with { Replicas = 3 }).AddGroup("jobs").AddLeaderOnly&lt;NightlyReport&gt;("jobs");</code>
    /// </example>
    /// <param name="group">The name of the group, as given to <c>AddGroup</c>.</param>
    /// <typeparam name="TService">The type of the service, usually a <see cref="BackgroundService"/>.</typeparam>
    /// <returns>This builder.</returns>
    /// <exception cref="ArgumentException">No group has this name.</exception>
    public MosaikBuilder AddLeaderOnly<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] TService>(string group)
        where TService : class, IHostedService
    {
        // Only components that are groups have a ResolveLeadership callback.
        var component = _registration.Components.FirstOrDefault(p => p.ResolveLeadership is not null && p.Name == group)
            ?? throw new ArgumentException(
                $"No group named \"{group}\" is registered. Call AddGroup first.", nameof(group));
        Services.TryAddKeyedSingleton(component, (provider, _) => new LeaderServiceSupervisor(provider, _registration, component));
        Services.AddSingleton<IHostedService>(provider => new LeaderOnlyService(
            provider, component, typeof(TService), static scope => ActivatorUtilities.CreateInstance<TService>(scope)));
        return this;
    }

    /// <summary>
    /// Adds the health check <c>mosaik-network</c>, tagged <c>network</c>, which reports the health of the whole
    /// network like <c>mosaik status</c>. Degraded means that everything works but needs attention. Unhealthy means
    /// that a group or stream is failing on some node.
    /// </summary>
    /// <remarks>
    /// Use this check for alerts, not for liveness or readiness probes. While the check is being polled, and for ten
    /// minutes afterwards, this node queries all other nodes twice a second, so add it to only one or two nodes of a
    /// large network. Its description contains node and group names.
    /// </remarks>
    /// <returns>This builder.</returns>
    public MosaikBuilder AddNetworkHealthCheck()
    {
        Services.AddHealthChecks().Add(
            new HealthCheckRegistration(_registration.HealthCheckName + "-network", provider => new NetworkHealthCheck(provider, _registration), null, ["network"]));
        return this;
    }

    /// <summary>
    /// Registers a component (a group, collection or stream) as a keyed service, with its name as the key. The component can also be resolved
    /// without a key if it is the only one of its type. <paramref name="customize"/> can add to the component's description, and receives a
    /// function that resolves the component.
    /// </summary>
    private MosaikBuilder Add<T>(
        string kind, string name, Func<NodeStarter, T> open, Func<NodeComponent, Func<IServiceProvider, T>, NodeComponent>? customize = null)
        where T : class, IAsyncDisposable, IDisposable
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        var isFirstOfType = !Services.Any(static s => s.IsKeyedService && s.ServiceType == typeof(T));
        if (_registration.Components.Any(p => p.Name == name && p.Type == typeof(T)))
            throw new InvalidOperationException($"The {kind} \"{name}\" was added twice.");
        var key = _registration.Key is null ? name : $"{_registration.Key}:{name}";
        Services.AddKeyedSingleton(key, (provider, _) =>
        {
            // Services are disposed in reverse order of creation, so resolving the node first makes it outlive its components.
            _ = _registration.ResolveNetwork(provider);
            return open(provider.GetRequiredKeyedService<NodeStarter>(_registration.ServiceKey));
        });
        if (_registration.Key is not null)
            Services.TryAddKeyedSingleton(name, (provider, _) => Resolve(provider));
        // The last unkeyed registration wins, so a second component of this type makes every unkeyed resolution throw.
        Services.AddSingleton(provider => isFirstOfType ? Resolve(provider) : throw new InvalidOperationException(
            $"More than one {typeof(T).GetDisplayName()} is registered. Select one with [FromKeyedServices(\"its name\")]."));
        var component = new NodeComponent(kind, name, typeof(T), Resolve);
        _registration.Components.Add(customize?.Invoke(component, Resolve) ?? component);
        return this;

        T Resolve(IServiceProvider provider) => provider.GetRequiredKeyedService<T>(key);
    }
}
