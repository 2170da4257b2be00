using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>The configuration of a <see cref="RaftCore"/>. The code that creates it must validate it.</summary>
/// <remarks>
/// <para>A group has one of two safety modes. Majority mode is standard Raft, in which a commit needs a quorum of a replicated voter set.
/// Available mode has no voter set, and each side of a network partition elects a leader and accepts writes.</para>
/// <para>Only <see cref="TimeoutExtension"/> changes while the core runs. The other properties with a <c>set</c> accessor depend on the
/// disk's contents, and are set before the core starts.</para>
/// </remarks>
internal sealed record RaftSettings
{
    private readonly TimeSpan _electionTimeout = TimeSpan.FromSeconds(2);
    private readonly TimeSpan _fallbackElectionTimeout;

    public required PeerId LocalId { get; init; }

    /// <summary>A random id for this instance of the member's Raft state. It is generated when the node joins, or restored from disk.</summary>
    public required Incarnation Incarnation { get; set; }

    /// <inheritdoc cref="MemberProfile.Release"/>
    public ulong? Release { get; init; }

    /// <inheritdoc cref="GroupsOptions.MaxMeshSize"/>
    public int MaxMeshSize { get; init; }

    /// <summary>The n of <c>Majority(n)</c> with which the group was bootstrapped, or 0 in Available mode. It is part of the group id.</summary>
    public int InitialVoterCount { get; init; }

    /// <summary>In Majority mode, the voter count that this node is configured with. The default is <see cref="InitialVoterCount"/>.</summary>
    public int DesiredVoters { get => field > 0 ? field : InitialVoterCount; init; }

    /// <summary>In Majority mode, this node's failure domain, or null if it is unknown.</summary>
    public string? Zone { get; init; }

    /// <summary>In Majority mode, the machine on which this node runs, or null if it is unknown.</summary>
    public string? Host { get; init; }

    /// <summary>
    /// In Majority mode, the node name that peers show in reports of missing voters, or null if the node does not share its name.
    /// </summary>
    public string? Name { get; init; }

    /// <summary>In Majority mode, the information about voters that was stored before the last restart.</summary>
    public IReadOnlyList<VoterRecord> StoredVoters { get; set; } = [];

    /// <summary>
    /// In Majority mode, whether a voter delays its shutdown if no other member can replace it and the group would lose its quorum.
    /// </summary>
    public bool PreservesQuorumOnShutdown { get; init; }

    /// <summary>
    /// In Majority mode, the maximum number of voters that may be running during bootstrap. A bootstrap needs at least a majority of this number, so
    /// that two sets of nodes cannot both bootstrap the group. 0 means 2 × <see cref="InitialVoterCount"/> − 1.
    /// </summary>
    public int MaxBootstrapMembers { get; init; }

    /// <summary>
    /// In Majority mode, whether this node acknowledges only entries that <see cref="RaftCore.OnDurable"/> has reported as durable.
    /// </summary>
    public bool IsDurable { get; init; }

    /// <summary>Whether this node may take part in bootstrapping an empty group.</summary>
    public bool AllowBootstrap { get; init; } = true;

    /// <summary>In Available mode, how long a member that restarts from its disk waits for its last known peers. It may be infinite.</summary>
    public TimeSpan RejoinTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>In Majority mode, whether this node has the role Voter rather than Learner. It is ignored in Available mode.</summary>
    public bool IsVoter { get; init; } = true;

    public TimeSpan HeartbeatInterval { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// Whether an idle leader may pause its Raft heartbeats. The driver must then report connection-level heartbeats to the core.
    /// </summary>
    public bool MayQuiesce { get; init; }

    /// <summary>Whether the leader sends members without a vote only committed entries (<see cref="Leading.CommitFeed"/>).</summary>
    public bool FeedsNonVoters { get; init; }

    /// <summary>The minimum time without a leader before a node campaigns.</summary>
    public TimeSpan ElectionTimeout { get => _electionTimeout + TimeoutExtension; init => _electionTimeout = value; }

    /// <summary>
    /// The election timeout without <see cref="TimeoutExtension"/>. A leader must send heartbeats within this time, because its followers may
    /// not have extended their timeouts.
    /// </summary>
    public TimeSpan BaseElectionTimeout => _electionTimeout;

    /// <summary>A temporary addition to both election timeouts, while many groups start at once or votes are slow to persist.</summary>
    public TimeSpan TimeoutExtension { get; set; }

    /// <summary>The election timeout to use when pre-vote is unavailable. The default is <see cref="ElectionTimeout"/>.</summary>
    public TimeSpan FallbackElectionTimeout
    {
        get => _fallbackElectionTimeout > TimeSpan.Zero ? _fallbackElectionTimeout + TimeoutExtension : ElectionTimeout;
        init => _fallbackElectionTimeout = value;
    }

    /// <summary>Whether this node runs a pre-vote before it campaigns, provided that all connected members support pre-vote.</summary>
    public bool UsesPreVote { get; init; }

    /// <summary>The maximum random time that is added to the election timeout.</summary>
    public TimeSpan ElectionTimeoutJitter { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>The additional delay before a node's first candidacy.</summary>
    public TimeSpan BootstrapDelay { get; init; } = TimeSpan.FromSeconds(3);

    /// <summary>Whether the first election may start early when no further member is expected.</summary>
    public bool MayStartEarly { get; init; }

    /// <summary>How long a forwarded command waits for its acknowledgement.</summary>
    public TimeSpan ForwardTimeout { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>How long a strong query (leader read) waits for its response.</summary>
    public TimeSpan QueryTimeout { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>
    /// In Majority mode, how long a voter may be disconnected from the leader before it is replaced. The delay may be infinite.
    /// </summary>
    public TimeSpan VoterReplacementDelay { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>The highest feature level (version of the state machine's behavior) that this node supports.</summary>
    public int MaxLevel { get; init; } = 1;

    /// <summary>The feature level that this node activates without a request while it leads. The previous release supports that level.</summary>
    public int BaselineLevel { get; init; } = 1;

    /// <summary>The feature level that all of this node's commands need. It must not exceed <see cref="BaselineLevel"/>.</summary>
    public int RequiredLevel { get; init; } = 1;

    /// <summary>Whether a catch-up compares the payloads of existing entries with the leader's entries, in addition to their terms.</summary>
    public bool VerifyEntryBytes { get; init; } = true;

    /// <summary>The maximum size of the commands in one batch, in bytes. This limit never splits a call.</summary>
    public int MaxBatchBytes { get; init; } = 256 * 1024;

    /// <summary>The maximum number of commands in one batch. This limit never splits a call.</summary>
    public int MaxBatchCommands { get; init; } = 4096;

    /// <summary>The maximum size of the entries in one message, in bytes. A larger call is split over several messages.</summary>
    public long MaxEntryBytesPerMessage { get; init; } = RaftWire.MaxPayload - RaftWire.Overhead;

    /// <summary>The maximum size of a forwarded call, in bytes. It must fit in one message, so that its commands stay together.</summary>
    public long MaxForwardBytes { get; init; } = RaftWire.MaxPayload - RaftWire.Overhead;

    /// <summary>The maximum size of the entries that are buffered during a catch-up, in bytes.</summary>
    public long MaxBufferedBytes { get; init; } = 64L * 1024 * 1024;

    /// <summary>The catch-up limits that depend on the size of the process's heap.</summary>
    public HeapLimits Heap { get; init; } = new();

    /// <summary>The number of entries per request when catching up by log replay.</summary>
    public int ReplayBatchSize { get; init; } = 2000;

    /// <summary>Log replay: the maximum size of the entries in one response, in bytes. At least one entry is always served.</summary>
    public long MaxReplayResponseBytes { get; init; } = 4 * 1024 * 1024;

    /// <summary>How long a log replay request waits for its response.</summary>
    public TimeSpan ReplayFetchTimeout { get; init; } = TimeSpan.FromSeconds(25);

    /// <summary>Whether the safety mode is Majority rather than Available.</summary>
    public bool IsMajorityMode => InitialVoterCount > 0;

    public GroupMember Member => new(LocalId, Incarnation);

    /// <summary>In Majority mode, the voter count that the leader maintains for a voter set.</summary>
    public int GetTargetSize(VoterSet? voterSet) => voterSet?.TargetSize ?? InitialVoterCount;
}
