namespace Mosaik.Monitoring.Driver;

/// <summary>The options of a <see cref="Watcher"/>.</summary>
internal sealed record WatchSettings
{
    /// <summary>The delay between a node's response and the next request.</summary>
    public TimeSpan Interval { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>The longest time between two updates of <see cref="Watcher.Overview"/>.</summary>
    public TimeSpan MaxRefreshInterval { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>The least time for which a node may stay silent before it counts as unresponsive. An explicit error counts sooner.</summary>
    public TimeSpan Patience { get; init; }

    /// <summary>Whether to poll only the peers that share a group with the local node.</summary>
    public bool PollsOnlyMembers { get; init; }

    /// <summary>With <see cref="PollsOnlyMembers"/>, omits the members that another node evaluates. Null polls all members.</summary>
    public HealthExchange? HealthExchange { get; init; }

    /// <summary>Whether the network overview includes the local node. True for dashboards and health checks inside an application.</summary>
    public bool IncludesSelf { get; init; }

    /// <summary>Whether the nodes should probe their peers, which costs each node one connection per peer.</summary>
    public bool ProbesPeers { get; init; } = true;

    /// <summary>
    /// User-supplied names of streams, collections or tags. A name is shown instead of the matching id if no node reports a name for that
    /// id.
    /// </summary>
    public IReadOnlyList<string> Names { get; init; } = [];

    /// <summary>The maximum number of nodes to poll. Further nodes are shown with their discovery data only.</summary>
    public int MaxPolledNodes { get; init; } = 256;
}
