namespace Mosaik.Groups.Protocol.Sync;

/// <summary>Finds the divergence point of two logs from their terms, which never decrease along a log.</summary>
internal static class LogDivergence
{
    /// <summary>The last entry that the leader can share with a member's committed log, or null if no divergence can be proved.</summary>
    public static LogCursor? Before(ISyncHost leader, LogCursor committed) =>
        !leader.Settings.IsMajority && committed.Index >= leader.Log.Available.Start
            && LastShared(leader.Log, committed) is { } shared && shared != committed
            ? shared
            : null;

    /// <summary>The last entry that a log can share with another log that has the given end, or null if that entry was compacted.</summary>
    public static LogCursor? LastShared(ILogStore log, LogCursor end)
    {
        var first = log.Available.Start.Value;
        var last = Math.Min(log.Last.Index.Value, end.Index.Value);
        if (last < first || !(log.TermAt(new LogIndex(first)) <= end.Term))
            return null;
        while (first < last)
        {
            var middle = last - ((last - first) / 2);
            if (log.TermAt(new LogIndex(middle)) <= end.Term)
                first = middle;
            else
                last = middle - 1;
        }

        return log.TermAt(new LogIndex(first)) is { } term ? new LogCursor(term, new LogIndex(first)) : null;
    }
}
