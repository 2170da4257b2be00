using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol.Merging;
using Mosaik.Collections.Protocol.Rust;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Sync;

/// <summary>
/// Serves a collection's state to lagging members.
/// </summary>
/// <remarks>
/// <list type="number">
/// <item>The lagging member sends a request to the leader. If possible, the leader only resends the missing log entries.</item>
/// <item>Otherwise, the leader appends the request to the log, so that every member takes a snapshot at the same index and offers it.</item>
/// <item>The requester fetches the snapshot in chunks from the members that offered it.</item>
/// </list>
/// <para><c>host</c> is this node's Raft instance, and a bond is its connection to a member. A member without <c>SupportsExtensions</c> runs
/// the Rust implementation.</para>
/// <para>Some collections accept writes on both sides of a network partition, and merge them afterwards. Only those have a
/// <c>replica.MergeHistory</c>, to which this class also forwards Raft's events.</para>
/// </remarks>
internal sealed class SnapshotProvider(ISyncHost host, Replica replica, SnapshotSyncOptions options) : SyncProvider
{
    /// <summary>
    /// The size limit of a response to a Rust member. It is as large as the connection allows, because a Rust member that fetches from
    /// several members hangs if a response has fewer items than requested.
    /// </summary>
    private const int MaxRustResponseBytes = 32 * 1024 * 1024;

    private static readonly TimeSpan MinRequestInterval = TimeSpan.FromSeconds(1);

    private readonly List<RetainedSnapshot> _retainedSnapshots = [];
    private readonly Dictionary<PeerId, TimeSpan> _requestedAt = [];

    // For each requester, the fork: the index of the last entry that its log shares with the local log.
    private readonly Dictionary<PeerId, LogIndex> _forkIndexByPeer = [];
    private readonly ChunkRequestQueue<SnapshotMessage.Fetch> _fetches = new(host);

    // The most recent log entries, which are kept so that a member that lags only slightly needs no snapshot.
    private readonly RetainedTail _logTail = new(host, options.RetainedWrites, options.RetainedBytes, options.MaxBufferedBytes);

    public override RetainedTail? RetainedEntries => _logTail;

    public override TermHistory? Terms => replica.MergeHistory?.CausalHistory.Terms;

    public override IReadOnlyList<LogRange>? MergeRanges =>
        replica.MergeHistory is { HasUnmergeableWrite: false } history ? history.Checkpoints.GetMergeRanges(host.Committed.Index) : null;

    public override bool IsLastMergeComplete => replica.MergeHistory is { IsLastMergeComplete: true };

    public override TimeSpan NextDeadline
    {
        get
        {
            var next = _fetches.NextDeadline;
            foreach (var snapshot in _retainedSnapshots)
                next = TimeMath.Min(snapshot.ExpiresAt, next);
            return next;
        }
    }

    public override SyncMessageResult Receive(BondView sender, ReadOnlyMemory<byte> message)
    {
        switch (SnapshotMessage.Read(message, sender.SupportsExtensions))
        {
            case null:
                return SyncMessageResult.Malformed;
            case SnapshotMessage.Request request:
                if (host.IsLeader || sender.WantsRelay)
                    HandleRequest(sender, request);
                return SyncMessageResult.Handled;
            case SnapshotMessage.Fetch fetch:
                if (_fetches.AdmitOrEnqueue(sender, fetch))
                    ServeFetch(sender, fetch);
                return SyncMessageResult.Handled;
            default:
                return SyncMessageResult.ForCatchUp; // a response to a request that this node has made
        }
    }

    /// <summary>Offers each snapshot that the replica took while it applied the committed requests.</summary>
    public override void OnCommitted(LogCursor committed)
    {
        base.OnCommitted(committed);
        replica.MergeHistory?.OnCommitted(host, _logTail.MaxPrunableIndex);
        if (_retainedSnapshots.Count > 0)
            _retainedSnapshots.RemoveAll(IsTooCostly);
        foreach (var (requester, lastIncluded, items, causalHistory) in replica.DrainSnapshots())
        {
            var voters = host.CommittedConfigEntry;
            if (voters?.Index > lastIncluded.Index)
                continue; // the voter set changed after the snapshot was taken; the requester will retry
            var snapshot = Retain(lastIncluded, items);
            _requestedAt.Remove(requester);
            if (host.Bonds.Find(requester) is not { } bond || host.TryDeferSnapshot(requester))
                continue;
            replica.MergeHistory?.Estimator.OnCatchUpServing(bond);
            if (!bond.SupportsExtensions && !CanServeRust(snapshot, bond))
                continue;
            snapshot.WasOfferedToRust |= !bond.SupportsExtensions;

            // To merge its own writes, the requester needs the entries since the fork, and the causal history: a summary of all entries
            // that the snapshot reflects.
            LogIndex? forkIndex = _forkIndexByPeer.Remove(requester, out var fork) ? fork : null;
            var entriesSinceFork = replica.MergeHistory?.GetSuffixToSend(host, requester, forkIndex, lastIncluded.Index, items);
            SendOffer(requester, snapshot, voters, bond.SupportsExtensions ? causalHistory : null, entriesSinceFork);
        }
    }

    /// <summary>Proposes the unmerged changes to a local command's keys ahead of that command. Returns false if the command must wait.</summary>
    public override bool TryPrepareCall(ReadOnlyMemory<byte> command) => replica.MergeHistory?.TryPrepareCommand(host, command) ?? true;

    public override void OnBondUp(BondView bond) => replica.MergeHistory?.OnBondUp(host, bond);

    public override void OnBondDown(BondView bond)
    {
        _requestedAt.Remove(bond.Peer);
        _forkIndexByPeer.Remove(bond.Peer);
        _fetches.RemoveRequests(bond);
        replica.MergeHistory?.OnBondDown(host, bond);
    }

    public override void Advance(TimeSpan now)
    {
        replica.MergeHistory?.OnAdvance(host);
        if (_fetches.TryDequeue(out var requester, out var fetch))
            ServeFetch(requester, fetch);
        _retainedSnapshots.RemoveAll(s => s.ExpiresAt <= now);
    }

    private void HandleRequest(BondView sender, SnapshotMessage.Request request)
    {
        // Determine the fork for a later merge. The estimator observes catch-ups, so that it can guess a fork that a Rust member cannot report.
        replica.MergeHistory?.Estimator.OnCatchUpServing(sender);
        if (request.CausalHistory is not null && replica.MergeHistory?.FindForkPoint(host, request.CausalHistory, request.Lineage) is { } fork)
            _forkIndexByPeer[sender.Peer] = fork.Index;

        // No snapshot is needed if the local log still has the requester's last committed entry. Separately bootstrapped logs can have
        // different entries at the same index and term, so the id of the bootstrap (the lineage) is compared too.
        if (request.LastCommitted is { } lastCommitted && lastCommitted.Index >= host.Log.Available.Start)
        {
            if (host.IsSameEntry(lastCommitted, sender, request.Lineage))
            {
                host.AdoptCommit(lastCommitted); // the requester may know of a commit that this leader does not
                host.Resend(sender, lastCommitted);
                return;
            }

            // The requester's log has diverged. Here, an Unavailable message tells it the last entry that both logs may share. The snapshot
            // alone would not show the requester that its entries are rolled back, because the snapshot may have a higher index.
            if (LogDivergence.FindDivergence(host, lastCommitted) is { } lastSharedEntry)
                host.Send(sender.Peer, SnapshotMessage.CreateUnavailableFrame(lastSharedEntry));
        }

        // A member that only stands in for the leader cannot append the request, so it is the only source.
        if (!host.IsLeader)
        {
            if (!host.TryDeferSnapshot(sender.Peer))
                OfferCommittedState(sender);
            return;
        }

        // The peer's previous request has not been committed yet. If commits need a fixed majority, they may be waiting for that very peer.
        if (_requestedAt.TryGetValue(sender.Peer, out var requestedAt))
        {
            if (host.Now < requestedAt + MinRequestInterval)
                return; // a request is already in flight
            if (host.Settings.IsMajorityMode)
                OfferCommittedState(sender);
        }

        _requestedAt[sender.Peer] = host.Now;
        host.TryPropose(replica.EncodeSnapshotRequest(sender.Peer));
    }

    /// <summary>
    /// Offers a snapshot of the committed state without waiting for the request to be committed. This avoids a deadlock when the commit
    /// needs the lagging requester to reach a quorum.
    /// </summary>
    private void OfferCommittedState(BondView requester)
    {
        var lastIncluded = host.Committed;
        host.Resend(requester, lastIncluded);
        if (lastIncluded.Index.IsZero)
            return; // nothing is committed, so the log entries suffice
        SendOffer(requester.Peer, Retain(lastIncluded, replica.Core.Freeze(lastIncluded.Index.Value).Items), host.CommittedConfigEntry);
    }

    private void SendOffer(
        PeerId requester, RetainedSnapshot snapshot, (LogIndex Index, ConfigEntry Entry)? voters,
        CausalHistory? causalHistory = null, LogSuffix? entriesSinceFork = null)
    {
        var voterSet = SnapshotVoters.FromConfig(voters);
        host.Send(requester, SnapshotMessage.CreateOfferFrame(snapshot.LastIncluded, snapshot.Count, voterSet, causalHistory, entriesSinceFork));
        replica.Observer?.OnSnapshotOffered();
    }

    /// <summary>
    /// Whether this node can serve a snapshot to a Rust member. A Rust member combines chunks from all members, so all of them must use the
    /// same item order.
    /// </summary>
    private bool CanServeRust(RetainedSnapshot snapshot, BondView requester)
    {
        if (replica.Core.KeyCodec is not { } keyCodec)
            return true; // items without keys have only one order
        if (keyCodec.RustHashInput is not { } writeHashInput)
            return false; // Rust orders keys by a hash that cannot be computed for this key type
        var isOrderUnambiguous = snapshot.SortForRustAndCheckTies(new RustKeyOrder(writeHashInput), options.FetchBatchSize);
        if (isOrderUnambiguous)
            return true;

        // Keys with equal hashes make the order ambiguous. That is harmless if all other members run .NET, because they break ties the same
        // way.
        foreach (var bond in host.Bonds)
        {
            if (!bond.SupportsExtensions && bond != requester)
                return false;
        }

        return true;
    }

    private RetainedSnapshot Retain(LogCursor lastIncluded, Tree<StoredItem> items)
    {
        var snapshot = _retainedSnapshots.Find(s => s.LastIncluded == lastIncluded);
        if (snapshot is null)
            _retainedSnapshots.Add(snapshot = new RetainedSnapshot(lastIncluded, items));
        ExtendExpiry(snapshot);

        // Evict the least recently used other snapshot. Those offered to Rust members are evicted last.
        if (_retainedSnapshots.Count > options.MaxRetainedSnapshots)
            _retainedSnapshots.Remove(_retainedSnapshots.Where(s => s != snapshot).MinBy(static s => (s.WasOfferedToRust, s.ExpiresAt))!); // not empty
        return snapshot;
    }

    private void ExtendExpiry(RetainedSnapshot snapshot)
    {
        snapshot.ExpiresAt = host.Now + options.SnapshotTtl;
        snapshot.LastUse = (_logTail.CommittedBytes, replica.Core.HeapBytes);
    }

    // No message ends a transfer, so a snapshot outlives it, and keeps the items alive that later writes remove or replace. The quota counts
    // those items as free. A write need not replace anything, so writes end a paused transfer only if the heap could otherwise fill up.
    private bool IsTooCostly(RetainedSnapshot snapshot)
    {
        if (snapshot.WasOfferedToRust)
            return false; // a Rust member cannot request another snapshot
        var (heap, stateBytes) = (host.Settings.Heap, replica.Core.HeapBytes);
        var removedBytes = snapshot.LastUse.StateBytes - stateBytes;
        var maxReplacedBytes = Math.Min(_logTail.CommittedBytes - snapshot.LastUse.CommittedBytes, snapshot.LastUse.StateBytes);
        return removedBytes > heap.MaxRetainedBytes
            || (maxReplacedBytes > heap.MaxRetainedBytes && stateBytes + maxReplacedBytes > heap.MaxBytesWithSnapshot);
    }

    private void ServeFetch(BondView sender, SnapshotMessage.Fetch fetch)
    {
        var snapshot = _retainedSnapshots.Find(s => s.LastIncluded == fetch.LastIncluded);
        var requestedCount = fetch.End > fetch.Start ? fetch.End - fetch.Start : 0;
        var count = Math.Min(requestedCount, (ulong)options.FetchBatchSize);
        if (snapshot is null || fetch.Start > (ulong)snapshot.Count || count > (ulong)snapshot.Count - fetch.Start)
        {
            if (sender.SupportsExtensions)
                host.Send(sender.Peer, SnapshotMessage.CreateUnavailableFrame(fetch.LastIncluded));
            return;
        }

        if (count == 0)
            return;
        ExtendExpiry(snapshot);
        var start = (int)fetch.Start; // checked against the item count above
        var maxBytes = sender.SupportsExtensions ? options.ChunkSoftLimitBytes : MaxRustResponseBytes;
        var items = snapshot.GetChunk(start, (int)count, maxBytes, isForRust: !sender.SupportsExtensions);
        host.Send(sender.Peer, SnapshotMessage.CreateChunkFrame(fetch.LastIncluded, start, items));
    }
}
