using Mosaik.Discovery.Protocol.Announcing;

namespace Mosaik.Discovery.Protocol.Catalog;

/// <summary>
/// Decides whether the catalog (this node's list of peers) accepts a peer's signed entry or its departure (leave notification). A departure
/// leaves a tombstone, which keeps delayed entries from adding the peer again.
/// </summary>
internal static class UpsertRules
{
    /// <summary>
    /// Runs all checks except signature verification. Returns the first reason for rejection, or null if the entry would be stored.
    /// </summary>
    public static UpsertResult? Precheck(
        bool isSameNetwork, bool isSelf, PeerVersion newVersion, PeerVersion? storedVersion, Tombstone? tombstone, in CatalogTimes times)
    {
        if (!isSameNetwork)
            return UpsertResult.DifferentNetwork;
        if (isSelf)
            return UpsertResult.Self;
        if (newVersion.IsStale(times.NowMs, times.MaxEntryAgeMs))
            return UpsertResult.Outdated;
        if (tombstone is { } activeTombstone && activeTombstone.Covers(newVersion))
            return UpsertResult.Departed;
        if (storedVersion is { } currentVersion && !newVersion.IsNewerThan(currentVersion))
            return UpsertResult.Rejected;
        return null;
    }

    /// <summary>Whether a timestamp is within the tolerated clock skew.</summary>
    public static bool IsWithinDrift(long timeMs, in CatalogTimes times) =>
        Saturating.IsWithin(timeMs, times.NowMs, times.MaxTimeDriftMs);

    /// <summary>
    /// Decides how to handle another node's correctly signed departure. A version consists of the process's start time (<c>Start</c>) and
    /// the time of the entry's last change (<c>Update</c>). All times are Unix milliseconds.
    /// </summary>
    public static DepartureDecision EvaluateDeparture(PeerVersion versionAtDeparture, long timestampMs, PeerVersion? storedVersion, in CatalogTimes times)
    {
        if (!IsWithinDrift(timestampMs, times))
            return DepartureDecision.Dropped; // an implausible timestamp, whereas Ignored means an outdated departure
        if (storedVersion is not { } currentVersion)
            return DepartureDecision.TombstoneOnly;
        // Ignore a departure from before the peer's last restart. If the previous process's clock was ahead, its start time looks later than
        // that of the current process, but it still departed before the current process started.
        var isFromEarlierSkewedProcess = versionAtDeparture.Start > currentVersion.Start && timestampMs < currentVersion.Start;
        if (versionAtDeparture.Start < currentVersion.Start || isFromEarlierSkewedProcess)
            return DepartureDecision.Ignored;
        // A departure may be slightly older than the stored entry, because the entry may come from a later ping response. If the difference
        // exceeds the tolerated clock skew, the peer has since rejoined and the departure is a replay.
        var hasNewerEntry = versionAtDeparture.Start == currentVersion.Start && versionAtDeparture.Update < currentVersion.Update;
        var isReplay = hasNewerEntry && timestampMs < Saturating.Subtract(currentVersion.Update, times.MaxTimeDriftMs);
        return isReplay ? DepartureDecision.Ignored : DepartureDecision.Removed;
    }
}
