using System.Collections.Immutable;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>The processes that vote and are counted, ascending. Immutable.</summary>
internal sealed class VoterSet
{
    public VoterSet(IEnumerable<GroupMember> members, int? targetSize = null)
    {
        TargetSize = targetSize;
        Members = [.. members.Order()];
        List = Members;
    }

    /// <summary>The members, ascending.</summary>
    public ImmutableArray<GroupMember> Members { get; }

    /// <summary>The same, for those who publish it: always the same object.</summary>
    public IReadOnlyList<GroupMember> List { get; }

    /// <summary>The voter count that the leader maintains; null in a group that was never resized, where it is the count of the bootstrap.</summary>
    public int? TargetSize { get; }

    /// <summary>How many.</summary>
    public int Count => Members.Length;

    /// <summary>How many of them decide: more than half.</summary>
    public int Quorum => (Count / 2) + 1;

    public bool Contains(GroupMember member) => Members.BinarySearch(member) >= 0;

    public VoterSet With(GroupMember member) => new(Members.Add(member), TargetSize);

    public VoterSet Without(GroupMember member) => new(Members.Remove(member), TargetSize);

    public bool IsSameAs(VoterSet other) => Members.AsSpan().SequenceEqual(other.Members.AsSpan());

    public override string ToString() => string.Join(", ", Members);
}
