using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Raft.Voting;

namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>
/// Computes the leader's quorums in Majority mode (standard Raft), from the responses received in the current term. Standbys (members that
/// can become voters) are tracked too, so that their progress counts once they are voters.
/// <para>Each quorum is computed alike: take one value per voter, and pick the highest that a quorum has reached. For example, match
/// indices 9, 7 and 4 give the commit index 7. With Booleans, the result is true if it is true for a quorum.</para>
/// <para>A round is a numbered heartbeat that confirms the leadership before a read (ReadIndex). For rounds and contact times, the leader's
/// own value is MaxValue, because the leader is always up to date.</para>
/// <para>Until a new group's first entry is committed, <c>BootstrapRule</c> is active. It requires an additional, larger quorum, so that
/// two sets of nodes cannot both bootstrap the group.</para>
/// </summary>
internal sealed class MajorityProgressTracker : ProgressTracker
{
    private const int MaxStackValues = 64;

    private readonly RaftSettings _settings;
    private readonly ConfigLog _configs;
    private readonly MajorityQuorumPolicy _quorumPolicy;
    private readonly StepContext _step;
    private readonly BondTable _bonds;
    private readonly VoterProgress _progress;
    private readonly VoterReplacement _voterReplacement; // chooses the membership changes
    private readonly VoteHandover _leavingVoterHandover; // decides when a leaving voter is released (allowed to stop)
    private TimeSpan? _belowMajoritySince;

    public MajorityProgressTracker(
        RaftSettings settings, StepContext step, BondTable bonds, ConfigLog configs, MajorityQuorumPolicy quorumPolicy, LostVoters lostVoters,
        ReadOnlyMemory<byte> firstEntry)
    {
        (_settings, _step, _bonds, _configs, _quorumPolicy) = (settings, step, bonds, configs, quorumPolicy);
        _progress = new VoterProgress(step.Now);
        _leavingVoterHandover = new VoteHandover(settings, step, bonds, configs, quorumPolicy.Departure, _progress);
        _voterReplacement = new VoterReplacement(settings, step, bonds, configs, lostVoters, _progress, quorumPolicy.Departure, _leavingVoterHandover);
        FirstEntry = firstEntry;
    }

    public override int Count => _configs.Current?.Count ?? 0;

    public override bool IncludesLeader => _configs.Current?.Contains(_settings.Member) == true;

    public override int TrackedCount => _progress.Count;

    /// <summary>The entry that the leader appends first in its term.</summary>
    public override ReadOnlyMemory<byte>? FirstEntry { get; }

    public override bool UsesReadIndex => true;

    public override bool AcceptsCommands => !_quorumPolicy.BootstrapRule.IsActive;

    public override bool AreAllVotersPresent => _quorumPolicy.IsVoterSetComplete;

    public override ulong ConfirmedRound => GetQuorumValue(ulong.MaxValue, static (self, member) => self._progress.GetRound(member));

    // The fastest quorum consists of the voters that answered a round before it was confirmed. The next read needs to ask only those voters.
    public override bool HasFastestQuorum =>
        GetQuorumValue(leaderValue: true, static (self, member) => self._bonds.Find(member) is { IsInFastestQuorum: true });

    /// <summary>One election timeout after the last contact with a quorum, or initially after the election (check-quorum).</summary>
    public override TimeSpan StepDownDeadline
    {
        get
        {
            var lastQuorumContactAt = GetQuorumValue(
                TimeSpan.MaxValue, static (self, member) => self._progress.GetLastContactTime(member) ?? self._progress.ElectedAt);
            return lastQuorumContactAt == TimeSpan.MaxValue ? lastQuorumContactAt : lastQuorumContactAt + _settings.ElectionTimeout;
        }
    }

    public override ulong GetQuorumIndex(ulong leaderIndex) => GetQuorumValue(leaderIndex, static (self, member) => self._progress.GetMatchIndex(member));

    // A standby's disk counts too, because it must be able to replace the only voter with a disk while a command is waiting.
    public override ulong GetDiskIndex()
    {
        var selection = _quorumPolicy.Departure.Selection;
        if (!selection.UsesDisks)
            return ulong.MaxValue;
        var index = 0UL;
        foreach (var voter in _configs.Current?.Members ?? [])
            index = Math.Max(index, selection.HasDisk(voter) ? _progress.GetMatchIndex(voter) : 0);
        foreach (var bond in _bonds)
            index = Math.Max(index, bond.IsDurable ? _progress.GetMatchIndex(bond.Member) : 0);
        return index;
    }

    public override ulong GetAcknowledgedIndex(GroupMember member) => _progress.GetMatchIndex(member);

    public override bool FormsQuorumWith(GroupMember member) => GetQuorumValue(leaderValue: true, (_, voter) => voter == member);

    public override ulong? GetMatchIndex(BondView bond) => _configs.Current?.Contains(bond.Member) == true ? _progress.GetMatchIndex(bond.Member) : null;

    /// <summary>Records an AppendEntries response. Here <see cref="Vote.Granted"/> means that the member has the entries.</summary>
    public override void OnResponse(BondView bond, Vote vote, ulong index, ulong round)
    {
        if (round > _progress.GetRound(bond.Member))
            bond.IsInFastestQuorum = round > ConfirmedRound && GetMatchIndex(bond) is not null;
        _progress.RecordContact(bond.Member, _step.Now, round);
        if (vote == Vote.Granted && bond.IsVoterOrStandby)
            _progress.Acknowledge(bond.Member, index);
    }

    public override void OnActivity(BondView bond) => _progress.RecordContact(bond.Member, _step.Now, round: 0);

    /// <summary>Records a heartbeat of the underlying connection, which counts as contact just like a Raft response.</summary>
    public override void OnSharedHeartbeat(BondView bond, TimeSpan contactAt) => _progress.ExtendContact(bond.Member, contactAt);

    // The member may return with an older copy of its disk, which a reminder reveals only if committed entries are missing.
    public override void OnBondUp(BondView bond, ulong commitIndex)
    {
        if (bond.IsDurable)
            _progress.LowerMatchIndex(bond.Member, commitIndex);
    }

    public override void OnBondDown(BondView bond)
    {
        if (_configs.Current?.Contains(bond.Member) != true)
            _progress.Remove(bond.Member);
    }

    public override void OnHeartbeat(ulong commitIndex)
    {
        _voterReplacement.OnHeartbeat(commitIndex);

        // Warn only if the voter set stays below a majority of its target size, which is briefly normal while a cluster shuts down.
        if (_configs.IsBelowMajority)
            _belowMajoritySince ??= _step.Now;
        else
            _belowMajoritySince = null;
        if (_belowMajoritySince is { } since && _step.Now - since >= _settings.FallbackElectionTimeout)
            _quorumPolicy.ReportMissingQuorum();
    }

    public override bool CanBeSuccessor(BondView bond) => base.CanBeSuccessor(bond) && bond.IsVoterOrStandby && GetMatchIndex(bond) is not null;

    public override bool TryRecordLeavingVoters(ulong commitIndex) => _leavingVoterHandover.TryRecordLeaveRequest(commitIndex);

    public override bool MayRelease(GroupMember member, bool isConfigCommitted) => _leavingVoterHandover.MayRelease(member, isConfigCommitted);

    // A leader that was promoted a moment ago may not see all standbys yet. It could choose the wrong one, or reduce or resize the voter set.
    public override ConfigEntry? GetNextConfigChange(ulong commitIndex) =>
        _bonds.IsIncomplete ? null : _voterReplacement.GetNextConfigChange(commitIndex, PlannedSwap);

    public override bool IsKeepingUp(BondView bond, ulong index) => _voterReplacement.IsResponsive(bond.Member) && _progress.GetMatchIndex(bond.Member) >= index;

    public override VoterRemoval? OnVoterRemoved(GroupMember member)
    {
        PlannedSwap = null;
        return _voterReplacement.OnVoterRemoved(member);
    }

    /// <summary>The highest value that a quorum of the voter set has reached. All of the leader's quorums are computed here.</summary>
    /// <param name="leaderValue">The leader's value, which counts only if the leader is in the set.</param>
    /// <param name="getValue">Returns the value of another member.</param>
    private T GetQuorumValue<T>(T leaderValue, Func<MajorityProgressTracker, GroupMember, T> getValue)
        where T : unmanaged, IComparable<T>
    {
        var quorumValue = _configs.Current is { } voterSet ? GetKthHighestValue(voterSet, _configs.QuorumSize, leaderValue, getValue) : default;
        if (!_quorumPolicy.BootstrapRule.IsActive)
            return quorumValue;
        var bootstrapValue = GetBootstrapQuorumValue(leaderValue, getValue);
        return bootstrapValue.CompareTo(quorumValue) < 0 ? bootstrapValue : quorumValue;
    }

    /// <summary>
    /// The highest value that the larger bootstrap quorum has reached. Standbys count as well as voters.
    /// </summary>
    private T GetBootstrapQuorumValue<T>(T leaderValue, Func<MajorityProgressTracker, GroupMember, T> getValue)
        where T : unmanaged, IComparable<T>
    {
        List<T> values = [leaderValue];
        foreach (var bond in _bonds)
        {
            if (bond.IsVoterOrStandby)
                values.Add(getValue(this, bond.Member));
        }

        // If too few voters are connected, pad the list with the value of a member that has never responded.
        while (values.Count < _quorumPolicy.BootstrapRule.BootstrapQuorumSize)
            values.Add(getValue(this, default));
        values.Sort();
        return values[^_quorumPolicy.BootstrapRule.BootstrapQuorumSize];
    }

    /// <summary>The highest value that at least <paramref name="quorumSize"/> voters have reached.</summary>
    private T GetKthHighestValue<T>(VoterSet voterSet, int quorumSize, T leaderValue, Func<MajorityProgressTracker, GroupMember, T> getValue)
        where T : unmanaged, IComparable<T>
    {
        var values = voterSet.Count <= MaxStackValues ? stackalloc T[voterSet.Count] : new T[voterSet.Count];
        for (var i = 0; i < values.Length; i++)
        {
            var member = voterSet.Members[i];
            values[i] = member == _settings.Member ? leaderValue : getValue(this, member);
        }

        values.Sort();
        return values[^quorumSize];
    }
}
