using Mosaik.Groups.Driver;
using Mosaik.Networking;

namespace Mosaik.Groups;

/// <summary>The options that apply to all groups of a node.</summary>
public sealed record GroupsOptions
{
    /// <summary>How long each side of a group handshake waits for the other. The default is 2 s.</summary>
    public TimeSpan HandshakeTimeout { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>
    /// The election timeout for all groups and collections that do not set their own timeout. It must be longer than 500 ms and at most 30
    /// s, and may differ between nodes. If null (the default), the timeout is derived from the heartbeat interval, and is 1 s for the
    /// default interval.
    /// </summary>
    public TimeSpan? ElectionTimeout { get; init; }

    /// <summary>
    /// Whether members propagate the trace context of commands, so that one distributed trace shows how each member
    /// applied a command. The default is true. Only recorded traces are propagated, and only to members of the group.
    /// </summary>
    public bool SharesTraces { get; init; } = true;

    /// <summary>
    /// Whether all groups that two nodes have in common share one connection. The default is true. Otherwise each group has its own
    /// connection, as with Rust nodes, and two nodes can share at most 512 groups.
    /// </summary>
    internal bool SharesConnections { get; init; } = true;

    /// <summary>
    /// The largest group that keeps a full mesh and announces each bond, because both are cheap at that size. Simulations lower the value.
    /// </summary>
    internal int MaxMeshSize { get; init; } = 8;

    /// <inheritdoc cref="NodePolicy"/>
    internal NodePolicy Policy { get; init; } = new();

    /// <summary>Validates the options.</summary>
    /// <exception cref="MosaikConfigurationException">An option is invalid. <c>Property</c> has its name.</exception>
    public void Validate()
    {
        OptionCheck.RequirePositive(HandshakeTimeout);
        ConsensusOptions.ValidateInheritedElectionTimeout(ElectionTimeout);
    }
}
