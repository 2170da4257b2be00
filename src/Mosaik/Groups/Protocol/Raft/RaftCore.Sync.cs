using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Rust;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Networking.Frames;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Groups.Protocol.Raft;

// The operations that state sync (log replay or snapshot transfer) needs from the core.
internal sealed partial class RaftCore : ICatchUpHost
{
    /// <inheritdoc cref="RaftLog.IsUnloaded"/>
    public bool IsUnloaded => _log.IsUnloaded;

    RaftSettings ISyncHost.Settings => _settings;

    ILogStore ISyncHost.Log => _log.Store;

    BondTable ISyncHost.Bonds => _bonds;

    LegacyBatchLimit ICatchUpHost.LegacyBatchLimit => _legacyBatchLimit;

    bool ISyncHost.IsLeader => _leading is not null;

    bool ISyncHost.Online => IsInSync;

    bool ISyncHost.IsMixed => _history.IsMixed;

    TimeSpan ISyncHost.Now => _step.Now;

    RandomSource ICatchUpHost.Random => _random;

    UniqueId? ISyncHost.LineageToSend => _log.LineageToSend;

    /// <summary>
    /// Limits the committed entries kept in memory to <paramref name="bytes"/>, and returns their current size. Does nothing in Available
    /// mode, which needs those entries to merge writes after a partition.
    /// </summary>
    public long LimitTail(long bytes)
    {
        if (!_settings.IsMajority || _provider.Tail is not { } tail)
            return 0;
        tail.Limit = bytes;
        if (tail.Bytes > bytes)
        {
            tail.Advance(Committed.Index);
            _log.Prune(tail.SafeToPrune);
        }

        return tail.Bytes;
    }

    void ICatchUpHost.MakeRoomFor(LogIndex snapshot, long bytes) => _log.MakeRoomFor(snapshot, bytes);

    void ISyncHost.Send(PeerId to, SharedFrame frame) => _step.Send(to, frame);

    void ISyncHost.Broadcast(SharedFrame frame) => _step.Broadcast(frame);

    bool ISyncHost.IsSameEntry(LogCursor cursor, BondView sender, UniqueId? lineage) => _log.IsSame(cursor, sender, lineage);

    bool ISyncHost.AgreesOnBootstrap(BondView sender, UniqueId? lineage) => _history.AgreesWith(sender, lineage);

    LogIndex ISyncHost.MatchIndexOf(BondView bond) => new(_leading?.ProgressTracker.MatchIndexOf(bond) ?? 0);

    bool ICatchUpHost.IsWellFormed(EntryBlock entries) => _log.IsWellFormed(entries);

    bool ICatchUpHost.TryTruncate(LogIndex from, PeerId leader) => TryTruncate(from.Value, leader);

    bool ICatchUpHost.TryAppend(LogEntry entry) => _log.TryAppend(entry);

    void ICatchUpHost.AdoptBootstrap(BondView leader, UniqueId? lineage) => _history.Adopt(leader, lineage, _term);

    bool ISyncHost.TryFeed(ReadOnlyMemory<byte> command)
    {
        _leading?.Submit(null, null, null, [command], SubmitMode.Feed);
        return _leading is not null;
    }

    void ISyncHost.ProposeBefore(ReadOnlySpan<ReadOnlyMemory<byte>> commands)
    {
        if (_leading is { } leading)
            leading.Submit(null, null, null, commands, SubmitMode.Feed);
        else if (_following is { } leader && _bonds.Find(leader.Member) is { } bond && RaftFrames.SizeOf(commands) <= _settings.MaxForwardBytes)
            _step.Send(bond, RaftFrames.ForwardCommand(commands, null, bond.IsExtended ? _term : null));
    }

    void ISyncHost.AdoptCommit(LogCursor committed)
    {
        if (_settings.IsMajority && _leading is { } leading && committed.Term < _term && _log.Store.TermAt(committed.Index) == committed.Term)
            _log.CommitUpTo(committed.Index.Value, leading.ProgressTracker);
    }

    void ISyncHost.Resend(BondView to, LogCursor cursor) => _leading?.Resend(to, cursor);

    LogCursor? ISyncHost.LastSurvivingEntry(LogCursor snapshotCursor, UniqueId? lineage, LogCursor? shared) => _log.LastSurvivingEntry(snapshotCursor, lineage, shared);

    void ICatchUpHost.Install(
        BondView leader, LogCursor snapshotCursor, UniqueId? lineage, (LogIndex Index, ConfigEntry Entry)? voters, LogCursor? shared)
    {
        _log.Install(leader.Peer, snapshotCursor, lineage, voters, shared);
        _provider.Committed(snapshotCursor);
        _history.Install(leader, lineage);
    }

    bool ICatchUpHost.TryComplete(BondView leader, LogIndex verified, IEnumerable<AppendEntries> buffered, LogIndex leaderCommit)
    {
        if (_following is not { } following)
            throw new InvalidOperationException("A catch-up completed although this node follows no leader.");
        (following.CatchUp, following.IsBehind) = (null, false);
        OnLogVerified(following, leader, verified.Value, buffered.Any() && verified < leaderCommit ? verified : leaderCommit);
        if (following.IsLagging)
            return true;
        _step.Raise(new RaftEvent.CatchUpCompleted(leader.Peer, _log.Last));

        // Append the buffered messages one by one but commit them together, because every commit publishes a state to readers.
        var last = verified.Value;
        foreach (var message in buffered)
        {
            if (!Extend(following, leader, message with { LeaderCommit = default }))
                return false;
            if (!following.IsVerified)
                return true;
            last = message.EndIndex.Value;
        }

        _log.CommitUpTo(Math.Min(leaderCommit.Value, last));
        return true;
    }

    /// <summary>
    /// Handles an AppendEntries response in the current term, and updates which entries the leader must retain for the sender.
    /// </summary>
    private void OnCurrentTermResponse(BondView bond, in AppendEntriesResponse response)
    {
        if (_leading is not { } leading)
            return;
        leading.OnResponse(bond, response);
        if (_provider.Tail?.OnResponse(bond.Peer, response.LastIndex, response.Tail.SnapshotBytes) == true)
            OnCommitted();
    }

    private bool OnStateSync(BondView bond, ReadOnlyMemory<byte> message)
    {
        OnCatchUpActivity(bond.Peer);
        var reception = _provider.Receive(bond, message);
        if (reception == SyncReception.ForCatchUp && CatchUp is { } catchUp)
            reception = catchUp.Receive(bond, message) ? SyncReception.Handled : SyncReception.Malformed;

        // A response to a finished catch-up is late, not a protocol violation.
        return reception != SyncReception.Malformed;
    }
}
