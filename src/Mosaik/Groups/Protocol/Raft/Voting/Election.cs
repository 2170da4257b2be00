using Mosaik.Groups.Protocol.Raft.Messages;

namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>Counts the votes in one election. Only members that were connected when the election started are asked for a vote.</summary>
internal sealed class Election
{
    private readonly SortedSet<GroupMember> _requested = [];
    private readonly SortedSet<GroupMember> _granted = [];
    private readonly SortedSet<GroupMember> _abstained = [];

    public Election(GroupMember self, BondTable bonds, bool asksFailedLeader)
    {
        _requested.Add(self);
        _granted.Add(self);
        foreach (var bond in bonds)
        {
            if (asksFailedLeader || !bond.IsFailedLeader)
                _requested.Add(bond.Member);
        }
    }

    /// <summary>The members that were asked, including the candidate, in ascending order.</summary>
    public IReadOnlyCollection<GroupMember> Requested => _requested;

    /// <summary>The members that granted their vote, including the candidate, in ascending order.</summary>
    public IReadOnlyCollection<GroupMember> Granted => _granted;

    /// <summary>In Available mode, whether more than half of the members that did not abstain have granted their vote.</summary>
    public bool HasMajorityOfPresent => _granted.Count >= ((_requested.Count - _abstained.Count) / 2) + 1;

    public bool IsGranted(GroupMember member) => _granted.Contains(member);

    public bool IsAbstained(GroupMember member) => _abstained.Contains(member);

    /// <summary>Records a response from a member that was asked. Its first grant or abstention is final.</summary>
    public void RecordVote(GroupMember member, Vote vote)
    {
        if (!_requested.Contains(member) || _granted.Contains(member) || _abstained.Contains(member))
            return;
        if (vote == Vote.Granted)
            _granted.Add(member);
        else if (vote == Vote.Abstained)
            _abstained.Add(member);
    }
}
