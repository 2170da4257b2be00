using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Groups.Protocol.Histories;

/// <summary>
/// Keeps Raft from mixing two unrelated logs of a quorum-based group (docs/protocol/histories.md). For example, if three replicas bootstrap the
/// group again while the original three are unreachable, both logs use the same terms and indices. Each such log is called a
/// <i>history</i>. Every bootstrap, restore from a backup, or recovery from a lost quorum starts a history with a new id.
/// </summary>
/// <remarks>
/// <para>Each member sends its peers a summary of its history, called a <i>claim</i>. This class compares the claims whenever one changes.
/// If a peer has another history, its bond (connection) is hidden from Raft and carries only claims. Then one of two rules applies:</para>
/// <list type="bullet">
/// <item>A history is discarded if a restore, a recovery or an operator has superseded it with the other, or if it has no writes.
/// If neither has writes, one is kept.</item>
/// <item>Otherwise the younger history is fenced: its members follow no leader and start no election until an operator chooses.</item>
/// </list>
/// <para>The driver (the group's event loop) routes all bond events and Raft messages through this class, and performs the I/O that is
/// collected in <c>effects</c>. It ends each iteration (step) with <see cref="EndStep"/>, after flushing the Raft core. It sends the result of
/// <see cref="TakeClaimFrames"/> before any other frame, so a peer always knows which history a message belongs to.</para>
/// <para>A group that was stored without a history id gets one from its leader.</para>
/// </remarks>
internal sealed class HistoryGate(RaftCore core, GroupMember self, ILogStore log, IRaftMachine machine, GroupHistory? storedHistory)
{
    private readonly SortedList<PeerId, Peer> _peers = [];
    private readonly WriteDetector _writeDetector = new(log, machine);

    private GroupHistory? _history = storedHistory; // null until the local history has an id
    private UniqueId? _bootstrapEntryHash; // the hash of the first log entry, which becomes a new group's history id
    private bool _hasApplicationWrites, _hasUnsentClaims, _lackedBonds;

    // Since when the group has continuously had a quorum; 0 while it has none. This keeps a later test restore from superseding a live group.
    private long _servingSinceUnixMs;
    private (Term Term, GroupMember Leader)? _lastSeenLeader; // on a learner, for DetectSecondLeaderInTerm

    // A leader whose Raft messages prove that it has a different history, although its claim does not. Without history ids, neither side
    // can tell which history is older.
    private GroupMember? _conflictingLeader;
    private bool _isKeptByOperator; // an operator has chosen the local history, so _conflictingLeader no longer fences it

    /// <summary>
    /// Whether the group is in the machine directory, whose files outrank every peer. No member is fenced then, and the voter neither
    /// discards its log nor talks to another voter.
    /// </summary>
    public bool IsInMachineDirectory { get; init; }

    /// <summary>The description of the local log that is sent to peers. The instance is replaced only when its content changes.</summary>
    public HistoryClaim Claim { get; private set; } = HistoryClaim.Empty;

    /// <summary>The conflict that an operator has to resolve, or null.</summary>
    public HistoryConflict? Conflict { get; private set; }

    /// <summary>Set when the local history has lost to another history. The driver must then discard this member's state and rejoin.</summary>
    public HistoryDiscard? PendingDiscard { get; private set; }

    /// <summary>Whether this member is the leader of a history without an id, so that the driver must call <see cref="AssignId"/>.</summary>
    /// <remarks>
    /// A new group gets its id immediately. A stored group without an id waits until all voters are connected, because a later leader could
    /// otherwise miss the id and create a second one.
    /// </remarks>
    public bool NeedsId => _history is null && core.Role == RaftRole.Leader && core.Voters.Count > 0
        && (_bootstrapEntryHash is not null // a new group
            || (core.Committed.Term == core.Term && core.Voters.All(IsConnected)));

    /// <summary>Whether the driver must call <see cref="RecordWallTime"/>. This avoids reading the wall clock in every step.</summary>
    public bool NeedsWallTime => (_hasApplicationWrites && _history is { AwaitsFirstWrite: true }) || (_servingSinceUnixMs == 0 && HasReachableQuorum);

    private bool HasReachableQuorum => core.Voters.Count > 0 && core.CanReachQuorum;

    private bool HoldsDirectory => IsInMachineDirectory && core.CanVote;

    private bool IsFenced => _history?.FencedBy is not null || (_conflictingLeader is not null && !_isKeptByOperator);

    /// <summary>Whether Raft may exchange messages on a bond.</summary>
    public bool IsOpen(PeerId peer, long bondNumber) => FindPeer(peer, bondNumber) is { IsHidden: false };

    /// <summary>Whether a peer's latest claim has a history. An empty member has one only while it follows a leader, which may have crashed.</summary>
    public bool BelongsToHistory(PeerId peer) => _peers.GetValueOrDefault(peer) is { Claim.BelongsToHistory: true };

    /// <summary>Registers a new bond and the claim from its handshake. Returns whether Raft may use the bond.</summary>
    public bool Admit(long bondNumber, GroupMember member, bool isVoter, HistoryClaim claim, TimeSpan now, RaftEffects effects)
    {
        var peer = _peers[member.PeerId] = new Peer(bondNumber, member, isVoter) { Claim = claim, IsBeingAdmitted = true };
        _hasUnsentClaims = true;
        Reevaluate(now, effects);
        peer.IsBeingAdmitted = false;
        return !peer.IsHidden;
    }

    public void OnBondDown(PeerId peer, TimeSpan now, RaftEffects effects)
    {
        _peers.Remove(peer);
        Reevaluate(now, effects);
    }

    /// <summary>Handles a claim message. Other messages are passed to Raft if the sender is not hidden.</summary>
    public void Receive(PeerId from, long bondNumber, ReadOnlyMemory<byte> message, TimeSpan now, RaftEffects effects)
    {
        if (FindPeer(from, bondNumber) is not { } peer)
            return;
        if (message.Span is [(byte)RaftMessageKind.History, .. var bytes])
        {
            if (HistoryClaim.Decode(bytes) is { } claim)
                peer.Claim = claim;
            else
                Close(peer, CloseCode.ProtocolViolation, now, effects);
            Reevaluate(now, effects);
        }
        else if (!peer.IsHidden)
        {
            core.Receive(from, message, now, effects, peer.Claim.Id);
            if (effects.ConflictingLeader is not null)
                OnConflictingLeader(from, now, effects);
            else if (effects.IsStaleRestore && machine.CanReset)
                DiscardStaleCopy(now, effects);
            else if (_history is null)
                RefreshClaim(now, effects); // a member without a history adopts the history of the first leader that it follows
        }
    }

    public void RefreshClaim(TimeSpan now, RaftEffects effects)
    {
        if (TryUpdateClaim())
            Reevaluate(now, effects);
    }

    /// <summary>
    /// Updates the claim at the end of a step. Followers copy the leader's <see cref="HistoryClaim.ServingSince"/>, so that the value
    /// survives a rolling update.
    /// </summary>
    public void EndStep(TimeSpan now, RaftEffects effects)
    {
        RefreshClaim(now, effects);
        if (_lackedBonds && !core.LacksBonds)
            Reevaluate(now, effects);
        _lackedBonds = core.LacksBonds;
        var leader = FindLeader();
        if (!HasReachableQuorum)
            _servingSinceUnixMs = 0;
        else if (leader?.Claim is { ServingSince: > 0 and var since })
            _servingSinceUnixMs = since;
        if (_servingSinceUnixMs != Claim.ServingSince)
            RefreshClaim(now, effects);
        if (!core.CanVote && leader is not null && !core.FollowsWitness)
            DetectSecondLeaderInTerm(leader.Member, now, effects);
    }

    /// <summary>Records the wall-clock time of the first write, and the time at which the group gained its current quorum.</summary>
    public void RecordWallTime(DateTimeOffset wallTime, TimeSpan now, RaftEffects effects)
    {
        if (_hasApplicationWrites)
            _history = _history?.WithFirstWrite(wallTime);
        if (_servingSinceUnixMs == 0 && HasReachableQuorum)
            _servingSinceUnixMs = GroupHistory.ToTimestamp(wallTime);
        RefreshClaim(now, effects);
    }

    /// <summary>Creates the history id: the hash of the first log entry for a new group, or a random id for a converted or an old group.</summary>
    public void AssignId(ConvertedLog? converted, RandomSource random, DateTimeOffset wallTime, TimeSpan now, RaftEffects effects)
    {
        _history = _bootstrapEntryHash is { } id
            ? GroupHistory.CreateBootstrapped(id, wallTime)
            : GroupHistory.CreateWithRetroactiveId(UniqueId.Random(random), wallTime) with { Converted = converted };
        Reevaluate(now, effects);
    }

    /// <summary>
    /// Recovers from a lost quorum by making this member the only voter of a new history. Returns null on success, or a sentence fragment
    /// that explains the refusal.
    /// </summary>
    public string? Recover(RandomSource random, DateTimeOffset wallTime, TimeSpan now, RaftEffects effects)
    {
        if (IsFenced || PendingDiscard is not null)
            return "its history conflicts with another one, which must be resolved first";
        // IsUnloaded: the state machine has discarded its data to free memory for an incoming snapshot.
        if (!core.CanVote || core.Voters.Count == 0 || core.State != RaftState.Running || core.IsUnloaded)
            return "this node is a learner or has no usable copy of the data";
        if (core.CanReachQuorum)
            return "a quorum of its voters is reachable";
        if (core.DurableIndex < log.Last.Index)
            return "its disk has not stored the whole log yet, so try again";
        _history = GroupHistory.CreateSuccessor(_history, UniqueId.Random(random), RaftCore.GetRecoveryTerm(core.Term), wallTime) with { Hold = _history?.Hold };
        Reevaluate(now, effects);
        core.Recover(now, effects, () => SkipDiscardedNumbers(now, effects));
        RefreshClaim(now, effects);
        return null;
    }

    /// <summary>Sets or releases a hold. <paramref name="history"/> is the local history with the changed hold.</summary>
    public void UpdateHold(GroupHistory history, TimeSpan now, RaftEffects effects)
    {
        _history = _history?.Merge(history);
        RefreshClaim(now, effects);
    }

    /// <summary>Discards the local log before a rollback or after a failed restore. The driver then restarts the member without data.</summary>
    public void Discard(TimeSpan now, RaftEffects effects)
    {
        PendingDiscard = new HistoryDiscard(self.PeerId, Claim.Id, _hasApplicationWrites, AwaitsData: true);
        Reevaluate(now, effects);
    }

    /// <summary>Makes this empty member the first voter of a history that was restored from a backup (<see cref="RaftCore.StartRestored"/>).</summary>
    public void StartRestored(
        GroupHistory history, LogCursor appliedPosition, IEnumerable<LogEntry> entries, ConfigEntry recovery, TimeSpan now, RaftEffects effects,
        bool servesAlone = false)
    {
        core.StartRestored(appliedPosition, entries, recovery, history.RecoveryTerm, now, effects);
        _history = history;
        SkipDiscardedNumbers(now, effects);
        core.RequireMajority(recovery, servesAlone, now, effects); // stay offline until a majority has copied the restored data
        RefreshClaim(now, effects);
    }

    /// <summary>
    /// After a restore or recovery, jumps past the log indexes and revisions (version numbers of the data) that lost entries may have used,
    /// so that no number is issued twice. The driver calls this method before the member's first election.
    /// </summary>
    public void SkipDiscardedNumbers(TimeSpan now, RaftEffects effects)
    {
        if (_history is not { } history || !core.EndsWithRecovery(history.RecoveryTerm) || machine.BuiltIn?.RestoreRule is not { } counters)
            return;
        var skip = new NumberSkip(log.Last, history.StartedAt);
        _hasApplicationWrites = _hasApplicationWrites || _writeDetector.ScanForWrite(core.Committed.Index, leaderReportsWrites: false);
        _writeDetector.SkipTo(skip.Target);
        core.SkipLogTo(skip.Target, now, effects);

        // Record the skipped revisions in the history. If the state machine has no revision counter, log indexes serve as its revisions.
        var revisionBeforeSkip = counters.GetRevision?.Invoke() ?? skip.RecoveryEntry.Index.Previous.Value;
        counters.SkipNumbers(skip);
        _history = history.WithSkippedRange(revisionBeforeSkip, counters.GetRevision?.Invoke() ?? skip.Target.Index.Value);
    }

    /// <summary>
    /// Applies an operator's decision to keep the local history and discard <paramref name="discardedIds"/>. Returns null on success, or a
    /// sentence fragment that explains the refusal.
    /// </summary>
    public string? KeepLocalHistory(IReadOnlyCollection<UniqueId> discardedIds, RandomSource random, DateTimeOffset wallTime, TimeSpan now, RaftEffects effects)
    {
        if (!Claim.BelongsToHistory || PendingDiscard is not null || core.IsUnloaded)
            return "this node has no copy of the data";

        // Also supersede every history that the discarded histories had superseded, in case a node returns with such an old data directory.
        var inheritedIds = _peers.Values.Select(static peer => peer.Claim.History).OfType<GroupHistory>()
            .Where(history => discardedIds.Contains(history.Id)).SelectMany(static history => history.SupersededIds);
        var keptHistory = (_history ?? GroupHistory.CreateWithRetroactiveId(UniqueId.Random(random), wallTime)).ConfirmAndSupersede(discardedIds);
        if (!discardedIds.All(keptHistory.SupersededIds.Contains))
            return "a history cannot replace itself, or more than 64 others";
        _history = keptHistory.ConfirmAndSupersede(inheritedIds);
        _isKeptByOperator = true;
        Reevaluate(now, effects);
        return null;
    }

    /// <summary>Returns the frames that send the current claim to the peers that do not have it yet, or null if nothing has changed.</summary>
    public List<OutgoingFrame>? TakeClaimFrames()
    {
        if (!_hasUnsentClaims)
            return null;
        _hasUnsentClaims = false;
        List<OutgoingFrame> frames = [];
        foreach (var peer in _peers.Values.Where(peer => !ReferenceEquals(peer.LastSentClaim, Claim)))
        {
            peer.LastSentClaim = Claim;
            frames.Add(new OutgoingFrame(peer.BondNumber, IsBroadcast: false, Claim.ToFrame(), FrameKind.Message));
        }

        return frames;
    }

    /// <summary>Handles a leader whose Raft messages prove that it has a different history, although the claims did not reveal this.</summary>
    private void OnConflictingLeader(PeerId leader, TimeSpan now, RaftEffects effects)
    {
        effects.ConflictingLeader = null;
        if (core.CanVote)
        {
            // A voter is fenced until an operator decides.
            (_conflictingLeader, _isKeptByOperator) = (_peers[leader].Member, false);
        }
        else
        {
            // A learner overrides the core's request to terminate. It discards its log and rejoins instead.
            (effects.TerminationReason, PendingDiscard) = (null, CreateDiscard(_peers[leader]));
        }

        Reevaluate(now, effects);
    }

    // The member overrides the core's request to terminate. It returns with a new incarnation, which has never voted or acknowledged an entry.
    private void DiscardStaleCopy(TimeSpan now, RaftEffects effects)
    {
        PendingDiscard = new HistoryDiscard(self.PeerId, Claim.Id, _hasApplicationWrites, AwaitsData: true) { StaleCopyEvidence = effects.TerminationReason };
        (effects.TerminationReason, effects.IsStaleRestore) = (null, false);
        Reevaluate(now, effects);
    }

    // Two different leaders in the same term prove that the group was bootstrapped twice, with overlapping terms and indices. A learner
    // checks this without waiting to come online, because it may never do so if its log is longer than the new leader's log.
    private void DetectSecondLeaderInTerm(GroupMember leader, TimeSpan now, RaftEffects effects)
    {
        if (_lastSeenLeader?.Term == core.Term && _lastSeenLeader?.Leader != leader)
            OnConflictingLeader(leader.PeerId, now, effects);
        else if (core.IsOnline)
            _lastSeenLeader = (core.Term, leader);
    }

    private Peer? FindPeer(PeerId id, long bondNumber) => _peers.TryGetValue(id, out var peer) && peer.BondNumber == bondNumber ? peer : null;

    // Compare the whole member identity, not just the peer id. A leader that restarts without its log can reconnect in the same term with
    // the same peer id, but is no longer the leader.
    private Peer? FindLeader() =>
        core.FollowedLeader is { } leader && _peers.TryGetValue(leader.PeerId, out var peer) && peer.Member == leader ? peer : null;

    private GroupHistory? FindCompatibleLeaderHistory()
    {
        if (FindLeader() is not { IsHidden: false, IsBeingAdmitted: false, Claim: var claim } leader)
            return null;
        return AllowsRaftTraffic(HistoryRule.Compare(Claim, self, claim, leader.Member)) ? claim.History : null;
    }

    // If the winner may have writes, this member must await that data when it rejoins, instead of bootstrapping an empty group.
    private HistoryDiscard CreateDiscard(Peer winner) =>
        new(winner.Member.PeerId, Claim.Id, _hasApplicationWrites, AwaitsData: winner.Claim.HasWrites);

    /// <summary>Whether a voter is this member, or has a bond that Raft may use.</summary>
    public bool IsConnected(GroupMember voter) =>
        voter == self || (_peers.TryGetValue(voter.PeerId, out var peer) && peer.Member == voter && !peer.IsHidden);

    private void UpdateHistoryAndWrites()
    {
        // A member without entries belongs to a history only while it follows a leader.
        if (core.Leader is null && log.Last.Index.IsZero)
            (_history, _hasApplicationWrites) = (null, false);
        if (_history is not null && _hasApplicationWrites)
            return;

        // A member without committed entries adopts the leader's history. Any other member needs proof that the logs match (see ApplyClaim).
        var leaderHistory = FindCompatibleLeaderHistory();
        if (!Claim.BelongsToHistory)
            _history ??= leaderHistory;

        // A snapshot cannot be scanned, so it is assumed to contain writes, unless the leader's claim reports whether there are any.
        if (!_hasApplicationWrites)
            _hasApplicationWrites = _writeDetector.ScanForWrite(core.Committed.Index, leaderReportsWrites: leaderHistory is not null);
    }

    // Recomputes the local claim from the log and the Raft core. Returns whether the claim has changed.
    private bool TryUpdateClaim()
    {
        UpdateHistoryAndWrites();

        // A new history's id is the hash of its bootstrap entry. The id is provisional until that entry commits the first voters.
        var isBootstrapping = _history is null && core.Voters.Count == 0;
        if (_history is null && !Claim.BelongsToHistory)
            _bootstrapEntryHash = isBootstrapping || core.Role == RaftRole.Leader ? HashBootstrapEntry() : null;
        var provisionalId = isBootstrapping ? _bootstrapEntryHash : null;
        var isEmptyWithQuorum = !_hasApplicationWrites && HasReachableQuorum; // the tie-break between two histories without writes

        var hasSameIdentity = ReferenceEquals(_history, Claim.History) && provisionalId == Claim.ProvisionalId;
        var hasSameLog = ReferenceEquals(core.Voters, Claim.Voters) && _hasApplicationWrites == Claim.HasWrites && log.Last.Term == Claim.LastTerm;
        var hasSameQuorum = _servingSinceUnixMs == Claim.ServingSince && isEmptyWithQuorum == Claim.IsEmptyWithQuorum;
        if (hasSameIdentity && hasSameLog && hasSameQuorum)
            return false;
        Claim = new(_history, provisionalId, _hasApplicationWrites, isEmptyWithQuorum, log.Last.Term, core.Voters)
        {
            ServingSince = _servingSinceUnixMs,
        };
        _hasUnsentClaims = true;
        return true;
    }

    // Hashing the bootstrap entry gives every leader the same id. The id is unique, because the entry contains the voters' random
    // incarnation ids. If the entry is already compacted (the log no longer starts at zero), reuse the hash from the previous step.
    private UniqueId? HashBootstrapEntry() => !log.Available.Start.IsZero ? _bootstrapEntryHash
        : log.TryGet(LogIndex.One, out var entry) ? UniqueId.Hash(entry.Bytes.Span) : default(UniqueId?);

    // Compatible means that nothing shows a difference, for example because one member has no history yet.
    private static bool AllowsRaftTraffic(HistoryRelation relation) => relation is HistoryRelation.Compatible or HistoryRelation.Same;

    private void Reevaluate(TimeSpan now, RaftEffects effects)
    {
        // A peer's claim can change the local claim, and with it the comparison with other peers. Repeat until nothing changes.
        TryUpdateClaim();
        do
        {
            foreach (var peer in _peers.Values)
                ApplyClaim(peer);
        }
        while (TryUpdateClaim());

        // If the local history has lost, fence the core immediately, so that it acknowledges nothing during the rest of this step.
        PendingDiscard ??= !HoldsDirectory && _peers.Values.FirstOrDefault(LosesToPeer) is { } winner ? CreateDiscard(winner) : null;
        var isStopped = IsFenced || PendingDiscard is not null;
        core.SetFenced(isStopped, now, effects);
        core.IsHeld = _history?.ActiveHold is not null;
        foreach (var peer in _peers.Values)
        {
            var isRival = peer.Member == _conflictingLeader || (HoldsDirectory && peer.IsVoter);
            UpdateVisibility(peer, !isStopped && AllowsRaftTraffic(peer.Relation) && !isRival, now, effects);
        }

        Conflict = PendingDiscard is null && !IsInMachineDirectory ? FindConflict() : null;
    }

    private HistoryConflict? FindConflict()
    {
        var rival = _peers.Values.FirstOrDefault(
            static peer => peer is { IsVoter: true, Relation: HistoryRelation.LocalIsOlder or HistoryRelation.LocalIsYounger });

        // A learner does not report a rival that supersedes its history. Either the learner's voters report it, or the learner joins the rival.
        if (!core.CanVote && rival?.Claim.History is { } rivalHistory && rivalHistory.Supersedes(Claim.Id))
            rival = null;
        if (rival is null && !IsFenced)
            return null;
        var otherHistoryId = _history?.FencedBy ?? rival?.Claim.Id ?? GroupHistory.NoId;
        return new HistoryConflict(otherHistoryId, (rival?.Member ?? _conflictingLeader)?.PeerId, IsFenced);
    }

    // Compares the histories. A peer of the same history contributes what it knows, and a voter of an older history fences this member.
    private void ApplyClaim(Peer peer)
    {
        var claim = peer.Claim;
        peer.Relation = HistoryRule.Compare(Claim, self, claim, peer.Member);
        _hasApplicationWrites |= peer.Relation == HistoryRelation.Same && claim.HasWrites;
        if (claim.History is not { } history)
            return;
        if (peer.Relation == HistoryRelation.Same)
            _history = _history?.Merge(history) ?? history;
        else if (peer is { Relation: HistoryRelation.LocalIsYounger, IsVoter: true } && !IsInMachineDirectory)
            _history = _history?.WithFence(history.Id);
    }

    // Whether the local log must be discarded in favor of the peer's history. There are three cases:
    // 1. The peer's history supersedes the local history.
    // 2. The local history loses the comparison, usually because it has no writes.
    // 3. This member is a learner that has lost all voters of its history.
    // In cases 2 and 3 the peer must be a voter, because learners alone cannot serve a history.
    private bool LosesToPeer(Peer peer) => peer.Relation == HistoryRelation.LocalSuperseded
        || (peer.IsVoter && peer.Relation == HistoryRelation.LocalLoses)
        || (peer.IsVoter && !core.CanVote && ShouldLearnerSwitchTo(peer));

    private bool ShouldLearnerSwitchTo(Peer voter)
    {
        if (AllowsRaftTraffic(voter.Relation) || voter.Claim is not { History.FencedBy: null } claim)
            return false; // the voter has no other history, or that history is fenced
        if (core.LacksBonds)
            return false; // a standby with which this learner has omitted its bond may still have the local history

        // The arguments are swapped, so "Local" refers to the voter.
        var isVoterSuperseded = HistoryRule.Compare(claim, voter.Member, Claim, self) == HistoryRelation.LocalSuperseded;
        return !isVoterSuperseded && !_peers.Values.Any(static peer => peer is { IsVoter: true, Relation: HistoryRelation.Same });
    }

    private void UpdateVisibility(Peer peer, bool isAllowed, TimeSpan now, RaftEffects effects)
    {
        // Raft has missed the messages of a hidden bond, so such a bond is closed and reconnected instead of being made visible again.
        if (isAllowed && peer.IsHidden)
            Close(peer, CloseCode.Cancelled, now, effects);
        else if (!isAllowed)
            Hide(peer, now, effects);
    }

    private void Close(Peer peer, CloseCode code, TimeSpan now, RaftEffects effects)
    {
        Hide(peer, now, effects);
        effects.BondsToClose.Add((peer.BondNumber, code));
    }

    private void Hide(Peer peer, TimeSpan now, RaftEffects effects)
    {
        peer.IsHidden = true;
        core.OnBondDown(peer.Member.PeerId, hasDeparted: false, now, effects);
    }

    private sealed class Peer(long bondNumber, GroupMember member, bool isVoter)
    {
        public long BondNumber => bondNumber;

        public GroupMember Member => member;

        public bool IsVoter => isVoter;

        /// <summary>The peer's last claim.</summary>
        public required HistoryClaim Claim { get; set; }

        public HistoryClaim? LastSentClaim { get; set; }

        public HistoryRelation Relation { get; set; }

        /// <summary>Whether <see cref="Admit"/> is still running for this bond, so that Raft does not know the bond yet.</summary>
        public bool IsBeingAdmitted { get; set; }

        public bool IsHidden { get; set; }
    }
}
