namespace Mosaik.Groups.Protocol.Sync;

/// <summary>Finds where two logs part, as far as their terms tell: those of a log never fall, and each has one leader.</summary>
internal static class LogDivergence
{
    /// <summary>
    /// What a leader tells a member that has committed up to a cursor: the last entry that both can have; null when all of it may be
    /// here, or nobody can tell.
    /// </summary>
    public static LogCursor? Before(ISyncHost leader, LogCursor committed) =>
        !leader.Settings.IsMajority && committed.Index >= leader.Log.Available.Start
            && LastShared(leader.Log, committed) is { } shared && shared != committed
            ? shared
            : null;

    /// <summary>The last entry of a log that another log, which ends with a given entry, can have too; null when it is pruned.</summary>
    /// <param name="log">The log.</param>
    /// <param name="end">The last entry of the other one.</param>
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
