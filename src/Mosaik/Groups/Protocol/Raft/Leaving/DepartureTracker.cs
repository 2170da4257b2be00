using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Raft.Voting;

namespace Mosaik.Groups.Protocol.Raft.Leaving;

/// <summary>Tracks graceful departures: which members are leaving, and when this node may stop (docs/protocol/groups.md#leaving).</summary>
/// <remarks>
/// <para>A leaving member goes from phase None to Announced (it still votes) to Final (it may stop), and sends each phase on its bonds
/// (connections). Meanwhile the leader replaces it with a standby (a member that could become a voter), or shrinks the voter set.</para>
/// <para>Only the leader knows when the leaving member's vote is no longer needed, so normally the leader <i>releases</i> the member, which
/// makes it Final. <see cref="Evaluate"/> applies the release. It also lets this node stop without a release if the quorum is lost, or if its
/// vote is not needed and no leader responds. A Rust leader never sends a release.</para>
/// </remarks>
/// <param name="settings">The group's settings. <c>Member</c> is this node.</param>
/// <param name="step">Supplies the time of the current event loop iteration, and sends messages.</param>
/// <param name="bonds">The connections to other members, each with that member's departure phase.</param>
/// <param name="configs">The voter sets in the Raft log.</param>
/// <param name="knownMembers">Facts about members, such as whether they have a disk.</param>
internal sealed class DepartureTracker(RaftSettings settings, StepContext step, BondTable bonds, ConfigLog configs, KnownMembers knownMembers)
{
    private TimeSpan? _graceDeadline;
    private bool _isUrgent;
    private bool _requestsHold;
    private bool _wasLastOfQuorum;

    /// <summary>The policy for choosing voters. It takes leaving members into account.</summary>
    public VoterSelection Selection => field ??= new VoterSelection(settings, bonds, configs, knownMembers, this);

    /// <summary>Whether the shutdown timeout of a leaving member is about to expire.</summary>
    public bool IsUrgent => _isUrgent || bonds.Any(static bond => bond is { Departure: DeparturePhase.Announced, IsDepartureUrgent: true });

    /// <summary>The phase of this node's own departure.</summary>
    public DeparturePhase Phase { get; private set; }

    /// <summary>When the grace period expires, so that <see cref="Evaluate"/> must run even without an input.</summary>
    public TimeSpan Deadline =>
        Phase == DeparturePhase.Announced && _graceDeadline is { } graceDeadline && graceDeadline > step.Now ? graceDeadline : TimeSpan.MaxValue;

    /// <summary>Whether this node or a connected member is waiting to be released.</summary>
    public bool IsAnyAwaitingRelease =>
        Phase == DeparturePhase.Announced || bonds.Any(static bond => bond.Departure == DeparturePhase.Announced);

    /// <summary>The members that wait to be released, in the order of their announcements. This node comes last.</summary>
    public List<GroupMember> MembersAwaitingRelease
    {
        get
        {
            var leavingBonds = bonds.Where(static bond => bond.Departure == DeparturePhase.Announced);
            List<GroupMember> members = [.. leavingBonds.OrderBy(static bond => bond.DepartureAnnouncedAt).Select(static bond => bond.Member)];
            if (Phase == DeparturePhase.Announced)
                members.Add(settings.Member);
            return members;
        }
    }

    /// <summary>
    /// Whether leaving voters should stay longer to preserve the quorum (<see cref="RaftSettings.PreservesQuorumOnShutdown"/> or
    /// <see cref="IsHoldRequested"/>). This applies only while the voter set can accept writes (not <c>IsBelowMajority</c>), and at least
    /// one voter or standby is not leaving.
    /// </summary>
    public bool ShouldPreserveQuorum => (settings.PreservesQuorumOnShutdown || IsHoldRequested) && !configs.IsBelowMajority && IsAnyMemberStaying;

    /// <summary>Whether this node or a waiting member has offered to stay for as long as the quorum needs its vote.</summary>
    public bool IsHoldRequested => (_requestsHold && Phase == DeparturePhase.Announced)
        || bonds.Any(static bond => bond is { Departure: DeparturePhase.Announced, RequestsHold: true });

    /// <summary>Whether this node is leaving, and the members that stay have no quorum without its vote.</summary>
    public bool IsLastOfQuorum => Phase != DeparturePhase.None && configs.Current is { } voterSet && voterSet.Contains(settings.Member)
        && IsAnyMemberStaying && CountConnectedNonFinalVoters(voterSet) + (Phase == DeparturePhase.Final ? 1 : 0) == configs.QuorumSize;

    /// <summary>
    /// Whether this node stays for the quorum. The hold outlasts the return of a missing voter, because only the leader knows when that
    /// voter has caught up.
    /// </summary>
    public bool HoldsQuorum => _requestsHold && _wasLastOfQuorum && Phase == DeparturePhase.Announced && ShouldPreserveQuorum;

    private bool IsAnyMemberStaying => Phase == DeparturePhase.None || bonds.Any(static bond => bond.IsStayingVoterOrStandby);

    // Long enough for the leader to respond, and for announcements from members that are leaving at the same time to arrive.
    private TimeSpan GracePeriod => settings.HeartbeatInterval / 2;

    /// <summary>Returns the departure phase of this node or of a connected voter or standby. Returns null for any other member.</summary>
    public DeparturePhase? GetPhase(GroupMember member)
    {
        if (member == settings.Member)
            return Phase;
        return bonds.Find(member) is { IsVoterOrStandby: true } bond ? bond.Departure : null;
    }

    /// <summary>Whether a member is in the current voter set or in the last committed one.</summary>
    public bool HasVote(GroupMember member) => configs.Current?.Contains(member) == true || configs.Committed?.Contains(member) == true;

    public void Announce(bool offersHold)
    {
        // A set of one or two voters needs every vote, so no voter could return and end the hold.
        _requestsHold = offersHold && configs.Current is { } voterSet && settings.GetTargetSize(voterSet) > 2;
        AdvanceTo(DeparturePhase.Announced);
    }

    /// <summary>
    /// Announces that this node's shutdown timeout is about to expire, so that the leader no longer postpones a reduction of the voter set.
    /// </summary>
    public void MarkUrgent()
    {
        _isUrgent = true;
        foreach (var bond in bonds)
            SendPhase(bond);
    }

    public void MarkFinal() => AdvanceTo(DeparturePhase.Final);

    /// <summary>On the leader, releases a waiting member, which may be the leader itself.</summary>
    public void Release(GroupMember member)
    {
        if (bonds.Find(member) is not { } bond)
        {
            MarkFinal(); // the only waiting member without a bond is this node
            return;
        }

        bond.Departure = DeparturePhase.Final;
        step.Send(bond, RaftFrames.EncodeLeaving(LeavingStep.Released));
    }

    /// <summary>
    /// Sends this node's departure phase to a peer. On a new connection it is sent before any response, so that the leader does not try to
    /// make this node a voter.
    /// </summary>
    public void SendPhase(BondView bond)
    {
        if (Phase != DeparturePhase.None && bond.SupportsExtensions)
            step.Send(bond, RaftFrames.EncodeLeaving(Phase == DeparturePhase.Final ? LeavingStep.Final : LeavingStep.Announced, _isUrgent, _requestsHold));
    }

    /// <summary>Handles a Leaving message. Returns false if it is malformed.</summary>
    public bool TryReceive(BondView bond, ReadOnlySpan<byte> message)
    {
        // The bytes are the message kind, a LeavingStep and an optional byte: 1 for urgent, or 2 for a hold.
        if (!bond.SupportsExtensions || message.Length < 2 || message[1] > (byte)LeavingStep.Released)
            return false;
        bond.IsDepartureUrgent |= message.Length > 2 && message[2] == 1;
        bond.RequestsHold |= message.Length > 2 && message[2] == 2;
        switch ((LeavingStep)message[1])
        {
            case LeavingStep.Announced when bond.Departure == DeparturePhase.None:
                bond.Departure = DeparturePhase.Announced;
                bond.DepartureAnnouncedAt = step.Now;
                break;
            case LeavingStep.Final:
                bond.Departure = DeparturePhase.Final;
                break;
            case LeavingStep.Released when Phase == DeparturePhase.Announced:
                bond.HasSentRelease = true; // Evaluate decides whether the release is valid
                break;
        }

        return true;
    }

    /// <summary>Decides whether this node may stop, with or without a release. Called after each event loop iteration.</summary>
    /// <param name="leader">The current leader, which may be this node; null if there is none.</param>
    /// <param name="awaitsSuccessor">Whether a leadership transfer is in progress. The successor's election may need this node's vote.</param>
    public void Evaluate(GroupMember? leader, bool awaitsSuccessor)
    {
        if (Phase != DeparturePhase.Announced)
            return;
        _wasLastOfQuorum |= IsLastOfQuorum;
        var voterSet = configs.Current;
        var leaderBond = leader is { } leaderMember ? bonds.Find(leaderMember) : null;

        // Only the current leader's release is valid. A deposed leader does not know whether its successor relies on this node's vote.
        if (leaderBond is { HasSentRelease: true })
        {
            MarkFinal();
            return;
        }

        if (settings.IsMajorityMode && (voterSet is null || IsQuorumUnreachable(voterSet, leaderBond)))
        {
            if (voterSet is not null && MayRegainQuorum(voterSet) && IsHandoverWorthAwaiting(voterSet))
                _graceDeadline = null; // this node may be the one that is cut off
            else
                MarkFinal();
            return;
        }

        var isLocalVoteNeeded = voterSet is not null && IsLocalVoteNeeded(voterSet);
        var canLeaderRelease = leader is not null && leaderBond is not { SupportsExtensions: false };
        if (awaitsSuccessor || isLocalVoteNeeded)
            _graceDeadline = null; // stay for the election, and while the vote is needed
        else if (canLeaderRelease)
            MarkFinalAfterGracePeriod(); // give the leader time to send a release
        else
            MarkFinal(); // no release will arrive
    }

    private void AdvanceTo(DeparturePhase phase)
    {
        if (phase <= Phase)
            return;
        Phase = phase;
        foreach (var bond in bonds)
            SendPhase(bond);
    }

    private void MarkFinalAfterGracePeriod()
    {
        _graceDeadline ??= step.Now + GracePeriod;
        if (step.Now >= _graceDeadline)
            MarkFinal();
    }

    // A follower's own connections prove nothing while it has an active leader. That leader may reach a voter, such as this node's
    // replacement, that this node is not connected to yet. If the leader has no quorum either, this node soon times out on that leader.
    private bool IsQuorumUnreachable(VoterSet voterSet, BondView? leaderBond)
    {
        var followsActiveLeader = leaderBond is { Departure: not DeparturePhase.Final };
        return !followsActiveLeader && CountConnectedNonFinalVoters(voterSet) < configs.QuorumSize;
    }

    // A lost connection does not prove that a voter has stopped, so the voters that may reconnect count toward the quorum.
    private bool MayRegainQuorum(VoterSet voterSet) =>
        CountConnectedNonFinalVoters(voterSet) + voterSet.Members.Count(knownMembers.MayVoteAgain) >= configs.QuorumSize;

    // Whether a quorum, once regained, would replace this voter, or remove it so that the staying members keep a quorum. If all known
    // members are leaving, as when the whole cluster stops, nobody benefits from a delay.
    private bool IsHandoverWorthAwaiting(VoterSet voterSet) => HasVote(settings.Member)
        && (IsNeededByConnectedMember() || Selection.ExpectsReplacement(settings.Member)
            || (Selection.NeedsPermissionToStop(settings.Member) && voterSet.Members.Any(knownMembers.MayReturnAndStay)));

    private bool IsNeededByConnectedMember() => bonds.Any(this, static (self, bond) => self.CanReplaceThisNode(bond) || self.IsQuorumAtRiskFor(bond));

    private int CountConnectedNonFinalVoters(VoterSet voterSet) =>
        voterSet.Members.Count(member => GetPhase(member) is { } phase && phase < DeparturePhase.Final);

    private bool IsMembershipChanging(VoterSet voterSet) => voterSet != configs.Committed || voterSet.Count > settings.GetTargetSize(voterSet);

    // A voter is needed for a running membership change, for the quorum, or to commit a replacement or removal that is yet to come.
    private bool IsLocalVoteNeeded(VoterSet voterSet)
    {
        if (!HasVote(settings.Member))
            return false;
        if (bonds.IsIncomplete)
            return true; // this node was promoted a moment ago, and its replacement may be among the members that it is still dialing
        if (IsMembershipChanging(voterSet) || ShouldPreserveQuorum || IsNeededByConnectedMember())
            return true;
        return Selection.ExpectsReplacement(settings.Member) || Selection.FindVoterToDrop(voterSet) is not null;
    }

    // Whether a staying member could permanently lose its quorum if this node stopped without a release. That risk exists if voters have
    // no disk, because they restart without their state.
    private bool IsQuorumAtRiskFor(BondView bond) => Selection.NeedsPermissionToStop(settings.Member) && bond.IsStayingVoterOrStandby;

    private bool CanReplaceThisNode(BondView bond) => bond.IsStayingVoterOrStandby && !HasVote(bond.Member) && Selection.MayReplace(bond, settings.Member);
}
