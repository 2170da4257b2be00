using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>
/// Catches up a follower whose state machine supports snapshots, using either the leader's retained entries or another member's snapshot.
/// </summary>
/// <remarks>
/// <para>If the leader still has this node's last committed entry, the following entries are fetched from the leader. Matching local
/// entries are kept, because the leader may already count them toward a quorum.</para> <para>Otherwise this node requests a snapshot,
/// preferably from a follower, and asks the leader to confirm the snapshot's last entry. It then fetches the snapshot in chunks, followed
/// by the remaining entries. For an <see cref="IFetchingStore"/>, the chunks only describe the snapshot, and the state machine downloads
/// the data itself. After a timeout, the catch-up restarts with another source if possible.</para>
/// </remarks>
internal sealed class StateCatchUp : CatchUp
{
    private const int MinInFlight = 2;
    private const int MaxInFlight = 32;
    private const int MaxBytesInFlight = 8 * 1024 * 1024;

    // The timeout is long enough for a slow link. A failed member is detected sooner, when its connection closes.
    private static readonly TimeSpan ResponseTimeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan Backoff = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    private readonly IStateStore _store;
    private readonly TermHistory _terms;
    private readonly SortedSet<PeerId> _refused = [];
    private readonly Queue<ReadOnlyMemory<byte>> _pieces = [];
    private Phase _phase = Phase.BackingOff;
    private TimeSpan _deadline;
    private ulong _next;
    private ulong _transfer;
    private int _inFlight;
    private int _largestPiece;
    private PeerId _source;
    private StateMessage.Offer? _offer;
    private IStateFetch? _fetch;
    private bool _isMalformed;

    // An upper bound for the last entry shared with the leader's log, if the leader has reported a divergence.
    private LogCursor? _shared;

    public StateCatchUp(ICatchUpHost host, IStateStore store, TermHistory terms, BondView leader, in AppendEntries first)
        : base(host, leader, first, host.Settings.MaxBufferedBytes)
    {
        (_store, _terms) = (store, terms);
        _deadline = host.Now;
        SnapshotBytes = 0;
    }

    private enum Phase
    {
        BackingOff,
        Comparing,
        Fetching,
        RequestingSnapshot,
        Confirming,
        Receiving,
        AwaitingCustomFetch,
    }

    public override TimeSpan NextDeadline => IsDone ? TimeSpan.MaxValue : _deadline;

    public override void BondDown(BondView bond)
    {
        if (bond.Peer == _source && _phase is Phase.RequestingSnapshot or Phase.Confirming or Phase.Receiving)
            Compare();
    }

    public override void Advance(TimeSpan now)
    {
        if (IsDone || now < _deadline)
            return;
        if (_phase == Phase.AwaitingCustomFetch && TryPollCustomFetch(now))
            return;
        if (_phase is Phase.RequestingSnapshot or Phase.Receiving or Phase.AwaitingCustomFetch)
            _refused.Add(_source);
        Compare();
    }

    public override bool Receive(BondView sender, ReadOnlyMemory<byte> message)
    {
        if (!StateMessage.IsSnapshotMessage(message.Span))
            return ReplayMessage.Read(message, sender.IsExtended) is ReplayMessage.FetchResponse fetched && OnFetched(sender, fetched) && !_isMalformed;
        switch (StateMessage.Read(message, Host.Settings.Voters))
        {
            case StateMessage.Compared compared when sender.Peer == Leader.Peer:
                OnCompared(compared);
                break;
            case StateMessage.Offer offer when BelongsToTransfer(sender, offer.Id) && _phase == Phase.RequestingSnapshot:
                // With Safety.Majority, the commit index must never decrease.
                if (Host.Settings.IsMajority && offer.Cursor.Index < Host.Committed.Index)
                {
                    _refused.Add(_source);
                    Compare();
                    break;
                }

                _offer = offer;
                SendRequest(Phase.Confirming, Leader.Peer, new StateMessage.Compare(offer.Cursor, offer.Lineage));
                break;
            case StateMessage.Piece piece when BelongsToTransfer(sender, piece.Id) && _phase == Phase.Receiving:
                OnPiece(piece);
                break;
            case StateMessage.Unavailable refusal when BelongsToTransfer(sender, refusal.Id):
                _refused.Add(_source);
                Compare();
                break;
            case null:
                return false;
        }

        return !_isMalformed;
    }

    private bool BelongsToTransfer(BondView sender, ulong id) =>
        _phase is Phase.RequestingSnapshot or Phase.Confirming or Phase.Receiving && sender.Peer == _source && id == _transfer;

    private void Compare()
    {
        _pieces.Clear();
        SendRequest(Phase.Comparing, Leader.Peer, new StateMessage.Compare(Host.Committed, Host.LineageToSend));
    }

    private void OnCompared(StateMessage.Compared response)
    {
        if (_phase == Phase.Comparing && response.Cursor == Host.Committed)
        {
            if (response.IsSame && !Host.IsUnloaded)
                Fetch(Host.Committed.Index.Value + 1);
            else
                RequestSnapshot();
        }
        else if (_phase == Phase.Comparing && response.IsSame)
        {
            _shared = response.Cursor;
        }
        else if (_phase == Phase.Confirming && response.Cursor == _offer?.Cursor)
        {
            if (!response.IsSame)
            {
                _refused.Add(_source);
                RequestSnapshot();
                return;
            }

            (_inFlight, _largestPiece, SnapshotBytes) = (0, 0, 0);
            RequestPieces();
        }
    }

    /// <summary>Requests a snapshot from a follower, or from the leader if all followers have refused.</summary>
    private void RequestSnapshot()
    {
        PeerId? source = null;
        foreach (var bond in Host.Bonds)
        {
            if (bond.Peer != Leader.Peer && !_refused.Contains(bond.Peer))
                source ??= bond.Peer;
        }

        if (source is null && _refused.Contains(Leader.Peer))
        {
            // All members have refused, so all are asked again after a backoff.
            _refused.Clear();
            (_phase, _deadline) = (Phase.BackingOff, Host.Now + Backoff);
            return;
        }

        _source = source ?? Leader.Peer;
        _transfer = Host.Random.NextUInt64();
        SendRequest(Phase.RequestingSnapshot, _source, new StateMessage.Request(_transfer));
    }

    private void OnPiece(StateMessage.Piece piece)
    {
        if (!piece.IsEnd)
        {
            _pieces.Enqueue(piece.Bytes);
            SnapshotBytes += (ulong)piece.Bytes.Length;
            Host.MakeRoomFor(_offer!.Cursor.Index, (long)SnapshotBytes.GetValueOrDefault()); // _offer is set in this phase
            _inFlight--;
            _largestPiece = Math.Max(_largestPiece, piece.Bytes.Length);
            RequestPieces();
            return;
        }

        if (_store is IFetchingStore fetching)
            (_fetch, _phase, _deadline) = (fetching.Fetch(_source, [.. _pieces]), Phase.AwaitingCustomFetch, Host.Now + PollInterval);
        else
            Load(_pieces);
    }

    /// <summary>Polls the state machine's own transfer. Returns false if it has failed.</summary>
    private bool TryPollCustomFetch(TimeSpan now)
    {
        var progress = _fetch!.Poll(out var pieces); // _fetch is set in this phase
        if (progress == FetchProgress.Done)
            Load(new(pieces));
        else
            _deadline = now + PollInterval;

        // A protocol violation can be reported only from Receive. If a buffered entry was invalid, restart, so that the leader's next
        // response triggers the report.
        return progress != FetchProgress.Failed && !_isMalformed;
    }

    private void Load(Queue<ReadOnlyMemory<byte>> pieces)
    {
        var offer = _offer!; // _offer is set in this phase
        _store.Consume(pieces);
        _pieces.Clear();

        // Prefer the term histories, which give the exact divergence point. The leader's value (_lastCommonEntry) is only an upper bound,
        // and is missing if the leader has compacted that part of its log.
        var shared = (_terms.Last == Host.Committed ? offer.Terms?.LastShared(_terms) : null) ?? offer.Terms?.LastUpTo(Host.Committed.Term) ?? _shared;
        _terms.ResetTo(offer.Terms ?? TermHistory.Since(offer.Cursor));
        Host.Install(Leader, offer.Cursor, offer.Lineage, offer.VoterSet, shared);
        _shared = null;
        Fetch(offer.Cursor.Index.Value + 1);
    }

    /// <summary>Pipelines chunk requests in a growing window, so that small chunks do not cost one round trip each.</summary>
    private void RequestPieces()
    {
        (_phase, _deadline) = (Phase.Receiving, Host.Now + ResponseTimeout);
        var window = Math.Clamp(MaxBytesInFlight / Math.Max(_largestPiece, 1), MinInFlight, MaxInFlight);
        for (var i = 0; i < MinInFlight && _inFlight < window; i++, _inFlight++)
            Host.Send(_source, new StateMessage.Next(_transfer).ToFrame());
    }

    private void Fetch(ulong from)
    {
        _next = from;
        var target = Buffered.Target.Index.Value;
        if (_next > target)
        {
            Finish();
            return;
        }

        var end = Math.Min(target, _next + (ulong)Host.Settings.ReplayBatchSize - 1);
        (_phase, _deadline) = (Phase.Fetching, Host.Now + ResponseTimeout);
        Host.Send(Leader.Peer, ReplayMessage.FetchRequestFrame(LogRange.Of(_next, end)));
    }

    /// <summary>Appends fetched entries. Returns false if one of them is invalid.</summary>
    private bool OnFetched(BondView sender, ReplayMessage.FetchResponse response)
    {
        if (!Host.IsWellFormed(response.Entries))
            return false;
        if (IsDone || _phase != Phase.Fetching || sender.Peer != Leader.Peer)
            return true;
        if (response.Entries.Count == 0 || response.Range.Start.Value != _next || response.Range.Count != (ulong)response.Entries.Count)
        {
            // The entries were compacted in the meantime, or the leader has stepped down.
            (_phase, _deadline) = (Phase.BackingOff, Host.Now + Backoff);
            return true;
        }

        var index = _next;
        foreach (var entry in response.Entries)
        {
            if (!Host.IsSameEntry(new LogCursor(entry.Term, new LogIndex(index)), Leader, response.Lineage))
            {
                if (index <= Host.Log.Last.Index.Value && !TryTruncate(index))
                    return true;
                if (!Host.TryAppend(entry))
                    return false;
                if (index == 1 && entry.Term == Term.One && !Host.Settings.IsMajority)
                    Host.AdoptBootstrap(Leader, response.Lineage);
            }

            index++;
        }

        Fetch(index);
        return true;
    }

    private void Finish()
    {
        var target = Buffered.Target;
        var isCommitted = target.Index <= Host.Committed.Index;
        if (!isCommitted && Host.Log.TermAt(target.Index) != target.Term)
        {
            (_phase, _deadline) = (Phase.BackingOff, Host.Now + Backoff);
            return;
        }

        var verified = isCommitted ? Host.Committed.Index : target.Index;
        _isMalformed = !TryComplete(verified, Buffered.Messages);
    }

    private void SendRequest(Phase phase, PeerId peer, StateMessage request)
    {
        (_phase, _deadline) = (phase, Host.Now + ResponseTimeout);
        Host.Send(peer, request.ToFrame());
    }
}
