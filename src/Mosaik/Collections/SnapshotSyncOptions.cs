using Mosaik.Groups;
using Mosaik.Networking;

namespace Mosaik.Collections;

/// <summary>
/// How members of a collection that were away, or are new, get its state from the others. Immutable.
/// </summary>
/// <remarks>
/// The first four settings are part of the group's id: members with other values form another collection.
/// </remarks>
public sealed record SnapshotSyncOptions
{
    /// <summary>How many items one request asks for at most; default 2000.</summary>
    [AffectsGroupId]
    public int FetchBatchSize { get; init; } = 2000;

    /// <summary>How long a member keeps a snapshot that no member fetches from; default 10 s, whole milliseconds.</summary>
    [AffectsGroupId]
    public TimeSpan SnapshotTtl { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>After how long without an offer a snapshot is asked for again; default 15 s, whole milliseconds.</summary>
    [AffectsGroupId]
    public TimeSpan SnapshotRequestTimeout { get; init; } = TimeSpan.FromSeconds(15);

    /// <summary>How long an answer may take before another member is asked; default 5 s, whole milliseconds.</summary>
    [AffectsGroupId]
    public TimeSpan FetchTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>Bytes after which an answer ends, though it has one item at least; default 1 MiB.</summary>
    public int ChunkSoftLimitBytes { get; init; } = 1024 * 1024;

    /// <summary>
    /// How many requests one member is sent at a time at most, while it answers quickly; default 32, which are fewer where items
    /// are large.
    /// </summary>
    public int OutstandingPerSource { get; init; } = 32;

    /// <summary>
    /// The bytes of new entries that a member buffers while it fetches a snapshot; default 64 MiB. A leader also keeps this many bytes of
    /// its log for such a member, plus twice the snapshot bytes that the member has received.
    /// </summary>
    public long MaxBufferedBytes { get; init; } = 64L * 1024 * 1024;

    /// <summary>How many snapshots a member keeps; default 32. The one unused for longest goes first.</summary>
    public int MaxRetainedSnapshots { get; init; } = 32;

    /// <summary>
    /// How many writes a member keeps for those that were away for a short time: they get these instead of the state; default
    /// 100,000.
    /// </summary>
    public int RetainedWrites { get; init; } = 100_000;

    /// <summary>How many bytes of them; default 16 MiB.</summary>
    public long RetainedBytes { get; init; } = 16L * 1024 * 1024;

    /// <summary>Checks every value.</summary>
    /// <exception cref="MosaikConfigurationException">A value cannot work; <c>Property</c> names it.</exception>
    public void Validate()
    {
        OptionCheck.AtLeast(FetchBatchSize, 1);
        RequireMilliseconds(SnapshotTtl, nameof(SnapshotTtl));
        RequireMilliseconds(SnapshotRequestTimeout, nameof(SnapshotRequestTimeout));
        RequireMilliseconds(FetchTimeout, nameof(FetchTimeout));
        OptionCheck.AtLeast(ChunkSoftLimitBytes, 1);
        OptionCheck.AtLeast(OutstandingPerSource, 1);
        OptionCheck.AtLeast(MaxBufferedBytes, 1);
        OptionCheck.AtLeast(MaxRetainedSnapshots, 1);
        OptionCheck.AtLeast(RetainedWrites, 1);
        OptionCheck.AtLeast(RetainedBytes, 1);
    }

    private static void RequireMilliseconds(TimeSpan value, string property)
    {
        OptionCheck.Require(
            value >= TimeSpan.FromMilliseconds(1) && value.Ticks % TimeSpan.TicksPerMillisecond == 0,
            property,
            "must be a multiple of 1 ms, and at least 1 ms");
    }
}
