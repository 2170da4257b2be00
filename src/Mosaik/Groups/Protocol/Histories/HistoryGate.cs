using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Groups.Protocol.Histories;

/// <summary>
/// Stands between the bonds and the <see cref="RaftCore"/> of a group with a quorum, and hides the members of other histories from Raft
/// (docs/protocol/histories.md). Their bonds stay open for claims, so that a fence or an operator's decision reaches everyone.
/// </summary>
/// <remarks>
/// The driver passes all bonds and Raft messages through the gate, calls <see cref="EndStep"/> after the core's flush, and sends
/// <see cref="TakeClaims"/> before the frames of that step. A peer therefore always knows which history a message comes from.
/// </remarks>
internal sealed class HistoryGate(RaftCore core, GroupMember self, ILogStore log, IRaftMachine machine, GroupHistory? stored)
{
    private readonly SortedList<PeerId, Peer> _peers = [];
    private readonly WriteDetector _writes = new(log, machine);

    private GroupHistory? _history = stored;
    private UniqueId? _candidate;
    private bool _hasWrites, _hasUnsentClaims;
    private long _servingSince;
    private (Term Term, GroupMember Leader)? _followed;

    // A leader without a claim that has proven to be of another history. Without ids, neither side can tell which one is older.
    private GroupMember? _provenRival;
    private bool _isKept;

    /// <summary>The description of the local log that is sent to peers. The instance changes only with its content.</summary>
    public HistoryClaim Claim { get; private set; } = HistoryClaim.Empty;

    /// <summary>The conflict that an operator has to resolve, or null.</summary>
    public HistoryConflict? Conflict { get; private set; }

    /// <summary>Once this is set, the driver must replace this member with an empty one.</summary>
    public HistoryYield? Yield { get; private set; }

    /// <summary>Whether this member leads a history without an id, and has to call <see cref="AssignId"/>.</summary>
    /// <remarks>
    /// An existing group waits until all its voters can store the id. Otherwise a later leader would not learn it, and would create
    /// another.
    /// </remarks>
    public bool NeedsId => _history is null && core.Role == RaftRole.Leader && core.Voters.Count > 0
        && (_candidate is not null || (core.Committed.Term == core.Term && core.Voters.All(HasClaim)));

    /// <summary>Whether the driver has to call <see cref="RecordTime"/>. Ordinary steps do not need the wall clock.</summary>
    public bool NeedsTime => (_hasWrites && _history is { AwaitsFirstWrite: true }) || (_servingSince == 0 && IsServing);

    private bool IsServing => core.Voters.Count > 0 && core.ReachesQuorum;

    private bool IsFenced => _history?.FencedBy is not null || (_provenRival is not null && !_isKept);

    /// <summary>Whether Raft may exchange messages on a bond.</summary>
    public bool IsOpen(PeerId peer, long bond) => Find(peer, bond) is { IsHidden: false };

    /// <summary>Registers a bond, with the claim of its handshake if the peer's release sends one. Returns whether Raft may learn of the bond.</summary>
    public bool Admit(long bond, GroupMember member, bool isVoter, HistoryClaim? claim, TimeSpan now, RaftEffects effects)
    {
        var peer = _peers[member.PeerId] = new Peer(bond, member, isVoter) { Claim = claim, IsNew = true };
        _hasUnsentClaims = true;
        Reevaluate(now, effects);
        peer.IsNew = false;
        return !peer.IsHidden;
    }

    public void BondDown(PeerId peer, TimeSpan now, RaftEffects effects)
    {
        _peers.Remove(peer);
        Reevaluate(now, effects);
    }

    /// <summary>Handles a claim, or passes any other message to Raft unless it comes from another history.</summary>
    public void Receive(PeerId from, long bond, ReadOnlyMemory<byte> message, TimeSpan now, RaftEffects effects)
    {
        if (Find(from, bond) is not { } peer)
            return;
        if (message.Span is [(byte)RaftMessageKind.History, .. var bytes] && peer.Claim is not null)
        {
            if (HistoryClaim.Decode(bytes) is { } claim)
                peer.Claim = claim;
            else
                Close(peer, CloseCode.ProtocolViolation, now, effects);
            Reevaluate(now, effects);
        }
        else if (!peer.IsHidden)
        {
            core.Receive(from, message, now, effects);
            if (effects.OtherHistoryOf is not null)
                OnSecondHistory(from, now, effects);
            else if (_history is null)
                Refresh(now, effects); // the first message of a leader decides which history this member joins
        }
    }

    /// <summary>Brings the claim up to date with the log.</summary>
    public void Refresh(TimeSpan now, RaftEffects effects)
    {
        if (TryUpdateClaim())
            Reevaluate(now, effects);
    }

    /// <summary>Updates the claim at the end of a step. A follower repeats its leader's serving time, which therefore survives a rolling update.</summary>
    public void EndStep(TimeSpan now, RaftEffects effects)
    {
        Refresh(now, effects);
        var leader = FindLeader();
        if (!IsServing)
            _servingSince = 0;
        else if (leader?.Claim is { ServingSince: > 0 and var since })
            _servingSince = since;
        if (_servingSince != Claim.ServingSince)
            Refresh(now, effects);
        if (!core.IsVoter && leader is not null)
            CheckLeader(leader.Member, now, effects);
    }

    /// <summary>Records the time of the first write and of the start of the present quorum.</summary>
    public void RecordTime(DateTimeOffset time, TimeSpan now, RaftEffects effects)
    {
        if (_hasWrites)
            _history = _history?.WithWrite(time);
        if (_servingSince == 0 && IsServing)
            _servingSince = GroupHistory.StampOf(time);
        Refresh(now, effects);
    }

    public void AssignId(RandomSource random, DateTimeOffset time, TimeSpan now, RaftEffects effects)
    {
        _history = _candidate is { } id ? GroupHistory.Bootstrapped(id, time) : GroupHistory.Assigned(UniqueId.Random(random), time);
        Reevaluate(now, effects);
    }

    /// <summary>Makes this member the only voter of a new history. Returns the reason as a clause if that is refused.</summary>
    public string? Recover(RandomSource random, DateTimeOffset time, TimeSpan now, RaftEffects effects)
    {
        if (IsFenced || Yield is not null)
            return "its history conflicts with another one, which must be resolved first";
        if (!core.IsVoter || core.Voters.Count == 0 || core.State != RaftState.Running || core.IsUnloaded)
            return "this node is a learner or has no usable copy of the data";
        if (core.ReachesQuorum)
            return "a quorum of its voters is reachable";
        _history = GroupHistory.Succeeding(_history, UniqueId.Random(random), RaftCore.RecoveryTermAfter(core.Term), time);
        Reevaluate(now, effects);
        core.Recover(now, effects);
        return null;
    }

    /// <summary>Makes the members of other histories yield to this one. Returns the reason as a clause if that is refused.</summary>
    public string? Keep(IReadOnlyCollection<UniqueId> rivals, RandomSource random, DateTimeOffset time, TimeSpan now, RaftEffects effects)
    {
        if (!Claim.IsEstablished || Yield is not null || core.IsUnloaded)
            return "this node has no copy of the data";

        // A disk that would have yielded to a discarded history must yield to this one instead.
        var inherited = _peers.Values.Select(static peer => peer.Claim?.History).OfType<GroupHistory>()
            .Where(history => rivals.Contains(history.Id)).SelectMany(static history => history.Superseded);
        var kept = (_history ?? GroupHistory.Assigned(UniqueId.Random(random), time)).Supersede(rivals);
        if (!rivals.All(kept.Superseded.Contains))
            return "a history cannot replace itself, or more than 64 others";
        (_history, _isKept) = (kept.Supersede(inherited), true);
        Reevaluate(now, effects);
        return null;
    }

    /// <summary>The frames for the peers that do not have the current claim, or null if all of them have it.</summary>
    public List<OutgoingFrame>? TakeClaims()
    {
        if (!_hasUnsentClaims)
            return null;
        _hasUnsentClaims = false;
        List<OutgoingFrame> frames = [];
        foreach (var peer in _peers.Values.Where(peer => peer.Claim is not null && !ReferenceEquals(peer.Sent, Claim)))
            frames.Add(new OutgoingFrame(peer.Bond, IsForAll: false, (peer.Sent = Claim).ToFrame(), FrameKind.Message));
        return frames;
    }

    /// <summary>Handles proof that a leader has another history, although no claim has shown that.</summary>
    private void OnSecondHistory(PeerId leader, TimeSpan now, RaftEffects effects)
    {
        effects.OtherHistoryOf = null;
        if (core.IsVoter)
            (_provenRival, _isKept) = (_peers[leader].Member, false);
        else
            (effects.Termination, Yield) = (null, YieldTo(_peers[leader]));
        Reevaluate(now, effects);
    }

    // A second leader of one term proves a second bootstrap, whose entries have the same terms and indices. The learner may never come online
    // under that leader, because its own log can be longer.
    private void CheckLeader(GroupMember leader, TimeSpan now, RaftEffects effects)
    {
        if (_followed?.Term == core.Term && _followed?.Leader != leader)
            OnSecondHistory(leader.PeerId, now, effects);
        else if (core.Online)
            _followed = (core.Term, leader);
    }

    private Peer? Find(PeerId id, long bond) => _peers.TryGetValue(id, out var peer) && peer.Bond == bond ? peer : null;

    // A leader that restarts without its log can reconnect before its term ends. It has the same peer id, but is another member.
    private Peer? FindLeader() => core.FollowedLeader is { } leader && _peers.TryGetValue(leader.PeerId, out var peer) && peer.Member == leader ? peer : null;

    private HistoryYield YieldTo(Peer winner) => new(winner.Member.PeerId, Claim.Id, _hasWrites, AwaitsData: winner.Claim?.HasWrites != false);

    private bool HasClaim(GroupMember voter) =>
        voter == self || (_peers.TryGetValue(voter.PeerId, out var peer) && peer.Member == voter && peer is { Claim: not null, IsHidden: false });

    private bool TryUpdateClaim()
    {
        // A member without entries belongs to a history only while it follows a leader.
        if (core.Leader is null && log.Last.Index.IsZero)
            (_history, _hasWrites) = (null, false);
        if (_history is null || !_hasWrites)
        {
            var leader = FindLeader() is { IsHidden: false, IsNew: false } peer
                && peer.Claim is { } claim && IsConnectable(HistoryRule.Compare(Claim, self, claim, peer.Member)) ? claim.History : null;

            // A member with committed entries needs proof that they belong to that history, which is a common voter.
            _history ??= Claim.IsEstablished ? null : leader;
            _hasWrites = _hasWrites || _writes.FindsWrite(core.Committed.Index, leaderReportsWrites: leader is not null);
        }

        var isBootstrapping = _history is null && core.Voters.Count == 0;
        if (_history is null && !Claim.IsEstablished)
            _candidate = isBootstrapping || core.Role == RaftRole.Leader ? IdOfBootstrapEntry() : null;
        var candidate = isBootstrapping ? _candidate : null;
        var hasQuorum = !_hasWrites && IsServing;
        if (ReferenceEquals(_history, Claim.History) && ReferenceEquals(core.Voters, Claim.Voters) && _servingSince == Claim.ServingSince
            && (candidate, _hasWrites, hasQuorum, log.Last.Term) == (Claim.Candidate, Claim.HasWrites, Claim.HasQuorum, Claim.LastTerm))
            return false;
        Claim = new HistoryClaim(_history, candidate, _hasWrites, hasQuorum, log.Last.Term, core.Voters) { ServingSince = _servingSince };
        return _hasUnsentClaims = true;
    }

    // Every leader that commits the same bootstrap entry derives the same id, and the incarnations in the entry make that id random.
    // The step that commits the entry may also compact it, so the hash of the previous step is kept then.
    private UniqueId? IdOfBootstrapEntry() => !log.Available.Start.IsZero ? _candidate
        : log.TryGet(LogIndex.One, out var entry) ? UniqueId.Hash(entry.Bytes.Span) : default(UniqueId?);

    private static bool IsConnectable(HistoryRelation relation) => relation is HistoryRelation.Compatible or HistoryRelation.Same;

    private void Reevaluate(TimeSpan now, RaftEffects effects)
    {
        TryUpdateClaim();
        do
        {
            foreach (var peer in _peers.Values)
                ApplyClaim(peer);
        }
        while (TryUpdateClaim());

        // The member must not acknowledge anything between the decision and the end of the step.
        Yield ??= _peers.Values.FirstOrDefault(MustYieldTo) is { } winner ? YieldTo(winner) : null;
        var isStopped = IsFenced || Yield is not null;
        core.SetFenced(isStopped, now, effects);
        foreach (var peer in _peers.Values)
            Connect(peer, !isStopped && IsConnectable(peer.Relation) && peer.Member != _provenRival, now, effects);

        var rival = _peers.Values.FirstOrDefault(static peer => peer is { IsVoter: true, Relation: HistoryRelation.Older or HistoryRelation.Younger });
        Conflict = Yield is null && (IsFenced || rival is not null)
            ? new HistoryConflict(_history?.FencedBy ?? rival?.Claim?.Id ?? GroupHistory.Unnamed, (rival?.Member ?? _provenRival)?.PeerId, IsFenced)
            : null;
    }

    private void ApplyClaim(Peer peer)
    {
        if (peer.Claim is not { } claim)
            return;
        peer.Relation = HistoryRule.Compare(Claim, self, claim, peer.Member);
        _hasWrites |= peer.Relation == HistoryRelation.Same && claim.HasWrites;
        if (claim.History is not { } history)
            return;
        if (peer.Relation == HistoryRelation.Same)
            _history = _history?.Merge(history) ?? history;
        else if (peer is { Relation: HistoryRelation.Younger, IsVoter: true })
            _history = _history?.Fence(history.Id);
    }

    // A learner cannot keep a history alive. Its claim therefore stops no voter, and it follows the voters that remain.
    private bool MustYieldTo(Peer peer) => peer.Relation == HistoryRelation.Superseded
        || (peer.IsVoter && peer.Relation == HistoryRelation.Unused)
        || (peer.IsVoter && !core.IsVoter && IsOrphanedLearner(peer));

    private bool IsOrphanedLearner(Peer voter) => !IsConnectable(voter.Relation) && voter.Claim is { History.FencedBy: null } claim
        && HistoryRule.Compare(claim, voter.Member, Claim, self) != HistoryRelation.Superseded
        && !_peers.Values.Any(static peer => peer is { IsVoter: true, Relation: HistoryRelation.Same });

    private void Connect(Peer peer, bool isAllowed, TimeSpan now, RaftEffects effects)
    {
        // Raft needs every message of a bond, so a hidden bond is reconnected instead of unhidden. A peer that sends no claims is
        // disconnected instead of hidden, because it would not notice the change otherwise.
        if (isAllowed ? peer.IsHidden : peer is { IsHidden: false, IsNew: false, Claim: null })
            Close(peer, CloseCode.Cancelled, now, effects);
        else if (!isAllowed)
            Hide(peer, now, effects);
    }

    private void Close(Peer peer, CloseCode code, TimeSpan now, RaftEffects effects)
    {
        Hide(peer, now, effects);
        effects.Closes.Add((peer.Bond, code));
    }

    private void Hide(Peer peer, TimeSpan now, RaftEffects effects)
    {
        peer.IsHidden = true;
        core.BondDown(peer.Member.PeerId, departed: false, now, effects);
    }

    private sealed class Peer(long bond, GroupMember member, bool isVoter)
    {
        public long Bond => bond;

        public GroupMember Member => member;

        public bool IsVoter => isVoter;

        /// <summary>The peer's last claim; null if its release sends none.</summary>
        public HistoryClaim? Claim { get; set; }

        public HistoryClaim? Sent { get; set; }

        public HistoryRelation Relation { get; set; }

        /// <summary>Whether the bond is being admitted, so that Raft does not know it yet.</summary>
        public bool IsNew { get; set; }

        public bool IsHidden { get; set; }
    }
}
