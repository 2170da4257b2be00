using Mosaik.Groups.Protocol;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// The options of one group on one node. The record is immutable; use <c>with</c> to create a modified copy.
/// </summary>
/// <remarks>
/// <para>A group is a state machine that is replicated with Raft. Under <see cref="Safety.Majority(int)"/>, a write needs a quorum of voters,
/// and surplus members wait as standby voters. Under <see cref="Safety.Available"/>, each side of a network partition accepts writes.</para>
/// <para>The group id is derived from the group key (which a node needs to join), the state machine, and these options: the heartbeat options
/// of <see cref="Consensus"/>, <see cref="Safety"/>, <see cref="RepeatableCalls"/>, <see cref="AgreesOnTime"/>, <see cref="Format"/> and
/// <see cref="ReplicationOptions.Tickets"/>. All members must use the same values for them. The other options may differ between nodes.</para>
/// <para>A Rust node is a node that runs mosaik, the Rust implementation of the same protocol.</para>
/// </remarks>
public sealed record GroupOptions : ReplicationOptions
{
    /// <summary>Creates the default options.</summary>
    public GroupOptions()
    {
    }

    internal GroupOptions(ReplicationOptions sharedOptions)
        : base(sharedOptions)
    {
    }

    /// <summary>The Raft timing options: heartbeats, elections and request timeouts.</summary>
    public ConsensusOptions Consensus { get; init; } = new();

    /// <summary>
    /// How long a voter may be disconnected from the leader before a standby voter replaces it, under
    /// <see cref="Safety.Majority(int)"/>. The default is 30 s, and the minimum is the election timeout. A voter
    /// without a data directory is replaced immediately if its host reports that its process has exited. With an
    /// infinite value, only voters that have left or restarted are replaced.
    /// </summary>
    public TimeSpan VoterReplacementDelay { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// How long a restarted member waits for the group's previous members, which may have newer data. Until this timeout expires, the
    /// member becomes leader only if it reaches a majority of the members that were present at its last write. This applies to
    /// <see cref="Safety.Available"/> with a data directory. The default is 30 s, and the value may be infinite.
    /// </summary>
    public TimeSpan RejoinTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// A custom store for the log while the group is running, or null (the default) to keep the log in memory. A custom store does not
    /// provide persistence. The group owns the store and clears it on joining, because Raft cannot resume from log entries without the
    /// matching term, vote and member identity. To persist a group, use <see cref="NetworkOptions.DataDirectory"/>.
    /// </summary>
    public ILogStore? LogStore { get; init; }

    /// <summary>
    /// Whether a follower compares the bytes of entries, in addition to their terms, when it verifies its log against the leader's log. The
    /// default is true. Set it to false if the same command can serialize to different bytes, as unordered maps do on nodes that run Rust
    /// mosaik.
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
    /// Whether weak queries (local reads) are answered before this node first comes online in the group. Such queries see the initial
    /// state, which may be empty. The default is false: queries wait until the node is online, and fail if that takes longer than a lone
    /// node would need to elect itself leader.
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
    /// The serialization format of commands, queries and results for which the state machine has no custom codec. If null (the default),
    /// <see cref="NetworkOptions.Format"/> applies. With the Postcard format, the group id depends on the state machine's class name. With
    /// any other format, the id depends on the format's name instead. If the node sets no format either, the group
    /// takes the postcard or JSON of its existing data.
    /// </summary>
    [AffectsGroupId]
    public DatumFormat? Format { get; init; }

    /// <summary>
    /// Whether this node re-executes commands that were rolled back after a network partition under <see cref="Safety.Available"/>. The
    /// commands run in their original order, after the commands from the winning side of the partition. Each command runs only once, even
    /// if several members resubmit it. A state machine can change or skip commands by implementing <see cref="IReconsidering{TCommand}"/>.
    /// Requires <see cref="RepeatableCalls"/>. The default is false, because a command can have a different effect when it is applied to a
    /// different state.
    /// </summary>
    public bool ReexecuteLostCommands { get; init; }

    /// <summary>
    /// The maximum size, in bytes, of the log entries that are buffered while this node catches up. The default is 64
    /// MiB.
    /// </summary>
    public long MaxBufferedBytes { get; init; } = 64L * 1024 * 1024;

    /// <summary>
    /// The maximum number of uncommitted commands that this node may have in flight, including commands from <c>FeedAsync</c>. The default
    /// is 65,536. The total size in flight is also limited, to between 1 and 8 MiB depending on the number of members. When either limit is
    /// reached, further calls wait in order (backpressure). A call that exceeds a limit by itself is submitted when no other commands are
    /// in flight.
    /// </summary>
    public int CommandQueueCapacity { get; init; } = 65_536;

    /// <summary>
    /// The number of recently applied commands that this node retains in memory, with their replies, for the change feed
    /// (<c>WatchAsync</c>). A reader that is further behind gets a gap. The default is 0, which disables the feed.
    /// </summary>
    public int WatchCapacity { get; init; }

    /// <summary>
    /// The maximum total size of the serialized commands that this node retains for the change feed, in bytes. The default is 64 MiB. The
    /// newest command is retained even if it is larger. Replies are not measured, so only <see cref="WatchCapacity"/> bounds them.
    /// </summary>
    public long MaxWatchBytes { get; init; } = 64L * 1024 * 1024;

    /// <summary>
    /// The earlier group from which this group gets its initial state, or null (the default) to start empty. Use it to change the state
    /// machine's <c>Signature</c>, its snapshots, or an option that is part of the group id.
    /// </summary>
    public GroupMigration? Migration { get; init; }

    /// <summary>
    /// Whether the group serves calls although the source of its <see cref="Migration"/> is writable, as it is after a rollback. The group then
    /// lacks the commands that the old release has executed since the migration. The default is false, which suspends the group.
    /// </summary>
    public bool IgnoreLateWrites { get; init; }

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
    /// Set only if the group stores a replicated collection. <c>Name</c> is the collection's name, or null if this process knows only its id.
    /// <c>IsReported</c> says whether the name may be shared with other nodes.
    /// </summary>
    internal (string? Name, bool IsReported)? Collection { get; init; }

    /// <summary>
    /// Whether <see cref="Name"/> uniquely identifies the group within the application. This is true for groups registered with the .NET
    /// host.
    /// </summary>
    internal bool IsHosted { get; init; }

    /// <summary>Whether the node has joined the group only to convert its state for another group.</summary>
    internal bool IsMigrationSource { get; init; }

    /// <summary>Whether the node has joined a collection's group with a reader, which holds only a copy of other nodes' data.</summary>
    internal bool IsReader { get; init; }

    /// <summary>
    /// Whether the state only lists running processes. Such a group is not backed up, because a restored cluster would wait for processes
    /// that are gone, and a copy for staging would contact the processes of production.
    /// </summary>
    internal bool ListsRunningProcesses { get; init; }

    /// <summary>
    /// Whether the group key alone identifies the group, as it does for the built-in data types. If so, a group with the same key but
    /// different ticket validators is reported as a configuration conflict instead of being treated as an unrelated group.
    /// </summary>
    internal bool IsIdentifiedByKey { get; init; }

    /// <summary>The name from which the group key is derived. If the key also depends on a secret, an operator needs both to recompute it.</summary>
    internal StoreId KeyName { get; init; }

    /// <summary>
    /// The data type instance (such as a lock service) that owns the group, or null. The value is opaque here and is used only by higher
    /// layers.
    /// </summary>
    internal object? OwningService { get; init; }

    /// <summary>The <see cref="OwningService"/>, while it would adopt the settings of the group's writers; otherwise null.</summary>
    internal Driver.Definitions.IWriterFollower? Follower => OwningService is Driver.Definitions.IWriterFollower { FollowsWriters: true } owner ? owner : null;

    internal Driver.Definitions.IDataOwner? DataOwner => OwningService as Driver.Definitions.IDataOwner;

    /// <summary>
    /// Whether commands create tracing spans. A work queue disables this, because it traces individual jobs rather than its internal
    /// commands.
    /// </summary>
    internal bool IsTraced { get; init; } = true;

    /// <summary>A description of the group for operators who inspect its directory. If null, the state machine's type name is used.</summary>
    internal string? Label { get; init; }

    /// <summary>
    /// The serialization schemas of a collection's types. They must be passed explicitly, because a collection's state machine sees only
    /// raw bytes.
    /// </summary>
    internal Protocol.Layouts.GroupLayouts? Layouts { get; init; }

    /// <summary>Changes the format of a collection's values; null if that format is fixed.</summary>
    internal Driver.Definitions.FormatSwitch? FormatSwitch { get; init; }

    /// <summary>Opens the collection with <see cref="Safety.Available"/>; null if its data cannot be merged.</summary>
    internal Func<Driver.Definitions.IRunningSource>? RunConversionSource { get; init; }

    /// <summary>
    /// For tests: the number of call ids retained for deduplication (<see cref="RepeatableCalls"/>). All members must use the same value.
    /// </summary>
    internal int DeduplicationCapacity { get; init; } = AppliedCalls.DefaultCapacity;

    /// <summary>The role that this node announces to peers. Null under <see cref="Safety.Available"/>, the only mode without a digest.</summary>
    internal GroupRole? AnnouncedRole => Safety.Digest is null ? null : Role ?? GroupRole.Voter;

    /// <summary>Validates the options.</summary>
    /// <exception cref="MosaikConfigurationException">An option is invalid. <c>Property</c> has its name.</exception>
    public void Validate()
    {
        OptionCheck.RequireValidName(Name, nameof(Name));
        OptionCheck.RequireNotNull(Consensus);
        OptionCheck.RequireNotNull(Safety);
        OptionCheck.RequireNoNulls(Tickets);
        ConsensusOptions.ValidateInheritedElectionTimeout(ElectionTimeout);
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
        OptionCheck.RequireAtLeast(MaxCommandBytes, 1);
        OptionCheck.RequireAtLeast(MaxBatchBytes, 1);
        OptionCheck.RequireAtLeast(MaxBatchCommands, 1);
        OptionCheck.RequireAtLeast(MaxBufferedBytes, 1);
        OptionCheck.RequireAtLeast(CommandQueueCapacity, 1);
        OptionCheck.RequireAtLeast(WatchCapacity, 0);
        OptionCheck.RequireAtLeast(MaxWatchBytes, 1);
    }

    private void ValidateRole()
    {
        ThrowIfClient();
        if (Safety.VoterCount > 0)
            OptionCheck.Require(Role is null or GroupRole.Voter or GroupRole.Learner, nameof(Role), "must be Voter or Learner");
        else
            OptionCheck.Require(Role is null, nameof(Role), "must not be set with Safety.Available; set Replicas or Safety as on the voters");
        OptionCheck.Require(
            VoterReplacementDelay == Timeout.InfiniteTimeSpan || VoterReplacementDelay >= Consensus.FallbackElectionTimeout,
            nameof(VoterReplacementDelay),
            "must be at least Consensus.ElectionTimeout, or 2 s if that is not set");
    }
}
