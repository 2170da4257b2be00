namespace Mosaik.Groups.Protocol.Sync;

/// <summary>Estimates where two Raft logs diverge, given one log and only the last term and index of the other.</summary>
/// <remarks>
/// In a group that runs without a quorum, each side of a network partition elects a leader and commits its own entries. Even committed
/// entries can therefore diverge.
/// </remarks>
internal static class LogDivergence
{
    /// <summary>
    /// Returns an upper bound for the last entry that the leader's log shares with a member's committed log, or null if the logs are not
    /// known to diverge.
    /// </summary>
    public static LogCursor? FindDivergence(ISyncHost leader, LogCursor memberCommit)
    {
        if (leader.Settings.IsMajorityMode)
            return null; // with a quorum, every leader has all committed entries
        if (memberCommit.Index < leader.Log.Available.Start)
            return null; // the leader has compacted the entry at that index, so it cannot compare the terms

        var upperBound = FindLastPossibleCommonEntry(leader.Log, memberCommit);
        var leaderHasMemberCommit = upperBound == memberCommit;
        return leaderHasMemberCommit ? null : upperBound;
    }

    /// <summary>
    /// Returns the last entry whose index and term are both at most those of <paramref name="otherLogEnd"/>, or null if that entry was
    /// compacted. No later entry can be in the other log, but the logs may diverge earlier.
    /// </summary>
    public static LogCursor? FindLastPossibleCommonEntry(ILogStore log, LogCursor otherLogEnd)
    {
        var first = log.Available.Start.Value; // the oldest index whose term the log still knows
        var last = Math.Min(log.Last.Index.Value, otherLogEnd.Index.Value);
        if (last < first || log.TermAt(new LogIndex(first)) is not { } firstTerm || firstTerm > otherLogEnd.Term)
            return null;

        // Terms never decrease along a log, which allows a binary search.
        while (first < last)
        {
            var middle = last - ((last - first) / 2); // rounds up, so that the range always shrinks
            if (log.TermAt(new LogIndex(middle)) <= otherLogEnd.Term)
                first = middle;
            else
                last = middle - 1;
        }

        return log.TermAt(new LogIndex(first)) is { } term ? new LogCursor(term, new LogIndex(first)) : null;
    }
}
