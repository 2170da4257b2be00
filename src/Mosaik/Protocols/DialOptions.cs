using Mosaik.Discovery;

namespace Mosaik.Protocols;

/// <summary>The requirements that a peer must meet for this node to open a link to it.</summary>
public sealed record DialOptions
{
    /// <summary>
    /// An access rule that returns true if this node may use the peer. It is evaluated before anything is sent, and
    /// again when the peer's entry changes. If it throws, the peer is rejected. Null (the default) allows all nodes of
    /// the network.
    /// </summary>
    public Func<PeerInfo, bool>? DialIf { get; init; }

    /// <summary>
    /// Ticket validators. The peer must have a valid ticket for each validator for as long as the link is open. The
    /// default is empty.
    /// </summary>
    public IReadOnlyList<ITicketValidator> Tickets { get; init; } = [];
}
