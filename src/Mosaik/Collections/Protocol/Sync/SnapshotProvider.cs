using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol.Merging;
using Mosaik.Collections.Protocol.Rust;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Sync;

/// <summary>
/// Serves a collection's state to lagging members. If possible, the leader resends only the missing log entries. Otherwise, it appends the
/// member's request to the log, so that every member takes a snapshot at the same index and offers it. Only .NET members support the
/// protocol extensions; Rust members do not.
/// </summary>
internal sealed class SnapshotProvider(ISyncHost host, Replica replica, SnapshotSyncOptions options) : SyncProvider
{
    /// <summary>
    /// The size limit of a response to a Rust member. It is as large as the connection allows, because a Rust member that fetches from
    /// several members hangs if a response has fewer items than requested.
    /// </summary>
    private const int MaxRustResponseBytes = 32 * 1024 * 1024;

    private static readonly TimeSpan MinRequestInterval = TimeSpan.FromSeconds(1);

    private readonly List<RetainedSnapshot> _retained = [];
    private readonly Dictionary<PeerId, TimeSpan> _requestedAt = [];

    // For each requester, the index of the last entry that its log shares with the local log.
    private readonly Dictionary<PeerId, LogIndex> _forks = [];
    private readonly ServingQueue<SnapshotMessage.Fetch> _fetches = new(host);
    private readonly RetainedTail _tail = new(host, options.RetainedWrites, options.RetainedBytes, options.MaxBufferedBytes);

    public override RetainedTail? Tail => _tail;

    public override TermHistory? Terms => replica.History?.CausalHistory.Terms;

    public override TimeSpan NextDeadline
    {
        get
        {
            var next = _fetches.NextDeadline;
            foreach (var snapshot in _retained)
                next = snapshot.ExpiresAt < next ? snapshot.ExpiresAt : next;
            return next;
        }
    }

    public override SyncReception Receive(BondView sender, ReadOnlyMemory<byte> message)
    {
        switch (SnapshotMessage.Read(message, sender.IsExtended))
        {
            case null:
                return SyncReception.Malformed;
            case SnapshotMessage.Request request:
                if (host.IsLeader)
                    HandleRequest(sender, request);
                return SyncReception.Handled;
            case SnapshotMessage.Fetch fetch:
                if (_fetches.TryBegin(sender, fetch))
                    Serve(sender, fetch);
                return SyncReception.Handled;
            default:
                return SyncReception.ForCatchUp;
        }
    }

    public override void Committed(LogCursor committed)
    {
        base.Committed(committed);
        replica.History?.OnCommitted(host, _tail.SafeToPrune);
        foreach (var (requester, lastIncluded, items, history) in replica.DrainSnapshots())
        {
            var voters = host.CommittedConfigEntry;
            if (voters?.Index > lastIncluded.Index)
                continue; // the voter set changed after the snapshot was taken; the requester will retry
            var snapshot = Retain(lastIncluded, items);
            _requestedAt.Remove(requester);
            if (host.Bonds.Find(requester) is not { } bond)
                continue;
            replica.History?.Estimator.OnServing(bond);
            if (!bond.IsExtended && !CanServeRust(snapshot, bond))
                continue;
            snapshot.IsForRust |= !bond.IsExtended;
            var suffix = replica.History?.SuffixFor(host, requester, _forks.Remove(requester, out var fork) ? fork : null, lastIncluded.Index, items);
            Offer(requester, snapshot, voters, bond.IsExtended ? history : null, suffix);
        }
    }

    public override bool TryPrepare(ReadOnlyMemory<byte> command) => replica.History?.TryPrepare(host, command) ?? true;

    public override void BondUp(BondView bond) => replica.History?.OnBondUp(host, bond);

    public override void BondDown(BondView bond)
    {
        _requestedAt.Remove(bond.Peer);
        _forks.Remove(bond.Peer);
        _fetches.Forget(bond);
        replica.History?.OnBondDown(host, bond);
    }

    public override void Advance(TimeSpan now)
    {
        replica.History?.OnAdvance(host);
        if (_fetches.TryNext(out var requester, out var fetch))
            Serve(requester, fetch);
        _retained.RemoveAll(s => s.ExpiresAt <= now);
    }

    private void HandleRequest(BondView sender, SnapshotMessage.Request request)
    {
        replica.History?.Estimator.OnServing(sender);
        if (request.CausalHistory is not null && replica.History?.ForkWith(host, request.CausalHistory, request.Lineage) is { } fork)
            _forks[sender.Peer] = fork.Index;
        if (request.Last is { } last && last.Index >= host.Log.Available.Start)
        {
            if (host.IsSameEntry(last, sender, request.Lineage))
            {
                host.AdoptCommit(last);
                host.Resend(sender, last);
                return;
            }

            // The requester's log has diverged, so report the last entry that both logs may share. The snapshot alone would not show the
            // requester that its entries are rolled back, because the snapshot may have a higher index.
            if (LogDivergence.FindDivergence(host, last) is { } shared)
                host.Send(sender.Peer, SnapshotMessage.UnavailableFrame(shared));
        }

        if (_requestedAt.TryGetValue(sender.Peer, out var at))
        {
            if (host.Now < at + MinRequestInterval)
                return; // a request is already in flight
            if (host.Settings.IsMajority)
                OfferCommitted(sender);
        }

        _requestedAt[sender.Peer] = host.Now;
        host.TryFeed(replica.EncodeSnapshotRequest(sender.Peer));
    }

    /// <summary>
    /// Offers a snapshot of the committed state without waiting for the request to be committed. This avoids a deadlock when the commit
    /// needs the lagging requester to reach a quorum.
    /// </summary>
    private void OfferCommitted(BondView requester)
    {
        var lastIncluded = host.Committed;
        host.Resend(requester, lastIncluded);
        if (lastIncluded.Index.IsZero)
            return; // nothing is committed, so the log entries suffice
        Offer(requester.Peer, Retain(lastIncluded, replica.Core.Freeze(lastIncluded.Index.Value).Items), host.CommittedConfigEntry);
    }

    private void Offer(
        PeerId requester, RetainedSnapshot snapshot, (LogIndex Index, ConfigEntry Entry)? voters, CausalHistory? history = null, LogSuffix? suffix = null)
    {
        host.Send(requester, SnapshotMessage.OfferFrame(snapshot.LastIncluded, snapshot.Count, SnapshotVoters.Of(voters), history, suffix));
        replica.Observer?.OnOffered();
    }

    /// <summary>
    /// Whether this node can serve a snapshot to a Rust member. A Rust member combines chunks from all members, so all of them must use the
    /// same item order.
    /// </summary>
    private bool CanServeRust(RetainedSnapshot snapshot, BondView requester)
    {
        if (replica.Core.Keys is not { } keys)
            return true;
        if (keys.RustHashInput is not { } hashed)
            return false;
        if (snapshot.OrderForRust(new RustOrder(hashed), options.FetchBatchSize))
            return true;

        // Keys with equal hashes make the order ambiguous. That is harmless if all other members run .NET, because they break ties the same
        // way.
        foreach (var bond in host.Bonds)
        {
            if (!bond.IsExtended && bond != requester)
                return false;
        }

        return true;
    }

    private RetainedSnapshot Retain(LogCursor lastIncluded, Tree<StoredItem> items)
    {
        var snapshot = _retained.Find(s => s.LastIncluded == lastIncluded);
        if (snapshot is null)
            _retained.Add(snapshot = new RetainedSnapshot(lastIncluded, items));
        Renew(snapshot);
        if (_retained.Count > options.MaxRetainedSnapshots)
            _retained.Remove(_retained.Where(s => s != snapshot).MinBy(static s => (s.IsForRust, s.ExpiresAt))!); // the list has other snapshots
        return snapshot;
    }

    private void Renew(RetainedSnapshot snapshot) => snapshot.ExpiresAt = host.Now + options.SnapshotTtl;

    private void Serve(BondView sender, SnapshotMessage.Fetch fetch)
    {
        var snapshot = _retained.Find(s => s.LastIncluded == fetch.LastIncluded);
        var count = Math.Min(fetch.End > fetch.Start ? fetch.End - fetch.Start : 0, (ulong)options.FetchBatchSize);
        if (snapshot is null || fetch.Start > (ulong)snapshot.Count || count > (ulong)snapshot.Count - fetch.Start)
        {
            if (sender.IsExtended)
                host.Send(sender.Peer, SnapshotMessage.UnavailableFrame(fetch.LastIncluded));
            return;
        }

        if (count == 0)
            return;
        Renew(snapshot);
        var start = (int)fetch.Start; // checked against the item count above
        var items = snapshot.GetChunk(
            start, (int)count, sender.IsExtended ? options.ChunkSoftLimitBytes : MaxRustResponseBytes, isForRust: !sender.IsExtended);
        host.Send(sender.Peer, SnapshotMessage.ChunkFrame(fetch.LastIncluded, start, items));
    }
}
