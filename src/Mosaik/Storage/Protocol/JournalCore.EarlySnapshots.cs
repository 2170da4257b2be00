using Mosaik.Groups.Protocol.Raft.Durability;

namespace Mosaik.Storage.Protocol;

// Decides when a large state is saved before its log needs compaction (docs/protocol/storage.md#writing). Replaying an entry takes several
// times as long as loading its data from a snapshot, so an early snapshot shortens the next start.
internal sealed partial class JournalCore
{
    // An early snapshot is due when the entries after the last snapshot exceed its size divided by these numbers.
    private const int RunningDivisor = 16, StoppingDivisor = 32;

    private long _savedEntryBytes; // the part of _entryBytes that the newest snapshot covers
    private TimeSpan? _nextEarlySnapshotAt;
    private bool _isStopping, _hasStartedFinalSnapshot, _lacksIndexKeys;

    /// <summary>Whether the owner has no objection to starting an early snapshot, such as a lack of disk space.</summary>
    public bool AllowsEarlySnapshots { get; set; }

    /// <summary>When <see cref="Plan"/> will start an early snapshot without further input, or <see cref="TimeSpan.MaxValue"/>.</summary>
    public TimeSpan EarlySnapshotDeadline =>
        _nextEarlySnapshotAt is { } dueAt && dueAt > _lastPlannedAt && WouldStartSlowly(RunningDivisor) ? dueAt : TimeSpan.MaxValue;

    /// <summary>Whether a stop should wait for a snapshot: one that is in progress, or the only one that the stop itself starts.</summary>
    public bool ShouldDelayStop => IsLargeAndDurable
        && (_snapshotSaver is { Incoming: null } || _lastCheckpoint == SnapshotOutcome.Pending
            || (!_hasStartedFinalSnapshot && CanSaveSnapshot && WouldStartSlowly(StoppingDivisor)));

    // A member without a quorum keeps its log, because it needs the entries to merge its writes after a partition.
    private bool IsLargeAndDurable => _isSynchronous && _snapshotStore is not null && _usage.SnapshotBytes >= _limits.SnapshotAfterBytes;

    private bool IsEarlySnapshotDue => _isStopping
        ? !_hasStartedFinalSnapshot && WouldStartSlowly(StoppingDivisor)
        : _lastPlannedAt >= _nextEarlySnapshotAt && WouldStartSlowly(RunningDivisor);

    /// <summary>Asks for one snapshot before a graceful stop, if it is worthwhile. <see cref="BeginShutdown"/> abandons that snapshot.</summary>
    public void RequestFinalSnapshot() => _isStopping = true;

    // Rebuilding the indexes costs as much as a long log. A snapshot lacks its index keys if it came from a peer, a backup or an earlier release.
    private bool WouldStartSlowly(int divisor) => AllowsEarlySnapshots && IsLargeAndDurable
        && ((_entryBytes - _savedEntryBytes > _usage.SnapshotBytes / divisor && _appliedPosition.Cursor != _lastSnapshotCursor)
            || (_lacksIndexKeys && _snapshotStore is { HasIndexKeys: true }));
}
