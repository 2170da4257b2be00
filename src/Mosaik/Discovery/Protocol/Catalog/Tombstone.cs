using System.Runtime.InteropServices;

namespace Mosaik.Discovery.Protocol.Catalog;

/// <summary>Records that a peer's process is gone, so that other nodes cannot add its old entries back to the catalog.</summary>
/// <param name="Last">The highest entry version from that process to reject.</param>
/// <param name="EarlierUntilMs">
/// The cutoff for entries whose start time precedes that process's start time. Such entries are rejected only if they were signed by this
/// time. An entry signed later comes from a new process, which seems older only because the departed process's clock was ahead.
/// </param>
/// <param name="ExpiryMs">When the tombstone expires.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Tombstone(PeerVersion Last, long EarlierUntilMs, long ExpiryMs)
{
    /// <summary>Creates the tombstone for a graceful departure. It rejects all versions from the departed process.</summary>
    public static Tombstone OfDeparture(PeerVersion last, long nowMs, long expiryMs) =>
        new(new PeerVersion(last.Start, long.MaxValue), Math.Min(last.Update, nowMs), expiryMs);

    /// <summary>
    /// Creates the tombstone for an entry that expired although its timestamp was in the future. Without a tombstone, the same entry would
    /// be accepted again.
    /// </summary>
    public static Tombstone OfExpiry(PeerVersion last, long expiryMs) => new(last, long.MinValue, expiryMs);

    public bool IsAlive(long nowMs) => nowMs <= ExpiryMs;

    /// <summary>Whether an entry with this version must be rejected.</summary>
    public bool Covers(PeerVersion version) =>
        version.Start == Last.Start
            ? version.Update <= Last.Update
            : version.Start < Last.Start && version.Update <= EarlierUntilMs;
}
