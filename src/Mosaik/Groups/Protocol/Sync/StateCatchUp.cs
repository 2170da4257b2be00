using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>Brings one member in line with its leader: by the entries it has missed, or by the state of another member.</summary>
/// <remarks>
/// <para><b>Compare</b>: the leader says whether it has the last committed entry of this node and everything behind it. Then the
/// entries behind it are <b>fetched</b> from the leader, one request at a time; what is the same is kept, because the leader may
/// count on it. Otherwise a member is <b>asked</b> for its state, preferably not the leader; the leader <b>confirms</b> the
/// entry that state stands on, the pieces are <b>received</b> and loaded, and the entries behind it are fetched. A machine that
/// moves its state by itself gets it for those pieces, which is <b>awaited</b> before loading.</para>
/// <para>Whatever is not answered in time starts again at the comparison, with another member where there is one.</para>
/// </remarks>
internal sealed class StateCatchUp : ISyncCatchUp
{
    private const int FewestAhead = 2;
    private const int MostAhead = 32;
    private const int BytesAhead = 8 * 1024 * 1024;

    // For all of an answer, on a slow link too. Who is gone is noticed by the end of the bond.
    private static readonly TimeSpan AnswerTime = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan Rest = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan LookInterval = TimeSpan.FromMilliseconds(50);

    private readonly ISyncHost _host;
    private readonly IStateStore _store;
    private readonly TermHistory _terms;
    private readonly BondView _leader;
    private readonly CatchUpBuffer _buffer;
    private readonly SortedSet<PeerId> _refused = [];
    private readonly List<ReadOnlyMemory<byte>> _pieces = [];
    private Phase _phase = Phase.Resting;
    private TimeSpan _deadline;
    private ulong _next;
    private ulong _transfer;
    private int _awaited;
    private int _largest;
    private PeerId _source;
    private StateMessage.Offer? _offer;
    private IStateFetch? _fetch;
    private bool _isMalformed;

    // The last entry that the leader's log can share with the own one, if the leader has said that not all of it is there.
    private LogCursor? _shared;

    public StateCatchUp(ISyncHost host, IStateStore store, TermHistory terms, BondView leader, in AppendEntries first)
    {
        (_host, _store, _terms, _leader) = (host, store, terms, leader);
        _buffer = new CatchUpBuffer(host.Settings.MaxBufferedBytes);
        _buffer.Add(first);
        _deadline = host.Now;
    }

    private enum Phase
    {
        Resting,
        Comparing,
        Fetching,
        Asking,
        Confirming,
        Receiving,
        Awaiting,
        Done,
    }

    /// <inheritdoc/>
    public TimeSpan NextDeadline => _phase == Phase.Done ? TimeSpan.MaxValue : _deadline;

    /// <inheritdoc/>
    public ulong? SnapshotBytes { get; private set; } = 0;

    /// <inheritdoc/>
    public void Buffer(in AppendEntries message) => _buffer.Add(message);

    /// <inheritdoc/>
    public void BondUp(BondView bond)
    {
        // It is found when somebody is asked next.
    }

    /// <inheritdoc/>
    public void BondDown(BondView bond)
    {
        if (bond.Peer == _source && _phase is Phase.Asking or Phase.Confirming or Phase.Receiving)
            Compare();
    }

    /// <inheritdoc/>
    public void Advance(TimeSpan now)
    {
        if (_phase == Phase.Done || now < _deadline)
            return;
        if (_phase == Phase.Awaiting && TryAwait(now))
            return;
        if (_phase is Phase.Asking or Phase.Receiving or Phase.Awaiting)
            _refused.Add(_source);
        Compare();
    }

    /// <inheritdoc/>
    public SyncReception Receive(BondView sender, ReadOnlyMemory<byte> message)
    {
        if (!StateMessage.IsOne(message.Span))
        {
            var isGood = ReplayMessage.Read(message, sender.IsExtended) is ReplayMessage.FetchResponse fetched && OnFetched(sender, fetched);
            return isGood && !_isMalformed ? SyncReception.Handled : SyncReception.Malformed;
        }

        switch (StateMessage.Read(message, _host.Settings.Voters))
        {
            case StateMessage.Compared compared when sender.Peer == _leader.Peer:
                OnCompared(compared);
                break;
            case StateMessage.Offer offer when IsOfTransfer(sender, offer.Id) && _phase == Phase.Asking:
                // What is committed in Majority stays.
                if (_host.Settings.IsMajority && offer.Anchor.Index < _host.Committed.Index)
                {
                    _refused.Add(_source);
                    Compare();
                    break;
                }

                _offer = offer;
                Ask(Phase.Confirming, _leader.Peer, new StateMessage.Compare(offer.Anchor, offer.Lineage));
                break;
            case StateMessage.Piece piece when IsOfTransfer(sender, piece.Id) && _phase == Phase.Receiving:
                OnPiece(piece);
                break;
            case StateMessage.Unavailable refusal when IsOfTransfer(sender, refusal.Id):
                _refused.Add(_source);
                Compare();
                break;
            case null:
                return SyncReception.Malformed;
        }

        return _isMalformed ? SyncReception.Malformed : SyncReception.Handled;
    }

    private bool IsOfTransfer(BondView sender, ulong id) =>
        _phase is Phase.Asking or Phase.Confirming or Phase.Receiving && sender.Peer == _source && id == _transfer;

    private void Compare()
    {
        _pieces.Clear();
        Ask(Phase.Comparing, _leader.Peer, new StateMessage.Compare(_host.Committed, _host.LineageToSend));
    }

    private void OnCompared(StateMessage.Compared answer)
    {
        if (_phase == Phase.Comparing && answer.Cursor == _host.Committed)
        {
            if (answer.IsSame)
                Fetch(_host.Committed.Index.Value + 1);
            else
                AskForState();
        }
        else if (_phase == Phase.Comparing && answer.IsSame)
        {
            _shared = answer.Cursor;
        }
        else if (_phase == Phase.Confirming && answer.Cursor == _offer?.Anchor)
        {
            if (!answer.IsSame)
            {
                _refused.Add(_source);
                AskForState();
                return;
            }

            (_awaited, _largest, SnapshotBytes) = (0, 0, 0);
            AskForPieces();
        }
    }

    /// <summary>From a member that has nothing else to do; from the leader if there is no other.</summary>
    private void AskForState()
    {
        PeerId? source = null;
        foreach (var bond in _host.Bonds)
        {
            if (bond.Peer != _leader.Peer && !_refused.Contains(bond.Peer))
                source ??= bond.Peer;
        }

        if (source is null && _refused.Contains(_leader.Peer))
        {
            // Nobody could: all may, a little later.
            _refused.Clear();
            (_phase, _deadline) = (Phase.Resting, _host.Now + Rest);
            return;
        }

        _source = source ?? _leader.Peer;
        _transfer = _host.Random.NextUInt64();
        Ask(Phase.Asking, _source, new StateMessage.Request(_transfer));
    }

    private void OnPiece(StateMessage.Piece piece)
    {
        if (!piece.IsEnd)
        {
            _pieces.Add(piece.Bytes);
            SnapshotBytes += (ulong)piece.Bytes.Length;
            _awaited--;
            _largest = Math.Max(_largest, piece.Bytes.Length);
            AskForPieces();
            return;
        }

        if (_store is IFetchingStore fetching)
            (_fetch, _phase, _deadline) = (fetching.Fetch(_source, _pieces), Phase.Awaiting, _host.Now + LookInterval);
        else
            Load(_pieces);
    }

    /// <summary>False when the machine has not got the state, and will not.</summary>
    private bool TryAwait(TimeSpan now)
    {
        var progress = _fetch!.Look(out var pieces); // the phase follows a fetch
        if (progress == FetchProgress.Done)
            Load(pieces);
        else
            _deadline = now + LookInterval;

        // Only a message can end a bond: the leader's next answer does, if what it had sent may not stand in the log.
        return progress != FetchProgress.Failed && !_isMalformed;
    }

    private void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces)
    {
        var offer = _offer!; // the phase follows an offer
        _store.Load(pieces);
        _pieces.Clear();

        // The leader's log may begin behind the parting, and where it does not its answer is only a bound.
        var shared = (_terms.Last == _host.Committed ? offer.Terms?.LastShared(_terms) : null) ?? offer.Terms?.LastUpTo(_host.Committed.Term) ?? _shared;
        _terms.ResetTo(offer.Terms ?? TermHistory.Since(offer.Anchor));
        _host.Install(_leader, offer.Anchor, offer.Lineage, offer.VoterSet, shared);
        _shared = null;
        Fetch(offer.Anchor.Index.Value + 1);
    }

    /// <summary>
    /// Small pieces would come one per round trip: more and more of them are asked for ahead, as far as those that have
    /// arrived say that it is not too much.
    /// </summary>
    private void AskForPieces()
    {
        (_phase, _deadline) = (Phase.Receiving, _host.Now + AnswerTime);
        var most = Math.Clamp(BytesAhead / Math.Max(_largest, 1), FewestAhead, MostAhead);
        for (var i = 0; i < FewestAhead && _awaited < most; i++, _awaited++)
            _host.Send(_source, new StateMessage.Next(_transfer).ToFrame());
    }

    private void Fetch(ulong from)
    {
        _next = from;
        var target = _buffer.Target.Index.Value;
        if (_next > target)
        {
            Finish();
            return;
        }

        var end = Math.Min(target, _next + (ulong)_host.Settings.ReplayBatchSize - 1);
        (_phase, _deadline) = (Phase.Fetching, _host.Now + AnswerTime);
        _host.Send(_leader.Peer, ReplayMessage.FetchRequestFrame(LogRange.Of(_next, end)));
    }

    /// <summary>Entries of the leader's; false when one of them may not stand where it is.</summary>
    private bool OnFetched(BondView sender, ReplayMessage.FetchResponse answer)
    {
        if (!_host.IsWellFormed(answer.Entries))
            return false;
        if (_phase != Phase.Fetching || sender.Peer != _leader.Peer)
            return true;
        if (answer.Entries.Count == 0 || answer.Range.Start.Value != _next || answer.Range.Count != (ulong)answer.Entries.Count)
        {
            // It was pruned meanwhile, or the leader leads no more.
            (_phase, _deadline) = (Phase.Resting, _host.Now + Rest);
            return true;
        }

        var index = _next;
        foreach (var entry in answer.Entries)
        {
            var at = new LogIndex(index);
            if (!_host.IsSameEntry(new LogCursor(entry.Term, at), _leader, answer.Lineage))
            {
                if (index <= _host.Log.Last.Index.Value && !_host.TryTruncate(at, _leader.Peer))
                {
                    _phase = Phase.Done;
                    return true;
                }

                if (!_host.TryAppend(entry))
                    return false;
                if (index == 1 && entry.Term == Term.One && !_host.Settings.IsMajority)
                    _host.AdoptBootstrap(_leader, answer.Lineage);
            }

            index++;
        }

        Fetch(index);
        return true;
    }

    private void Finish()
    {
        var target = _buffer.Target;
        var isBehind = target.Index <= _host.Committed.Index;
        if (!isBehind && _host.Log.TermAt(target.Index) != target.Term)
        {
            (_phase, _deadline) = (Phase.Resting, _host.Now + Rest);
            return;
        }

        _phase = Phase.Done;
        var verified = isBehind ? _host.Committed.Index : target.Index;
        _isMalformed = !_host.TryComplete(_leader, verified, _buffer.Messages, _buffer.LeaderCommit);
    }

    private void Ask(Phase phase, PeerId peer, StateMessage question)
    {
        (_phase, _deadline) = (phase, _host.Now + AnswerTime);
        _host.Send(peer, question.ToFrame());
    }
}
