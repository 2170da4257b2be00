using Mosaik.Discovery;
using Mosaik.Networking;

namespace Mosaik.Protocols;

/// <summary>Who may dial a protocol of this node, and how many may at once.</summary>
public sealed record ListenerOptions
{
    /// <summary>
    /// Judges a peer when it dials, and again when its entry changes; by default all nodes of the network may. One that throws says no.
    /// </summary>
    public Func<PeerInfo, bool>? AcceptIf { get; init; }

    /// <summary>Tickets that a peer must have as long as its link lasts, one for each validator; by default none.</summary>
    public IReadOnlyList<ITicketValidator> Tickets { get; init; } = [];

    /// <summary>Links of all peers together; default 1024. Further ones are closed with <see cref="CloseCode.NoCapacity"/>.</summary>
    public int MaxLinks { get; init; } = 1024;

    /// <summary>Links of one peer; default 16.</summary>
    public int MaxLinksPerPeer { get; init; } = 16;

    /// <summary>How long a peer that has dialled may take to begin its first message; default 30 s.</summary>
    public TimeSpan FirstMessageTimeout { get; init; } = TimeSpan.FromSeconds(30);

    internal void Validate()
    {
        OptionCheck.NoNulls(Tickets);
        OptionCheck.AtLeast(MaxLinks, 1);
        OptionCheck.AtLeast(MaxLinksPerPeer, 1);
        OptionCheck.PositiveUpTo(30, FirstMessageTimeout);
    }
}
