using System.Collections.Immutable;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>An immutable Raft configuration: the members that vote and count toward the quorum.</summary>
internal sealed class VoterSet
{
    public VoterSet(IEnumerable<GroupMember> members, int? targetSize = null)
    {
        TargetSize = targetSize;
        Members = [.. members.Order()];
        BoxedMembers = Members;
    }

    /// <summary>The members, in ascending order.</summary>
    public ImmutableArray<GroupMember> Members { get; }

    /// <summary><see cref="Members"/> boxed once, so that every published status has the same instance.</summary>
    public IReadOnlyList<GroupMember> BoxedMembers { get; }

    /// <summary>
    /// The voter count that the leader maintains. Null if the group was never resized, in which case the initial voter count applies.
    /// </summary>
    public int? TargetSize { get; }

    public int Count => Members.Length;

    public int QuorumSize => (Count / 2) + 1;

    public bool Contains(GroupMember member) => Members.BinarySearch(member) >= 0;

    public VoterSet With(GroupMember member) => new(Members.Add(member), TargetSize);

    public VoterSet Without(GroupMember member) => new(Members.Remove(member), TargetSize);

    public bool HasSameMembers(VoterSet other) => Members.AsSpan().SequenceEqual(other.Members.AsSpan());

    public override string ToString() => string.Join(", ", Members);
}
