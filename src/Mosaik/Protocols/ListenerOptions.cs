using Mosaik.Discovery;
using Mosaik.Networking;

namespace Mosaik.Protocols;

/// <summary>Access rules and connection limits for a listener of a custom protocol.</summary>
public sealed record ListenerOptions
{
    /// <summary>
    /// An access rule that returns true if a peer may connect. It is evaluated when the peer connects, and again when
    /// its entry changes. If it throws, the peer is rejected. Null (the default) accepts all nodes of the network.
    /// </summary>
    public Func<PeerInfo, bool>? AcceptIf { get; init; }

    /// <summary>
    /// Validators for tickets, the credentials that a peer publishes. A peer must have a valid ticket for each validator for as long as its
    /// link is open. The default is empty.
    /// </summary>
    public IReadOnlyList<ITicketValidator> Tickets { get; init; } = [];

    /// <summary>
    /// The maximum number of concurrent links from all peers. Further links are closed with
    /// <see cref="CloseCode.NoCapacity"/>. The default is 1024.
    /// </summary>
    public int MaxLinks { get; init; } = 1024;

    /// <summary>The maximum number of concurrent links from one peer. The default is 16.</summary>
    public int MaxLinksPerPeer { get; init; } = 16;

    /// <summary>
    /// How long the listener waits for a connected peer to start sending its first message. The default is 30 seconds.
    /// </summary>
    public TimeSpan FirstMessageTimeout { get; init; } = TimeSpan.FromSeconds(30);

    internal void Validate()
    {
        OptionCheck.RequireNoNulls(Tickets);
        OptionCheck.RequireAtLeast(MaxLinks, 1);
        OptionCheck.RequireAtLeast(MaxLinksPerPeer, 1);
        OptionCheck.RequirePositiveUpToDays(30, FirstMessageTimeout);
    }
}
