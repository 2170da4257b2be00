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
/// <para><c>Host</c> is the local Raft core. The members that offer a snapshot are its sources. <c>SupportsExtensions</c> distinguishes
/// .NET members from Rust members. If the entry buffer overflows, a second catch-up fetches the entries after the snapshot.</para>
/// <para>After a network partition, the snapshot may roll back local writes. If merging is enabled, <c>MergeHistory</c> proposes these writes
/// again. To find them, it needs the <i>fork point</i>: the last entry that the local log shares with the leader's log.</para>
/// <para>The <c>Try</c> methods return false only for invalid data, and true if a message is ignored or work remains.</para>
/// </remarks>
internal sealed partial class SnapshotCatchUp : CatchUp
{
    private static readonly TimeSpan InitialRetryDelay = TimeSpan.FromSeconds(1);

    private readonly Replica _replica; // this node's copy of the collection
    private readonly SnapshotSyncOptions _options;
    private readonly List<SnapshotOffer> _offers = [];
    private SnapshotOffer? _selectedOffer;
    private readonly TimeSpan _startedAt;
    private readonly LogIndex _lastMissingIndexAtStart;

    // An upper bound on the fork point, if the leader has reported that the logs diverge.
    private LogCursor? _forkUpperBound;
    private TimeSpan _nextRequestAt;
    private TimeSpan _retryDelay = InitialRetryDelay;

    // Whether to wait for an offer with a CausalHistory, which tells a merge which log entries the snapshot reflects. Only .NET members
    // send one. Other offers are not used until that offer arrives or the first request times out.
    private bool _isAwaitingCausalHistory;

    // The fetched snapshot, while a merge compares it with the local items. The comparison runs in short slices, so as not to block the group.
    private PendingSnapshotInstall? _pendingInstall;

    public SnapshotCatchUp(ICatchUpHost host, Replica replica, SnapshotSyncOptions options, BondView leader, in AppendEntries firstMessage)
        : base(host, leader, firstMessage, options.MaxBufferedBytes)
    {
        (_replica, _options) = (replica, options);
        _ranges = new(new FetchLimits(options.FetchTimeout, MaxBackoff, options.OutstandingPerSource, options.FetchBatchSize));
        _treeBuilder = new OrderedSnapshotBuilder(replica.Core);
        _nextRequestAt = _startedAt = host.Now;
        replica.Observer?.OnCatchUpStarted();

        // A Rust leader reports only where its log ended (Previous). All later entries have its own term, so the local log cannot share them.
        if (!leader.SupportsExtensions)
            _forkUpperBound = firstMessage.Previous;
        if (replica.MergeHistory is not null)
            _isAwaitingCausalHistory = leader.SupportsExtensions || (!host.Committed.Index.IsZero && MayLearnForkPoint());
        SnapshotBytes = 0;
        _lastMissingIndexAtStart = MessageBuffer.Target.Index; // the entry just before the first buffered entry
    }

    public override TimeSpan NextDeadline
    {
        get
        {
            if (_pendingInstall is not null)
                return HasLeader ? Host.Now : TimeSpan.MaxValue; // the comparison runs in slices, so continue immediately
            return _selectedOffer is null ? _nextRequestAt : _ranges.GetNextDeadline(Host.Now);
        }
    }

    public override LogIndex? SnapshotIndex => _selectedOffer?.LastIncluded.Index;

    public override void BufferMessage(in AppendEntries message)
    {
        base.BufferMessage(message);
        if (_selectedOffer is not null && !IsSnapshotUsable(_selectedOffer.LastIncluded))
            SelectNextOffer(); // the buffer overflowed and dropped entries that this snapshot does not include
    }

    public override void OnBondDown(BondView bond)
    {
        RemoveSource(bond.Peer);
        SendFetchRequests();
    }

    public override void Advance(TimeSpan now)
    {
        if (IsDone)
            return;
        if (_pendingInstall is not null)
        {
            // The result can be ignored: installation fails only if a buffered entry conflicts with the voter configuration. That entry
            // is not appended, so the leader sends it again, and the violation is reported then.
            _ = TryContinueInstall();
            return;
        }

        ExpireFetches(now);
        if (_isAwaitingCausalHistory && now >= _startedAt + InitialRetryDelay)
        {
            _isAwaitingCausalHistory = false;
            if (_offers.Count > 0)
                SelectNextOffer();
        }

        if (_selectedOffer is null && now >= _nextRequestAt)
        {
            // The request can be lost in a leader change, so retry it with backoff.
            Host.Send(Leader.Peer, CreateRequestFrame());
            _nextRequestAt = now + _retryDelay;
            _retryDelay = TimeMath.Min(_retryDelay * 2, _options.SnapshotRequestTimeout);
        }

        SendFetchRequests();
    }

    public override bool Receive(BondView sender, ReadOnlyMemory<byte> message)
    {
        var isValid = SnapshotMessage.Read(message, sender.SupportsExtensions) switch
        {
            _ when IsDone || _pendingInstall is not null => true,
            SnapshotMessage.Offer offer => TryHandleOffer(sender, offer),
            SnapshotMessage.Chunk chunk => TryHandleChunk(sender, chunk),
            SnapshotMessage.Unavailable unavailable => TryHandleUnavailable(sender, unavailable),
            _ => false,
        };
        if (isValid)
            SendFetchRequests();
        return isValid;
    }

    /// <summary>
    /// Builds the catch-up request. The first request includes the local commit index, so that the leader can send just the missing entries
    /// instead of a snapshot.
    /// </summary>
    private SharedFrame CreateRequestFrame()
    {
        var isFirstRequest = _retryDelay == InitialRetryDelay;
        var hasState = !Host.Committed.Index.IsZero && !Host.NeedsSnapshot;
        var canResumeFromLog = isFirstRequest && hasState && Leader.SupportsExtensions;

        // An unloaded member needs a snapshot at or after its own commit index. If the leader's commit index is lower, send the local
        // commit index so that the leader can adopt it.
        var mustSendCommitIndex = canResumeFromLog || (Host.NeedsSnapshot && MessageBuffer.LeaderCommit < Host.Committed.Index);
        return mustSendCommitIndex
            ? SnapshotMessage.CreateRequestFrame(Host.Committed, Host.LineageToSend, _replica.MergeHistory?.CausalHistory)
            : SnapshotMessage.CreateRequestFrame();
    }

    /// <summary>
    /// Whether it is worth waiting for a .NET member to report where the logs diverged, which a Rust leader cannot do. This is the case if
    /// a .NET member is connected and the leader has only just connected, possibly from the other side of a partition.
    /// </summary>
    private bool MayLearnForkPoint()
    {
        foreach (var bond in Host.Bonds)
        {
            if (bond.SupportsExtensions)
                return ForkEstimator.IsNewBond(Leader, Host.Now);
        }

        return false;
    }

    /// <summary>Validates an offer, records its sender as a source, and selects the offer if it is the best so far.</summary>
    private bool TryHandleOffer(BondView sender, SnapshotMessage.Offer offer)
    {
        // Suffix holds the log entries up to the snapshot that this node lacks, if the leader has sent them.
        if (offer.Suffix is { } logEntries && !logEntries.IsWellFormed(_replica.Core))
            return false;
        var isFromCurrentLog = offer.LastIncluded.Term == Host.Term || sender.Peer == Leader.Peer;
        if (!isFromCurrentLog || !IsSnapshotUsable(offer.LastIncluded))
            return true;
        if (Host.NeedsSnapshot && offer.LastIncluded.Index < Host.Committed.Index)
            return true; // older than the state that it would replace
        if (Host.RepairSource is { } source && sender.Peer != source)
            return true;
        if (Host.Settings.IsMajorityMode && offer.VoterSet?.Decode(Host.Settings.InitialVoterCount) is null)
            return true; // the voter set is missing or invalid

        // All .NET members that offer the same snapshot share one tracked offer. Rust members cannot, because each may order the items differently.
        var trackedOffer = _offers.Find(
            o => o.LastIncluded == offer.LastIncluded && (sender.SupportsExtensions ? !o.IsFromRust : o.Sources.Contains(sender.Peer)));
        if (trackedOffer is null)
        {
            trackedOffer = new SnapshotOffer(offer.LastIncluded, offer.Count, offer.VoterSet, isFromRust: !sender.SupportsExtensions);
            _offers.Add(trackedOffer);
        }
        else if (trackedOffer.ItemCount != offer.Count || !SnapshotVoters.AreEqual(trackedOffer.VoterSet, offer.VoterSet))
        {
            return true; // it conflicts with an earlier offer for the same log entry, so ignore it
        }

        trackedOffer.Sources.Add(sender.Peer);
        trackedOffer.CausalHistory ??= offer.CausalHistory;
        trackedOffer.Suffix ??= offer.Suffix;

        // The causal history comes from a .NET leader or, under a Rust leader, from any .NET member.
        var providesHistory = Leader.SupportsExtensions ? sender.Peer == Leader.Peer : sender.SupportsExtensions;
        if (providesHistory)
            _isAwaitingCausalHistory = false;

        // Prefer .NET members, whose snapshot can be verified and fetched in parallel.
        var isBetterOffer = _selectedOffer is null || (_selectedOffer.IsFromRust && sender.SupportsExtensions);
        if (isBetterOffer && !_isAwaitingCausalHistory)
            SelectOffer(trackedOffer);
        if (_selectedOffer == trackedOffer && trackedOffer.ItemCount == 0)
            return TryStartInstall(); // there is nothing to fetch
        return true;
    }

    private bool TryHandleUnavailable(BondView sender, SnapshotMessage.Unavailable unavailable)
    {
        var offers = _offers.FindAll(o => o.LastIncluded == unavailable.LastIncluded);
        foreach (var offer in offers)
            offer.Sources.Remove(sender.Peer);

        // The leader also uses this message to report that the logs diverge. LastIncluded is then the last entry that they may share.
        if (offers.Count == 0 && sender.Peer == Leader.Peer && unavailable.LastIncluded.Index <= Host.Committed.Index)
            _forkUpperBound = unavailable.LastIncluded;
        if (_selectedOffer?.LastIncluded == unavailable.LastIncluded)
        {
            _ranges.DropInFlight(sender.Peer);
            SelectNextOfferIfNoSource();
        }

        return true;
    }

    // The buffer holds the entries after its Target.
    private bool AreLaterEntriesBuffered(LogCursor lastIncluded) => lastIncluded.Index >= MessageBuffer.Target.Index;

    /// <summary>
    /// Whether the entries that follow a snapshot are buffered or can be requested again. A Rust leader never resends entries.
    /// </summary>
    private bool IsSnapshotUsable(LogCursor lastIncluded) =>
        AreLaterEntriesBuffered(lastIncluded) || (Leader.SupportsExtensions && lastIncluded.Index >= _lastMissingIndexAtStart);

    private void SelectOffer(SnapshotOffer? offer)
    {
        _selectedOffer = offer;
        _pendingInstall = null;
        RestartFetching();
    }

    /// <summary>Switches to the best remaining offer, or schedules a new request after about half the retry delay, with jitter.</summary>
    private void SelectNextOffer()
    {
        // An empty snapshot is installed only when its offer arrives, so it cannot be selected here.
        _offers.RemoveAll(o => o.Sources.Count == 0 || o.ItemCount == 0 || !IsSnapshotUsable(o.LastIncluded));
        var bestOffer = _offers.MaxBy(static o => (!o.IsFromRust, o.LastIncluded.Index));
        if (bestOffer is null)
            _nextRequestAt = Host.Now + (_retryDelay * (0.4 + (0.2 * Host.Random.NextDouble())));
        SelectOffer(bestOffer);
    }

    private void SelectNextOfferIfNoSource()
    {
        if (_selectedOffer is { Sources.Count: 0 } && _pendingInstall is null)
            SelectNextOffer();
    }

    private void RemoveSource(PeerId peer)
    {
        foreach (var offer in _offers)
            offer.Sources.Remove(peer);
        _ranges.RemoveSource(peer);
        SelectNextOfferIfNoSource();
    }

    private bool TryStartInstall()
    {
        if (_selectedOffer is not { } offer)
            return true;
        if (_treeBuilder.Build() is not { } state)
        {
            offer.Sources.Clear(); // the fetched items are inconsistent, so drop the offer
            _replica.Observer?.OnChunkMismatch();
            SelectNextOfferIfNoSource();
            return true;
        }

        // The lineage is the id of the bootstrap that started a log. A Rust leader sends none. In term 1, it can be derived from the leader,
        // because that leader bootstrapped the group.
        var lineage = LeaderLineage;
        if (lineage is null && !Leader.SupportsExtensions && Host.Term == Term.One)
            lineage = Lineage.Compute(Leader.Member);
        _pendingInstall = _replica.MergeHistory?.PrepareInstallation(Host, state, offer, lineage, _forkUpperBound)
            ?? new PendingSnapshotInstall(state, stepCosts: []) { ForkUpperBound = _forkUpperBound }; // no merge, so no comparison steps
        return TryContinueInstall();
    }

    /// <summary>Runs one slice of the merge's comparison. After the last slice, installs the snapshot and the buffered entries.</summary>
    private bool TryContinueInstall()
    {
        if (!HasLeader || _selectedOffer is not { } offer || _pendingInstall is not { } pendingInstall || !pendingInstall.TryFinish())
            return true;
        _replica.MergeHistory?.OnSnapshotInstalling(Host, offer.LastIncluded, pendingInstall);
        _replica.Install(pendingInstall.Items, offer.LastIncluded, pendingInstall);
        _replica.Observer?.OnSnapshotInstalled(Host.Now - _startedAt, offer.ItemCount);
        var voters = offer.VoterSet?.Decode(Host.Settings.InitialVoterCount);
        Host.InstallSnapshot(Leader, offer.LastIncluded, LeaderLineage, voters, pendingInstall.ForkUpperBound);
        var laterMessages = AreLaterEntriesBuffered(offer.LastIncluded)
            ? MessageBuffer.Messages.Where(m => m.EndIndex > offer.LastIncluded.Index)
            : [];
        return TryComplete(offer.LastIncluded.Index, laterMessages);
    }
}
