using System.Net;

namespace Mosaik.Mdns;

/// <summary>The settings and callbacks that connect mDNS discovery to the local node.</summary>
internal sealed record MdnsOptions
{
    /// <summary>The service, such as <c>_mosaik._udp.local</c>.</summary>
    public required string Service { get; init; }

    /// <summary>
    /// Converts the first label of a received instance name to the canonical encoding and letter case. Returns null if the label does not
    /// identify a node.
    /// </summary>
    public required Func<string, string?> NormalizeInstance { get; init; }

    /// <summary>Returns this node's announcement for an interface with the given addresses. Called before every response.</summary>
    public required Func<IReadOnlyCollection<IPAddress>, MdnsAnnouncement> GetLocalAnnouncement { get; init; }

    /// <summary>Returns whether the local node has no gossip neighbors. An isolated node sends mDNS queries more often.</summary>
    public required Func<bool> IsIsolated { get; init; }

    /// <summary>
    /// Called for each received announcement. The other arguments are the announcement's time to live, and whether the sender is new or has
    /// changed its endpoints. The callback runs on the mDNS event loop and must not block.
    /// </summary>
    public required Action<MdnsAnnouncement, TimeSpan, bool> OnAnnouncement { get; init; }

    /// <summary>Called with the error when multicast becomes unavailable, and with null when it becomes available.</summary>
    public required Action<Exception?> OnAvailabilityChanged { get; init; }

    /// <summary>Called once, when the nodes on all interfaces have had the opportunity to answer, or when multicast is unavailable.</summary>
    public Action? OnFirstRoundFinished { get; init; }

    /// <summary>Returns a random number in [0, 1).</summary>
    public required Func<double> Random { get; init; }

    public required TimeProvider TimeProvider { get; init; }

    /// <summary>The scheduler that runs the driver's loop.</summary>
    public required TaskScheduler Scheduler { get; init; }
}
