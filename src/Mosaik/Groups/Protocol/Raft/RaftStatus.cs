using System.Runtime.InteropServices;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft.Leaving;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>
/// The status that the Raft core publishes after processing its inputs. Changes are detected by record equality, so a new property needs to
/// be added only here and in <see cref="RaftCore.Status"/>.
/// </summary>
/// <remarks>
/// Majority mode forms quorums from a voter set that is stored in the log. Available mode forms them from the connected members. The driver
/// is the group's event loop, which owns the core.
/// </remarks>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct RaftStatus
{
    public RaftState State { get; init; }

    public Term Term { get; init; }

    public PeerId? Leader { get; init; }

    /// <summary>Whether this node has won the election. The application sees it as the leader only when <see cref="IsTakingOver"/> is false.</summary>
    public bool IsLeader { get; init; }

    /// <inheritdoc cref="Leading.Leadership.IsTakingOver"/>
    public bool IsTakingOver { get; init; }

    /// <summary>Whether this node is the leader, or is a follower whose log is known to match the leader's log.</summary>
    /// <remarks>
    /// False until the entry that creates the group is known to be committed, because until then the group cannot survive the loss of a member.
    /// </remarks>
    public bool IsOnline { get => field && !QuorumStatus.IsBootstrapping; init; }

    /// <summary>Whether this node's own tickets (credentials) are valid.</summary>
    public bool IsAuthorized { get; init; }

    /// <summary>Whether this node is online and all voters are present. See <see cref="RaftCore.IsVoterSetComplete"/>.</summary>
    public bool IsVoterSetComplete { get; init; }

    /// <summary>Whether this node is online and its membership is stable (<see cref="QuorumPolicy.IsSettled"/>).</summary>
    /// <remarks>
    /// In Majority mode, the node must also have applied an entry of the current term. Until then, it may lack acknowledged writes from
    /// earlier terms. In Available mode, a leader must have applied the entries of earlier terms.
    /// </remarks>
    public bool IsSettled { get; init; }

    /// <summary>Whether this node is eligible for the voter set, unlike a learner. <see cref="IsVoter"/> says whether it is in that set.</summary>
    public bool CanVote { get; init; }

    /// <summary>Whether this node is in the last committed voter set; always true in Available mode.</summary>
    public bool IsVoter { get; init; }

    /// <summary>The last committed voter set. The instance stays the same until the set changes.</summary>
    public IReadOnlyList<GroupMember> Voters { get; init; }

    /// <inheritdoc cref="KnownMembers.Voters"/>
    public IReadOnlyList<VoterRecord> VoterRecords { get => field ?? []; init; }

    /// <summary>In Majority mode, the target size of the last committed voter set; 0 in Available mode.</summary>
    public int TargetVoterCount { get; init; }

    /// <summary>How far this node has progressed in leaving the group gracefully.</summary>
    public DeparturePhase Departure { get; init; }

    /// <inheritdoc cref="DepartureTracker.HoldsQuorum"/>
    public bool HoldsQuorum { get; init; }

    /// <inheritdoc cref="DepartureTracker.IsLastOfQuorum"/>
    public bool IsLastOfQuorum { get; init; }

    /// <summary>Whether all voters are known to have a disk.</summary>
    public bool AreAllVotersDurable { get; init; }

    /// <summary>In Majority mode, how many voters are present, and how many a quorum needs.</summary>
    public QuorumStatus QuorumStatus { get; init; }

    /// <summary>Set if this node cannot reach the leader that another member follows. A learner can be online through that member.</summary>
    public Placing.CutLink? CutLink { get; init; }

    /// <summary>Whether the local log is empty but a connected member is known to have entries.</summary>
    public bool HasPeerWithLog { get; init; }

    /// <summary>The fault or conflict that keeps this node from participating in the group, or null. The driver sets it.</summary>
    public GroupSuspension? Suspension { get; init; }

    /// <summary>
    /// In Majority mode, identifies the bootstrap, restore or recovery that started this member's log; null until it is known. The driver
    /// sets it.
    /// </summary>
    public GroupHistory? History { get; init; }

    /// <summary>In Majority mode, a split-brain conflict that an operator has to resolve, or null. The driver sets it.</summary>
    public HistoryConflict? Conflict { get; init; }

    /// <summary>
    /// A sentence fragment that explains why this voter may not bootstrap the group, if the reason is not a lack of voters. The driver sets
    /// it.
    /// </summary>
    public string? BootstrapBlocker { get; init; }

    /// <inheritdoc cref="Bootstrap.BootstrapDecision.AwaitsBackup"/>
    public bool AwaitsBackup { get; init; }

    /// <summary>On a leader, the number of members from which quorums are formed. Otherwise 0.</summary>
    public int VotingMemberCount { get; init; }

    /// <inheritdoc cref="RaftLog.ActiveLevel"/>
    public int ActiveLevel { get; init; }

    /// <summary>
    /// Whether the group is sealed (read-only for a migration) in both the committed configuration and the latest configuration.
    /// </summary>
    public bool IsSealed { get; init; }

    /// <summary>The last committed and applied entry.</summary>
    public LogCursor Committed { get; init; }

    public LogCursor LastLogEntry { get; init; }

    /// <summary>The last entry in common with the leader, if the state machine could not be rolled back to it.</summary>
    public LogCursor? DivergedAt { get; init; }

    /// <summary>Whether this member knows of no write to the group.</summary>
    public bool IsUnwritten => History is { AwaitsFirstWrite: true } || LastLogEntry.Index.IsZero;

    /// <inheritdoc cref="Verifying.StateVerifier.Verdict"/>
    public Verifying.StateVerdict? Verdict { get; init; }
}
