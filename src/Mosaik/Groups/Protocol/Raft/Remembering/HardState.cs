using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Remembering;

/// <summary>What a member with a disk knows when it starts, besides the entries in its log store and the state in its machine.</summary>
/// <param name="Term">The term in which it was.</param>
/// <param name="Vote">Who it voted for in that term.</param>
/// <param name="Committed">An index that was known to be committed. More may have been.</param>
internal sealed record Remembered(Term Term, GroupMember? Vote, LogIndex Committed)
{
    /// <summary>Majority: the roster entry of the state that the log begins behind, and where it stood.</summary>
    public (LogIndex Index, RosterEntry Entry)? Roster { get; init; }

    /// <summary>Available: the founding that entries of the first term belong to.</summary>
    public UniqueId? Lineage { get; init; }

    /// <summary>Available: whether the group has had plain members.</summary>
    public bool IsMixed { get; init; }

    /// <summary>Available: the other members with a disk at the last commit, ascending.</summary>
    public IReadOnlyList<PeerId> Company { get; init; } = [];

    /// <summary>Majority: what other members have had on their disks.</summary>
    public IReadOnlyList<DiskMark> Marks { get; init; } = [];
}
