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
/// Brings a lagging member of a collection up to date with a snapshot. The leader appends this node's request to the log, so that all
/// members take a snapshot at the same index and offer it. This node then fetches ranges of items from those members in parallel, and
/// buffers new log entries in the meantime.
/// </summary>
/// <remarks>
/// The item order is verified, so that chunks of different snapshots are not combined. If the entry buffer overflows, a second catch-up
/// fetches the entries that follow the snapshot from the leader. Only .NET members support the protocol extensions; Rust members do not.
/// </remarks>
internal sealed partial class SnapshotCatchUp : CatchUp
{
    private static readonly TimeSpan InitialRetryDelay = TimeSpan.FromSeconds(1);

    private readonly Replica _replica;
    private readonly SnapshotSyncOptions _options;
    private readonly List<SnapshotOffer> _offers = [];
    private SnapshotOffer? _chosen;
    private readonly TimeSpan _startedAt;
    private readonly LogIndex _firstTarget;

    // An upper bound on the last entry that the local log shares with the leader's log, if the leader has reported that the logs diverge.
    private LogCursor? _forkBound;
    private TimeSpan _nextRequestAt;
    private TimeSpan _retryDelay = InitialRetryDelay;

    // Whether to wait for an offer that includes the log history needed to merge local changes. Other offers are not used until that offer
    // arrives or the first request times out.
    private bool _awaitsBetterOffer;

    // The complete snapshot, while a merge compares it with the local items.
    private Installation? _fetched;

    public SnapshotCatchUp(ICatchUpHost host, Replica replica, SnapshotSyncOptions options, BondView leader, in AppendEntries first)
        : base(host, leader, first, options.MaxBufferedBytes)
    {
        (_replica, _options) = (replica, options);
        _ranges = new(new FetchLimits(options.FetchTimeout, MaxBackoff, options.OutstandingPerSource, options.FetchBatchSize));
        _items = new OrderedItems(replica.Core);
        _nextRequestAt = _startedAt = host.Now;
        replica.Observer?.OnStarted();

        // A Rust leader reports only the end of its log. Its later entries have its own term, so the local log cannot share them.
        if (!leader.IsExtended)
            _forkBound = first.Previous;
        _awaitsBetterOffer = replica.History is not null && (leader.IsExtended || (!host.Committed.Index.IsZero && MayLearnForkPoint()));
        SnapshotBytes = 0;
        _firstTarget = Buffered.Target.Index;
    }

    public override TimeSpan NextDeadline => _fetched is not null ? Host.Now : _chosen is null ? _nextRequestAt : _ranges.NextDeadline(Host.Now);

    public override void Buffer(in AppendEntries message)
    {
        base.Buffer(message);
        if (_chosen is not null && !IsUsable(_chosen.LastIncluded))
            ChooseAgain(); // the buffer overflowed and dropped entries that this snapshot does not include
    }

    public override void BondDown(BondView bond)
    {
        RemoveSource(bond.Peer);
        Fetch();
    }

    public override void Advance(TimeSpan now)
    {
        if (IsDone)
            return;
        if (_fetched is not null)
        {
            // The result can be ignored: installation fails only if a buffered entry conflicts with the voter configuration, and groups
            // that merge have no voter configuration.
            _ = TryFinish();
            return;
        }

        ExpireFetches(now);
        if (_awaitsBetterOffer && now >= _startedAt + InitialRetryDelay)
        {
            _awaitsBetterOffer = false;
            if (_offers.Count > 0)
                ChooseAgain();
        }

        if (_chosen is null && now >= _nextRequestAt)
        {
            // The request can be lost in a leader change, so retry it with backoff.
            Host.Send(Leader.Peer, Request());
            _nextRequestAt = now + _retryDelay;
            _retryDelay = _retryDelay * 2 < _options.SnapshotRequestTimeout ? _retryDelay * 2 : _options.SnapshotRequestTimeout;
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
            SnapshotMessage.Unavailable unavailable => OnUnavailable(sender, unavailable),
            _ => false,
        };
        if (isValid)
            Fetch();
        return isValid;
    }

    /// <summary>
    /// Builds the catch-up request. The first request includes the local commit index, so that the leader can send just the missing entries
    /// instead of a snapshot.
    /// </summary>
    private SharedFrame Request()
    {
        var canContinue = _retryDelay == InitialRetryDelay && Leader.IsExtended && !Host.Committed.Index.IsZero && !Host.IsUnloaded;

        // A member that has unloaded its state to free memory needs a snapshot at or after its own commit index. If the leader's commit
        // index is lower, send the local commit index so that the leader can adopt it.
        return canContinue || (Host.IsUnloaded && Buffered.LeaderCommit < Host.Committed.Index)
            ? SnapshotMessage.RequestFrame(Host.Committed, Host.LineageToSend, _replica.History?.CausalHistory)
            : SnapshotMessage.RequestFrame();
    }

    /// <summary>
    /// Whether it is worth waiting for a .NET member to report where the logs diverged, which a Rust leader cannot do. This is the case if
    /// a .NET member is connected and the leader has only just connected, possibly from the other side of a partition.
    /// </summary>
    private bool MayLearnForkPoint()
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
        var isFromCurrentLog = offer.LastIncluded.Term == Host.Term || sender.Peer == Leader.Peer;
        if (!isFromCurrentLog || !IsUsable(offer.LastIncluded) || (Host.IsUnloaded && offer.LastIncluded.Index < Host.Committed.Index)
            || (Host.Settings.IsMajority && offer.VoterSet?.Decode(Host.Settings.Voters) is null))
            return true;
        var existing = _offers.Find(o => o.LastIncluded == offer.LastIncluded && (sender.IsExtended ? !o.IsFromRust : o.Sources.Contains(sender.Peer)));
        if (existing is null)
            _offers.Add(existing = new SnapshotOffer(offer.LastIncluded, offer.Count, offer.VoterSet, isFromRust: !sender.IsExtended));
        else if (existing.Count != offer.Count || !SnapshotVoters.AreSame(existing.VoterSet, offer.VoterSet))
            return true; // it conflicts with an earlier offer for the same log entry, so ignore it
        existing.Sources.Add(sender.Peer);
        existing.CausalHistory ??= offer.CausalHistory;
        existing.Suffix ??= offer.Suffix;
        _awaitsBetterOffer &= Leader.IsExtended ? sender.Peer != Leader.Peer : !sender.IsExtended;
        if (!_awaitsBetterOffer && (_chosen is null || (_chosen.IsFromRust && sender.IsExtended)))
            Choose(existing); // prefer .NET members, whose snapshot can be verified and fetched in parallel
        return _chosen != existing || existing.Count > 0 || TryInstall();
    }

    private bool OnUnavailable(BondView sender, SnapshotMessage.Unavailable unavailable)
    {
        var offers = _offers.FindAll(o => o.LastIncluded == unavailable.LastIncluded);
        foreach (var offer in offers)
            offer.Sources.Remove(sender.Peer);
        if (offers.Count == 0 && sender.Peer == Leader.Peer && unavailable.LastIncluded.Index <= Host.Committed.Index)
            _forkBound = unavailable.LastIncluded;
        if (_chosen?.LastIncluded == unavailable.LastIncluded)
        {
            _ranges.DropInFlight(sender.Peer);
            ChooseAgainIfNoSource();
        }

        return true;
    }

    private bool IsBufferedAfter(LogCursor lastIncluded) => lastIncluded.Index >= Buffered.Target.Index;

    /// <summary>
    /// Whether the entries that follow a snapshot are buffered or can be requested again. A Rust leader never resends entries.
    /// </summary>
    private bool IsUsable(LogCursor lastIncluded) => IsBufferedAfter(lastIncluded) || (Leader.IsExtended && lastIncluded.Index >= _firstTarget);

    private void Choose(SnapshotOffer? offer)
    {
        (_chosen, _fetched) = (offer, null);
        BeginFetching();
    }

    /// <summary>Switches to the best remaining offer, or schedules a new request.</summary>
    private void ChooseAgain()
    {
        _offers.RemoveAll(o => o.Sources.Count == 0 || o.Count == 0 || !IsUsable(o.LastIncluded)); // an empty offer is installed on arrival
        var next = _offers.MaxBy(static o => (!o.IsFromRust, o.LastIncluded.Index));
        if (next is null)
            _nextRequestAt = Host.Now + (_retryDelay * (0.4 + (0.2 * Host.Random.NextDouble())));
        Choose(next);
    }

    private void ChooseAgainIfNoSource()
    {
        if (_chosen is { Sources.Count: 0 } && _fetched is null)
            ChooseAgain();
    }

    private void RemoveSource(PeerId peer)
    {
        foreach (var offer in _offers)
            offer.Sources.Remove(peer);
        _ranges.RemoveSource(peer);
        ChooseAgainIfNoSource();
    }

    private bool TryInstall()
    {
        if (_chosen is not { } chosen)
            return true;
        if (_items.Build() is not { } state)
        {
            chosen.Sources.Clear();
            _replica.Observer?.OnMismatch();
            ChooseAgainIfNoSource();
            return true;
        }

        // The lineage identifies the bootstrap that started a log. A Rust leader does not send it, but in term 1 it can be derived from the
        // leader, because that leader bootstrapped the group.
        var lineage = LeaderLineage ?? (!Leader.IsExtended && Host.Term == Term.One ? Lineage.Of(Leader.Member) : null);
        _fetched = _replica.History?.Prepare(Host, state, chosen, lineage, _forkBound) ?? new Installation(state, []) { ForkUpperBound = _forkBound };
        return TryFinish();
    }

    private bool TryFinish()
    {
        if (_chosen is not { } chosen || _fetched is not { } fetched || !fetched.TryFinish())
            return true;
        _replica.History?.OnInstalling(Host, chosen.LastIncluded, fetched);
        _replica.Install(fetched.Items, chosen.LastIncluded, fetched);
        _replica.Observer?.OnInstalled(Host.Now - _startedAt, chosen.Count);
        Host.Install(Leader, chosen.LastIncluded, LeaderLineage, chosen.VoterSet?.Decode(Host.Settings.Voters), fetched.ForkUpperBound);
        var following = IsBufferedAfter(chosen.LastIncluded) ? Buffered.Messages.Where(m => m.EndIndex > chosen.LastIncluded.Index) : [];
        return TryComplete(chosen.LastIncluded.Index, following);
    }
}
