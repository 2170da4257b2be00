using Mosaik.Groups.Protocol.Raft.Leading;
using Mosaik.Groups.Protocol.Raft.Leaving;
using Mosaik.Groups.Protocol.Raft.Messages;

namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>
/// Decides who may campaign and who has won an election in Majority mode. As in standard Raft, a quorum is a majority of the latest voter
/// set in the log, including disconnected voters (docs/protocol/groups.md#quorums-and-votes).
/// </summary>
/// <remarks>
/// <para><c>configs.Current</c> is that voter set, and <c>configs.Last</c> is its log entry. A <i>standby</i> has the voter role but is not
/// in the set, so it can replace a failed voter.</para>
/// <para>A new group has no voter set until its first leader writes one (the <i>bootstrap</i>). Until that entry is committed, an election
/// needs a fixed number of votes (<see cref="BootstrapQuorum"/>). Unless the election must be unanimous, fewer than twice that many
/// voters may run, so that two separate bootstraps cannot both succeed.</para>
/// </remarks>
internal sealed class MajorityQuorumPolicy(
    RaftSettings settings, StepContext step, BondTable bonds, ConfigLog configs, IRaftMachine machine, DepartureTracker departure)
    : QuorumPolicy(machine)
{
    private static readonly TimeSpan ReportInterval = TimeSpan.FromSeconds(30);

    private readonly LostVoters _lostVoters = new(settings, step, configs);
    private readonly BootstrapQuorum _bootstrapRule = new(settings, configs);
    private bool _hasVoterRole = settings.IsVoter;
    private Term _termToExceed; // the highest term of another candidate that cannot win; this node's next campaign uses a higher term
    private TimeSpan _nextTooManyVotersReportAt;
    private TimeSpan _nextNoQuorumReportAt;

    public override bool IsVoter => _hasVoterRole;

    public override bool CountsTowardQuorum => _hasVoterRole; // a standby is eligible too, but is counted only once it is in the voter set

    public override bool IsCommittedVoter => configs.Committed?.Contains(settings.Member) == true;

    /// <summary>Whether the committed voter set has its target size, and all its voters are connected and still have their state.</summary>
    public override bool IsVoterSetComplete
    {
        get
        {
            if (configs.Committed is not { } voterSet || voterSet.Count != settings.GetTargetSize(voterSet))
                return false;
            foreach (var member in voterSet.Members)
            {
                if (!IsPresent(member))
                    return false;
            }

            return true;
        }
    }

    /// <summary>
    /// Whether this node's membership is stable: it is in the voter set, or is not needed there. False during a voter replacement, when the
    /// voter set has an extra member and a single further failure can cause a loss of quorum.
    /// </summary>
    public override bool IsSettled
    {
        get
        {
            if (_bootstrapRule.IsActive)
                return false;
            if (!_hasVoterRole || configs.Committed is not { } voterSet)
                return true;
            return IsVoterSetComplete || (IsCommittedVoter && voterSet.Count <= settings.GetTargetSize(voterSet));
        }
    }

    public override QuorumStatus QuorumStatus
    {
        get
        {
            if (configs.Current is not { } voterSet || _bootstrapRule.IsActive)
            {
                var allowBootstrap = settings.AllowBootstrap || configs.Current is not null;
                return new QuorumStatus(VoterCount: 0, _bootstrapRule.BootstrapQuorumSize, RunningVoterCount, LostStateCount: 0, allowBootstrap);
            }

            var presentCount = 0;
            var restartedWithoutStateCount = 0;
            foreach (var member in voterSet.Members)
            {
                if (IsPresent(member))
                    presentCount++;
                else if (HasRestartedWithoutState(member))
                    restartedWithoutStateCount++;
            }

            // A voter set that has shrunk below a majority of its target size can elect a leader, but needs standbys to accept writes.
            var targetSize = settings.GetTargetSize(voterSet);
            if (configs.Last is { } lastConfig && lastConfig.IsBelowMajority() && presentCount >= voterSet.QuorumSize)
                return new QuorumStatus(targetSize, lastConfig.GetWriteQuorumSize(), presentCount, LostStateCount: 0) { AwaitsStandbys = true };
            return new QuorumStatus(voterSet.Count, configs.QuorumSize, presentCount, restartedWithoutStateCount);
        }
    }

    public BootstrapQuorum BootstrapRule => _bootstrapRule;

    public DepartureTracker Departure => departure;

    /// <summary>A node that has recently heard from its leader ignores vote requests.</summary>
    public override bool HasLeaderStickiness => true;

    /// <summary>A member that prefers not to lead still leads if no other can, because it may have the only copy of a committed entry.</summary>
    protected override bool LeadsAsLastResort => true;

    private int RunningVoterCount => ConnectedVoterCount + (_hasVoterRole ? 1 : 0);

    private int ConnectedVoterCount => bonds.CountWhere(static bond => bond.IsVoterOrStandby);

    public override void BecomeVoter() => _hasVoterRole = true;

    public override Term GetNextTerm(Term current) => _termToExceed > current ? _termToExceed.Next : current.Next;

    /// <summary>A node with a voter set may always campaign. A node with an empty log may campaign only if it may bootstrap.</summary>
    public override bool MayRequestVotes(LogCursor last)
    {
        if (!last.Index.IsZero)
            return configs.Current is not null;

        // If the group may already exist elsewhere, the permit forbids this node to campaign (Wait), or even to vote (Refuse).
        if (_bootstrapRule.Permit is BootstrapPermit.Wait or BootstrapPermit.Refuse)
            return false;
        var voters = ConnectedVoterCount + 1;
        if (voters > _bootstrapRule.MaxBootstrapVoters)
            ReportTooManyVoters(voters, _bootstrapRule.MaxBootstrapVoters);
        return settings.AllowBootstrap
            && voters >= _bootstrapRule.BootstrapQuorumSize && voters <= _bootstrapRule.MaxBootstrapVoters
            && !HasVoterWithLog();
    }

    public override bool ShouldWithholdVote(LogCursor last) =>
        last.Index.IsZero && (!settings.AllowBootstrap || _bootstrapRule.Permit == BootstrapPermit.Refuse);

    public override void SetBootstrapPermit(BootstrapPermit permit) => _bootstrapRule.Permit = permit;

    public override bool IsOutsider(GroupMember member) => configs.Current is { } voterSet && !voterSet.Contains(member);

    public override void SetTermToExceed(Term requestedTerm)
    {
        if (requestedTerm > _termToExceed)
            _termToExceed = requestedTerm;
    }

    /// <summary>Always grants the vote, because the caller has already made Raft's standard checks of the candidate.</summary>
    public override Vote DecideVote(bool areLogsEqual, bool isRecentlyJoined) => Vote.Granted;

    public override bool IsElected(Election election)
    {
        if (_bootstrapRule.IsActive && election.Supporters.Count < _bootstrapRule.BootstrapQuorumSize)
            return false;
        if (configs.Current is { } voterSet)
            return voterSet.Members.Count(election.HasGranted) >= configs.QuorumSize;

        // There is no voter set yet, so the winner would bootstrap the group with voters chosen from its supporters.
        if (_bootstrapRule.Permit is BootstrapPermit.Wait or BootstrapPermit.Refuse)
            return false;
        return !_bootstrapRule.NeedsEveryVote || HasEveryVote(election);
    }

    /// <inheritdoc/>
    /// <remarks>
    /// A new leader first appends the bootstrap entry or a no-op, because Raft commits older entries only together with an entry of the
    /// current term.
    /// </remarks>
    public override ProgressTracker CreateProgressTracker(Election election, LogCursor last)
    {
        var firstEntry = configs.Current is null
            ? new ConfigEntry(ConfigChangeKind.Bootstrap, default, departure.Selection.ChooseInitialVoters(election.Supporters)).Encode()
            : ConfigEntry.NoOp;
        return new MajorityProgressTracker(settings, step, bonds, configs, this, _lostVoters, firstEntry);
    }

    public override void ReportMissingQuorum()
    {
        if (configs.Current is null && !settings.AllowBootstrap && step.Now >= _nextNoQuorumReportAt)
        {
            _nextNoQuorumReportAt = step.Now + ReportInterval;
            step.RaiseEvent(new RaftEvent.WaitsForData());
        }

        if (configs.Last is not { } lastConfig || step.Now < _nextNoQuorumReportAt)
            return;
        var presentCount = lastConfig.VoterSet.Members.Count(IsPresent);
        var quorumSize = lastConfig.GetWriteQuorumSize();
        if (presentCount >= quorumSize)
            return;
        _nextNoQuorumReportAt = step.Now + ReportInterval;
        step.RaiseEvent(new RaftEvent.NoQuorum(presentCount, quorumSize));
    }

    public override void OnBondUp(BondView bond) => _lostVoters.Remove(bond.Member);

    public override void OnBondDown(GroupMember member, bool hasDeparted) => _lostVoters.RecordDisconnect(member, hasDeparted);

    private bool IsPresent(GroupMember member) => member == settings.Member ? _hasVoterRole : bonds.HasVoter(member);

    // A node that has lost its state keeps its peer id, but returns as a different GroupMember (a new incarnation).
    private bool HasRestartedWithoutState(GroupMember member) => member.PeerId == settings.LocalId
        ? settings.Member != member
        : bonds.Find(member.PeerId) is { } bond && bond.Member != member;

    private bool HasEveryVote(Election election) => !bonds.Any(bond => bond.IsVoterOrStandby && !election.HasGranted(bond.Member));

    // Do not try to bootstrap if a connected voter has a log, because that voter will deny its vote. Campaigning would only raise this
    // node's term, and a leader steps down when it sees a higher term. This node could then depose one leader after another.
    private bool HasVoterWithLog() => bonds.Any(static bond => bond is { IsVoterOrStandby: true, HasLog: true });

    private void ReportTooManyVoters(int count, int limit)
    {
        if (step.Now < _nextTooManyVotersReportAt)
            return;
        _nextTooManyVotersReportAt = step.Now + ReportInterval;
        step.RaiseEvent(new RaftEvent.TooManyVoters(count, limit));
    }
}
