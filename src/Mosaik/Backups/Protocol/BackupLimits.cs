namespace Mosaik.Backups.Protocol;

/// <summary>The sizes that control uploads. Only tests and the simulation change them.</summary>
internal sealed record BackupLimits
{
    /// <summary>The size at which a log object is full. The margin keeps the encoded object within a pooled array of 4 MiB.</summary>
    public int MaxLogObjectBytes { get; init; } = (4 << 20) - 1024;

    /// <summary>The largest object into which small log objects are merged.</summary>
    public int MaxMergedBytes { get; init; } = (4 << 20) - 1024;

    /// <summary>The period whose log objects are merged into one, which is also the pause between two merges.</summary>
    public TimeSpan MergePeriod { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>The size at which a snapshot chunk is full. The group's event loop fills one chunk without interruption.</summary>
    public int TargetChunkBytes { get; init; } = 1536 * 1024;

    /// <summary>The memory for all entries that await their upload on a node, or null to derive the limit from the heap limit.</summary>
    public long? MaxBufferedBytes { get; init; }

    /// <summary>The memory that a group may use even if other groups have exhausted <see cref="MaxBufferedBytes"/>.</summary>
    public int ReservedBytesPerGroup { get; init; } = 512 * 1024;

    /// <summary>The minimum <see cref="LogChain.RestoreCost"/> of the log after which another snapshot is due.</summary>
    public long SnapshotThresholdBytes { get; init; } = 64 << 20;
}
