using Microsoft.Extensions.DependencyInjection;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Hosting.Driver;

/// <summary>What a host was told about one node before it starts.</summary>
/// <param name="key">The key of <c>AddKeyedMosaik</c>; null = the only node.</param>
/// <param name="section">Where its settings are.</param>
/// <param name="network">The network's name where the settings have none.</param>
/// <param name="configure">Changes the options that the settings gave.</param>
internal sealed class NodePlan(string? key, string section, string? network, Func<NetworkOptions, NetworkOptions>? configure)
{
    private readonly List<NodePart> _parts = [];

    /// <summary>The key of <c>AddKeyedMosaik</c>; null = the only node.</summary>
    public string? Key => key;

    /// <summary>Under which the node's own services are registered.</summary>
    public string ServiceKey => section;

    /// <summary>Where its settings are.</summary>
    public string Section => section;

    /// <summary>The network's name where the settings have none.</summary>
    public string? Network => network;

    /// <summary>The name of its health check, which that of its readiness continues.</summary>
    public string HealthName => key is null ? "mosaik" : $"mosaik-{key}";

    /// <summary>All nodes of the host, if this is the first one; otherwise nothing.</summary>
    public List<NodePlan> Nodes { get; } = [];

    /// <summary>What the node opens when the host starts, in this order.</summary>
    public IReadOnlyList<NodePart> Parts => _parts;

    /// <summary>The format that the program has chosen; null = that of the settings.</summary>
    public DatumFormat? Format { get; set; }

    /// <summary>The options, after the program has had its say.</summary>
    public NetworkOptions Configure(NetworkOptions options) => configure?.Invoke(options) ?? options;

    /// <summary>The running node as the host's services know it.</summary>
    public Network FindNode(IServiceProvider provider) =>
        key is null ? provider.GetRequiredService<Network>() : provider.GetRequiredKeyedService<Network>(key);

    /// <summary>Adds what the node opens.</summary>
    public void Add(NodePart part) => _parts.Add(part);
}

/// <summary>A group, collection or stream of a node.</summary>
/// <param name="Kind">What it is, for people.</param>
/// <param name="Name">Its name.</param>
/// <param name="Type">As what it is injected.</param>
/// <param name="Open">Opens it, or finds it when it is open.</param>
internal sealed record NodePart(string Kind, string Name, Type Type, Func<IServiceProvider, object> Open)
{
    /// <summary>The leadership of a group; null for everything else.</summary>
    public Func<IServiceProvider, GroupLead>? Lead { get; init; }

    /// <inheritdoc/>
    public override string ToString() => $"{Kind} \"{Name}\"";
}

/// <summary>What has to do with leading of a group, whatever its types are.</summary>
/// <param name="When">Its conditions.</param>
/// <param name="StepDownAsync">Gives the lead away.</param>
internal sealed record GroupLead(GroupWhen When, Func<CancellationToken, ValueTask<bool>> StepDownAsync);
