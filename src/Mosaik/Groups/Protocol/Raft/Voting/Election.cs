using Mosaik.Groups.Protocol.Raft.Messages;

namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>Counts the votes in one Raft election. Only members that were connected when the election started are asked for a vote.</summary>
/// <remarks>
/// With <see cref="Safety.Available"/>, a group has no fixed quorum, and a majority of those members is enough. A member can abstain, which
/// asks to be left out of that count.
/// </remarks>
/// <param name="self">The candidate.</param>
/// <param name="bonds">The connections to the other members.</param>
/// <param name="includesFailedLeader">
/// Whether to ask a leader that was detected as failed but is still connected. False without a fixed quorum, where it would raise the majority.
/// </param>
internal sealed class Election(GroupMember self, BondTable bonds, bool includesFailedLeader)
{
    private readonly SortedSet<GroupMember> _participants =
        [self, .. bonds.Where(bond => includesFailedLeader || !bond.IsFailedLeader).Select(static bond => bond.Member)];
    private readonly SortedSet<GroupMember> _supporters = [self];
    private readonly SortedSet<GroupMember> _abstainers = [];

    /// <summary>The members that were asked, including the candidate, in ascending order.</summary>
    public IReadOnlyCollection<GroupMember> Participants => _participants;

    /// <summary>The members that granted their vote, including the candidate, in ascending order.</summary>
    public IReadOnlyCollection<GroupMember> Supporters => _supporters;

    /// <summary>Whether more than half of the participants that did not abstain have granted their vote. Used without a fixed quorum.</summary>
    public bool HasMajorityOfPresent => _supporters.Count >= ((_participants.Count - _abstainers.Count) / 2) + 1;

    public bool HasGranted(GroupMember member) => _supporters.Contains(member);

    public bool HasAbstained(GroupMember member) => _abstainers.Contains(member);

    /// <summary>Records a response from a member that was asked. Its first grant or abstention is final.</summary>
    public void RecordVote(GroupMember member, Vote vote)
    {
        if (!_participants.Contains(member) || _supporters.Contains(member) || _abstainers.Contains(member))
            return;
        if (vote == Vote.Granted)
            _supporters.Add(member);
        else if (vote == Vote.Abstained)
            _abstainers.Add(member);
    }
}
