namespace Mosaik.Mdns;

/// <summary>The settings and callbacks that connect mDNS discovery to the local node.</summary>
internal sealed record MdnsOptions
{
    /// <summary>The service, such as <c>_mosaik._udp.local</c>.</summary>
    public required string Service { get; init; }

    /// <summary>
    /// Converts the first label of an instance name, in any encoding and case, to its canonical form. Returns null if it is not a node
    /// name.
    /// </summary>
    public required Func<string, string?> NormalizeInstance { get; init; }

    /// <summary>Returns this node's announcement. Called before every response.</summary>
    public required Func<MdnsAnnouncement> GetLocalAnnouncement { get; init; }

    /// <summary>Returns whether the node has no neighbors. An isolated node queries more often.</summary>
    public required Func<bool> IsIsolated { get; init; }

    /// <summary>
    /// Receives an announcement, its lifetime, and whether the node is new or has new endpoints. Runs on the loop and must not block.
    /// </summary>
    public required Action<MdnsAnnouncement, TimeSpan, bool> OnAnnouncement { get; init; }

    /// <summary>Called with the error when multicast becomes unavailable, and with null when it becomes available.</summary>
    public required Action<Exception?> OnAvailabilityChanged { get; init; }

    /// <summary>Returns a random number in [0, 1).</summary>
    public required Func<double> Random { get; init; }

    public required TimeProvider TimeProvider { get; init; }

    /// <summary>The scheduler that runs the driver's loop.</summary>
    public required TaskScheduler Scheduler { get; init; }
}
