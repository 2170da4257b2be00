using Mosaik.Groups.Protocol.Raft.Leading;
using Mosaik.Groups.Protocol.Raft.Leaving;
using Mosaik.Groups.Protocol.Raft.Messages;

namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>
/// The quorum rules of Majority mode: a quorum is a majority of the latest voter set in the log, including disconnected voters
/// (docs/protocol/groups.md#quorums-and-votes).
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

    public override bool IsCommittedVoter => configs.Committed?.Contains(settings.Member) == true;

    /// <inheritdoc/>
    /// <remarks>The check uses the last committed voter set. A voter that has restarted without its state does not count as present.</remarks>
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
    /// <remarks>
    /// A replacement in progress is not settled: the voter set then has an extra member, so a single further failure can cause a loss of
    /// quorum.
    /// </remarks>
    public override bool IsSettled => !_rule.IsActive
        && (!_isVoter || configs.Committed is not { } voterSet || IsComplete || (IsCommittedVoter && voterSet.Count <= settings.TargetSizeOf(voterSet)));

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
    /// <remarks>
    /// A new leader first appends the bootstrap entry or a no-op, because Raft commits older entries only together with an entry of the
    /// current term.
    /// </remarks>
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

    // Do not try to bootstrap if a connected voter has a log, because that voter will deny its vote. Campaigning would only raise this
    // node's term, and a leader steps down when it sees a higher term. This node could then depose one leader after another.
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
