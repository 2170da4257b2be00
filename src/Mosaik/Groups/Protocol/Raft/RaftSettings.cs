using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>The fixed configuration of a <see cref="RaftCore"/>. The code that creates it must validate it.</summary>
/// <remarks>The settable properties depend on the disk's contents. They are set before the core starts, and never afterwards.</remarks>
internal sealed record RaftSettings
{
    public required PeerId Self { get; init; }

    /// <summary>The id of this member's hard state. It is generated at the join, or restored from the disk.</summary>
    public required Incarnation Incarnation { get; set; }

    /// <summary>The n of <c>Majority(n)</c> with which the group was bootstrapped, and which is part of its id; 0 = <c>Available</c>.</summary>
    public int Voters { get; init; }

    /// <summary>Majority: the voter count that this node is configured with. The default is <see cref="Voters"/>.</summary>
    public int DesiredVoters { get => field > 0 ? field : Voters; init; }

    /// <summary>Majority: the failure domain of this node; null = unknown.</summary>
    public string? Zone { get; init; }

    /// <summary>Majority: the name by which other members report this node when it is missing; null if the node does not share it.</summary>
    public string? Name { get; init; }

    /// <summary>Majority: what an earlier run has recorded about the voters.</summary>
    public IReadOnlyList<VoterRecord> StoredVoters { get; set; } = [];

    /// <summary>Majority: whether a leaving voter that cannot be replaced stays while members that are not leaving need it for their quorum.</summary>
    public bool HoldsQuorum { get; init; }

    /// <summary>Majority: the maximum number of voters that run during the bootstrap; 0 means 2n − 1.</summary>
    public int Members { get; init; }

    /// <summary>Majority: whether this node acknowledges only entries that <see cref="RaftCore.OnDurable"/> has reported as durable.</summary>
    public bool IsDurable { get; init; }

    /// <summary>Whether this node may take part in bootstrapping an empty group.</summary>
    public bool AllowBootstrap { get; set; } = true;

    /// <summary>Available: how long a member that restarts from its disk waits for its last known peers. It may be infinite.</summary>
    public TimeSpan RejoinTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>Majority: whether this node has the role Voter rather than Learner. Available ignores it.</summary>
    public bool IsVoter { get; init; } = true;

    /// <summary>The interval between the leader's heartbeats.</summary>
    public TimeSpan HeartbeatInterval { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>Whether an idle leader may become quiescent. The driver must then report pulses to the core.</summary>
    public bool MayQuiesce { get; init; }

    /// <summary>The minimum time without a leader before a node campaigns.</summary>
    public TimeSpan ElectionTimeout { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>The election timeout when no pre-vote prevents unnecessary elections. The default is <see cref="ElectionTimeout"/>.</summary>
    public TimeSpan FallbackElectionTimeout { get => field > TimeSpan.Zero ? field : ElectionTimeout; init; }

    /// <summary>Whether this node holds a pre-vote before it campaigns, if all its bonds support that.</summary>
    public bool UsesPreVote { get; init; }

    /// <summary>The maximum random time that is added to the election timeout.</summary>
    public TimeSpan ElectionTimeoutJitter { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>The additional delay before a node's first candidacy.</summary>
    public TimeSpan BootstrapDelay { get; init; } = TimeSpan.FromSeconds(3);

    /// <summary>Whether the first election may start early when no further member is expected.</summary>
    public bool MayStartEarly { get; init; }

    /// <summary>How long a forwarded command waits for its acknowledgement.</summary>
    public TimeSpan ForwardTimeout { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>How long a strong query waits for its answer.</summary>
    public TimeSpan QueryTimeout { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>Majority: how long a voter may have no bond with the leader before it is replaced. It may be infinite.</summary>
    public TimeSpan VoterReplacementDelay { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>The highest feature level that this node's state machine supports.</summary>
    public int MaxLevel { get; init; } = 1;

    /// <summary>Whether verification compares bytes, not only terms.</summary>
    public bool VerifyEntryBytes { get; init; } = true;

    /// <summary>The maximum size of the commands in one batch, in bytes. This limit never splits a call.</summary>
    public int MaxBatchBytes { get; init; } = 256 * 1024;

    /// <summary>The maximum number of commands in one batch. This limit never splits a call.</summary>
    public int MaxBatchCommands { get; init; } = 4096;

    /// <summary>The maximum size of the entries in one message, in bytes. A larger call is split over several messages.</summary>
    public long MaxEntryBytes { get; init; } = RaftWire.MaxPayload - RaftWire.Overhead;

    /// <summary>The maximum size of a forwarded call, in bytes. It must fit in one message, so that its commands stay together.</summary>
    public long MaxForwardBytes { get; init; } = RaftWire.MaxPayload - RaftWire.Overhead;

    /// <summary>The maximum size of the entries that are buffered during a catch-up, in bytes.</summary>
    public long MaxBufferedBytes { get; init; } = 64L * 1024 * 1024;

    /// <summary>The bytes that the heap can spare for that buffer, whatever is configured.</summary>
    public long HeapBufferBytes { get; init; } = long.MaxValue;

    /// <summary>The bytes that the heap can spare for the entries that a leader holds for members that catch up.</summary>
    public long HeapHoldBytes { get; init; } = long.MaxValue;

    /// <summary>Decides whether the state must be unloaded, given the memory that an incoming snapshot occupies so far. Null means never.</summary>
    public Func<long, bool>? LacksRoom { get; init; }

    /// <summary>Log replay: entries per request.</summary>
    public int ReplayBatchSize { get; init; } = 2000;

    /// <summary>Log replay: the maximum size of the entries in one response, in bytes. At least one entry is always served.</summary>
    public long ReplayResponseBytes { get; init; } = 4 * 1024 * 1024;

    /// <summary>Log replay: how long a request waits for its answer.</summary>
    public TimeSpan ReplayFetchTimeout { get; init; } = TimeSpan.FromSeconds(25);

    /// <summary>Whether the safety mode is Majority, in which entries have a kind byte and quorums come from a voter set.</summary>
    public bool IsMajority => Voters > 0;

    /// <summary>This node's peer id and incarnation.</summary>
    public GroupMember Member => new(Self, Incarnation);

    /// <summary>Majority: the voter count that the leader maintains for a voter set.</summary>
    public int TargetSizeOf(VoterSet? voterSet) => voterSet?.TargetSize ?? Voters;
}
