using Microsoft.Extensions.Logging;
using Mosaik.Discovery;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Driver.Clocks;
using Mosaik.Groups.Driver.Definitions;
using Mosaik.Groups.Driver.Layouts;
using Mosaik.Groups.Driver.Migrating;
using Mosaik.Groups.Driver.Ports;
using Mosaik.Groups.Driver.Reporting;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Groups.Driver;

/// <summary>The state and services that all components of one group on this node share.</summary>
internal sealed partial class GroupContext(GroupsContext node, GroupKey key, GroupDefinition definition, GroupOptions options, GroupMetrics metrics)
{
    private ResolvedGroup _joinedGroup = new(definition.Id, definition.Safety);
    private long _timeoutsStartAt;

    /// <summary>The services that all groups on this node share.</summary>
    public GroupsContext NodeContext { get; } = node;

    public GroupKey Key { get; } = key;

    /// <summary>The group's settings, from which its id is derived. Only <see cref="FormatSwitch"/> changes them.</summary>
    public GroupDefinition Definition { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); } = definition;

    /// <summary>Adopts the format of existing data. Null if the format is fixed. Set before the loop starts.</summary>
    public FormatSwitch? FormatSwitch { get; set; }

    /// <summary>
    /// The id of the group that the node has joined. The voter count is part of the id, so a group that was bootstrapped with a different
    /// count has a different id than <see cref="Definition"/>.
    /// </summary>
    public GroupId GroupId => Volatile.Read(ref _joinedGroup).Id;

    /// <summary>The safety mode that the group was bootstrapped with. It may differ from the configured mode in <see cref="Options"/>.</summary>
    public Safety Safety => Volatile.Read(ref _joinedGroup).Safety;

    /// <summary>Whether the group's quorum is derived from the <c>Replicas</c> setting. All such groups run on the same nodes.</summary>
    public bool UsesReplicasSetting => RequiresQuorum && DirectoryLock is null && Options.Safety == NodeContext.DefaultSafety;

    /// <summary>The group's lock in the machine directory, or null if the group is not stored there. Set before the loop starts.</summary>
    public IDirectoryLock? DirectoryLock { get; set; }

    /// <summary>
    /// Whether the group is suspended on this node and therefore creates no bonds (connections to other members). Used only on the group's
    /// event loop.
    /// </summary>
    public bool IsSuspended { get; set; }

    /// <summary>
    /// For a group registered with the .NET host, an id derived from its name and its state machine's version; otherwise null. Unlike the
    /// group id, it does not depend on the group key. The node can therefore recognize data on disk that a changed key would leave behind.
    /// </summary>
    public UniqueId? HostedId { get; init; }

    /// <summary>Recognizes this group's data under other options. Null for a built-in data type and for a group without state.</summary>
    public OptionVariants? Variants { get; init; }

    /// <summary>The data that this group may have left behind. Thread-safe.</summary>
    public UnopenedData UnopenedData => LazyInitializer.EnsureInitialized(ref field, () => new(this));

    /// <summary>The name that the application gave to the collection or group; null if it has none.</summary>
    public string? Name => Options.Collection is { } collection ? collection.Name : Options.Name;

    /// <summary>
    /// Checks that the group's serialized types are compatible with the data on disk and with the peers' types. Null if types are not
    /// checked. Set before the loop starts.
    /// </summary>
    public LayoutGuard? Layouts { get; set; }

    /// <summary>Samples the voters' clocks. Null if the group does not timestamp commands. Set before the loop starts.</summary>
    public ClockSampler? ClockSampler { get; set; }

    /// <summary>Retains applied commands for the application's readers. Null unless the options enable it. Set before the loop starts.</summary>
    public ChangeFeed? ChangeFeed { get; set; }

    /// <summary>The jobs that the state machine has enqueued. Null unless the state machine declares work queues.</summary>
    public IGroupOutbox? Outbox { get; init; }

    /// <summary>Fills the group from an earlier group. Null unless the options declare a migration. Set before the loop starts.</summary>
    public GroupMigrator? Migrator { get; set; }

    public GroupOptions Options { get; } = options;

    public GroupMetrics Metrics { get; } = metrics;

    public GroupLoop Loop { get; } = new(node.Scheduler, node.TimeProvider);

    /// <summary>
    /// Identifies this instance of the member's Raft state (votes and log). Each join generates a random value, unless the state is
    /// restored from disk.
    /// </summary>
    public Incarnation Incarnation { get; private set; } = Incarnation.Random(node.Random);

    /// <summary>
    /// A random id that distinguishes restarts with the same persisted <see cref="Incarnation"/>. Null if the incarnation is not persisted.
    /// </summary>
    public Incarnation? StartId { get; private set; }

    /// <summary>A description of the group for operators who inspect its directory.</summary>
    public string Label { get; set; } = "";

    /// <summary>Whether a directory or a backup has this group's label in any format that this group would adopt.</summary>
    public bool HasLabel(string label) => label == Label || label == Definition.Description || (FormatSwitch?.Choice is { } choice
        && choice.Formats.Select(format => choice.Describe(format).Label).Any(own => label == own || label == GroupDefinition.RemoveCollectionId(own)));

    /// <summary>The statistics for monitoring. They omit a collection's name if it must not be reported to other nodes.</summary>
    public GroupStatistics Statistics { get; } = new(node, definition.Id, options.Collection is { IsReported: false } ? null : definition.Id.Name);

    /// <summary>A callback that runs on the loop before the state machine is first used.</summary>
    public Action? PrepareStateMachine { get; set; }

    /// <summary>
    /// The replies to recently applied commands, in which this node looks up the outcome of its own write after a leader change. Null until
    /// its first conditional write to a collection with a quorum. Used only on the group's loop.
    /// </summary>
    public RecentReplies? RecentReplies { get; set; }

    public ApplyWatchdog ApplyWatchdog { get; } = new(node.TimeProvider, node.Logger, definition.Id);

    public StepBudget StepBudget { get; } = new(node.TimeProvider, options.Consensus.ElectionTimeout);

    public LoadProgress Loading => field ?? LazyInitializer.EnsureInitialized(ref field, () => new(this));

    /// <summary>Whether the state machine's latest attempt to save a snapshot has failed.</summary>
    public bool HasFailedSnapshot { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>Whether peers without the .NET protocol extensions, such as Rust nodes, are rejected.</summary>
    public bool RequiresPeerExtensions { get; init; }

    /// <summary>Whether the catch-up protocol keeps slices of received messages, so that their buffers cannot be pooled.</summary>
    public bool RetainsSyncMessages { get; set; } = true;

    public bool IsPersisted => NodeContext.Storage is not null && Options.IsStored != false;

    /// <summary>Whether the safety mode requires a quorum of voters, so that peers must announce their role and incarnation.</summary>
    public bool RequiresQuorum => Options.Safety.Digest is not null; // only Safety.Available has no digest

    public NetworkId NetworkId => NodeContext.NetworkId;

    public PeerId LocalId => NodeContext.LocalId;

    public NetworkDiscovery Discovery => NodeContext.Discovery;

    public TimeProvider TimeProvider => NodeContext.TimeProvider;

    public TaskScheduler Scheduler => NodeContext.Scheduler;

    public RandomSource Random => NodeContext.Random;

    public ILogger Logger => NodeContext.Logger;

    public LogLimiter LogLimiter => NodeContext.LogLimiter;

    public TimeSpan Now => NodeContext.Now;

    /// <summary>
    /// The earliest time from which call timeouts are measured. It is moved forward while the group's bootstrap is waiting for an
    /// unresponsive peer. Otherwise a program that writes at startup would always time out and exit before that wait is over.
    /// </summary>
    public TimeSpan TimeoutsStartAt { get => new(Volatile.Read(ref _timeoutsStartAt)); set => Volatile.Write(ref _timeoutsStartAt, value.Ticks); }

    /// <summary>The number of the burst (see <see cref="NodePacing"/>) in which the group was created, or 0.</summary>
    public int JoinedBurst { get; set; }

    /// <inheritdoc cref="NodePacing.GetTimeoutExtension"/>
    public TimeSpan TimeoutExtension => NodeContext.Definitions.Pacing.GetTimeoutExtension(JoinedBurst, RequiresQuorum);

    /// <summary>Logs that the state machine could not save a snapshot, and records it for the health report.</summary>
    public void ReportFailedSnapshot(Exception error)
    {
        HasFailedSnapshot = true;
        GroupsLog.SnapshotSaveFailed(Logger, error, GroupId);
    }

    /// <summary>Switches to another group id. The node must have no bonds in the group.</summary>
    public void ChangeGroupId(GroupId id, Safety safety)
    {
        if (Definition.Id.Name is { } name)
            RecentNames.Assign(id, name);
        Volatile.Write(ref _joinedGroup, new ResolvedGroup(id, safety));
        Statistics.Group = id;
        Metrics.ChangeGroupId(id);
    }

    /// <summary>Creates a new incarnation, because the next Raft core does not inherit the previous core's votes and log.</summary>
    public void ResetIncarnation()
    {
        StartId = null;
        Incarnation = Incarnation.Random(Random);
    }

    /// <summary>Adopts the stored incarnation before any bond exists. The random one that it replaces becomes <see cref="StartId"/>.</summary>
    public void RestoreIncarnation(Incarnation incarnation)
    {
        StartId = Incarnation;
        Incarnation = incarnation;
    }
}
