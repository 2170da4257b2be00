namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>Sizes and times of a journal. Only tests have others.</summary>
internal sealed record JournalLimits
{
    public SegmentSizes Segments { get; init; } = new();

    /// <summary>A state is saved when the segments have so many bytes, and as many as the last state.</summary>
    public long SnapshotAfterBytes { get; init; } = 16 << 20;

    /// <summary>Bytes of entries that may wait for the disk before the group takes nothing more in.</summary>
    public long BacklogBytes { get; init; } = 32 << 20;

    /// <summary>Where nobody waits for a flush: the least time between two.</summary>
    public TimeSpan LazyInterval { get; init; } = TimeSpan.FromMilliseconds(20);

    /// <summary>After so long without a batch one follows that has the hints, and proves that the one before it was finished.</summary>
    public TimeSpan IdleAfter { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>When a state is tried again that could not be saved.</summary>
    public TimeSpan SnapshotRetryDelay { get; init; } = TimeSpan.FromSeconds(30);
}
