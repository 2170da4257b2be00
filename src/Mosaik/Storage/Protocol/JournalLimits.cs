namespace Mosaik.Storage.Protocol;

/// <summary>The size limits and timing settings of a journal (a group's write-ahead log), which is written to disk in batches.</summary>
internal sealed record JournalLimits
{
    public SegmentSizes Segments { get; init; } = new();

    /// <summary>The minimum log growth that triggers a snapshot. The log must also have grown by the size of the last snapshot.</summary>
    public long SnapshotAfterBytes { get; init; } = 16 << 20;

    /// <summary>The minimum time from the start of the journal or of a snapshot until a snapshot that only shortens the next start.</summary>
    public TimeSpan EarlySnapshotInterval { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>The size above which a peer's snapshot is saved during its transfer.</summary>
    public long MinIncomingBytes => SnapshotAfterBytes / 16;

    /// <summary>The maximum size of unwritten entries, in bytes. Above it, the group stops accepting input.</summary>
    public long MaxBacklogBytes { get; init; } = 32 << 20;

    /// <summary>The memory limit, in bytes, for the entries that accumulate while a snapshot is being saved.</summary>
    public long MaxLogBytesDuringSnapshot { get; init; } = long.MaxValue;

    /// <summary>The minimum time between two batches if writes are acknowledged before their fsync, as with <c>Safety.Available</c>.</summary>
    public TimeSpan BackgroundFlushInterval { get; init; } = TimeSpan.FromMilliseconds(20);

    /// <summary>
    /// The idle time after which an extra batch is written. That batch saves non-urgent state such as the commit index. After a restart,
    /// its presence proves that the previous batch was written completely.
    /// </summary>
    public TimeSpan IdleBatchDelay { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>The groups of a node start to share fsyncs when their batches overlap in time this often per second.</summary>
    public int SharedFlushThreshold { get; init; } = 200;

    /// <summary>The size of the redo log, a file to which all groups of a node copy their batches so that they can share one fsync.</summary>
    public int RedoLogBytes => (int)JournalBlock.RoundUp(Segments.MaxBytes / 2);

    /// <summary>The size of the largest batch that uses the redo log. Writing a larger batch twice would cost more than its own fsync.</summary>
    public int MaxSharedBatchBytes => Math.Min(32 << 10, RedoLogBytes / 4);

    /// <summary>The delay before a failed snapshot is retried.</summary>
    public TimeSpan SnapshotRetryDelay { get; init; } = TimeSpan.FromSeconds(30);
}
