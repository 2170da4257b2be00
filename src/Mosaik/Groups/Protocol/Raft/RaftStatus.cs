using System.Runtime.InteropServices;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft.Leaving;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>
/// The published status of a core at the end of a step. Changes are detected by this record's equality, so a new value needs to be added only here
/// and in <see cref="RaftCore.Status"/>.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct RaftStatus
{
    public RaftState State { get; init; }

    public Term Term { get; init; }

    public PeerId? Leader { get; init; }

    public bool IsLeader { get; init; }

    /// <summary>Whether this node leads, or follows with a verified log.</summary>
    /// <remarks>It is false until the bootstrap is known to be committed, because the group cannot survive a member's loss before that.</remarks>
    public bool IsOnline { get => field && !QuorumStatus.IsBootstrapping; init; }

    /// <summary>Whether this node's own tickets are valid.</summary>
    public bool IsAuthorized { get; init; }

    /// <summary><see cref="RaftCore.IsVoterSetComplete"/>.</summary>
    public bool IsVoterSetComplete { get; init; }

    /// <summary>Whether this node is online and <see cref="QuorumPolicy.IsSettled"/> is true.</summary>
    /// <remarks>Majority also needs an applied entry of the current term. Until then, acknowledged writes of earlier terms may be missing.</remarks>
    public bool IsSettled { get; init; }

    /// <summary>Whether this node is a voter or a standby voter, and not a learner.</summary>
    public bool CanVote { get; init; }

    /// <summary>Whether this node is in the last committed voter set; always true in Available.</summary>
    public bool IsVoter { get; init; }

    /// <summary>The last committed voter set. The instance stays the same until the set changes.</summary>
    public IReadOnlyList<GroupMember> Voters { get; init; }

    /// <inheritdoc cref="KnownMembers.Voters"/>
    public IReadOnlyList<VoterRecord> VoterRecords { get => field ?? []; init; }

    /// <summary>Majority: the target size of the last committed voter set; 0 in Available.</summary>
    public int TargetVoters { get; init; }

    public DeparturePhase Departure { get; init; }

    /// <summary>Whether all voters are known to have a disk.</summary>
    public bool IsDurable { get; init; }

    /// <summary>How many voters are present, and how many a quorum needs.</summary>
    public QuorumStatus QuorumStatus { get; init; }

    /// <summary>Whether this member has an empty log, and a bonded member has shown that it has entries.</summary>
    public bool HasPeerWithLog { get; init; }

    /// <summary>Why this node's participation is suspended, or null. The driver sets it.</summary>
    public GroupSuspension? Suspension { get; init; }

    /// <summary>Majority: the identity of this member's history; null until it has one. The driver sets it.</summary>
    public GroupHistory? History { get; init; }

    /// <summary>Majority: a second history that an operator has to resolve, or null. The driver sets it.</summary>
    public HistoryConflict? Conflict { get; init; }

    /// <summary>What keeps this voter from bootstrapping the group besides too few voters, as a clause. The driver sets it.</summary>
    public string? BootstrapObstacle { get; init; }

    /// <summary>On a leader, the number of members from which quorums are formed. Otherwise 0.</summary>
    public int CommitteeSize { get; init; }

    /// <inheritdoc cref="RaftLog.ActiveLevel"/>
    public int ActiveLevel { get; init; }

    /// <summary>Whether a seal is committed, and no later entry removes it.</summary>
    public bool IsSealed { get; init; }

    /// <summary>The last committed and applied entry.</summary>
    public LogCursor Committed { get; init; }

    /// <summary>The last entry of the log.</summary>
    public LogCursor Log { get; init; }

    /// <summary>The last entry in common with the leader, if the state machine could not be rolled back to it.</summary>
    public LogCursor? DivergedAt { get; init; }
}
