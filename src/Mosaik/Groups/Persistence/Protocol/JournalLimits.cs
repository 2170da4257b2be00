namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>The sizes and intervals of a journal.</summary>
internal sealed record JournalLimits
{
    public SegmentSizes Segments { get; init; } = new();

    /// <summary>A snapshot is saved when the log after the previous snapshot reaches both this size and the size of that snapshot.</summary>
    public long SnapshotAfterBytes { get; init; } = 16 << 20;

    /// <summary>How many bytes of entries may wait for the disk before the group stops accepting input.</summary>
    public long BacklogBytes { get; init; } = 32 << 20;

    /// <summary>How many bytes of entries the heap can spare for the log that follows a snapshot which is being saved.</summary>
    public long SuffixBytes { get; init; } = long.MaxValue;

    /// <summary>The minimum time between two batches if acknowledgements do not wait for the fsync, as in Available.</summary>
    public TimeSpan LazyInterval { get; init; } = TimeSpan.FromMilliseconds(20);

    /// <summary>The idle time after which a batch records the rest of the hard state, and proves that the previous one was not torn.</summary>
    public TimeSpan IdleAfter { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>The delay before a failed snapshot is retried.</summary>
    public TimeSpan SnapshotRetryDelay { get; init; } = TimeSpan.FromSeconds(30);
}
