using Microsoft.Extensions.DependencyInjection;
using Mosaik.Groups;
using Mosaik.Hosting.Settings;
using Mosaik.Primitives;

namespace Mosaik.Hosting.Driver;

/// <summary>The registration of one node in a host, collected before the host starts.</summary>
/// <param name="key">The key passed to <c>AddKeyedMosaik</c>, or null for the default node.</param>
/// <param name="section">The node's configuration section.</param>
/// <param name="networkName">The network name to use if the configuration has none.</param>
/// <param name="configure">Modifies the options that were read from the configuration.</param>
internal sealed class NodeRegistration(string? key, string section, string? networkName, Func<NetworkOptions, NetworkOptions>? configure)
{
    private readonly List<Func<NetworkOptions, NetworkOptions>?> _callbacks = [configure];

    public string? Key => key;

    /// <summary>The key under which the node's internal services are registered.</summary>
    public string ServiceKey => section;

    public string Section => section;

    public string? NetworkName { get; private set; } = networkName;

    /// <summary>The <see cref="WorkQueueRegistration{T}"/> of each work queue, by name.</summary>
    public Dictionary<string, object> WorkQueues { get; } = new(StringComparer.Ordinal);

    /// <summary>The name of the liveness check, and the prefix of the readiness check's name.</summary>
    public string HealthCheckName => key is null ? "mosaik" : $"mosaik-{key}";

    /// <summary>
    /// The registrations of all nodes in the host. Only the first registration holds this list; in later registrations it is empty.
    /// </summary>
    public List<NodeRegistration> Nodes { get; } = [];

    /// <summary>The components that the node opens, in this order, when the host starts.</summary>
    public List<NodeComponent> Components { get; } = [];

    /// <summary>The serialization format passed to <c>UseFormat</c>, or null to use the format from the configuration.</summary>
    public DatumFormat? Format { get; set; }

    public NetworkOptions Configure(NetworkOptions options) => _callbacks.Aggregate(options, static (current, callback) => callback?.Invoke(current) ?? current);

    /// <summary>Adds the network name and the callback of another module's registration of the same node.</summary>
    public void Merge(NodeRegistration other)
    {
        if (NetworkName is not null && other.NetworkName is not null && NetworkName != other.NetworkName)
            throw new InvalidOperationException(
                "The same node was added twice with different network names. Omit the name in one call, or use AddKeyedMosaik with a new key to add another node.");
        NetworkName ??= other.NetworkName;
        _callbacks.AddRange(other._callbacks);
    }

    public Network ResolveNetwork(IServiceProvider provider) =>
        key is null ? provider.GetRequiredService<Network>() : provider.GetRequiredKeyedService<Network>(key);
}

/// <summary>A group, collection or stream of a node.</summary>
/// <param name="Kind">The kind of component, such as "group", "map" or "producer".</param>
/// <param name="Name">The component's name.</param>
/// <param name="Type">The service type for dependency injection.</param>
/// <param name="Open">Opens the component, or returns it if it is already open.</param>
internal sealed record NodeComponent(string Kind, string Name, Type Type, Func<IServiceProvider, object> Open)
{
    /// <summary>Resolves the group's leadership. Null if the component is not a group.</summary>
    public Func<IServiceProvider, GroupLeadership>? ResolveLeadership { get; init; }

    /// <summary>Whether the component is a read-only copy of a collection that other programs write.</summary>
    public bool IsReader { get; init; }

    /// <summary>Reads the component's replication options from its node's section, before the node exists. Null for streams and caches.</summary>
    public Func<SettingsSection, ReplicationOptions>? ReadReplication { get; init; }

    public override string ToString() => $"{Kind} \"{Name}\"";
}

/// <summary>Non-generic access to the leadership of a group.</summary>
/// <param name="When">Provides awaitable conditions for the group's state, such as leadership.</param>
/// <param name="StepDownAsync">Transfers leadership to another member.</param>
/// <param name="GetToken">Returns a token that is canceled unless this node is the leader.</param>
internal sealed record GroupLeadership(GroupWhen When, Func<CancellationToken, ValueTask<bool>> StepDownAsync, Func<CancellationToken> GetToken);
