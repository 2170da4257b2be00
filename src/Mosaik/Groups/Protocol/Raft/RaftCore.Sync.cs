using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Rust;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Networking.Frames;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Groups.Protocol.Raft;

// Connects the core to state sync, which repairs a lagging member by log replay or snapshot transfer. The lagging member runs a CatchUp
// and buffers the leader's new messages meanwhile. The SyncProvider of another member serves it. Both call back into the core through
// ICatchUpHost and ISyncHost, which are implemented here and documented on the interfaces.
internal sealed partial class RaftCore : ICatchUpHost
{
    /// <summary>Whether the state machine has discarded its data to free memory for an incoming snapshot.</summary>
    public bool IsUnloaded => _log.IsUnloaded;

    RaftSettings ISyncHost.Settings => _settings;

    ILogStore ISyncHost.Log => _log.Store;

    BondTable ISyncHost.Bonds => _bonds;

    RustBatchLimit ICatchUpHost.RustBatchLimit => _rustBatchLimit;

    bool ISyncHost.IsLeader => _leadership is not null;

    bool ISyncHost.IsOnline => IsInSync;

    bool ISyncHost.HasHadRustPeer => _bootstrapHistory.HasHadRustPeer;

    TimeSpan ISyncHost.Now => _step.Now;

    RandomSource ICatchUpHost.Random => _random;

    // A lineage is the id of the bootstrap that started a log. It tells unrelated logs apart even if their terms and indexes are equal.
    UniqueId? ISyncHost.LineageToSend => _log.LineageToSend;

    /// <summary>
    /// Limits the "fixed tail", the latest committed entries that are kept for lagging members, and returns its size in bytes. Does nothing
    /// and returns 0 if the log is never compacted, or outside Majority mode, where merging writes after a partition needs those entries.
    /// </summary>
    public long LimitRetainedEntries(long bytes)
    {
        if (!_settings.IsMajorityMode || _syncProvider.RetainedEntries is not { } retainedEntries)
            return 0;
        retainedEntries.MemoryLimitBytes = bytes;
        if (retainedEntries.FixedTailBytes > bytes)
        {
            retainedEntries.Advance(Committed.Index);
            _log.Prune(retainedEntries.MaxPrunableIndex);
        }

        return retainedEntries.FixedTailBytes;
    }

    void ICatchUpHost.FreeMemoryForSnapshot(LogIndex snapshotIndex, long bytes) => _log.FreeMemoryForSnapshot(snapshotIndex, bytes);

    void ISyncHost.Send(PeerId to, SharedFrame frame) => _step.Send(to, frame);

    void ISyncHost.Broadcast(SharedFrame frame) => _step.Broadcast(frame);

    bool ISyncHost.IsSameEntry(LogCursor cursor, BondView sender, UniqueId? lineage) => _log.IsSameEntry(cursor, sender, lineage);

    bool ISyncHost.AgreesOnBootstrap(BondView sender, UniqueId? lineage) => _bootstrapHistory.AgreesWith(sender, lineage);

    LogIndex ISyncHost.GetMatchIndex(BondView bond) => new(_leadership?.ProgressTracker.GetMatchIndex(bond) ?? 0);

    bool ICatchUpHost.IsWellFormed(EntryBlock entries) => _log.IsWellFormed(entries);

    bool ICatchUpHost.TryTruncate(LogIndex from, PeerId leader) => TryTruncate(from.Value, leader);

    bool ICatchUpHost.TryAppend(LogEntry entry) => _log.TryAppend(entry);

    void ICatchUpHost.AdoptLineage(BondView leader, UniqueId? lineage) => _bootstrapHistory.AdoptLineage(leader, lineage, _term);

    bool ISyncHost.TryPropose(ReadOnlyMemory<byte> command)
    {
        _leadership?.Submit(token: null, from: null, requestId: null, [command], SubmitMode.WaitForAppend);
        return _leadership is not null;
    }

    void ISyncHost.ProposeBeforeCurrentWrite(ReadOnlySpan<ReadOnlyMemory<byte>> commands)
    {
        if (_leadership is { } leadership)
            leadership.Submit(token: null, from: null, requestId: null, commands, SubmitMode.WaitForAppend);
        else if (LeaderBond is { } bond && RaftFrames.GetEncodedSize(commands) <= _settings.MaxForwardBytes)
            _step.Send(bond, RaftFrames.EncodeForwardCommand(commands, requestId: null, bond.SupportsExtensions ? _term : null));
    }

    // A new leader learns from a member that an entry of an earlier term is already committed.
    void ISyncHost.AdoptCommit(LogCursor committed)
    {
        if (!_settings.IsMajorityMode || _leadership is not { } leadership)
            return;
        if (committed.Term < _term && _log.Store.TermAt(committed.Index) == committed.Term)
            _log.CommitUpTo(committed.Index.Value, leadership.ProgressTracker);
    }

    void ISyncHost.Resend(BondView to, LogCursor cursor)
    {
        _leadership?.Resend(to, cursor);
        if (to.WantsRelay && RelayedLeader is { } leader)
            CreateStandIn(leader).Resend(to, cursor);
    }

    LogCursor? ISyncHost.FindLastSurvivingEntry(LogCursor snapshotCursor, UniqueId? lineage, LogCursor? lastCommonEntry) =>
        _log.FindLastSurvivingEntry(snapshotCursor, lineage, lastCommonEntry);

    void ICatchUpHost.InstallSnapshot(
        BondView leader, LogCursor snapshotCursor, UniqueId? lineage, (LogIndex Index, ConfigEntry Entry)? voters, LogCursor? lastCommonEntry)
    {
        _log.InstallSnapshot(leader.Peer, snapshotCursor, lineage, voters, lastCommonEntry, _syncProvider.IsLastMergeComplete);
        _syncProvider.OnCommitted(snapshotCursor);
        _bootstrapHistory.OnSnapshotInstalled(leader, lineage);
    }

    // Ends a catch-up once the log matches the leader's log up to verifiedIndex. Returns false only if a buffered entry is invalid.
    bool ICatchUpHost.TryComplete(BondView leader, LogIndex verifiedIndex, IEnumerable<AppendEntries> bufferedMessages, LogIndex leaderCommit)
    {
        if (_acceptedLeader is not { } acceptedLeader)
            throw new InvalidOperationException("A catch-up completed although this node follows no leader.");
        acceptedLeader.CatchUp = null;
        acceptedLeader.LeaderLacksCommittedEntries = false;

        // If verifiedIndex is below the commit index that it is given, OnLogVerified sets IsFollowerLagging, and another catch-up follows.
        // That is needless if buffered messages are about to fill the gap, so verifiedIndex is then passed as the commit index.
        OnLogVerified(acceptedLeader, leader, verifiedIndex.Value, bufferedMessages.Any() && verifiedIndex < leaderCommit ? verifiedIndex : leaderCommit);
        if (acceptedLeader.IsFollowerLagging)
            return true;
        _step.RaiseEvent(new RaftEvent.CatchUpCompleted(leader.Peer, _log.Last));

        // Append the buffered messages one by one but commit them together, because every commit publishes a state to readers.
        var lastAppendedIndex = verifiedIndex.Value;
        foreach (var message in bufferedMessages)
        {
            if (!TryAppendEntries(acceptedLeader, leader, message with { LeaderCommit = default }))
                return false;
            if (!acceptedLeader.IsLogVerified)
                return true; // the message did not match the log, so the remaining messages cannot be appended
            lastAppendedIndex = message.EndIndex.Value;
        }

        _log.CommitUpTo(Math.Min(leaderCommit.Value, lastAppendedIndex));
        return true;
    }

    /// <summary>
    /// Handles an AppendEntries response in the current term, and updates which entries the leader must retain for the sender.
    /// </summary>
    private void OnCurrentTermResponse(BondView bond, in AppendEntriesResponse response)
    {
        if (_leadership is not { } leadership)
        {
            if (bond.WantsRelay)
                _relay.OnResponse(bond);
            return;
        }

        leadership.OnResponse(bond, response);
        var canReleaseEntries = _syncProvider.RetainedEntries?.OnResponse(bond.Peer, response.LastIndex, response.Tail.SnapshotBytes) ?? false;
        if (canReleaseEntries)
            OnCommitted(); // prunes the log
    }

    /// <summary>Passes a state sync message to the provider or to the running catch-up. Returns false if the message is malformed.</summary>
    private bool OnStateSync(BondView bond, ReadOnlyMemory<byte> message)
    {
        OnCatchUpActivity(bond.Peer);
        var result = _syncProvider.Receive(bond, message);
        if (result == SyncMessageResult.ForCatchUp && CatchUp is { } catchUp)
            result = catchUp.Receive(bond, message) ? SyncMessageResult.Handled : SyncMessageResult.Malformed;

        // A response to a finished catch-up is late, not a protocol violation.
        return result != SyncMessageResult.Malformed;
    }
}
