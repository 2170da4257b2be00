using Mosaik.Discovery.Protocol.Announcing;

namespace Mosaik.Discovery.Protocol.Catalog;

/// <summary>The rules for accepting entries and departures, as pure functions.</summary>
internal static class UpsertRules
{
    /// <summary>Runs the checks that need no signature. Returns the first reason for rejection, or null if the entry would be stored.</summary>
    public static UpsertResult? Precheck(
        bool sameNetwork, bool isSelf, PeerVersion offered, PeerVersion? known, Tombstone? tombstone, in CatalogTimes times)
    {
        if (!sameNetwork)
            return UpsertResult.DifferentNetwork;
        if (isSelf)
            return UpsertResult.Self;
        if (offered.IsStale(times.NowMs, times.PurgeAfterMs))
            return UpsertResult.Outdated;
        if (tombstone is { } gone && gone.Covers(offered))
            return UpsertResult.Departed;
        if (known is { } stored && !offered.IsNewerThan(stored))
            return UpsertResult.Rejected;
        return null;
    }

    /// <summary>Whether a timestamp is within the tolerated clock skew.</summary>
    public static bool IsWithinDrift(long timeMs, in CatalogTimes times) =>
        Saturating.IsWithin(timeMs, times.NowMs, times.MaxTimeDriftMs);

    /// <summary>Decides how to handle another node's correctly signed departure.</summary>
    public static DepartureDecision Depart(PeerVersion last, long timestampMs, PeerVersion? known, in CatalogTimes times)
    {
        if (!IsWithinDrift(timestampMs, times))
            return DepartureDecision.Dropped;
        if (known is not { } k)
            return DepartureDecision.TombstoneOnly;
        // Ignore the departure of an earlier run, even if its clock was ahead and it appears to have started later.
        if (last.Start < k.Start || (last.Start > k.Start && timestampMs < k.Start))
            return DepartureDecision.Ignored;
        // The stored version may come from a ping response and be newer than the departure's. If the departure is older by more than the
        // tolerated skew, it is a replay from before a rejoin.
        if (last.Start == k.Start && last.Update < k.Update
            && timestampMs < Saturating.Subtract(k.Update, times.MaxTimeDriftMs))
        {
            return DepartureDecision.Ignored;
        }
        return DepartureDecision.Removed;
    }
}
