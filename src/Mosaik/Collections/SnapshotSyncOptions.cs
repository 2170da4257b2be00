using Mosaik.Groups;
using Mosaik.Networking;

namespace Mosaik.Collections;

/// <summary>The options for how new and lagging members of a collection fetch its state from other members.</summary>
/// <remarks>
/// <see cref="FetchBatchSize"/>, <see cref="SnapshotTtl"/>, <see cref="SnapshotRequestTimeout"/> and
/// <see cref="FetchTimeout"/> are part of the group id: nodes with different values get separate collections.
/// </remarks>
public sealed record SnapshotSyncOptions
{
    /// <summary>The maximum number of items to fetch per request. The default is 2000.</summary>
    [AffectsGroupId]
    public int FetchBatchSize { get; init; } = 2000;

    /// <summary>
    /// How long a member keeps a snapshot after it was last fetched, unless memory is short. The default is 10 s. The value must be a multiple of 1 ms.
    /// </summary>
    [AffectsGroupId]
    public TimeSpan SnapshotTtl { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// How long to wait for a member to offer a snapshot before requesting one again. The default is 15 s. The value
    /// must be a multiple of 1 ms.
    /// </summary>
    [AffectsGroupId]
    public TimeSpan SnapshotRequestTimeout { get; init; } = TimeSpan.FromSeconds(15);

    /// <summary>
    /// How long to wait for a response before asking another member. The default is 5 s. The value must be a multiple
    /// of 1 ms.
    /// </summary>
    [AffectsGroupId]
    public TimeSpan FetchTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// The soft size limit of one response in bytes. A response always contains at least one item. The default is 1
    /// MiB.
    /// </summary>
    public int ChunkSoftLimitBytes { get; init; } = 1024 * 1024;

    /// <summary>
    /// The maximum number of concurrent requests to one member. The default is 32. Fewer are sent if the member
    /// responds slowly or the items are large.
    /// </summary>
    public int OutstandingPerSource { get; init; } = 32;

    /// <summary>
    /// The maximum size, in bytes, of the new log entries that a member buffers while it fetches a snapshot. The default is 64 MiB. The
    /// leader also delays log compaction for that member: it retains up to this many bytes, plus twice the size of the snapshot data
    /// transferred so far.
    /// </summary>
    public long MaxBufferedBytes { get; init; } = 64L * 1024 * 1024;

    /// <summary>
    /// The maximum number of snapshots that a member keeps. The default is 32. The least recently used snapshot is
    /// evicted first.
    /// </summary>
    public int MaxRetainedSnapshots { get; init; } = 32;

    /// <summary>
    /// The number of recent writes that a member retains, so that briefly disconnected members can catch up without a
    /// snapshot. The default is 100,000.
    /// </summary>
    public int RetainedWrites { get; init; } = 100_000;

    /// <summary>The maximum total size of the retained writes in bytes. The default is 16 MiB.</summary>
    public long RetainedBytes { get; init; } = 16L * 1024 * 1024;

    /// <summary>Validates the options.</summary>
    /// <exception cref="MosaikConfigurationException">An option is invalid. <c>Property</c> has its name.</exception>
    public void Validate()
    {
        OptionCheck.RequireAtLeast(FetchBatchSize, 1);
        RequireMilliseconds(SnapshotTtl, nameof(SnapshotTtl));
        RequireMilliseconds(SnapshotRequestTimeout, nameof(SnapshotRequestTimeout));
        RequireMilliseconds(FetchTimeout, nameof(FetchTimeout));
        OptionCheck.RequireAtLeast(ChunkSoftLimitBytes, 1);
        OptionCheck.RequireAtLeast(OutstandingPerSource, 1);
        OptionCheck.RequireAtLeast(MaxBufferedBytes, 1);
        OptionCheck.RequireAtLeast(MaxRetainedSnapshots, 1);
        OptionCheck.RequireAtLeast(RetainedWrites, 1);
        OptionCheck.RequireAtLeast(RetainedBytes, 1);
    }

    private static void RequireMilliseconds(TimeSpan value, string property)
    {
        OptionCheck.Require(
            value >= TimeSpan.FromMilliseconds(1) && value.Ticks % TimeSpan.TicksPerMillisecond == 0,
            property,
            "must be a multiple of 1 ms, and at least 1 ms");
    }
}
