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
/// Catches up a collection. The leader appends this node's request to the log, so that all members take a snapshot at the same index.
/// This node fetches ranges of it from all of them in parallel.
/// </summary>
/// <remarks>
/// The order of the items is verified, so chunks of different snapshots are never combined. If the buffer has overflowed, the next
/// catch-up fetches the entries after the snapshot from the leader.
/// </remarks>
internal sealed partial class SnapshotCatchUp : CatchUp
{
    private static readonly TimeSpan FirstWait = TimeSpan.FromSeconds(1);

    private readonly Replica _replica;
    private readonly SnapshotSyncOptions _options;
    private readonly List<SnapshotOffer> _offers = [];
    private SnapshotOffer? _chosen;
    private readonly TimeSpan _beganAt;
    private readonly LogIndex _firstTarget;

    // The last entry that both logs can have, if the leader has reported a divergence.
    private LogCursor? _shared;
    private TimeSpan _askAt;
    private TimeSpan _wait = FirstWait;

    // Whether an offer with more history for a merge may still arrive. Other offers wait until the first request times out.
    private bool _awaitsBetter;

    // The complete snapshot, while a merge compares it with the local items.
    private Installation? _fetched;

    public SnapshotCatchUp(ICatchUpHost host, Replica replica, SnapshotSyncOptions options, BondView leader, in AppendEntries first)
        : base(host, leader, first, options.MaxBufferedBytes)
    {
        (_replica, _options) = (replica, options);
        _ranges = new(new FetchLimits(options.FetchTimeout, MaxBackoff, options.OutstandingPerSource, options.FetchBatchSize));
        _items = new OrderedItems(replica.Core);
        _askAt = _beganAt = host.Now;
        replica.Watch?.Began();

        // A Rust leader reports only the end of its log. All that it appends later has its own term.
        if (!leader.IsExtended)
            _shared = first.Previous;
        _awaitsBetter = replica.History is not null && (leader.IsExtended || (!host.Committed.Index.IsZero && MayHearOfParting()));
        SnapshotBytes = 0;
        _firstTarget = Buffered.Target.Index;
    }

    public override TimeSpan NextDeadline => _fetched is not null ? Host.Now : _chosen is null ? _askAt : _ranges.NextDeadline(Host.Now);

    public override void Buffer(in AppendEntries message)
    {
        base.Buffer(message);
        if (_chosen is not null && !IsUsable(_chosen.Anchor))
            ChooseAgain(); // the buffer was full, and what it dropped is not in the snapshot
    }

    public override void BondDown(BondView bond)
    {
        Forget(bond.Peer);
        Fetch();
    }

    public override void Advance(TimeSpan now)
    {
        if (IsDone)
            return;
        if (_fetched is not null)
        {
            // Only groups without a voter configuration merge in several steps, and there a buffered entry cannot be misplaced.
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
            // The request can be lost with a leader's term, so it is retried with backoff.
            Host.Send(Leader.Peer, Request());
            _askAt = now + _wait;
            _wait = _wait * 2 < _options.SnapshotRequestTimeout ? _wait * 2 : _options.SnapshotRequestTimeout;
        }

        Fetch();
    }

    public override bool Receive(BondView sender, ReadOnlyMemory<byte> message)
    {
        var isValid = SnapshotMessage.Read(message, sender.IsExtended) switch
        {
            _ when IsDone || _fetched is not null => true,
            SnapshotMessage.Offer offer => OnOffer(sender, offer),
            SnapshotMessage.Chunk chunk => OnChunk(sender, chunk),
            SnapshotMessage.Unavailable gone => OnUnavailable(sender, gone),
            _ => false,
        };
        if (isValid)
            Fetch();
        return isValid;
    }

    /// <summary>The first request includes the commit index, so that the leader can send a log suffix instead of a snapshot.</summary>
    private SharedFrame Request()
    {
        var canContinue = _wait == FirstWait && Leader.IsExtended && !Host.Committed.Index.IsZero;
        return canContinue
            ? SnapshotMessage.RequestFrame(Host.Committed, Host.LineageToSend, _replica.History?.CausalHistory)
            : SnapshotMessage.RequestFrame();
    }

    /// <summary>Whether a Rust leader may come from the other side of a partition, and a .NET member can report the divergence point.</summary>
    private bool MayHearOfParting()
    {
        foreach (var bond in Host.Bonds)
        {
            if (bond.IsExtended)
                return ForkEstimator.IsNew(Leader, Host.Now);
        }

        return false;
    }

    private bool OnOffer(BondView sender, SnapshotMessage.Offer offer)
    {
        if (offer.Suffix?.IsWellFormed(_replica.Core) == false)
            return false;
        var isOfThisLog = offer.Anchor.Term == Host.Term || sender.Peer == Leader.Peer;
        if (!isOfThisLog || !IsUsable(offer.Anchor)
            || (Host.Settings.IsMajority && offer.VoterSet?.In(Host.Settings.Voters) is null))
            return true;
        var known = _offers.Find(o => o.Anchor == offer.Anchor && (sender.IsExtended ? !o.IsOfRust : o.Sources.Contains(sender.Peer)));
        if (known is null)
            _offers.Add(known = new SnapshotOffer(offer.Anchor, offer.Count, offer.VoterSet, isOfRust: !sender.IsExtended));
        else if (known.Count != offer.Count || !SnapshotVoters.AreSame(known.VoterSet, offer.VoterSet))
            return true; // a conflicting snapshot for this anchor; the first offer wins
        known.Sources.Add(sender.Peer);
        known.CausalHistory ??= offer.CausalHistory;
        known.Suffix ??= offer.Suffix;
        _awaitsBetter &= Leader.IsExtended ? sender.Peer != Leader.Peer : !sender.IsExtended;
        if (!_awaitsBetter && (_chosen is null || (_chosen.IsOfRust && sender.IsExtended)))
            Choose(known); // a .NET snapshot can be verified and fetched in parallel
        return _chosen != known || known.Count > 0 || TryInstall();
    }

    private bool OnUnavailable(BondView sender, SnapshotMessage.Unavailable gone)
    {
        var offers = _offers.FindAll(o => o.Anchor == gone.Anchor);
        foreach (var offer in offers)
            offer.Sources.Remove(sender.Peer);
        if (offers.Count == 0 && sender.Peer == Leader.Peer && gone.Anchor.Index <= Host.Committed.Index)
            _shared = gone.Anchor;
        if (_chosen?.Anchor == gone.Anchor)
        {
            _ranges.DropOpen(sender.Peer);
            ReplaceIfDead();
        }

        return true;
    }

    /// <summary>Whether all entries after an anchor are buffered.</summary>
    private bool IsBufferedAfter(LogCursor anchor) => anchor.Index >= Buffered.Target.Index;

    /// <summary>Whether the entries after an anchor are available. A Rust leader never resends an entry.</summary>
    private bool IsUsable(LogCursor anchor) => IsBufferedAfter(anchor) || (Leader.IsExtended && anchor.Index >= _firstTarget);

    private void Choose(SnapshotOffer? offer)
    {
        (_chosen, _fetched) = (offer, null);
        BeginFetching();
    }

    /// <summary>Switches to the best remaining offer, or schedules a new request.</summary>
    private void ChooseAgain()
    {
        _offers.RemoveAll(o => o.Sources.Count == 0 || o.Count == 0 || !IsUsable(o.Anchor)); // an empty offer is installed on arrival
        var next = _offers.MaxBy(static o => (!o.IsOfRust, o.Anchor.Index));
        if (next is null)
            _askAt = Host.Now + (_wait * (0.4 + (0.2 * Host.Random.NextDouble())));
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
        _ranges.Forget(peer);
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

        // A Rust member sends no bootstrap id, but the leader of term 1 has bootstrapped the group.
        var lineage = LeaderLineage ?? (!Leader.IsExtended && Host.Term == Term.One ? Lineage.Of(Leader.Member) : null);
        _fetched = _replica.History?.Prepare(Host, state, chosen, lineage, _shared) ?? new Installation(state, []) { Shared = _shared };
        return TryFinish();
    }

    private bool TryFinish()
    {
        if (_chosen is not { } chosen || _fetched is not { } fetched || !fetched.TryFinish())
            return true;
        _replica.History?.OnInstalling(Host, chosen.Anchor, fetched);
        _replica.Install(fetched.Items, chosen.Anchor, fetched);
        _replica.Watch?.Installed(Host.Now - _beganAt, chosen.Count);
        Host.Install(Leader, chosen.Anchor, LeaderLineage, chosen.VoterSet?.In(Host.Settings.Voters), fetched.Shared);
        var following = IsBufferedAfter(chosen.Anchor) ? Buffered.Messages.Where(m => m.EndIndex > chosen.Anchor.Index) : [];
        return TryComplete(chosen.Anchor.Index, following);
    }
}
