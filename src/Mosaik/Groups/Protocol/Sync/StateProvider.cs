using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>
/// Serves recent log entries, and snapshots of the state machine's state, to members that are catching up. A snapshot is taken on request,
/// and each chunk is read when the receiver asks for it.
/// </summary>
/// <remarks>
/// A member first asks whether the leader's log contains one of its entries (CompareRequest). If so, the member catches up from log entries.
/// Otherwise it requests a snapshot, receives an Offer, and then requests the chunks. Each member has at most one such transfer,
/// which expires when it is idle.
/// </remarks>
/// <param name="host">The local Raft core.</param>
/// <param name="store">Takes the snapshots.</param>
/// <param name="retainedEntries">Decides which entries log compaction must keep for lagging members.</param>
/// <param name="termHistory">The last index of each term. It shows where two logs diverge, even after compaction.</param>
internal sealed class StateProvider(ISyncHost host, IStateStore store, RetainedTail retainedEntries, TermHistory termHistory) : SyncProvider
{
    // A log of this size takes seconds on a long path with packet loss, and many new members would all fetch it from the leader.
    private const long LargeLogBytes = 2 * 1024 * 1024;

    private const int BusyTransferCount = 2;

    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(2);

    private readonly LogReplayProvider _entryProvider = new(host);
    private readonly SortedDictionary<PeerId, Transfer> _transfers = [];
    private readonly HashSet<PeerId> _refusedAsBusy = []; // at most one entry per bond
    private readonly ChunkRequestQueue<ulong> _chunkRequests = new(host); // serves one chunk per event loop iteration, so the group cannot stall

    public override TermHistory? Terms => termHistory;

    public override RetainedTail? RetainedEntries => retainedEntries;

    public override TimeSpan NextDeadline
    {
        get
        {
            var next = _chunkRequests.NextDeadline;
            if (_transfers.Count == 0)
                return next;
            foreach (var transfer in _transfers.Values)
                next = TimeMath.Min(transfer.ExpiresAt, next);
            return next;
        }
    }

    public override SyncMessageResult Receive(BondView sender, ReadOnlyMemory<byte> message)
    {
        if (!StateMessage.IsSnapshotMessage(message.Span))
            return _entryProvider.Receive(sender, message);
        switch (StateMessage.Read(message, host.Settings.InitialVoterCount))
        {
            case null:
                return SyncMessageResult.Malformed;
            case StateMessage.CompareRequest compare:
                if (host.IsLeader || sender.WantsRelay)
                    OnCompareRequest(sender, compare);
                return SyncMessageResult.Handled;
            case StateMessage.Request request:
                StartTransfer(sender, request.TransferId);
                return SyncMessageResult.Handled;
            case StateMessage.ChunkRequest next:
                if (_chunkRequests.AdmitOrEnqueue(sender, next.TransferId))
                    SendNextChunk(sender, next.TransferId);
                return SyncMessageResult.Handled;
            default:
                return SyncMessageResult.ForCatchUp; // a response to this node's own catch-up requests
        }
    }

    public override void OnCommitted(LogCursor committed)
    {
        base.OnCommitted(committed);
        if (!host.Settings.IsMajorityMode) // in Majority mode, committed entries never diverge
            termHistory.Advance(host.Log, committed);
    }

    public override void OnBondDown(BondView bond)
    {
        EndTransfer(bond.Peer);
        _chunkRequests.RemoveRequests(bond);
        _refusedAsBusy.Remove(bond.Peer);
    }

    public override void Advance(TimeSpan now)
    {
        if (_chunkRequests.TryDequeue(out var requester, out var id))
            SendNextChunk(requester, id);
        if (_transfers.Count == 0)
            return;
        foreach (var peer in _transfers.Where(t => t.Value.ExpiresAt <= now).Select(static t => t.Key).ToArray())
            EndTransfer(peer);
    }

    // Answers whether this log contains the member's entry, so that the member can catch up from log entries instead of a snapshot.
    private void OnCompareRequest(BondView sender, StateMessage.CompareRequest compare)
    {
        var canServe = CanServeEntries(sender, compare);
        if (canServe)
            host.AdoptCommit(compare.Cursor); // a new leader may not know yet that the member's entry is committed

        // If the logs diverge, first send an extra response with an upper bound for their last common entry. The member could not otherwise tell that
        // it loses committed entries, because the snapshot may have a higher index.
        if (!canServe && LogDivergence.FindDivergence(host, compare.Cursor) is { } lastCommonEntry)
            Send(sender, new StateMessage.CompareResponse(lastCommonEntry, IsSame: true));

        // A member that has some entries may lack far less than a snapshot contains, so it keeps using the log.
        var isLogLarge = canServe && compare.Cursor.Index.IsZero && host.Settings.IsMajorityMode && retainedEntries.FixedTailBytes > LargeLogBytes;
        Send(sender, new StateMessage.CompareResponse(compare.Cursor, IsSame: canServe) { IsLogLarge = isLogLarge });
    }

    private bool CanServeEntries(BondView sender, StateMessage.CompareRequest compare)
    {
        var lastPrunedIndex = host.Log.Available.Start;
        return compare.Cursor.Index.IsZero
            ? lastPrunedIndex.IsZero
            : compare.Cursor.Index >= lastPrunedIndex && host.IsSameEntry(compare.Cursor, sender, compare.Lineage);
    }

    private void StartTransfer(BondView sender, ulong id)
    {
        EndTransfer(sender.Peer);
        if (!host.IsOnline || host.Committed.Index.IsZero || (host.Settings.IsMajorityMode && host.CommittedConfigEntry is null)
            || TryRefuseAsBusy(sender.Peer) || host.TryDeferSnapshot(sender.Peer))
        {
            Send(sender, new StateMessage.Unavailable(id));
            return;
        }

        _refusedAsBusy.Remove(sender.Peer);

        // A fetching store transfers snapshots by its own mechanism, so only a description of where to fetch the snapshot is sent.
        var reader = store is IFetchingStore fetchingStore ? fetchingStore.CreateOffer() : store.Save();
        _transfers.Add(sender.Peer, new Transfer(id, reader) { ExpiresAt = host.Now + IdleTimeout });
        Send(sender, new StateMessage.Offer(id, host.Committed, host.CommittedConfigEntry, host.LineageToSend)
        {
            Terms = termHistory.Last == host.Committed ? termHistory : null,
        });
    }

    // A member that asks again has found no better source, and must not starve.
    private bool TryRefuseAsBusy(PeerId requester) => _transfers.Count >= BusyTransferCount && _refusedAsBusy.Add(requester);

    private void SendNextChunk(BondView sender, ulong id)
    {
        if (!_transfers.TryGetValue(sender.Peer, out var transfer) || transfer.Id != id)
        {
            Send(sender, new StateMessage.Unavailable(id));
            return;
        }

        transfer.ExpiresAt = host.Now + IdleTimeout;
        var result = transfer.ReadNext(out var chunk);
        if (result != SnapshotReadResult.Chunk)
            EndTransfer(sender.Peer);
        Send(sender, result == SnapshotReadResult.Failed
            ? new StateMessage.Unavailable(id)
            : new StateMessage.Chunk(id, IsEnd: result == SnapshotReadResult.End, chunk) { IsPartial = transfer.IsInsideChunk });
    }

    private void EndTransfer(PeerId peer)
    {
        if (_transfers.Remove(peer, out var transfer))
            transfer.Reader.Dispose();
    }

    private void Send(BondView to, StateMessage message) => host.Send(to.Peer, message.ToFrame());

    private sealed record Transfer(ulong Id, ISnapshotReader Reader)
    {
        private ReadOnlyMemory<byte> _unsentBytes;

        public TimeSpan ExpiresAt { get; set; }

        public bool IsInsideChunk => !_unsentBytes.IsEmpty;

        /// <summary>Returns the next chunk, or the next part of a chunk that is too large for one message.</summary>
        public SnapshotReadResult ReadNext(out ReadOnlyMemory<byte> part)
        {
            part = _unsentBytes;
            var result = IsInsideChunk ? SnapshotReadResult.Chunk : Reader.ReadNext(out part);
            var length = Math.Min(part.Length, ISnapshotable.MaxPieceBytes);
            _unsentBytes = length < part.Length ? part[length..] : default;
            part = part[..length];
            return result;
        }
    }
}
