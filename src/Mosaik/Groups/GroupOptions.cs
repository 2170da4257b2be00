using System.ComponentModel;
using Mosaik.Groups.Protocol;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// The options of one group on one node. The record is immutable; use <c>with</c> to create a modified copy.
/// </summary>
/// <remarks>
/// The heartbeat options of <see cref="Consensus"/>, <see cref="Safety"/>, <see cref="RepeatableCalls"/>,
/// <see cref="AgreesOnTime"/> and <see cref="ReplicationOptions.Tickets"/> are part of the group id, together with the group key and the
/// state machine, so all members must use the same values. The other options may differ between nodes.
/// </remarks>
public sealed record GroupOptions : ReplicationOptions
{
    /// <summary>Creates the default options.</summary>
    public GroupOptions()
    {
    }

    internal GroupOptions(ReplicationOptions shared)
        : base(shared)
    {
    }

    /// <summary>The Raft timing options: heartbeats, elections and request timeouts.</summary>
    public ConsensusOptions Consensus { get; init; } = new();

    /// <summary>
    /// How long a voter may be disconnected from the leader before a standby voter replaces it, under
    /// <see cref="Safety.Majority(int)"/>. The default is 30 s, and the minimum is the election timeout. With an
    /// infinite value, only voters that have left or restarted are replaced.
    /// </summary>
    public TimeSpan VoterReplacementDelay { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>The former name of <see cref="ReplicationOptions.AllowBootstrap"/>.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public bool MayFound { get => AllowBootstrap; init => AllowBootstrap = value; }

    /// <summary>
    /// How long a restarted member waits before it becomes leader without a majority of the members that were present
    /// at its last write, which may have newer data. This applies to <see cref="Safety.Available"/> with a data
    /// directory. The default is 30 s, and the value may be infinite.
    /// </summary>
    public TimeSpan RejoinTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>The former name of <see cref="RejoinTimeout"/>.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public TimeSpan ReunionTimeout { get => RejoinTimeout; init => RejoinTimeout = value; }

    /// <summary>
    /// A custom store for the log while the group is running, or null (the default) to keep the log in memory. This
    /// does not provide persistence: the group owns the store and clears it on joining, because log entries cannot be
    /// resumed without the term, vote and identity. To persist a group, use <see cref="NetworkOptions.DataDirectory"/>.
    /// </summary>
    public ILogStore? LogStore { get; init; }

    /// <summary>
    /// Whether log verification compares the bytes of entries in addition to their terms. The default is true. Set it
    /// to false if equal commands can be serialized differently, such as unordered maps written by Rust members.
    /// </summary>
    public bool VerifyEntryBytes { get; init; } = true;

    /// <summary>
    /// The maximum size of a serialized command in bytes. The default is 16 MiB. A call fails if a command is larger or
    /// does not fit into a 64 MiB message.
    /// </summary>
    public int MaxCommandBytes { get; init; } = 16 * 1024 * 1024;

    /// <summary>
    /// The maximum total size of the commands in one replication message, in bytes. The default is 256 KiB. The
    /// commands of a single call are never split.
    /// </summary>
    public int MaxBatchBytes { get; init; } = 256 * 1024;

    /// <summary>
    /// The maximum number of commands in one replication message. The default is 4096. The commands of a single call
    /// are never split.
    /// </summary>
    public int MaxBatchCommands { get; init; } = 4096;

    /// <summary>
    /// Whether weak queries (local reads) are answered from the initial state, which may be empty, before this node has
    /// been online in the group. The default is false: queries wait until the node is online, and fail if that takes
    /// longer than a single node needs to elect itself.
    /// </summary>
    public bool AnswersBeforeOnline { get; init; }

    /// <summary>
    /// Whether the group deduplicates retried calls, which
    /// <see cref="Group{TCommand, TQuery, TResult}.ExecuteOnceAsync(TCommand, UniqueId?, CancellationToken)"/> requires. The default is false. All members must
    /// use the same value, and Rust nodes cannot join a group that enables it.
    /// </summary>
    [AffectsGroupId]
    public bool RepeatableCalls { get; init; }

    /// <summary>
    /// Whether each command carries a timestamp that is the same on all members (<see cref="ApplyContext.Time"/>). The
    /// default is false. All members must use the same value, and Rust nodes cannot join a group that enables it.
    /// </summary>
    [AffectsGroupId]
    public bool AgreesOnTime { get; init; }

    /// <summary>
    /// The serialization format of commands, queries and results for which the state machine has no codec. If null (the
    /// default), <see cref="NetworkOptions.Format"/> applies. With any format except postcard, the format's name
    /// replaces the name of the state machine's class in the group id.
    /// </summary>
    [AffectsGroupId]
    public DatumFormat? Format { get; init; }

    /// <summary>
    /// Whether this node re-executes commands that were rolled back after a network partition under
    /// <see cref="Safety.Available"/>. They run after the winning side's commands, in their original order, and once
    /// each even if several members had them. A state machine can change or skip them by implementing
    /// <see cref="IReconsidering{TCommand}"/>. Requires <see cref="RepeatableCalls"/>. The default is false, because a
    /// command can have a different effect on a different state.
    /// </summary>
    public bool ReexecuteLostCommands { get; init; }

    /// <summary>
    /// The maximum size, in bytes, of the log entries that are buffered while this node catches up. The default is 64
    /// MiB.
    /// </summary>
    public long MaxBufferedBytes { get; init; } = 64L * 1024 * 1024;

    /// <summary>
    /// The maximum number of uncommitted commands that this node may have in flight, including those from
    /// <c>FeedAsync</c>. The default is 65,536. Above this limit, or above 1 to 8 MiB depending on the number of members, further calls wait in order
    /// (backpressure). A call that exceeds either limit by itself is submitted alone.
    /// </summary>
    public int CommandQueueCapacity { get; init; } = 65_536;

    /// <summary>
    /// Creates options for one of <paramref name="count"/> identical replicas: <see cref="Safety.Majority(int)"/> with
    /// <see cref="GroupRole.Voter"/>.
    /// </summary>
    /// <param name="count">The number of replicas. It must be at least 1.</param>
    /// <returns>The options.</returns>
    public static GroupOptions Replicas(int count) => new() { Safety = Safety.Majority(count), Role = GroupRole.Voter };

    /// <summary>
    /// The group's display name in logs, metrics and <c>mosaik top</c>, of up to 64 characters. If null, the name of
    /// the state machine's type is used. The name is not part of the group id.
    /// </summary>
    public string? Name { get; init; }

    /// <summary>
    /// Set only for a collection: its name (null if this process knows only the id), and whether the name may be shared with other nodes.
    /// </summary>
    internal (string? Name, bool IsReported)? Collection { get; init; }

    /// <summary>Whether <see cref="Name"/> identifies the group within its application, as in a .NET host.</summary>
    internal bool IsHosted { get; init; }

    /// <summary>Whether the key alone identifies the group, as for the library's data types. Other tickets are then a definition conflict.</summary>
    internal bool IsNamed { get; init; }

    /// <summary>The name that the key is derived from. An operator who knows the secret needs it to derive the key again.</summary>
    internal StoreId KeyName { get; init; }

    /// <summary>The open instance of the data type that owns the group, or null. Only the modules above this one interpret it.</summary>
    internal object? Service { get; init; }

    /// <summary>Whether commands have spans. A work queue traces its jobs instead of its batches and lease renewals.</summary>
    internal bool IsTraced { get; init; } = true;

    /// <summary>A description of the group for operators who inspect its directory. If null, the state machine's type name is used.</summary>
    internal string? Label { get; init; }

    /// <summary>The types of a collection, whose state machine has only bytes as commands.</summary>
    internal Protocol.Layouts.GroupLayouts? Layouts { get; init; }

    /// <summary>For tests: how many calls of <see cref="RepeatableCalls"/> are remembered. All members must agree.</summary>
    internal int RememberedCalls { get; init; } = AppliedCalls.Capacity;

    /// <summary>The role that this node announces to peers, or null if the safety mode has no roles.</summary>
    internal GroupRole? AnnouncedRole => Safety.Digest is null ? null : Role ?? GroupRole.Voter;

    /// <summary>Validates the options.</summary>
    /// <exception cref="MosaikConfigurationException">An option is invalid. <c>Property</c> has its name.</exception>
    public void Validate()
    {
        OptionCheck.Name(Name, nameof(Name));
        OptionCheck.NotNull(Consensus);
        OptionCheck.NotNull(Safety);
        OptionCheck.NoNulls(Tickets);
        ConsensusOptions.ValidateInherited(ElectionTimeout);
        Consensus.Validate();
        Safety.Validate();
        ValidateRole();
        OptionCheck.Require(
            RepeatableCalls || !ReexecuteLostCommands, nameof(ReexecuteLostCommands),
                $"requires {nameof(RepeatableCalls)} to be true on all members");
        OptionCheck.Require(
            RejoinTimeout == Timeout.InfiniteTimeSpan || (RejoinTimeout >= TimeSpan.Zero && RejoinTimeout <= TimeSpan.FromDays(365)),
            nameof(RejoinTimeout),
            "must be between zero and a year, or infinite");
        OptionCheck.Require(QuorumHoldTime is not { Ticks: <= 0 }, nameof(QuorumHoldTime), "must be greater than zero, or null");
        OptionCheck.AtLeast(MaxCommandBytes, 1);
        OptionCheck.AtLeast(MaxBatchBytes, 1);
        OptionCheck.AtLeast(MaxBatchCommands, 1);
        OptionCheck.AtLeast(MaxBufferedBytes, 1);
        OptionCheck.AtLeast(CommandQueueCapacity, 1);
    }

    private void ValidateRole()
    {
        if (Safety.VoterCount > 0)
            OptionCheck.Require(Role is null or GroupRole.Voter or GroupRole.Learner, nameof(Role), "must be Voter or Learner");
        else
            OptionCheck.Require(Role is null, nameof(Role), "must not be set with Safety.Available");
        OptionCheck.Require(
            VoterReplacementDelay == Timeout.InfiniteTimeSpan || VoterReplacementDelay >= Consensus.FallbackElectionTimeout,
            nameof(VoterReplacementDelay),
            "must be at least Consensus.ElectionTimeout, or 2 s if that is not set");
    }
}
