namespace Mosaik.Backups.Protocol;

/// <summary>
/// Selects the log objects (uploaded ranges of Raft entries) that continue a backup's snapshot without a gap. Objects may overlap, because two
/// leaders can upload the same entries. For a snapshot at index 10 and the objects 8-15, 14-20 and 25-30, the chain ends at index 20.
/// </summary>
internal sealed class LogChain
{
    /// <summary>The cost of one request, expressed as the number of bytes that could be downloaded in the same time.</summary>
    public const int RequestCostBytes = 64 * 1024;

    /// <param name="snapshot">The snapshot.</param>
    /// <param name="logs">The log objects from the same Raft log as the snapshot, ordered by their last index.</param>
    /// <param name="nextSnapshot">The next snapshot of that log, at which the chain stops, or null.</param>
    public LogChain(SnapshotName snapshot, IEnumerable<LogObjectName> logs, SnapshotName? nextSnapshot = null)
    {
        (EndIndex, EndTime) = (snapshot.Index, snapshot.Time);
        foreach (var log in logs)
        {
            var isAfterNextSnapshot = nextSnapshot is not null && log.FirstIndex > nextSnapshot.Index;
            if (log.LastIndex <= EndIndex || isAfterNextSnapshot)
                continue;
            if (log.FirstIndex > EndIndex + 1)
            {
                // An object is "linked" if all earlier entries were restorable when it was written, so a gap before it means a loss.
                HasMissingObject |= log.IsLinked;
                continue;
            }

            Logs.Add(log);
            EndIndex = log.LastIndex;
            EndTime = Math.Max(EndTime, log.LastTime);
            HasMissingObject = false;
        }
    }

    public List<LogObjectName> Logs { get; } = [];

    /// <summary>The last restorable index.</summary>
    public ulong EndIndex { get; }

    /// <summary>The last restorable time, in Unix milliseconds.</summary>
    public long EndTime { get; }

    /// <summary>Whether a later object proves that the entries after <see cref="EndIndex"/> were uploaded and are now missing.</summary>
    public bool HasMissingObject { get; }

    /// <summary>An estimate of the work to restore the log objects, in bytes.</summary>
    public long RestoreCost => Logs.Sum(static log => log.Bytes + RequestCostBytes);
}
