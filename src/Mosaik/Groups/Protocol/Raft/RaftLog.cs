using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>
/// A member's log and the state machine that its committed entries are applied to. It appends, commits and rolls back entries
/// (docs/protocol/groups.md#rolling-back-entries). No other type changes the log store. On a member with a disk, <see cref="PendingWrite"/>
/// collects the changes for the next disk write.
/// </summary>
/// <remarks>
/// <para>Majority mode is standard Raft, where a conflict with a committed entry is fatal for a voter. In Available mode, both sides of a
/// partition can commit. The losing side later rolls back committed entries, and reports them as a <see cref="RaftDivergence"/>.</para>
/// <para>Raft's log matching property says that entries with the same term and index (a <i>cursor</i>) are equal. In Available mode it can
/// fail: two sides may bootstrap separately, both in term 1. Each log therefore has a <i>lineage</i>: the id of the bootstrap that started it.</para>
/// </remarks>
internal sealed partial class RaftLog
{
    private readonly RaftSettings _settings;
    private readonly ILogStore _store;
    private readonly IRaftMachine _machine;
    private readonly PendingCalls _pendingCalls;
    private readonly BootstrapHistory _bootstrapHistory;
    private readonly StepContext _step; // collects the outputs (Effects) of the input that is being processed
    private readonly bool _retainsFullLog;
    private readonly Action _onCommitted;

    /// <summary>
    /// Creates a log that has not started. <paramref name="retainsFullLog"/> means that the log is never compacted, so the state machine can be
    /// rebuilt by replay. <paramref name="onCommitted"/> is called whenever the commit index advances.
    /// </summary>
    public RaftLog(
        RaftSettings settings, ILogStore store, IRaftMachine machine, PendingCalls pendingCalls, BootstrapHistory history, StepContext step,
        bool retainsFullLog, Action onCommitted)
    {
        (_settings, _store, _machine, _pendingCalls) = (settings, store, machine, pendingCalls);
        (_bootstrapHistory, _step, _retainsFullLog, _onCommitted) = (history, step, retainsFullLog, onCommitted);
    }

    /// <summary>Becomes Diverged if the state machine cannot be rolled back, and Terminated after a fatal conflict.</summary>
    public RaftState State { get; private set; }

    /// <summary>The last entry in common with the leader, if the state machine could not be rolled back to it.</summary>
    public LogCursor? DivergedAt { get; private set; }

    /// <summary>The log store, for reading only.</summary>
    public ILogStore Store => _store;

    public LogCursor Last => _store.Last;

    /// <summary>The last committed and applied entry. See also <see cref="KnownCommit"/>.</summary>
    public LogCursor Committed { get; private set; }

    /// <summary>In Majority mode, the configuration entries in the log.</summary>
    public ConfigLog Configs { get; } = new();

    /// <summary>
    /// The feature level (version of the state machine's behavior) in the last applied configuration entry. The initial level is 1.
    /// </summary>
    public int ActiveLevel => Configs.FindLastCommitted(Committed.Index.Value)?.Entry.Level ?? 1;

    /// <summary>The lineage (bootstrap id) to send with entries of this log; null while the log is empty.</summary>
    public UniqueId? LineageToSend => Last.Index.IsZero ? null : _bootstrapHistory.Lineage;

    /// <summary>The fork points after which the log has all commands to execute again. Null if the state machine does not do that.</summary>
    public LogRange? ReexecutableRange => _machine.NeedsAllRolledBackCommands ? new LogRange(_store.Available.Start, Committed.Index) : null;

    private int MaxReportedLostEntries => _machine.NeedsAllRolledBackCommands ? int.MaxValue : 10_000;

    /// <summary>Starts a member without a disk. Old entries in the store are dropped, because the member has lost its term and vote.</summary>
    public void Start() => _store.ResetTo(LogCursor.Zero);

    /// <summary>Whether all entries are valid in this safety mode.</summary>
    public bool IsWellFormed(EntryBlock entries)
    {
        if (!_settings.IsMajorityMode)
            return true;
        foreach (var entry in entries)
        {
            if (!ConfigEntry.IsWellFormed(entry.Bytes.Span, _settings.InitialVoterCount))
                return false;
        }

        return true;
    }

    /// <summary>
    /// Whether the local entry at the cursor's index is known to equal the sender's entry. The terms must be equal. If log matching does not
    /// hold for that term, both logs must also come from the same bootstrap (<c>AgreesWith</c>).
    /// </summary>
    /// <param name="cursor">The term and index of the sender's entry.</param>
    /// <param name="sender">The connection to the member that sent the entry.</param>
    /// <param name="lineage">The lineage of the sender's log, if known.</param>
    public bool IsSameEntry(LogCursor cursor, BondView sender, UniqueId? lineage) =>
        _store.TermAt(cursor.Index) == cursor.Term && (_bootstrapHistory.HasLogMatching(cursor.Term) || _bootstrapHistory.AgreesWith(sender, lineage));

    /// <summary>
    /// Whether the log already contains the sender's entry at this index. Compares the payloads if equal terms are not sufficient proof.
    /// </summary>
    public bool ContainsEntry(ulong index, LogEntry entry, BondView sender, UniqueId? lineage)
    {
        if (_store.TermAt(new LogIndex(index)) != entry.Term)
            return false;
        return _bootstrapHistory.HasLogMatching(entry.Term) || _bootstrapHistory.AgreesWith(sender, lineage)
            || (_store.TryGet(new LogIndex(index), out var localEntry) && localEntry.Bytes.Span.SequenceEqual(entry.Bytes.Span));
    }

    /// <summary>
    /// Appends an entry. Returns false if it is a configuration entry that is not a valid transition from the current voter set.
    /// </summary>
    public bool TryAppend(LogEntry entry)
    {
        if (_settings.IsMajorityMode && !TryTrackConfig(Last.Index.Value + 1, entry.Bytes.Span))
            return false;
        Append(entry);
        return true;
    }

    /// <summary>Appends an entry that needs no configuration check, such as a command.</summary>
    public void Append(LogEntry entry)
    {
        Invariant.Holds(entry.Term >= Last.Term);
        _store.Append(entry.Term, entry.Bytes);
        PendingWrite?.Append(entry);
    }

    /// <summary>
    /// Removes the entries from <paramref name="index"/> onward because they conflict with the leader's log. Rebuilds the state machine if
    /// any were committed. Returns false if the group has terminated, has diverged, or needs a snapshot instead.
    /// </summary>
    public bool TryTruncate(ulong index, PeerId leader)
    {
        FinishBacklog();
        if (index <= Committed.Index.Value)
        {
            if (_settings.IsMajorityMode)
            {
                Terminate($"Committed entry {index} on this node conflicts with the log of leader {leader}: "
                    + "the group was bootstrapped twice with the same key, or a majority of the voters restarted "
                    + "without their state.");
                _step.Effects.ConflictingLeader = leader;
                return false;
            }

            if (!_retainsFullLog || !TryRollBack(index, leader))
                return false;
        }

        if (_store.TermAt(new LogIndex(index)) == Term.One)
            _bootstrapHistory.InvalidateComparisons(); // term 1 is not unique across bootstraps, so its entries had to be compared
        _pendingCalls.FailTruncated(index, _store, _step.Effects);
        var oldLast = Last.Index;
        _store.Truncate(new LogIndex(index));
        PendingWrite?.Truncate(oldLast, Last.Index);
        LowerDurableIndex(Last.Index);
        Configs.Truncate(index);
        if (index == 1)
            _bootstrapHistory.ClearLineage();
        return true;
    }

    /// <summary>Compacts the log up to an index, but always keeps the last committed entry. Index 0 keeps all entries.</summary>
    public void Prune(LogIndex upTo)
    {
        var limit = Committed.Index.Previous;
        if (!upTo.IsZero)
            _store.PrunePrefix(upTo < limit ? upTo : limit);
    }

    /// <summary>Resets the log to start after a snapshot that the state machine has loaded. See <see cref="ICatchUpHost.InstallSnapshot"/>.</summary>
    /// <remarks><paramref name="isMerged"/> means that a merge repeats the writes that the snapshot rolls back.</remarks>
    public void InstallSnapshot(
        PeerId leader, LogCursor snapshotCursor, UniqueId? lineage, (LogIndex Index, ConfigEntry Entry)? config, LogCursor? lastCommonEntry,
        bool isMerged = false)
    {
        Invariant.Always(_lastQueuedCommit is null, "no commit waits while a snapshot is installed");
        if (config?.Entry.Level > _settings.MaxLevel)
            throw new InvalidDataException($"The snapshot from {leader:N} has feature level {config.Value.Entry.Level}, which this release does not support.");

        // If the snapshot's configuration entry is at or below the local commit index, it must match the local committed voter set. A
        // mismatch means that the snapshot is foreign: it comes from an unrelated log, so no local entry survives.
        var isForeign = config is var (index, entry) && index <= Committed.Index
            && Configs.Committed is { } localVoters && !localVoters.HasSameMembers(entry.VoterSet);

        if ((isForeign ? LogCursor.Zero : FindLastSurvivingEntry(snapshotCursor, lineage, lastCommonEntry)) is { } lastKeptEntry)
        {
            // The committed entries after lastKeptEntry are lost, which must not happen to a voter in Majority mode.
            // Fail before changing the disk: only the in-memory state has been overwritten so far.
            if (_settings is { IsMajorityMode: true, IsVoter: true })
                throw new InvalidOperationException($"The snapshot of leader {leader} lacks committed entries of this node: the group has two histories.");
            if (!isMerged)
                SetAsideIfWritesAreLost(lastKeptEntry.Index);
            var oldCommit = Committed;
            var lost = _store.GetRange(new LogRange(lastKeptEntry.Index.Next, oldCommit.Index));
            _step.Effects.Divergences.Add(new RaftDivergence(
                oldCommit, lastKeptEntry, leader, [.. lost.TakeLast(MaxReportedLostEntries)], IsRebuilt: true, _bootstrapHistory.Lineage));
        }

        if (leader != _settings.LocalId) // a restore from a backup has already reported its snapshot, and applied later entries
            _machine.OnSnapshotLoaded(snapshotCursor);
        _pendingCalls.OnSnapshotInstalled(snapshotCursor.Index, _step.Effects);
        var previousIndex = Committed.Index;
        Committed = snapshotCursor;
        IsUnloaded = false; // the state machine may have dropped its data to free memory for the snapshot
        RepairSource = null;
        if (_settings.IsMajorityMode && _store.TermAt(snapshotCursor.Index) == snapshotCursor.Term)
        {
            // Keep the entries after the snapshot: this member may have acknowledged them, and the leader relies on that.
            _store.PrunePrefix(snapshotCursor.Index);
        }
        else
        {
            LowerDurableIndex(previousIndex);
            _store.ResetTo(snapshotCursor);
            PendingWrite?.OnSnapshotInstalled();
            Configs.Reset(config?.Index.Value ?? 0, config?.Entry);
        }

        Configs.Commit(snapshotCursor.Index.Value);
    }

    /// <summary>
    /// Continues a fully applied log at a later index, as if a snapshot of the current state had been installed there. A recovered group does
    /// this so that it does not reuse the indexes of entries that it has lost.
    /// </summary>
    public void SkipTo(LogCursor target)
    {
        Invariant.Always(Committed == Last && target > Last, "only a fully applied log skips indexes");
        Committed = target;
        _store.ResetTo(target);
        PendingWrite?.OnSnapshotInstalled();
        _onCommitted();
    }

    // Records the entry in Configs if it is a configuration entry. Returns false if it is malformed, unsupported or an invalid transition.
    private bool TryTrackConfig(ulong index, ReadOnlySpan<byte> entry)
    {
        if (!ConfigEntry.IsConfigEntry(entry))
            return true;
        if (!ConfigEntry.TryRead(entry, _settings.InitialVoterCount, out var config) || config is null)
            return false;
        return config.Level <= _settings.MaxLevel && Configs.TryAppend(index, config);
    }

    /// <summary>The last committed entry that survives the installation of a snapshot; null if no entry is known to be lost.</summary>
    public LogCursor? FindLastSurvivingEntry(LogCursor snapshotCursor, UniqueId? lineage, LogCursor? lastCommonEntry)
    {
        var oldCommit = Committed;

        // If the snapshot comes from a different bootstrap, no local entry survives.
        if (_bootstrapHistory.IsDifferentLineage(lineage) && !oldCommit.Index.IsZero)
            return LogCursor.Zero;

        // The leader's lastCommonEntry is only an upper bound, so search the local log for the actual entry. If that entry has been compacted
        // away, estimate its position such that all retained entries count as lost.
        if (lastCommonEntry is { } bound)
        {
            var compactedIndex = _store.Available.Start.Previous;
            var estimate = new LogCursor(bound.Term, bound.Index < compactedIndex ? bound.Index : compactedIndex);
            var last = LogDivergence.FindLastPossibleCommonEntry(_store, bound) ?? estimate;
            if (last.Index < oldCommit.Index)
                return last;
        }

        var replacesLastCommit = snapshotCursor.Index == oldCommit.Index && snapshotCursor.Term != oldCommit.Term;
        return snapshotCursor.Index < oldCommit.Index || replacesLastCommit ? snapshotCursor : null;
    }

    // Undoes the committed entries from index onward, by resetting the state machine and replaying the earlier entries.
    private bool TryRollBack(ulong index, PeerId leader)
    {
        var oldCommit = Committed;
        var lost = oldCommit.Index.Value - index + 1;
        var firstReportedIndex = oldCommit.Index.Value - Math.Min(lost, (ulong)MaxReportedLostEntries) + 1;
        var entries = _store.GetRange(new LogRange(new LogIndex(firstReportedIndex), oldCommit.Index));
        var newCommit = new LogCursor(index == 1 ? Term.Zero : GetTerm(index - 1), new LogIndex(index - 1));
        var isRebuilt = _machine.TryReset();
        _step.Effects.Divergences.Add(new RaftDivergence(oldCommit, newCommit, leader, entries, isRebuilt, _bootstrapHistory.Lineage));
        if (isRebuilt)
        {
            SetAsideIfWritesAreLost(newCommit.Index);
            Committed = LogCursor.Zero;
            ApplyUpTo(index - 1, isReplay: true);
            return true;
        }

        State = RaftState.Diverged;
        DivergedAt = newCommit;
        _pendingCalls.FailAll(_step.Effects);
        return false;
    }

    // Asks the storage for a copy of the log before a rollback to the fork, unless the rolled-back entries hold no writes or are executed again.
    private void SetAsideIfWritesAreLost(LogIndex fork)
    {
        if (PendingWrite is not { } write || _settings.IsMajorityMode || ReexecutableRange?.Contains(fork) == true)
            return;
        var lostRange = new LogRange(fork.Next, Committed.Index);
        if (fork < _store.Available.Start || lostRange.IsEmpty || _store.GetRange(lostRange).Any(entry => _machine.IsWrite(entry.Bytes.Span)))
            write.SetAside(new LostEntries(Committed, Math.Max(1, lostRange.Count)));
    }

    // After an invariant violation, the state must not be used again. In particular, the node must not respond to other members.
    private void Terminate(string reason)
    {
        State = RaftState.Terminated;
        _step.Effects.TerminationReason = reason;
    }

    private Term GetTerm(ulong index) => _store.TermAt(new LogIndex(index))
        ?? throw new InvalidOperationException($"The log store has no term for index {index}.");

    private ReadOnlyMemory<byte> GetBytes(ulong index) => _store.TryGet(new LogIndex(index), out var entry)
        ? entry.Bytes
        : throw new InvalidOperationException($"The log store has no entry {index}.");
}
