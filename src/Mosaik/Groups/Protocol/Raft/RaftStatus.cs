using System.Runtime.InteropServices;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Raft.Leaving;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>
/// What is published about a core, as it was at the end of one turn. A further value is named here and in <see cref="RaftCore.Status"/>,
/// nowhere else: whether something has changed is the equality of this type.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct RaftStatus
{
    public RaftState State { get; init; }

    public Term Term { get; init; }

    /// <summary>The leader, if one is known.</summary>
    public PeerId? Leader { get; init; }

    /// <summary>Whether this node leads.</summary>
    public bool IsLeader { get; init; }

    /// <summary>Whether it leads, or follows with a verified log.</summary>
    /// <remarks>Not before the founding is known to be committed: until then the group does not survive the loss of one member.</remarks>
    public bool IsOnline { get => field && !QuorumStatus.IsFounding; init; }

    /// <summary>Whether its own tickets are valid.</summary>
    public bool IsAuthorized { get; init; }

    /// <summary><see cref="RaftCore.IsRosterComplete"/>.</summary>
    public bool IsRosterComplete { get; init; }

    /// <summary>Whether it is online, and <see cref="QuorumPolicy.IsSettled"/>.</summary>
    /// <remarks>In Majority an entry of the current term has to be applied too. Until then, acknowledged writes of earlier terms may be missing.</remarks>
    public bool IsSettled { get; init; }

    /// <summary>Whether this process counts.</summary>
    public bool IsVoter { get; init; }

    /// <summary>The last committed roster: always the same object for the same one.</summary>
    public IReadOnlyList<GroupMember> Voters { get; init; }

    /// <summary>Majority: the voter count that the last committed roster aims at; 0 in Available.</summary>
    public int TargetVoters { get; init; }

    /// <summary>How far this node's graceful departure has come.</summary>
    public DeparturePhase Departure { get; init; }

    /// <summary>Whether all voters are known to have a disk.</summary>
    public bool IsDurable { get; init; }

    /// <summary>Who is there of those that a leader needs.</summary>
    public QuorumStatus QuorumStatus { get; init; }

    /// <summary>Whether this member has an empty log, and a bonded member has shown that it has entries.</summary>
    public bool HasPeerWithLog { get; init; }

    /// <summary>Why this node takes no part; null if it does. The driver sets it.</summary>
    public GroupSuspension? Suspension { get; init; }

    /// <summary>What keeps this voter from bootstrapping the group besides too few voters, as a clause. The driver sets it.</summary>
    public string? BootstrapObstacle { get; init; }

    /// <summary>Members that the leader counts; 0 elsewhere.</summary>
    public int CommitteeSize { get; init; }

    /// <summary>The last committed and applied entry.</summary>
    public LogCursor Committed { get; init; }

    /// <summary>The last entry of the log.</summary>
    public LogCursor Log { get; init; }

    /// <summary>The last entry in common with the leader, where the machine could not be rebuilt from there.</summary>
    public LogCursor? DivergedAt { get; init; }
}
