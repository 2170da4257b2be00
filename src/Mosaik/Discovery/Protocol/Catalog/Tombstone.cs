using System.Runtime.InteropServices;

namespace Mosaik.Discovery.Protocol.Catalog;

/// <summary>Marks a peer's run (process lifetime) as finished, so that other nodes cannot reintroduce its entries.</summary>
/// <param name="Last">The last version of that run.</param>
/// <param name="EarlierUntilMs">
/// Entries with an earlier start time are covered only if they were signed by this time. A later entry comes from a new process whose
/// predecessor's clock was ahead.
/// </param>
/// <param name="ExpiryMs">When the tombstone expires.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Tombstone(PeerVersion Last, long EarlierUntilMs, long ExpiryMs)
{
    /// <summary>Creates the tombstone for a departure, which covers all versions of the run.</summary>
    public static Tombstone OfDeparture(PeerVersion last, long nowMs, long expiryMs) =>
        new(new PeerVersion(last.Start, long.MaxValue), Math.Min(last.Update, nowMs), expiryMs);

    /// <summary>Creates the tombstone for an expired future-dated entry, which would otherwise be accepted again as fresh.</summary>
    public static Tombstone OfExpiry(PeerVersion last, long expiryMs) => new(last, long.MinValue, expiryMs);

    /// <summary>Whether the tombstone has not expired.</summary>
    public bool IsAlive(long nowMs) => nowMs <= ExpiryMs;

    /// <summary>Whether an entry with this version must be rejected.</summary>
    public bool Covers(PeerVersion version) =>
        version.Start == Last.Start
            ? version.Update <= Last.Update
            : version.Start < Last.Start && version.Update <= EarlierUntilMs;
}
