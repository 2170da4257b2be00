using Mosaik.Discovery;

namespace Mosaik.Protocols;

/// <summary>What a peer must be for this node to talk to it.</summary>
public sealed record DialOptions
{
    /// <summary>
    /// Judges the peer before anything is sent, and again when its entry changes; by default all nodes of the network will do. One that
    /// throws says no.
    /// </summary>
    public Func<PeerInfo, bool>? DialIf { get; init; }

    /// <summary>Tickets that the peer must have as long as the link lasts, one for each validator; by default none.</summary>
    public IReadOnlyList<ITicketValidator> Tickets { get; init; } = [];
}
