using Mosaik.Groups.Protocol.Raft.Leading;
using Mosaik.Groups.Protocol.Raft.Leaving;
using Mosaik.Groups.Protocol.Raft.Messages;

namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>
/// Majority: the quorum is a majority of the last voter set in the log, connected or not (docs/protocol/groups.md#quorums-and-votes).
/// </summary>
internal sealed class MajorityQuorumPolicy(
    RaftSettings settings, StepContext step, BondTable bonds, ConfigLog configs, IRaftMachine machine, Departure departure)
    : QuorumPolicy(machine)
{
    private static readonly TimeSpan ReportInterval = TimeSpan.FromSeconds(30);

    private readonly LostVoters _absences = new(settings, step, configs);
    private readonly BootstrapQuorum _rule = new(settings, configs);
    private bool _isVoter = settings.IsVoter;
    private Term _termToExceed;
    private TimeSpan _nextTooManyVoters;
    private TimeSpan _nextNoQuorum;

    public override bool IsVoter => _isVoter;

    public override bool IsCounted => _isVoter;

    public override bool IsEffective => configs.Committed?.Contains(settings.Member) == true;

    /// <inheritdoc/>
    /// <remarks>The last committed voter set has its target size, and each member is this node or is bonded with that incarnation.</remarks>
    public override bool IsComplete
    {
        get
        {
            if (configs.Committed is not { } voterSet || voterSet.Count != settings.TargetSizeOf(voterSet))
                return false;
            foreach (var member in voterSet.Members)
            {
                if (!IsPresent(member))
                    return false;
            }

            return true;
        }
    }

    /// <inheritdoc/>
    /// <remarks>During a replacement the voter set has an extra member, so one more failure can cost it the quorum.</remarks>
    public override bool IsSettled => !_rule.IsActive
        && (!_isVoter || configs.Committed is not { } voterSet || IsComplete || (IsEffective && voterSet.Count <= settings.TargetSizeOf(voterSet)));

    public override QuorumStatus QuorumStatus
    {
        get
        {
            if (configs.Current is not { } voterSet || _rule.IsActive)
                return new QuorumStatus(0, _rule.BootstrapQuorumSize, BondedVoters + (_isVoter ? 1 : 0), 0, settings.AllowBootstrap || configs.Current is not null);
            var (present, withoutState) = (0, 0);
            foreach (var member in voterSet.Members)
            {
                if (IsPresent(member))
                    present++;
                else if ((member.PeerId == settings.Self ? settings.Member : bonds.Find(member.PeerId)?.Member ?? member) != member)
                    withoutState++;
            }

            return configs.Last is { } last && last.IsMinority() && present >= voterSet.Quorum
                ? new QuorumStatus(settings.TargetSizeOf(voterSet), last.WriteQuorum(), present, 0) { AwaitsStandbys = true }
                : new QuorumStatus(voterSet.Count, configs.Quorum, present, withoutState);
        }
    }

    /// <summary>The rule for the additional quorum that applies during the bootstrap.</summary>
    public BootstrapQuorum Rule => _rule;

    /// <summary>The graceful departures of this node and its peers.</summary>
    public Departure Departure => departure;

    public override bool HasLeaderStickiness => true;

    protected override bool LeadsAsLastResort => true;

    private int BondedVoters
    {
        get
        {
            var count = 0;
            foreach (var bond in bonds)
                count += bond.IsVoter ? 1 : 0;
            return count;
        }
    }

    public override void BecomeVoter() => _isVoter = true;

    public override Term NextTerm(Term current) => _termToExceed > current ? _termToExceed.Next : current.Next;

    /// <inheritdoc/>
    /// <remarks>A node with an empty log may campaign only as <see cref="BootstrapQuorum"/> allows. Any node with a voter set may campaign.</remarks>
    public override bool MayRequestVotes(LogCursor last)
    {
        if (!last.Index.IsZero)
            return configs.Current is not null;
        if (_rule.Permit is BootstrapPermit.Wait or BootstrapPermit.Refuse)
            return false;
        var voters = BondedVoters + 1;
        if (voters > _rule.MaxBootstrapVoters)
            ReportTooManyVoters(voters, _rule.MaxBootstrapVoters);
        return settings.AllowBootstrap && voters >= _rule.BootstrapQuorumSize && voters <= _rule.MaxBootstrapVoters && !HasVoterWithLog();
    }

    public override bool WithholdsVote(LogCursor last) => last.Index.IsZero && (!settings.AllowBootstrap || _rule.Permit == BootstrapPermit.Refuse);

    public override void Permit(BootstrapPermit permit) => _rule.Permit = permit;

    public override bool IsOutsider(GroupMember member) => configs.Current is { } voterSet && !voterSet.Contains(member);

    public override void Preempt(Term requestedTerm)
    {
        if (requestedTerm > _termToExceed)
            _termToExceed = requestedTerm;
    }

    public override Vote DecideVote(bool isEqual, bool isRecentlyJoined) => Vote.Granted;

    public override bool IsElected(Election election)
    {
        if (_rule.IsActive && election.Granted.Count < _rule.BootstrapQuorumSize)
            return false;
        if (configs.Current is { } voterSet)
            return voterSet.Members.Count(election.IsGranted) >= configs.Quorum;
        if (_rule.Permit is BootstrapPermit.Wait or BootstrapPermit.Refuse || (_rule.NeedsEveryVote && !HasEveryVote(election)))
            return false;
        return election.Granted.Count >= settings.Voters;
    }

    /// <inheritdoc/>
    /// <remarks>The leader first appends the bootstrap entry or a no-op, because only entries of its own term are committed by counting.</remarks>
    public override ProgressTracker Elect(Election election, LogCursor last)
    {
        var firstEntry = configs.Current is null
            ? new ConfigEntry(ConfigChangeKind.Bootstrap, default, departure.Selection.ChooseFirst(election.Granted)).Encode()
            : ConfigEntry.NoOp;
        return new MajorityProgressTracker(settings, step, bonds, configs, this, _absences, firstEntry);
    }

    public override void ReportMissingQuorum()
    {
        if (configs.Current is null && !settings.AllowBootstrap && step.Now >= _nextNoQuorum)
        {
            _nextNoQuorum = step.Now + ReportInterval;
            step.Raise(new RaftEvent.WaitsForData());
        }

        if (configs.Last is not { } last || step.Now < _nextNoQuorum)
            return;
        var (present, needed) = (last.VoterSet.Members.Count(IsPresent), last.WriteQuorum());
        if (present >= needed)
            return;
        _nextNoQuorum = step.Now + ReportInterval;
        step.Raise(new RaftEvent.NoQuorum(present, needed));
    }

    /// <summary>Raises an event if more voters are running than are allowed after the bootstrap.</summary>
    public void ReportSurplus()
    {
        var voters = BondedVoters + (_isVoter ? 1 : 0);
        var limit = _rule.MaxVotersAfterBootstrap;
        if (voters > limit)
            ReportTooManyVoters(voters, limit);
    }

    public override void OnBondUp(BondView bond)
    {
        _rule.OnBondUp(bond);
        _absences.Remove(bond.Member);
    }

    public override void OnBondDown(GroupMember member, bool departed) => _absences.Record(member, departed);

    private bool IsPresent(GroupMember member) => member == settings.Member ? _isVoter : bonds.HasVoter(member);

    private bool HasEveryVote(Election election)
    {
        foreach (var bond in bonds)
        {
            if (bond.IsVoter && !election.IsGranted(bond.Member))
                return false;
        }

        return true;
    }

    // A voter with a log denies every bootstrap. Campaigning anyway would only raise the term, and a leader that sees the higher term in a response
    // steps down. One persistent candidate could then keep deposing every leader.
    private bool HasVoterWithLog()
    {
        foreach (var bond in bonds)
        {
            if (bond is { IsVoter: true, HasLog: true })
                return true;
        }

        return false;
    }

    private void ReportTooManyVoters(int seen, int limit)
    {
        if (step.Now < _nextTooManyVoters)
            return;
        _nextTooManyVoters = step.Now + ReportInterval;
        step.Raise(new RaftEvent.TooManyVoters(seen, limit));
    }
}
