using Mosaik.Collections.Protocol.Merging;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Groups.Protocol.Sync.Fetching;
using Mosaik.Networking.Frames;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Sync;

/// <summary>
/// Gets the state from whoever has it: asks the leader, which puts the request into the log; takes the offers of all members
/// for that place; fetches ranges from all of them at once; installs the items, and behind them what the leader has sent
/// meanwhile. If those entries were not all buffered, the next catch-up gets them from the leader's log.
/// </summary>
/// <remarks>
/// Ends with the term, the leader or its bond; then another one begins. All members order the items the same way, which is
/// checked: pieces of different states do not pass for one. Bounded by the ranges under way and the buffer.
/// </remarks>
internal sealed partial class SnapshotCatchUp : ISyncCatchUp
{
    private static readonly TimeSpan FirstWait = TimeSpan.FromSeconds(1);

    private readonly ISyncHost _host;
    private readonly Replica _replica;
    private readonly SnapshotSyncOptions _options;
    private readonly BondView _leader;
    private readonly CatchUpBuffer _buffer;
    private readonly List<SnapshotOffer> _offers = [];
    private UniqueId? _lineage;
    private SnapshotOffer? _chosen;
    private readonly TimeSpan _beganAt;
    private readonly LogIndex _firstTarget;

    // The last entry that the leader's log can share with the own one, if the leader has said that not all of it is there.
    private LogCursor? _shared;
    private TimeSpan _askAt;
    private TimeSpan _wait = FirstWait;
    private bool _isDone;

    // An offer that says more for a merge may follow: the leader's, or any but those of Rust members. Others wait until it is time to ask again.
    private bool _awaitsBetter;

    // All items of the chosen snapshot, while they are compared with the own ones.
    private Installation? _fetched;

    public SnapshotCatchUp(
        ISyncHost host, Replica replica, SnapshotSyncOptions options, BondView leader, in AppendEntries first)
    {
        (_host, _replica, _options, _leader) = (host, replica, options, leader);
        _buffer = new CatchUpBuffer(options.MaxBufferedBytes);
        _parts = new(new PartLimits(options.FetchTimeout, LongestRest, options.OutstandingPerSource, options.FetchBatchSize));
        _askAt = _beganAt = host.Now;
        replica.Watch?.Began();

        // A Rust leader says no more than where its log ends; all that it appends is of its own term.
        if (!leader.IsExtended)
            _shared = first.Previous;
        _awaitsBetter = replica.History is not null && !host.Committed.Index.IsZero && (leader.IsExtended || MayHearOfParting());
        Buffer(first);
        _firstTarget = _buffer.Target.Index;
    }

    /// <inheritdoc/>
    public ulong? SnapshotBytes { get; private set; } = 0;

    /// <inheritdoc/>
    public TimeSpan NextDeadline => _fetched is not null ? _host.Now : _chosen is null ? _askAt : _parts.NextDeadline(_host.Now);

    /// <inheritdoc/>
    public void Buffer(in AppendEntries message)
    {
        _lineage = message.Tail.Lineage;
        _buffer.Add(message);
        if (_chosen is not null && !IsUsable(_chosen.Anchor))
            ChooseAgain(); // the buffer was full, and what it dropped is not in the snapshot
    }

    /// <inheritdoc/>
    public void BondUp(BondView bond)
    {
        // Whoever has the snapshot offers it.
    }

    /// <inheritdoc/>
    public void BondDown(BondView bond)
    {
        Forget(bond.Peer);
        Fetch();
    }

    /// <inheritdoc/>
    public void Advance(TimeSpan now)
    {
        if (_isDone)
            return;
        if (_fetched is not null)
        {
            // Entries of an honest leader may stand anywhere where there is no roster, and only there the comparison takes turns.
            _ = TryFinish();
            return;
        }

        ExpireFetches(now);
        if (_awaitsBetter && now >= _beganAt + FirstWait)
        {
            _awaitsBetter = false;
            if (_offers.Count > 0)
                ChooseAgain();
        }

        if (_chosen is null && now >= _askAt)
        {
            // Again and again, less and less often: the request can be lost with a leader's term.
            _host.Send(_leader.Peer, Request());
            _askAt = now + _wait;
            _wait = _wait * 2 < _options.SnapshotRequestTimeout ? _wait * 2 : _options.SnapshotRequestTimeout;
        }

        Fetch();
    }

    /// <inheritdoc/>
    public SyncReception Receive(BondView sender, ReadOnlyMemory<byte> message)
    {
        var isGood = SnapshotMessage.Read(message, sender.IsExtended) switch
        {
            _ when _isDone || _fetched is not null => true,
            SnapshotMessage.Offer offer => OnOffer(sender, offer),
            SnapshotMessage.Chunk chunk => OnChunk(sender, chunk),
            SnapshotMessage.Unavailable gone => OnUnavailable(sender, gone),
            _ => false,
        };
        if (!isGood)
            return SyncReception.Malformed;
        if (!_isDone)
            Fetch();
        return SyncReception.Handled;
    }

    /// <summary>
    /// The first one says what is there: if the leader still has the entries behind it, it sends them, and that is all.
    /// </summary>
    private SharedFrame Request()
    {
        var canContinue = _wait == FirstWait && _leader.IsExtended && !_host.Committed.Index.IsZero;
        return canContinue
            ? SnapshotMessage.RequestFrame(_host.Committed, _host.LineageToSend, _replica.History?.Ancestry)
            : SnapshotMessage.RequestFrame();
    }

    /// <summary>Whether a Rust leader may be that of another part, and there is a member that can tell.</summary>
    private bool MayHearOfParting()
    {
        foreach (var bond in _host.Bonds)
        {
            if (bond.IsExtended)
                return Reach.IsJustMet(_leader, _host.Now);
        }

        return false;
    }

    private bool OnOffer(BondView sender, SnapshotMessage.Offer offer)
    {
        if (offer.Past?.Entries.All(entry => _replica.Core.IsWellFormed(entry.Bytes.Span)) == false)
            return false;
        var isOfThisLog = offer.Anchor.Term == _host.Term || sender.Peer == _leader.Peer;
        if (!isOfThisLog || !IsUsable(offer.Anchor)
            || (_host.Settings.IsMajority && offer.VoterSet?.In(_host.Settings.Voters) is null))
            return true;
        var known = _offers.Find(o => o.Anchor == offer.Anchor && (sender.IsExtended ? !o.IsOfRust : o.Sources.Contains(sender.Peer)));
        if (known is null)
            _offers.Add(known = new SnapshotOffer(offer.Anchor, offer.Count, offer.VoterSet, isOfRust: !sender.IsExtended));
        else if (known.Count != offer.Count || !RosterAt.AreSame(known.VoterSet, offer.VoterSet))
            return true; // another state under the same place; the first one counts
        known.Sources.Add(sender.Peer);
        known.Ancestry ??= offer.Ancestry;
        known.Past ??= offer.Past;
        _awaitsBetter &= _leader.IsExtended ? sender.Peer != _leader.Peer : !sender.IsExtended;
        if (!_awaitsBetter && (_chosen is null || (_chosen.IsOfRust && sender.IsExtended)))
            Choose(known); // from many at once, and checked
        return _chosen != known || known.Count > 0 || TryInstall();
    }

    private bool OnUnavailable(BondView sender, SnapshotMessage.Unavailable gone)
    {
        var offers = _offers.FindAll(o => o.Anchor == gone.Anchor);
        foreach (var offer in offers)
            offer.Sources.Remove(sender.Peer);
        if (offers.Count == 0 && sender.Peer == _leader.Peer && gone.Anchor.Index <= _host.Committed.Index)
            _shared = gone.Anchor;
        if (_chosen?.Anchor == gone.Anchor)
        {
            _parts.DropOpen(sender.Peer);
            ReplaceIfDead();
        }

        return true;
    }

    /// <summary>Whether all entries after an anchor are buffered.</summary>
    private bool IsBufferedAfter(LogCursor anchor) => anchor.Index >= _buffer.Target.Index;

    /// <summary>Whether the entries after an anchor can be had. A Rust leader never sends an entry again.</summary>
    private bool IsUsable(LogCursor anchor) => IsBufferedAfter(anchor) || (_leader.IsExtended && anchor.Index >= _firstTarget);

    private void Choose(SnapshotOffer? offer)
    {
        (_chosen, _fetched) = (offer, null);
        BeginFetching();
    }

    /// <summary>The next best snapshot; without one a new one is asked for.</summary>
    private void ChooseAgain()
    {
        _offers.RemoveAll(o => o.Sources.Count == 0 || o.Count == 0 || !IsUsable(o.Anchor)); // an empty one is installed when it comes
        var next = _offers.MaxBy(static o => (!o.IsOfRust, o.Anchor.Index));
        if (next is null)
            _askAt = _host.Now + (_wait * (0.4 + (0.2 * _host.Random.NextDouble())));
        Choose(next);
    }

    private void ReplaceIfDead()
    {
        if (_chosen is { Sources.Count: 0 } && _fetched is null)
            ChooseAgain();
    }

    private void Forget(PeerId peer)
    {
        foreach (var offer in _offers)
            offer.Sources.Remove(peer);
        _parts.Forget(peer);
        ReplaceIfDead();
    }

    private bool TryInstall()
    {
        if (_chosen is not { } chosen)
            return true;
        if (_items.Build() is not { } state)
        {
            chosen.Sources.Clear();
            _replica.Watch?.Contradicted();
            ReplaceIfDead();
            return true;
        }

        // A Rust member names no founding, but who leads the first term has founded.
        var lineage = _lineage ?? (!_leader.IsExtended && _host.Term == Term.One ? Lineage.Of(_leader.Member) : null);
        _fetched = _replica.History?.Prepare(_host, state, chosen, lineage, _shared) ?? new Installation(state, []) { Shared = _shared };
        return TryFinish();
    }

    private bool TryFinish()
    {
        if (_chosen is not { } chosen || _fetched is not { } fetched || !fetched.TryFinish())
            return true;
        _isDone = true;
        _replica.History?.Leave(_host, chosen.Anchor, fetched);
        _replica.Install(fetched.Items, chosen.Anchor, fetched);
        _replica.Watch?.Installed(_host.Now - _beganAt, chosen.Count);
        _host.Install(_leader, chosen.Anchor, _lineage, chosen.VoterSet?.In(_host.Settings.Voters), fetched.Shared);
        var following = IsBufferedAfter(chosen.Anchor) ? _buffer.Messages.Where(m => m.EndIndex > chosen.Anchor.Index) : [];
        return _host.TryComplete(_leader, chosen.Anchor.Index, following, _buffer.LeaderCommit);
    }
}
