namespace Mosaik.Groups.Protocol.Sync;

/// <summary>Finds the divergence point of two logs from their terms, which never decrease along a log.</summary>
internal static class LogDivergence
{
    /// <summary>
    /// Returns an upper bound for the last entry that the leader's log shares with a member's committed log, or null if the logs are not
    /// known to diverge.
    /// </summary>
    public static LogCursor? FindDivergence(ISyncHost leader, LogCursor memberCommit) =>
        !leader.Settings.IsMajorityMode && memberCommit.Index >= leader.Log.Available.Start
            && FindLastCommonEntry(leader.Log, memberCommit) is { } lastCommonEntry && lastCommonEntry != memberCommit
            ? lastCommonEntry
            : null;

    /// <summary>
    /// Returns the last entry of <paramref name="log"/> that could also be in another log that ends at <paramref name="otherLogEnd"/>, or null if
    /// that entry was compacted.
    /// </summary>
    public static LogCursor? FindLastCommonEntry(ILogStore log, LogCursor otherLogEnd)
    {
        var first = log.Available.Start.Value;
        var last = Math.Min(log.Last.Index.Value, otherLogEnd.Index.Value);
        if (last < first || !(log.TermAt(new LogIndex(first)) <= otherLogEnd.Term))
            return null;
        while (first < last)
        {
            var middle = last - ((last - first) / 2);
            if (log.TermAt(new LogIndex(middle)) <= otherLogEnd.Term)
                first = middle;
            else
                last = middle - 1;
        }

        return log.TermAt(new LogIndex(first)) is { } term ? new LogCursor(term, new LogIndex(first)) : null;
    }
}
