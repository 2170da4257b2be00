using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Bootstrap;

/// <summary>What a new member of a group without a quorum has yet to hear before it can assume that it knows the other members.</summary>
internal sealed record DiscoveryProgress
{
    /// <summary>For how long the node has been running.</summary>
    public TimeSpan Uptime { get; init; }

    /// <summary>For how long the member has had the group open.</summary>
    public TimeSpan Elapsed { get; init; }

    /// <summary>The name of a search, such as mDNS, that has not finished its first round; null if there is none.</summary>
    public string? RunningSearch { get; init; }

    /// <summary>The peers that a search has found, and whose catalog entries have not arrived.</summary>
    public IReadOnlyList<PeerId> UnheardPeers { get; init; } = [];

    /// <summary>The configured peers that may be running but have not answered. Null if there are none, or if any peer has answered.</summary>
    public string? SilentSeeds { get; init; }

    /// <summary>The peers that list the group and are not known to be unreachable, but have no bond with this member yet.</summary>
    public IReadOnlyList<PeerId> ConnectingMembers { get; init; } = [];
}
