using Mosaik.Groups.Protocol.Raft.Durability;

namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>
/// Remembers the name of each disconnected voter and standby voter, and whether it has a disk. The Raft log does not contain this
/// information. Used only in Majority mode.
/// </summary>
internal sealed class KnownMembers(RaftSettings settings, StepContext step, BondTable bonds, ConfigLog configs, RollbackDetector watermarks)
{
    private const int MaxAbsent = 64;

    /// <summary>How long a standby is expected to reconnect after an unannounced disconnect.</summary>
    private static readonly TimeSpan ReturnTime = TimeSpan.FromSeconds(30);

    // The disconnected members, in the order in which they disconnected.
    private readonly List<(VoterRecord Record, TimeSpan ExpectedUntil)> _absent = [.. settings.StoredVoters.Select(static voter => (voter, TimeSpan.MinValue))];
    private (VoterSet? Source, IReadOnlyList<VoterRecord> Records) _voters = (null, []);

    /// <summary>
    /// The members of the current voter set. The same list instance is returned until the voter set or the connections change.
    /// </summary>
    public IReadOnlyList<VoterRecord> Voters
    {
        get
        {
            if (configs.Current is not { } voterSet)
                return [];
            if (_voters.Source != voterSet)
                _voters = (voterSet, [.. voterSet.Members.Select(Describe)]);
            return _voters.Records;
        }
    }

    /// <summary>Whether a member keeps its log on a disk; null if that is unknown.</summary>
    public bool? HasDisk(GroupMember member) => watermarks.HasDisk(member) ? true
        : member == settings.Member || bonds.Contains(member) ? false
        : FindAbsent(member)?.HasDisk;

    /// <summary>
    /// Whether a standby recently disconnected without announcing it, for example because of a long process pause, and may still return.
    /// </summary>
    public bool ExpectsStandby(bool withDisk) => _absent.Exists(absent =>
        step.Now < absent.ExpectedUntil && (absent.Record.HasDisk == true || !withDisk) && configs.Current?.Contains(absent.Record.Member) == false);

    public void OnBondUp(BondView bond)
    {
        _voters.Source = null;
        for (var i = 0; i < _absent.Count; i++)
        {
            if (_absent[i].Record.Member.PeerId == bond.Peer)
                _absent[i] = (_absent[i].Record, TimeSpan.MinValue);
        }
    }

    public void OnBondDown(BondView bond)
    {
        _voters.Source = null;
        if (!settings.IsMajority || !bond.IsVoter)
            return;
        var record = new VoterRecord(bond.Member, bond.Profile.Name ?? FindAbsent(bond.Member)?.Name, bond.IsDurable);
        _absent.RemoveAll(absent => absent.Record.Member == bond.Member);
        _absent.Add((record, bond is { IsStayingVoter: true, HasDeparted: false } ? step.Now + ReturnTime : TimeSpan.MinValue));
        if (_absent.Count > MaxAbsent + (configs.Current?.Count ?? 0))
            _absent.RemoveAt(_absent.FindIndex(absent => configs.Current?.Contains(absent.Record.Member) != true));
    }

    private VoterRecord? FindAbsent(GroupMember member) => _absent.Find(absent => absent.Record.Member == member).Record;

    private VoterRecord Describe(GroupMember member) => new(
        member,
        member.PeerId == settings.Self ? settings.Name : bonds.Find(member.PeerId)?.Profile.Name ?? FindAbsent(member)?.Name,
        HasDisk(member),
        member == settings.Member || bonds.HasVoter(member));
}
