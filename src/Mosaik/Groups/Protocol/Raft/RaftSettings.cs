using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>Everything a core is told once. Validated by whoever makes it.</summary>
/// <remarks>What can be set is known only when a disk has been read: that is before the core starts, and never afterwards.</remarks>
internal sealed record RaftSettings
{
    /// <summary>The local node.</summary>
    public required PeerId Self { get; init; }

    /// <summary>The memory that this node has: drawn for this join, or kept on its disk.</summary>
    public required Incarnation Incarnation { get; set; }

    /// <summary>The n of <c>Majority(n)</c> with which the group was bootstrapped, and which is part of its id; 0 = <c>Available</c>.</summary>
    public int Voters { get; init; }

    /// <summary>Majority: the voter count that this node is configured with. The default is <see cref="Voters"/>.</summary>
    public int DesiredVoters { get => field > 0 ? field : Voters; init; }

    /// <summary>Majority: the failure domain of this node; null = unknown.</summary>
    public string? Zone { get; init; }

    /// <summary>Majority: whether a leaving voter that cannot be replaced stays while members that are not leaving need it for their quorum.</summary>
    public bool HoldsQuorum { get; init; }

    /// <summary>Majority: the most voters that run at the founding, if that was said; 0 = 2n − 1.</summary>
    public int Members { get; init; }

    /// <summary>Majority: whether this node answers only for what is on its disk, and is told so by <see cref="RaftCore.OnDurable"/>.</summary>
    public bool IsDurable { get; init; }

    /// <summary>Whether this node takes part in beginning a group that has no entry.</summary>
    public bool MayFound { get; set; } = true;

    /// <summary>Available: how long a member that starts from its disk waits for those that it remembers; infinite = for ever.</summary>
    public TimeSpan ReunionTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>Majority: whether this process has the role Voter; false = Learner. Without meaning in Available.</summary>
    public bool IsVoter { get; init; } = true;

    /// <summary>Period of the leader's empty AppendEntries.</summary>
    public TimeSpan HeartbeatInterval { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>Whether a leader stops them while nothing happens; the owner has to tell the core of pulses then.</summary>
    public bool MayRest { get; init; }

    /// <summary>Least time without a leader before a candidacy.</summary>
    public TimeSpan ElectionTimeout { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>Most that is added to it at random.</summary>
    public TimeSpan ElectionTimeoutJitter { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>What the first candidacy waits for in addition.</summary>
    public TimeSpan BootstrapDelay { get; init; } = TimeSpan.FromSeconds(3);

    /// <summary>Whether it comes sooner where nobody is left to wait for.</summary>
    public bool MayStartEarly { get; init; }

    /// <summary>How long a forwarded command waits for its acknowledgement.</summary>
    public TimeSpan ForwardTimeout { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>How long a strong query waits for its answer.</summary>
    public TimeSpan QueryTimeout { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>Majority: how long a voter may be without a bond to the leader before it is lost; infinite = for ever.</summary>
    public TimeSpan VoterReplacementDelay { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>Whether verification compares bytes, not only terms.</summary>
    public bool VerifyEntryBytes { get; init; } = true;

    /// <summary>Upper size of the commands of one AppendEntries, in bytes; one call is never split.</summary>
    public int MaxBatchBytes { get; init; } = 256 * 1024;

    /// <summary>Upper number of commands of one AppendEntries; one call is never split.</summary>
    public int MaxBatchCommands { get; init; } = 4096;

    /// <summary>Upper size of the entries of one message, in bytes; a call beyond it is split.</summary>
    public long MaxEntryBytes { get; init; } = RaftWire.MaxPayload - RaftWire.Overhead;

    /// <summary>Upper size of a call that is forwarded, in bytes: the leader takes it as one message, so that it stays together.</summary>
    public long MaxForwardBytes { get; init; } = RaftWire.MaxPayload - RaftWire.Overhead;

    /// <summary>Upper size of the entries kept while catching up, in bytes.</summary>
    public long MaxBufferedBytes { get; init; } = 64L * 1024 * 1024;

    /// <summary>Log replay: entries per request.</summary>
    public int ReplayBatchSize { get; init; } = 2000;

    /// <summary>Log replay: upper size of the entries of one answer, in bytes; one entry is always served.</summary>
    public long ReplayAnswerBytes { get; init; } = 4 * 1024 * 1024;

    /// <summary>Log replay: how long a request waits for its answer.</summary>
    public TimeSpan ReplayFetchTimeout { get; init; } = TimeSpan.FromSeconds(25);

    /// <summary>Whether this is a profile that changes the group's id: entries carry a kind, voters are counted by roster.</summary>
    public bool IsMajority => Voters > 0;

    /// <summary>The local process as a member.</summary>
    public GroupMember Member => new(Self, Incarnation);

    /// <summary>Majority: the voter count that a leader maintains under a roster.</summary>
    public int TargetSizeOf(VoterSet? roster) => roster?.TargetSize ?? Voters;
}
