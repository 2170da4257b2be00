using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>
/// Catches up a follower whose state machine supports snapshots, using either the leader's retained entries or another member's snapshot.
/// </summary>
/// <remarks>
/// <list type="number">
/// <item>Ask whether the leader's log still contains this node's last committed entry. If so, go to step 4, unless this node is
/// new and the log is large.</item>
/// <item>Request a snapshot, preferably from a near follower. That member (the <i>source</i>) responds with an <c>Offer</c>, which names
/// the snapshot's last entry. Ask whether the leader's log contains that entry.</item>
/// <item>Receive the snapshot in chunks, and load it, during the transfer if the state machine can. For an <see cref="IFetchingStore"/>, the
/// chunks only describe the snapshot, and the state machine downloads the data itself (a <i>custom fetch</i>).</item>
/// <item>Fetch the remaining entries from the leader. Keep matching local entries, which may already count toward a quorum.</item>
/// <item>Append the leader's messages that were buffered in the meantime.</item>
/// </list>
/// <para>After a timeout, the catch-up restarts at step 1, with another source if possible. In a group with a quorum, steps 3 and 4 continue
/// under the next leader, which must confirm the snapshot again before it replaces the state.</para>
/// <para>Both questions to the leader are a <c>CompareRequest</c>, and <c>IsSame</c> in the response means yes. Logs that were bootstrapped
/// independently can have equal cursors, so the request also has the <i>lineage</i>: the id of the bootstrap that started the log.</para>
/// </remarks>
internal sealed class StateCatchUp : CatchUp
{
    private const int MinChunksInFlight = 2;
    private const int MaxChunksInFlight = 32;
    private const int MaxRequestsPerReceivedChunk = 2;
    private const int MaxBytesInFlight = 8 * 1024 * 1024;

    // The timeout is long enough for a slow link. A failed member is detected sooner, when its connection closes.
    private static readonly TimeSpan ResponseTimeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan Backoff = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    private readonly IStateStore _store;
    private readonly TermHistory _termHistory; // the last index of each term in the local log
    private readonly SortedSet<PeerId> _failedSources = [];
    private readonly SortedSet<PeerId> _busySources = []; // each has refused once, and accepts the next request if it was only busy
    private readonly ChunkAssembler _chunks = new();
    private Phase _phase = Phase.BackingOff;
    private TimeSpan _deadline;
    private ulong _nextIndex;
    private ulong _transferId;
    private int _chunksInFlight;
    private int _largestChunkBytes;
    private PeerId _source;
    private StateMessage.Offer? _offer;
    private IStateFetch? _customFetch;
    private SnapshotLoad? _load; // null if the chunks are collected until the last one has arrived
    private Queue<ReadOnlyMemory<byte>> _receivedChunks = []; // the complete snapshot, while it awaits a leader
    private bool _isOfferConfirmed; // by the latest leader
    private bool _hasInvalidEntry;

    // If the logs have diverged, the leader sends an extra response before its "no" in step 1. That response has IsSame set, and its cursor
    // is stored here. The logs have nothing in common after that cursor.
    private LogCursor? _commonEntryUpperBound;

    public StateCatchUp(ICatchUpHost host, IStateStore store, TermHistory terms, BondView leader, in AppendEntries firstMessage)
        : base(host, leader, firstMessage, host.Settings.MaxBufferedBytes)
    {
        _store = store;
        _termHistory = terms;
        _deadline = host.Now;
        SnapshotBytes = 0;
    }

    private enum Phase
    {
        BackingOff,
        Comparing,
        FetchingEntries,
        RequestingSnapshot,
        ConfirmingSnapshot,
        ReceivingSnapshot,
        AwaitingCustomFetch,
        AwaitingLeader,
    }

    public override TimeSpan NextDeadline => IsDone ? TimeSpan.MaxValue : _deadline;

    public override LogIndex? SnapshotIndex =>
        _phase is Phase.ReceivingSnapshot or Phase.AwaitingCustomFetch or Phase.AwaitingLeader ? _offer?.Cursor.Index : null;

    public override bool CanOutliveLeader => base.CanOutliveLeader || _phase == Phase.FetchingEntries;

    private bool IsTransferActive => _phase is Phase.RequestingSnapshot or Phase.ConfirmingSnapshot or Phase.ReceivingSnapshot;

    public override void OnBondDown(BondView bond)
    {
        if (bond.Peer == _source && IsTransferActive)
            StartComparison();
    }

    public override void Advance(TimeSpan now)
    {
        if (IsDone || now < _deadline)
            return;
        if (_phase == Phase.AwaitingCustomFetch && TryPollCustomFetch(now))
            return;
        if (_phase == Phase.AwaitingLeader)
        {
            LoadOnceConfirmed(_receivedChunks);
            return;
        }

        if (_phase is Phase.RequestingSnapshot or Phase.ReceivingSnapshot or Phase.AwaitingCustomFetch)
            _failedSources.Add(_source);
        StartComparison();
    }

    /// <summary>Handles a catch-up message. Returns false for a protocol violation: a malformed message or an invalid log entry.</summary>
    public override bool Receive(BondView sender, ReadOnlyMemory<byte> message)
    {
        if (!StateMessage.IsSnapshotMessage(message.Span))
        {
            if (ReplayMessage.Read(message, sender.SupportsExtensions) is not ReplayMessage.FetchResponse fetchResponse)
                return false;
            var areEntriesValid = OnFetchResponse(sender, fetchResponse);
            return areEntriesValid && !_hasInvalidEntry;
        }

        switch (StateMessage.Read(message, Host.Settings.InitialVoterCount))
        {
            case StateMessage.CompareResponse comparison when sender.Peer == Leader.Peer && HasLeader:
                OnCompareResponse(comparison);
                break;
            case StateMessage.Offer offer when BelongsToTransfer(sender, offer.TransferId) && _phase == Phase.RequestingSnapshot:
                // With Safety.Majority, the commit index must never decrease.
                if ((Host.Settings.IsMajorityMode || Host.NeedsSnapshot) && offer.Cursor.Index < Host.Committed.Index)
                {
                    _failedSources.Add(_source);
                    StartComparison();
                    break;
                }

                _offer = offer;
                _busySources.Remove(_source); // the source may refuse again if this transfer fails
                SendRequest(Phase.ConfirmingSnapshot, Leader.Peer, new StateMessage.CompareRequest(offer.Cursor, offer.Lineage));
                break;
            case StateMessage.Chunk chunk when BelongsToTransfer(sender, chunk.TransferId) && _phase == Phase.ReceivingSnapshot:
                if (!_chunks.TryAdd(chunk))
                    return false;
                OnChunk(chunk);
                break;
            case StateMessage.Unavailable refusal when BelongsToTransfer(sender, refusal.TransferId):
                OnRefused();
                break;
            case null:
                return false;
        }

        return !_hasInvalidEntry;
    }

    protected override void OnResumed(LogIndex formerLeaderCommit)
    {
        _isOfferConfirmed = false;
        if (_phase != Phase.FetchingEntries)
        {
            RequestConfirmation();
            return;
        }

        // Every leader has the fetched entries that were committed.
        var lastValidIndex = Math.Min(Math.Min(_nextIndex - 1, formerLeaderCommit.Value), Host.Log.Last.Index.Value);
        FetchEntries(Math.Max(lastValidIndex, Host.Committed.Index.Value) + 1);
    }

    private void RequestConfirmation() =>
        Host.Send(Leader.Peer, new StateMessage.CompareRequest(_offer!.Cursor, _offer.Lineage).ToFrame()); // _offer is set during a transfer

    private bool BelongsToTransfer(BondView sender, ulong id) => IsTransferActive && sender.Peer == _source && id == _transferId;

    private void OnRefused()
    {
        if (_phase == Phase.RequestingSnapshot && Host.RepairSource is null && _busySources.Add(_source))
        {
            RequestSnapshot();
            return;
        }

        _failedSources.Add(_source);
        StartComparison();
    }

    private void StartComparison()
    {
        _chunks.Clear();
        _receivedChunks.Clear();
        (_load, Incoming) = (null, null);
        SendRequest(Phase.Comparing, Leader.Peer, new StateMessage.CompareRequest(Host.Committed, Host.LineageToSend));
    }

    private void OnCompareResponse(StateMessage.CompareResponse response)
    {
        if (_phase == Phase.Comparing && response.Cursor == Host.Committed)
        {
            if (!response.IsSame || Host.NeedsSnapshot)
                RequestSnapshot();
            else if (response.IsLogLarge && ChooseSource() is { } source && source != Leader.Peer)
                RequestSnapshot(source);
            else
                FetchEntries(Host.Committed.Index.Value + 1);
        }
        else if (_phase == Phase.Comparing && response.IsSame)
        {
            _commonEntryUpperBound = response.Cursor; // the extra response for diverged logs
        }
        else if (_phase == Phase.ConfirmingSnapshot && response.Cursor == _offer?.Cursor)
        {
            if (!response.IsSame)
            {
                _failedSources.Add(_source);
                RequestSnapshot();
                return;
            }

            _isOfferConfirmed = true;
            _chunksInFlight = 0;
            _largestChunkBytes = 0;
            SnapshotBytes = 0;
            _load = _store.BeginLoad();
            if (_load is not null && Host.Settings.IsDurable)
                Incoming = new(new(_offer.Cursor, _offer.Configuration, IsConsistent: true), Host.Settings.Heap.MaxBufferBytes);
            RequestChunks();
        }
        else if (SnapshotIndex is not null && !_isOfferConfirmed && response.Cursor == _offer?.Cursor)
        {
            _isOfferConfirmed = response.IsSame;
            if (!response.IsSame)
                StartComparison(); // the new leader has compacted the entries that follow the snapshot
            else if (_phase == Phase.AwaitingLeader)
                LoadSnapshot(_receivedChunks);
        }
    }

    private PeerId? ChooseSource() => SnapshotSources.Choose(
        [.. Host.Bonds.Where(bond => !_failedSources.Contains(bond.Peer))], Leader.Peer, Host.Settings.Zone, Host.Random, _busySources);

    private void RequestSnapshot()
    {
        if ((Host.RepairSource ?? ChooseSource()) is { } source && !_failedSources.Contains(source))
        {
            RequestSnapshot(source);
            return;
        }

        // All members have refused, so all are asked again after a backoff.
        _failedSources.Clear();
        EnterPhase(Phase.BackingOff, Backoff);
    }

    private void RequestSnapshot(PeerId source)
    {
        _source = source;
        _transferId = Host.Random.NextUInt64();
        SendRequest(Phase.RequestingSnapshot, _source, new StateMessage.Request(_transferId));
    }

    private void OnChunk(StateMessage.Chunk chunk)
    {
        if (!chunk.IsEnd)
        {
            SnapshotBytes += (ulong)chunk.Bytes.Length;
            Host.FreeMemoryForSnapshot(_offer!.Cursor.Index, (long)SnapshotBytes.GetValueOrDefault()); // _offer is set in this phase
            _chunksInFlight--;
            _largestChunkBytes = Math.Max(_largestChunkBytes, chunk.Bytes.Length);
            RequestChunks();
            while (_load is not null && _chunks.Chunks.TryDequeue(out var wholeChunk))
            {
                _load.Add(wholeChunk);
                Incoming?.Add(wholeChunk);
            }

            return;
        }

        if (_store is not IFetchingStore fetchingStore)
        {
            LoadOnceConfirmed(_chunks.Chunks);
            return;
        }

        _customFetch = fetchingStore.StartFetch(_source, [.. _chunks.Chunks]);
        EnterPhase(Phase.AwaitingCustomFetch, PollInterval);
    }

    /// <summary>Polls the custom fetch, and loads the snapshot when it is done. Returns false if the catch-up must restart.</summary>
    private bool TryPollCustomFetch(TimeSpan now)
    {
        var progress = _customFetch!.Poll(out var chunks); // _customFetch is set in this phase
        if (progress == FetchProgress.Done)
            LoadOnceConfirmed(new(chunks));
        else
            _deadline = now + PollInterval;

        // A protocol violation can be reported only from Receive. If a buffered entry was invalid, restart, so that the leader's next
        // response triggers the report.
        return progress != FetchProgress.Failed && !_hasInvalidEntry;
    }

    private void LoadOnceConfirmed(Queue<ReadOnlyMemory<byte>> chunks)
    {
        if (HasLeader && _isOfferConfirmed)
        {
            LoadSnapshot(chunks);
            return;
        }

        _receivedChunks = chunks;
        EnterPhase(Phase.AwaitingLeader, ResponseTimeout);
        RequestConfirmation();
    }

    private void LoadSnapshot(Queue<ReadOnlyMemory<byte>> chunks)
    {
        var offer = _offer!; // _offer is set in this phase
        if (_load is null)
            _store.Consume(chunks); // replaces the state machine's state
        else
            _load.Complete();
        Incoming?.IsLoaded = true;
        (_load, Incoming) = (null, null);
        _chunks.Clear();
        _receivedChunks.Clear();

        // Find where the local log diverges from the snapshot, so that lost entries can be reported. A term history lists the last index
        // of each term, so comparing two histories gives the exact entry. Failing that, use an upper bound: the end of this node's
        // committed term in the snapshot's history, or else the entry that the leader named in step 1.
        var isLocalHistoryCurrent = _termHistory.Last == Host.Committed;
        var lastCommonEntry = isLocalHistoryCurrent ? offer.Terms?.FindLastCommonEntry(_termHistory) : null;
        lastCommonEntry ??= offer.Terms?.FindLastEntry(Host.Committed.Term);
        lastCommonEntry ??= _commonEntryUpperBound;
        _termHistory.ResetTo(offer.Terms ?? TermHistory.Create(offer.Cursor));
        Host.InstallSnapshot(Leader, offer.Cursor, offer.Lineage, offer.Configuration, lastCommonEntry);
        _commonEntryUpperBound = null;
        FetchEntries(offer.Cursor.Index.Value + 1);
    }

    /// <summary>Sends up to two requests per received chunk until the window is full, so that chunks do not cost a round trip each.</summary>
    private void RequestChunks()
    {
        EnterPhase(Phase.ReceivingSnapshot, ResponseTimeout);
        var window = Math.Clamp(MaxBytesInFlight / Math.Max(_largestChunkBytes, 1), MinChunksInFlight, MaxChunksInFlight);
        for (var i = 0; i < MaxRequestsPerReceivedChunk && _chunksInFlight < window; i++, _chunksInFlight++)
            Host.Send(_source, new StateMessage.ChunkRequest(_transferId).ToFrame());
    }

    private void FetchEntries(ulong from)
    {
        _nextIndex = from;
        var target = MessageBuffer.Target.Index.Value; // the leader's buffered messages continue after this index
        if (_nextIndex > target)
        {
            Finish();
            return;
        }

        var end = Math.Min(target, _nextIndex + (ulong)Host.Settings.ReplayBatchSize - 1);
        EnterPhase(Phase.FetchingEntries, ResponseTimeout);
        Host.Send(Leader.Peer, ReplayMessage.EncodeFetchRequest(LogRange.FromBounds(_nextIndex, end)));
    }

    /// <summary>Appends fetched entries. Returns false if one of them is invalid.</summary>
    private bool OnFetchResponse(BondView sender, ReplayMessage.FetchResponse response)
    {
        if (!Host.IsWellFormed(response.Entries))
            return false;
        if (IsDone || !HasLeader || _phase != Phase.FetchingEntries || sender.Peer != Leader.Peer)
            return true;
        if (response.Entries.Count == 0 || response.Range.Start.Value != _nextIndex || response.Range.Count != (ulong)response.Entries.Count)
        {
            // The entries were compacted in the meantime, or the leader has stepped down.
            EnterPhase(Phase.BackingOff, Backoff);
            return true;
        }

        var index = _nextIndex;
        foreach (var entry in response.Entries)
        {
            if (!Host.IsSameEntry(new LogCursor(entry.Term, new LogIndex(index)), Leader, response.Lineage))
            {
                var conflictsWithLocalEntry = index <= Host.Log.Last.Index.Value;
                if (conflictsWithLocalEntry && !TryTruncate(index))
                    return true; // the entries cannot be appended, but they are not invalid
                if (!Host.TryAppend(entry))
                    return false;
                if (index == 1 && entry.Term == Term.One && !Host.Settings.IsMajorityMode)
                    Host.AdoptLineage(Leader, response.Lineage); // the local log now starts with the leader's first entry
            }

            index++;
        }

        FetchEntries(index);
        return true;
    }

    /// <summary>Step 5: appends the buffered messages if the log has the entry that precedes them. Otherwise restarts after a backoff.</summary>
    private void Finish()
    {
        var target = MessageBuffer.Target;
        var isCommitted = target.Index <= Host.Committed.Index;
        if (!isCommitted && Host.Log.TermAt(target.Index) != target.Term)
        {
            EnterPhase(Phase.BackingOff, Backoff);
            return;
        }

        var verifiedIndex = isCommitted ? Host.Committed.Index : target.Index;
        _hasInvalidEntry = !TryComplete(verifiedIndex, MessageBuffer.Messages);
    }

    private void EnterPhase(Phase phase, TimeSpan timeout)
    {
        _phase = phase;
        _deadline = Host.Now + timeout;
    }

    private void SendRequest(Phase phase, PeerId peer, StateMessage request)
    {
        EnterPhase(phase, ResponseTimeout);
        Host.Send(peer, request.ToFrame());
    }
}
