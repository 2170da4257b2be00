namespace Mosaik.Groups.Backups.Protocol;

/// <summary>The log objects that continue a snapshot without a gap. Objects may overlap, because two leaders can upload the same entries.</summary>
internal sealed class LogChain
{
    /// <summary>The cost of one request, expressed as the number of bytes that could be downloaded in the same time.</summary>
    public const int RequestCost = 64 * 1024;

    /// <param name="snapshot">The snapshot.</param>
    /// <param name="logs">The log objects of the snapshot's epoch, ordered by their last index.</param>
    /// <param name="next">The epoch's next snapshot, at which the chain stops, or null.</param>
    public LogChain(SnapshotName snapshot, IEnumerable<LogName> logs, SnapshotName? next = null)
    {
        (End, EndTime) = (snapshot.Index, snapshot.Time);
        foreach (var log in logs)
        {
            if (log.Last <= End || log.First > next?.Index)
                continue;
            if (log.First > End + 1)
            {
                HasHole |= log.IsLinked;
                continue;
            }

            Logs.Add(log);
            (End, EndTime, HasHole) = (log.Last, Math.Max(EndTime, log.LastTime), false);
        }
    }

    public List<LogName> Logs { get; } = [];

    /// <summary>The last restorable index.</summary>
    public ulong End { get; }

    public long EndTime { get; }

    /// <summary>Whether a later object proves that the entries after <see cref="End"/> were uploaded and are now missing.</summary>
    public bool HasHole { get; }

    /// <summary>An estimate of the work to restore the log objects, in bytes.</summary>
    public long Cost => Logs.Sum(static log => log.Bytes + RequestCost);
}
