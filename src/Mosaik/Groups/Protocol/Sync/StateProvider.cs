using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>
/// Serves recent log entries and snapshots to members that are catching up. A snapshot is taken on request, and each chunk is read when the
/// receiver asks for it.
/// </summary>
/// <remarks>Each member has at most one transfer, which expires when it is idle.</remarks>
internal sealed class StateProvider(ISyncHost host, IStateStore store, RetainedTail tail, TermHistory terms) : SyncProvider
{
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(2);

    private readonly LogReplayProvider _entries = new(host);
    private readonly SortedDictionary<PeerId, Transfer> _transfers = [];
    private readonly ServingQueue<ulong> _requests = new(host);

    public override TermHistory? Terms => terms;

    public override RetainedTail? Tail => tail;

    public override TimeSpan NextDeadline
    {
        get
        {
            var next = _requests.NextDeadline;
            if (_transfers.Count == 0)
                return next;
            foreach (var transfer in _transfers.Values)
                next = transfer.Until < next ? transfer.Until : next;
            return next;
        }
    }

    public override SyncReception Receive(BondView sender, ReadOnlyMemory<byte> message)
    {
        if (!StateMessage.IsSnapshotMessage(message.Span))
            return _entries.Receive(sender, message);
        switch (StateMessage.Read(message, host.Settings.Voters))
        {
            case null:
                return SyncReception.Malformed;
            case StateMessage.Compare compare:
                if (host.IsLeader)
                    Answer(sender, compare);
                return SyncReception.Handled;
            case StateMessage.Request request:
                Begin(sender, request.Id);
                return SyncReception.Handled;
            case StateMessage.Next next:
                if (_requests.TryBegin(sender, next.Id))
                    Continue(sender, next.Id);
                return SyncReception.Handled;
            default:
                return SyncReception.ForCatchUp;
        }
    }

    public override void Committed(LogCursor committed)
    {
        base.Committed(committed);
        if (!host.Settings.IsMajority)
            terms.Advance(host.Log, committed);
    }

    public override void BondDown(BondView bond)
    {
        End(bond.Peer);
        _requests.Forget(bond);
    }

    public override void Advance(TimeSpan now)
    {
        if (_requests.TryNext(out var requester, out var id))
            Continue(requester, id);
        if (_transfers.Count == 0)
            return;
        foreach (var peer in _transfers.Where(t => t.Value.Until <= now).Select(static t => t.Key).ToArray())
            End(peer);
    }

    private void Answer(BondView sender, StateMessage.Compare compare)
    {
        var isServed = IsServed(sender, compare);
        if (isServed)
            host.AdoptCommit(compare.Cursor);

        // Send the divergence point first. The member could not otherwise tell that it loses committed entries, because the snapshot may
        // have a higher index.
        if (!isServed && LogDivergence.FindDivergence(host, compare.Cursor) is { } shared)
            Send(sender, new StateMessage.Compared(shared, IsSame: true));
        Send(sender, new StateMessage.Compared(compare.Cursor, isServed));
    }

    private bool IsServed(BondView sender, StateMessage.Compare compare)
    {
        var pruned = host.Log.Available.Start;
        return compare.Cursor.Index.IsZero
            ? pruned.IsZero
            : compare.Cursor.Index >= pruned && host.IsSameEntry(compare.Cursor, sender, compare.Lineage);
    }

    private void Begin(BondView sender, ulong id)
    {
        End(sender.Peer);
        if (!host.Online || host.Committed.Index.IsZero || (host.Settings.IsMajority && host.CommittedConfigEntry is null))
        {
            Send(sender, new StateMessage.Unavailable(id));
            return;
        }

        var state = store is IFetchingStore fetching ? fetching.Offer() : store.Save();
        _transfers.Add(sender.Peer, new Transfer(id, state) { Until = host.Now + IdleTimeout });
        Send(sender, new StateMessage.Offer(id, host.Committed, host.CommittedConfigEntry, host.LineageToSend)
        {
            Terms = terms.Last == host.Committed ? terms : null,
        });
    }

    private void Continue(BondView sender, ulong id)
    {
        if (!_transfers.TryGetValue(sender.Peer, out var transfer) || transfer.Id != id)
        {
            Send(sender, new StateMessage.Unavailable(id));
            return;
        }

        transfer.Until = host.Now + IdleTimeout;
        var found = transfer.State.TakeNext(out var piece);
        if (found != SnapshotPiece.Piece)
            End(sender.Peer);
        Send(sender, found == SnapshotPiece.Failed
            ? new StateMessage.Unavailable(id)
            : new StateMessage.Piece(id, found == SnapshotPiece.End, piece));
    }

    private void End(PeerId peer)
    {
        if (_transfers.Remove(peer, out var transfer))
            transfer.State.Dispose();
    }

    private void Send(BondView to, StateMessage message) => host.Send(to.Peer, message.ToFrame());

    private sealed record Transfer(ulong Id, ISnapshotReader State)
    {
        public TimeSpan Until { get; set; }
    }
}
