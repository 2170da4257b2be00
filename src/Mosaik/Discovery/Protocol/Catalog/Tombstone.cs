using System.Runtime.InteropServices;

namespace Mosaik.Discovery.Protocol.Catalog;

/// <summary>Records that a peer's process is gone, so that other nodes cannot add its old entries back to the catalog.</summary>
/// <remarks>An entry's version consists of its process's start time (<c>Start</c>) and the time of its last change (<c>Update</c>).</remarks>
/// <param name="LastVersion">The highest entry version from that process to reject.</param>
/// <param name="EarlierProcessCutoffMs">
/// The cutoff for entries whose start time precedes that process's start time. Such entries are rejected only if they were signed by this
/// time. An entry signed later comes from a new process, which seems older only because the departed process's clock was ahead.
/// </param>
/// <param name="ExpiryMs">When the tombstone expires.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Tombstone(PeerVersion LastVersion, long EarlierProcessCutoffMs, long ExpiryMs)
{
    /// <summary>Creates the tombstone for a graceful departure. It rejects all versions from the departed process.</summary>
    public static Tombstone FromDeparture(PeerVersion lastVersion, long nowMs, long expiryMs) =>
        new(new PeerVersion(lastVersion.Start, long.MaxValue), Math.Min(lastVersion.Update, nowMs), expiryMs);

    /// <summary>
    /// Creates the tombstone for an entry that expired although its timestamp was in the future. Without a tombstone, the same entry would
    /// be accepted again.
    /// </summary>
    public static Tombstone FromExpiry(PeerVersion lastVersion, long expiryMs) => new(lastVersion, long.MinValue, expiryMs);

    public bool IsUnexpired(long nowMs) => nowMs <= ExpiryMs;

    /// <summary>Whether an entry with this version must be rejected.</summary>
    public bool Covers(PeerVersion version) =>
        version.Start == LastVersion.Start
            ? version.Update <= LastVersion.Update
            : version.Start < LastVersion.Start && version.Update <= EarlierProcessCutoffMs;
}
