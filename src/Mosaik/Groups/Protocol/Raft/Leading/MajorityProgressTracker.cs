using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Raft.Voting;

namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>
/// Majority: computes quorums over the current voter set from the responses of this term. Members outside the set are tracked too, so that they
/// count as soon as they are added.
/// </summary>
internal sealed class MajorityProgressTracker : ProgressTracker
{
    private const int OnStack = 64;

    private readonly RaftSettings _settings;
    private readonly ConfigLog _rosters;
    private readonly MajorityQuorumPolicy _quorum;
    private readonly StepContext _step;
    private readonly BondTable _bonds;
    private readonly VoterProgress _progress;
    private readonly VoterReplacement _replacement;
    private readonly VoteHandover _handover;
    private TimeSpan? _minoritySince;

    public MajorityProgressTracker(
        RaftSettings settings, StepContext step, BondTable bonds, ConfigLog configs, MajorityQuorumPolicy quorumPolicy, LostVoters absences,
        ReadOnlyMemory<byte> opening)
    {
        (_settings, _step, _bonds, _rosters, _quorum) = (settings, step, bonds, configs, quorumPolicy);
        _progress = new VoterProgress(step.Now);
        _handover = new VoteHandover(settings, step, bonds, configs, quorumPolicy.Departure, _progress);
        _replacement = new VoterReplacement(settings, step, bonds, configs, absences, _progress, quorumPolicy.Departure, _handover);
        Opening = opening;
    }

    public override int Count => _rosters.Current?.Count ?? 0;

    public override bool HasLeader => _rosters.Current?.Contains(_settings.Member) == true;

    public override int TrackedCount => _progress.Count;

    public override ReadOnlyMemory<byte>? Opening { get; }

    public override bool ConfirmsReads => true;

    public override bool TakesCommands => !_quorum.Rule.IsInForce;

    public override bool IsComplete => _quorum.IsComplete;

    public override ulong ConfirmedRound => OfQuorum(ulong.MaxValue, static (self, member) => self._progress.RoundOf(member));

    /// <inheritdoc/>
    /// <remarks>This is one election timeout after the leader last had a quorum. Initially, the votes count as responses.</remarks>
    public override TimeSpan Deadline
    {
        get
        {
            var quorum = OfQuorum(TimeSpan.MaxValue, static (self, member) => self._progress.HeardAt(member) ?? self._progress.BeganAt);
            return quorum == TimeSpan.MaxValue ? quorum : quorum + _settings.ElectionTimeout;
        }
    }

    public override ulong QuorumIndex(ulong own) => OfQuorum(own, static (self, member) => self._progress.IndexOf(member));

    public override ulong? AcknowledgedBy(BondView bond) => _rosters.Current?.Contains(bond.Member) == true ? _progress.IndexOf(bond.Member) : null;

    public override void OnAnswer(BondView bond, Vote vote, ulong index, ulong round)
    {
        _progress.Heard(bond.Member, _step.Now, round);
        if (vote == Vote.Granted && bond.IsVoter)
            _progress.Acknowledge(bond.Member, index);
    }

    public override void OnSignOfLife(BondView bond) => _progress.Heard(bond.Member, _step.Now, round: 0);

    public override void OnPulse(BondView bond, TimeSpan at) => _progress.Cover(bond.Member, at);

    public override void OnBondDown(BondView bond)
    {
        if (_rosters.Current?.Contains(bond.Member) != true)
            _progress.Forget(bond.Member);
    }

    public override void OnHeartbeat(ulong committed)
    {
        _replacement.OnHeartbeat(committed);
        _quorum.ReportSurplus();

        // The voter set briefly becomes a minority while a cluster shuts down, which does not need a warning.
        _minoritySince = _rosters.IsMinority ? _minoritySince ?? _step.Now : null;
        if (_step.Now - _minoritySince >= _settings.FallbackElectionTimeout)
            _quorum.ReportMissingQuorum();
    }

    public override bool MaySucceed(BondView bond) => base.MaySucceed(bond) && bond.IsVoter && AcknowledgedBy(bond) is not null;

    public override bool TryNoteLeavingVoters(ulong committed) => _handover.TryNoteRequest(committed);

    public override bool MayRelease(GroupMember member, bool isConfigCommitted) => _handover.MayRelease(member, isConfigCommitted);

    public override ConfigEntry? NextChange(ulong committed) => _replacement.Next(committed);

    public override VoterRemoval? Removed(GroupMember member) => _replacement.Removed(member);

    /// <summary>The highest value that a quorum of the voter set has reached. All of the leader's quorums are computed here.</summary>
    /// <param name="own">The leader's value, which counts only if the leader is in the set.</param>
    /// <param name="valueOf">Returns the value of another member.</param>
    private T OfQuorum<T>(T own, Func<MajorityProgressTracker, GroupMember, T> valueOf)
        where T : unmanaged, IComparable<T>
    {
        var reached = _rosters.Current is { } roster ? Reached(roster, _rosters.Quorum, own, valueOf) : default;
        if (!_quorum.Rule.IsInForce)
            return reached;
        var founded = ReachedByFounders(own, valueOf);
        return founded.CompareTo(reached) < 0 ? founded : reached;
    }

    /// <summary>The highest value that a bootstrap quorum of voters has reached, inside or outside the voter set.</summary>
    private T ReachedByFounders<T>(T own, Func<MajorityProgressTracker, GroupMember, T> valueOf)
        where T : unmanaged, IComparable<T>
    {
        List<T> values = [own];
        foreach (var bond in _bonds)
        {
            if (bond.IsVoter)
                values.Add(valueOf(this, bond.Member));
        }

        // A missing voter has the value of a member that never responded.
        while (values.Count < _quorum.Rule.BootstrapQuorumSize)
            values.Add(valueOf(this, default));
        values.Sort();
        return values[^_quorum.Rule.BootstrapQuorumSize];
    }

    /// <summary>The highest value that the given number of voters has reached.</summary>
    private T Reached<T>(VoterSet roster, int members, T own, Func<MajorityProgressTracker, GroupMember, T> valueOf)
        where T : unmanaged, IComparable<T>
    {
        var values = roster.Count <= OnStack ? stackalloc T[roster.Count] : new T[roster.Count];
        for (var i = 0; i < values.Length; i++)
        {
            var member = roster.Members[i];
            values[i] = member == _settings.Member ? own : valueOf(this, member);
        }

        values.Sort();
        return values[^members];
    }
}
