namespace Mosaik.Backups.Protocol;

/// <summary>
/// Decides which small log objects are merged into one, and which are redundant afterwards (docs/protocol/continuous-backup.md#merging).
/// A merged object is an ordinary log object, so it keeps the time of each entry, and all releases can read it.
/// </summary>
internal static class MergeRules
{
    // Merging transfers each byte twice more, which is not worthwhile for larger objects.
    private const int MaxSourceBytes = 256 * 1024;

    /// <summary>Whether <paramref name="outer"/> makes <paramref name="inner"/> redundant. Two objects never cover each other.</summary>
    public static bool Covers(LogObjectName outer, LogObjectName inner) =>
        outer.FirstIndex <= inner.FirstIndex && inner.LastIndex <= outer.LastIndex
        && (outer.FirstIndex, outer.LastIndex) != (inner.FirstIndex, inner.LastIndex)
        && outer.IsLinked && outer.FirstTime <= inner.FirstTime && inner.LastTime <= outer.LastTime;

    /// <summary>Maps each redundant object to an object that covers it, and that is not redundant itself.</summary>
    public static Dictionary<LogObjectName, LogObjectName> FindCovered(List<LogObjectName> logs)
    {
        Dictionary<LogObjectName, LogObjectName> covered = [];
        List<LogObjectName> overlapping = [];
        foreach (var log in logs.OrderBy(static log => log.FirstIndex).ThenByDescending(static log => log.LastIndex))
        {
            overlapping.RemoveAll(other => other.LastIndex < log.FirstIndex);
            if (overlapping.Find(other => Covers(other, log)) is { } outer)
                covered[log] = outer;
            else
                overlapping.Add(log);
        }

        return covered;
    }

    /// <summary>Splits objects, ordered by their last index, into the sequences that can each become one object. The last may still grow.</summary>
    public static List<List<LogObjectName>> Split(IEnumerable<LogObjectName> logs, List<ulong> snapshotIndexes, BackupLimits limits)
    {
        List<List<LogObjectName>> sequences = [];
        var bytes = 0L;
        foreach (var log in logs)
        {
            // A merged object never spans a snapshot, so damage to older entries cannot affect the restore points after that snapshot.
            if (sequences is not [.., var sequence] || !CanAppend(sequence[^1], log, limits) || bytes + log.Bytes > limits.MaxMergedBytes
                || snapshotIndexes.Exists(index => sequence[0].FirstIndex <= index && index < log.LastIndex))
            {
                sequences.Add([]);
                bytes = 0;
            }

            sequences[^1].Add(log);
            bytes += log.Bytes;
        }

        return sequences;
    }

    // Timestamps that stall or jump back must stay visible in the names, where BackupTimeline looks for them.
    private static bool CanAppend(LogObjectName previous, LogObjectName next, BackupLimits limits)
    {
        var periodMs = (long)limits.MergePeriod.TotalMilliseconds;
        return previous is { IsLinked: true, Bytes: <= MaxSourceBytes } && next is { IsLinked: true, Bytes: <= MaxSourceBytes }
            && next.FirstIndex == previous.LastIndex + 1
            && previous.LastTime <= next.FirstTime && previous.LastTime < next.LastTime
            && previous.LastTime / periodMs == next.LastTime / periodMs;
    }
}
