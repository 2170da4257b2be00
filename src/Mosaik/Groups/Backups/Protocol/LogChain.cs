namespace Mosaik.Groups.Backups.Protocol;

/// <summary>The log objects that continue a snapshot without a gap. Objects may overlap, because two leaders can upload the same entries.</summary>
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
            if (log.LastIndex <= EndIndex || log.FirstIndex > nextSnapshot?.Index)
                continue;
            if (log.FirstIndex > EndIndex + 1)
            {
                HasMissingObject |= log.IsLinked;
                continue;
            }

            Logs.Add(log);
            (EndIndex, EndTime, HasMissingObject) = (log.LastIndex, Math.Max(EndTime, log.LastTime), false);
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
