using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Raft.Voting;

namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>
/// Computes the leader's quorums in Majority mode, from the responses received in the current term. Members outside the voter set are
/// tracked too, so that their progress counts as soon as they become voters.
/// </summary>
internal sealed class MajorityProgressTracker : ProgressTracker
{
    private const int MaxStackValues = 64;

    private readonly RaftSettings _settings;
    private readonly ConfigLog _configs;
    private readonly MajorityQuorumPolicy _quorum;
    private readonly StepContext _step;
    private readonly BondTable _bonds;
    private readonly VoterProgress _progress;
    private readonly VoterReplacement _replacement;
    private readonly VoteHandover _handover;
    private TimeSpan? _minoritySince;

    public MajorityProgressTracker(
        RaftSettings settings, StepContext step, BondTable bonds, ConfigLog configs, MajorityQuorumPolicy quorumPolicy, LostVoters absences,
        ReadOnlyMemory<byte> firstEntry)
    {
        (_settings, _step, _bonds, _configs, _quorum) = (settings, step, bonds, configs, quorumPolicy);
        _progress = new VoterProgress(step.Now);
        _handover = new VoteHandover(settings, step, bonds, configs, quorumPolicy.Departure, _progress);
        _replacement = new VoterReplacement(settings, step, bonds, configs, absences, _progress, quorumPolicy.Departure, _handover);
        FirstEntry = firstEntry;
    }

    public override int Count => _configs.Current?.Count ?? 0;

    public override bool IncludesLeader => _configs.Current?.Contains(_settings.Member) == true;

    public override int TrackedCount => _progress.Count;

    public override ReadOnlyMemory<byte>? FirstEntry { get; }

    public override bool ConfirmsReads => true;

    public override bool AcceptsCommands => !_quorum.Rule.IsActive;

    public override bool IsComplete => _quorum.IsComplete;

    public override ulong ConfirmedRound => ReachedByQuorum(ulong.MaxValue, static (self, member) => self._progress.RoundOf(member));

    /// <inheritdoc/>
    /// <remarks>
    /// The deadline is one election timeout after the last contact with a quorum. Initially, it is measured from the election.
    /// </remarks>
    public override TimeSpan Deadline
    {
        get
        {
            var quorum = ReachedByQuorum(TimeSpan.MaxValue, static (self, member) => self._progress.HeardAt(member) ?? self._progress.ElectedAt);
            return quorum == TimeSpan.MaxValue ? quorum : quorum + _settings.ElectionTimeout;
        }
    }

    public override ulong QuorumIndex(ulong own) => ReachedByQuorum(own, static (self, member) => self._progress.IndexOf(member));

    public override ulong? MatchIndexOf(BondView bond) => _configs.Current?.Contains(bond.Member) == true ? _progress.IndexOf(bond.Member) : null;

    public override void OnResponse(BondView bond, Vote vote, ulong index, ulong round)
    {
        _progress.RecordContact(bond.Member, _step.Now, round);
        if (vote == Vote.Granted && bond.IsVoter)
            _progress.Acknowledge(bond.Member, index);
    }

    public override void OnActivity(BondView bond) => _progress.RecordContact(bond.Member, _step.Now, round: 0);

    public override void OnPulse(BondView bond, TimeSpan at) => _progress.ExtendContact(bond.Member, at);

    public override void OnBondDown(BondView bond)
    {
        if (_configs.Current?.Contains(bond.Member) != true)
            _progress.Remove(bond.Member);
    }

    public override void OnHeartbeat(ulong committed)
    {
        _replacement.OnHeartbeat(committed);
        _quorum.ReportSurplus();

        // Warn only if the voter set stays below a majority of its target size. That state is normal for a short time while a cluster shuts
        // down.
        _minoritySince = _configs.IsMinority ? _minoritySince ?? _step.Now : null;
        if (_step.Now - _minoritySince >= _settings.FallbackElectionTimeout)
            _quorum.ReportMissingQuorum();
    }

    public override bool CanBeSuccessor(BondView bond) => base.CanBeSuccessor(bond) && bond.IsVoter && MatchIndexOf(bond) is not null;

    public override bool TryRecordLeavingVoters(ulong committed) => _handover.TryRecordRequest(committed);

    public override bool MayRelease(GroupMember member, bool isConfigCommitted) => _handover.MayRelease(member, isConfigCommitted);

    public override ConfigEntry? NextChange(ulong committed) => _replacement.Next(committed);

    public override VoterRemoval? Removed(GroupMember member) => _replacement.Removed(member);

    /// <summary>The highest value that a quorum of the voter set has reached. All of the leader's quorums are computed here.</summary>
    /// <param name="own">The leader's value, which counts only if the leader is in the set.</param>
    /// <param name="valueOf">Returns the value of another member.</param>
    private T ReachedByQuorum<T>(T own, Func<MajorityProgressTracker, GroupMember, T> valueOf)
        where T : unmanaged, IComparable<T>
    {
        var reached = _configs.Current is { } voterSet ? Reached(voterSet, _configs.Quorum, own, valueOf) : default;
        if (!_quorum.Rule.IsActive)
            return reached;
        var bootstrapValue = ReachedByBootstrapQuorum(own, valueOf);
        return bootstrapValue.CompareTo(reached) < 0 ? bootstrapValue : reached;
    }

    /// <summary>
    /// The highest value that the larger quorum required during bootstrap has reached. All members with the voter role count, even outside
    /// the voter set.
    /// </summary>
    private T ReachedByBootstrapQuorum<T>(T own, Func<MajorityProgressTracker, GroupMember, T> valueOf)
        where T : unmanaged, IComparable<T>
    {
        List<T> values = [own];
        foreach (var bond in _bonds)
        {
            if (bond.IsVoter)
                values.Add(valueOf(this, bond.Member));
        }

        // If too few voters are connected, pad the list with the value of a member that has never responded.
        while (values.Count < _quorum.Rule.BootstrapQuorumSize)
            values.Add(valueOf(this, default));
        values.Sort();
        return values[^_quorum.Rule.BootstrapQuorumSize];
    }

    /// <summary>The highest value that at least <paramref name="members"/> voters have reached.</summary>
    private T Reached<T>(VoterSet voterSet, int members, T own, Func<MajorityProgressTracker, GroupMember, T> valueOf)
        where T : unmanaged, IComparable<T>
    {
        var values = voterSet.Count <= MaxStackValues ? stackalloc T[voterSet.Count] : new T[voterSet.Count];
        for (var i = 0; i < values.Length; i++)
        {
            var member = voterSet.Members[i];
            values[i] = member == _settings.Member ? own : valueOf(this, member);
        }

        values.Sort();
        return values[^members];
    }
}
