using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Groups.Protocol.Raft.Voting;

namespace Mosaik.Storage.Protocol;

// Decides when a large state is saved before its log needs compaction (docs/protocol/storage.md#writing). Replaying an entry takes several
// times as long as loading its data from a snapshot, so an early snapshot shortens the next start.
//
// A restarted member has no entries before its snapshot, so an early snapshot must not cover entries that are still needed. A leader needs
// them to let a voter catch up, and to close a gap in the backup.
internal sealed partial class JournalCore
{
    // An early snapshot is due when the entries after the last snapshot exceed its size divided by these numbers.
    private const int RunningDivisor = 16, StoppingDivisor = 32;

    private long _savedEntryBytes; // the part of _entryBytes that the newest snapshot covers
    private TimeSpan? _nextEarlySnapshotAt;
    private bool _isStopping, _hasStartedFinalSnapshot, _lacksIndexKeys;
    private LogIndex? _absentVoterIndex; // where the log ended when a voter became absent, or null if all voters are present
    private (SnapshotSaver Saver, BackupCheck Check)? _unprovenSnapshot;
    private BackupCheck? _dueBackupCheck;

    /// <summary>Whether an early snapshot must wait for a <see cref="BackupCheck"/>.</summary>
    public bool HasBackup { get; set; }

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
    public bool IsLargeAndDurable => _isSynchronous && _snapshotStore is not null && _usage.SnapshotBytes >= _limits.SnapshotAfterBytes;

    private bool IsEarlySnapshotDue => _isStopping
        ? !_hasStartedFinalSnapshot && WouldStartSlowly(StoppingDivisor)
        : _lastPlannedAt >= _nextEarlySnapshotAt && WouldStartSlowly(RunningDivisor);

    // A stop has little time, so it writes the file during the check. Otherwise the file would be wasted if the check fails.
    private bool MayWriteSnapshot => _unprovenSnapshot is null || _isStopping;

    /// <summary>Asks for one snapshot before a graceful stop, if it is worthwhile. <see cref="BeginShutdown"/> abandons that snapshot.</summary>
    public void RequestFinalSnapshot() => _isStopping = true;

    /// <summary>Returns the check that the owner must start after <see cref="Plan"/>, if there is one.</summary>
    public BackupCheck? TakeBackupCheck()
    {
        var check = _dueBackupCheck;
        _dueBackupCheck = null;
        return check;
    }

    public void ObserveVoters(IReadOnlyList<VoterRecord> voters)
    {
        var isAnyAbsent = false;
        for (var i = 0; i < voters.Count; i++)
            isAnyAbsent |= !voters[i].IsPresent;
        _absentVoterIndex = isAnyAbsent ? _absentVoterIndex ?? _log.Last.Index : null;
    }

    private void RequireBackupCheckIfEarly(SnapshotSaver saver)
    {
        if (!HasBackup || IsCompactionWanted || _pendingLog.DependsOnUnsavedSnapshot)
            return;
        _dueBackupCheck = new BackupCheck(saver.Point.Cursor.Index);
        _unprovenSnapshot = (saver, _dueBackupCheck);
    }

    // The wait for the store must not delay a compaction, a required snapshot, the shutdown or the group's writes.
    private void SettleBackupCheck()
    {
        if (_unprovenSnapshot is not var (saver, check))
            return;
        if (saver != _snapshotSaver || check.IsProven == true || IsCompactionWanted)
        {
            _unprovenSnapshot = null;
        }
        else if (check.IsProven == false || _isClosing || saver.CoversRemovedEntries || IsSuffixFull)
        {
            saver.Abandon();
            _unprovenSnapshot = null;
        }
    }

    // Rebuilding the indexes costs as much as a long log. A snapshot lacks its index keys if it came from a peer, a backup or an old directory.
    private bool WouldStartSlowly(int divisor) => AllowsEarlySnapshots && IsLargeAndDurable
        && (_absentVoterIndex is not { } absentIndex || _appliedPosition.Cursor.Index <= absentIndex)
        && ((_entryBytes - _savedEntryBytes > _usage.SnapshotBytes / divisor && _appliedPosition.Cursor != _lastSnapshotCursor)
            || (_lacksIndexKeys && _snapshotStore is { HasIndexKeys: true }));
}
