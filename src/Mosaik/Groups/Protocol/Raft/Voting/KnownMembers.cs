using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Groups.Protocol.Raft.Leaving;

namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>
/// Remembers the name of each disconnected voter and standby (a member that can become a voter), whether it has a disk, and its highest
/// feature level. Status reports, the replacement of voters and the activation of levels need this information, and the Raft log does not
/// contain it. Used only in Majority mode (standard Raft).
/// </summary>
internal sealed class KnownMembers(RaftSettings settings, StepContext step, BondTable bonds, ConfigLog configs, StaleCopyDetector staleCopyDetector)
{
    private const int MaxAbsentMembers = 64;

    /// <summary>How long a voter or standby is expected to reconnect after an unannounced disconnect.</summary>
    public static readonly TimeSpan ReconnectTimeout = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan NotExpected = TimeSpan.MinValue;

    // The members whose bond (connection) has closed, oldest first.
    private readonly List<AbsentMember> _absentMembers = [.. settings.StoredVoters.Select(static voter => new AbsentMember(voter, NotExpected))];
    private (VoterSet? Source, IReadOnlyList<VoterRecord> Records) _cachedVoters = (null, []);

    /// <summary>
    /// The members of the current voter set. The same list instance is returned until the voter set or the connections change.
    /// </summary>
    public IReadOnlyList<VoterRecord> Voters
    {
        get
        {
            if (configs.Current is not { } voterSet)
                return [];
            if (_cachedVoters.Source != voterSet)
                _cachedVoters = (voterSet, [.. voterSet.Members.Select(CreateRecord)]);
            return _cachedVoters.Records;
        }
    }

    /// <summary>
    /// Whether a member keeps its log on a disk; null if unknown. <see cref="StaleCopyDetector"/> knows all present members with a disk, so
    /// any other present member has none. For an absent member, the remembered value applies.
    /// </summary>
    public bool? HasDisk(GroupMember member)
    {
        if (staleCopyDetector.HasDisk(member))
            return true;
        var isPresent = member == settings.Member || bonds.Contains(member);
        return isPresent ? false : FindAbsent(member)?.HasDisk;
    }

    /// <summary>
    /// Whether a standby recently disconnected without announcing it, for example because of a long process pause, and may still return.
    /// A standby whose bond was omitted is assumed to have a disk, because the member list does not tell.
    /// </summary>
    public bool ExpectsStandby(bool requiresDisk) => bonds.MayLackStandby || _absentMembers.Exists(entry =>
        step.Now < entry.ExpectedUntil && !entry.IsLeaving
        && (!requiresDisk || entry.Record.HasDisk == true) && IsOutsideVoterSet(entry.Record.Member));

    /// <summary>
    /// Whether a voter is disconnected but may still be running. That is so if this node has never been connected to it, or if it
    /// disconnected recently with no sign of having stopped: a final departure, a closed port, or a restart as another member.
    /// </summary>
    public bool MayVoteAgain(GroupMember voter) => voter.PeerId != settings.LocalId && bonds.Find(voter.PeerId) is null
        && (FindEntry(voter) is not { } entry || (step.Now < entry.ExpectedUntil && !entry.IsPortClosed));

    /// <summary>Whether a voter <see cref="MayVoteAgain"/> and has not announced its departure.</summary>
    public bool MayReturnAndStay(GroupMember voter) => MayVoteAgain(voter) && FindEntry(voter) is not { IsLeaving: true };

    /// <summary>Whether a disconnected member had no disk and appears to have exited. Such a member cannot return.</summary>
    public bool HasExitedWithoutDisk(GroupMember member) => FindEntry(member) is { HasExited: true, Record.HasDisk: false };

    public void OnBondUp(BondView bond)
    {
        _cachedVoters.Source = null; // invalidates the cache

        // Compare peer ids: a node that restarted without its state is a new member, and its old member will not return.
        for (var i = 0; i < _absentMembers.Count; i++)
        {
            if (_absentMembers[i].Record.Member.PeerId == bond.Peer)
                _absentMembers[i] = _absentMembers[i] with { ExpectedUntil = NotExpected };
        }
    }

    public void OnBondDown(BondView bond)
    {
        _cachedVoters.Source = null;
        if (!settings.IsMajorityMode || !bond.IsVoterOrStandby || bond.IsSpare) // no member waits for the return of a spare bond
            return;
        var record = new VoterRecord(bond.Member, bond.Profile.Name ?? FindAbsent(bond.Member)?.Name, bond.IsDurable) { MaxLevel = bond.Profile.MaxLevel };
        _absentMembers.RemoveAll(entry => entry.Record.Member == bond.Member);
        var hasLeft = bond.HasDeparted || bond.Departure == DeparturePhase.Final;
        var expectedUntil = hasLeft ? NotExpected : step.Now + ReconnectTimeout;
        _absentMembers.Add(new(record, expectedUntil, bond.Departure != DeparturePhase.None, bond.IsPortClosed || bond.HasExited, bond.HasExited));

        // If the list is full, evict the oldest member that is not a voter.
        if (_absentMembers.Count > MaxAbsentMembers + (configs.Current?.Count ?? 0))
            _absentMembers.RemoveAt(_absentMembers.FindIndex(entry => configs.Current is null || !configs.Current.Contains(entry.Record.Member)));
    }

    private bool IsOutsideVoterSet(GroupMember member) => configs.Current is { } voterSet && !voterSet.Contains(member);

    private VoterRecord? FindAbsent(GroupMember member) => FindEntry(member)?.Record;

    private AbsentMember? FindEntry(GroupMember member) => _absentMembers.Find(entry => entry.Record.Member == member);

    private VoterRecord CreateRecord(GroupMember member) => new(
        member,
        Name: member.PeerId == settings.LocalId ? settings.Name : bonds.Find(member.PeerId)?.Profile.Name ?? FindAbsent(member)?.Name,
        HasDisk: HasDisk(member),
        IsPresent: member == settings.Member || bonds.HasVoter(member))
    {
        MaxLevel = bonds.Find(member)?.Profile.MaxLevel ?? FindAbsent(member)?.MaxLevel ?? 1,
    };

    /// <summary>A disconnected member, until when it is expected to reconnect, and what its bond showed last.</summary>
    private sealed record AbsentMember(VoterRecord Record, TimeSpan ExpectedUntil, bool IsLeaving = false, bool IsPortClosed = false, bool HasExited = false);
}
