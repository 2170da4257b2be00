using Mosaik.Groups.Protocol.Raft.Durability;

namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>
/// Remembers the name of each disconnected voter and standby (a member that can become a voter), and whether it has a disk. Status reports
/// and the replacement of voters need this information, and the Raft log does not contain it. Used only in Majority mode (standard Raft).
/// </summary>
internal sealed class KnownMembers(RaftSettings settings, StepContext step, BondTable bonds, ConfigLog configs, StaleCopyDetector staleCopyDetector)
{
    private const int MaxAbsentMembers = 64;

    /// <summary>How long a standby is expected to reconnect after an unannounced disconnect.</summary>
    private static readonly TimeSpan ReconnectTimeout = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan NotExpected = TimeSpan.MinValue;

    // The members whose bond (connection) has closed, oldest first, and until when each is expected to reconnect.
    private readonly List<(VoterRecord Record, TimeSpan ExpectedUntil)> _absentMembers =
        [.. settings.StoredVoters.Select(static voter => (voter, NotExpected))];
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
    /// </summary>
    public bool ExpectsStandby(bool requiresDisk) => _absentMembers.Exists(entry =>
        step.Now < entry.ExpectedUntil && (!requiresDisk || entry.Record.HasDisk == true) && IsOutsideVoterSet(entry.Record.Member));

    public void OnBondUp(BondView bond)
    {
        _cachedVoters.Source = null; // invalidates the cache

        // Compare peer ids: a node that restarted without its state is a new member, and its old member will not return.
        for (var i = 0; i < _absentMembers.Count; i++)
        {
            if (_absentMembers[i].Record.Member.PeerId == bond.Peer)
                _absentMembers[i] = (_absentMembers[i].Record, NotExpected);
        }
    }

    public void OnBondDown(BondView bond)
    {
        _cachedVoters.Source = null;
        if (!settings.IsMajorityMode || !bond.IsVoterOrStandby)
            return;
        var record = new VoterRecord(bond.Member, bond.Profile.Name ?? FindAbsent(bond.Member)?.Name, bond.IsDurable);
        _absentMembers.RemoveAll(entry => entry.Record.Member == bond.Member);
        var isUnannounced = bond is { IsStayingVoterOrStandby: true, HasDeparted: false };
        _absentMembers.Add((record, isUnannounced ? step.Now + ReconnectTimeout : NotExpected));

        // If the list is full, evict the oldest member that is not a voter.
        if (_absentMembers.Count > MaxAbsentMembers + (configs.Current?.Count ?? 0))
            _absentMembers.RemoveAt(_absentMembers.FindIndex(entry => configs.Current is null || !configs.Current.Contains(entry.Record.Member)));
    }

    private bool IsOutsideVoterSet(GroupMember member) => configs.Current is { } voterSet && !voterSet.Contains(member);

    private VoterRecord? FindAbsent(GroupMember member) => _absentMembers.Find(entry => entry.Record.Member == member).Record;

    private VoterRecord CreateRecord(GroupMember member) => new(
        member,
        Name: member.PeerId == settings.LocalId ? settings.Name : bonds.Find(member.PeerId)?.Profile.Name ?? FindAbsent(member)?.Name,
        HasDisk: HasDisk(member),
        IsPresent: member == settings.Member || bonds.HasVoter(member));
}
