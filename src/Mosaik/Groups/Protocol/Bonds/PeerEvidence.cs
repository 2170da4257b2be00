using Mosaik.Discovery;

namespace Mosaik.Groups.Protocol.Bonds;

/// <summary>The evidence that a peer is a member of the group, which determines whether this node connects to it.</summary>
internal sealed class PeerEvidence
{
    public SignedPeerEntry? Entry { get; set; }

    /// <summary>Whether the peer's signed entry lists the group.</summary>
    public bool IsListed { get; set; }

    /// <summary>Whether another member has reported the peer as a member.</summary>
    public bool IsHinted { get; set; }

    /// <summary>Whether the peer answered a dial as a node that does not run the group. A stopping node does so long before its entry changes.</summary>
    public bool HasDeniedMembership { get; set; }

    /// <summary>Whether all ticket validators accept the peer; null until the first validation has completed.</summary>
    public bool? HasValidTickets { get; set; }

    /// <summary>When the tickets must be validated again.</summary>
    public Expiration TicketsExpireAt { get; set; }

    public bool IsMember => Entry is not null && (IsListed || IsHinted);
}
