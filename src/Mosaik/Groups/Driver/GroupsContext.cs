using System.Diagnostics.Metrics;
using Microsoft.Extensions.Logging;
using Mosaik.Discovery;
using Mosaik.Discovery.Driver;
using Mosaik.Groups.Driver.Bonds;
using Mosaik.Groups.Driver.Bonds.Heartbeats;
using Mosaik.Groups.Driver.Definitions;
using Mosaik.Groups.Driver.Layouts;
using Mosaik.Groups.Driver.Migrating;
using Mosaik.Groups.Driver.Ports;
using Mosaik.Groups.Driver.Traces;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Driver.Sharing;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

/// <summary>The settings and services that all groups of a node share.</summary>
internal sealed class GroupsContext(NetworkDiscovery discovery, ILogger logger) : ModuleContext(discovery, WireProtocol.Groups, logger)
{
    public required GroupsOptions Options { get; init; }

    public required Meter Meter { get; init; }

    public NodePolicy Policy => Options.Policy;

    public InitializerCheck Initializers => LazyInitializer.EnsureInitialized(ref field, () => new InitializerCheck());

    /// <summary>The monotonic time that measures TTLs. The time follows <see cref="NodePolicy.ApplicationTime"/> if that clock is set.</summary>
    public TimeSpan ApplicationNow => Policy.ElapsedApplicationTime ?? Now;

    /// <summary>The memory limits for the groups' own buffers, such as recent log entries. <see cref="QuotaPort"/> covers their data.</summary>
    public GroupMemory Memory { get; } = new();

    /// <summary>The data directory, or null if groups are kept only in memory. Set before the node starts.</summary>
    public INodeStorage? Storage { get; set; }

    /// <summary>Refuses a group that would start empty beside its data in the machine directory. Set before the node starts.</summary>
    public Action<GroupDefinition, GroupOptions>? CheckMachineData { get; set; }

    /// <summary>The continuous backup, or null if neither a backup nor a restore is configured. Set before the node starts.</summary>
    public INodeBackup? BackupPort { get; set; }

    /// <summary>Creates the outbox of a state machine, or returns null if it enqueues no jobs. Set before the node starts.</summary>
    public Func<object, GroupOptions, IGroupOutbox?>? CreateOutbox { get; set; }

    /// <summary>The node's quotas for the heap and the disk.</summary>
    public required INodeQuotas QuotaPort { get; init; }

    /// <summary>The safety mode (whether writes need a quorum) of groups and collections whose options do not specify one.</summary>
    public Safety DefaultSafety { get; init; } = Safety.Available;

    /// <summary>Whether this node is a learner in every group that has a quorum.</summary>
    public bool IsLearner { get; init; }

    /// <inheritdoc cref="NetworkOptions.Zone"/>
    public string? Zone { get; init; }

    /// <summary>The configured host, or else the machine's name; null if it is unknown or not shared.</summary>
    public string? Host { get; init; }

    /// <summary>Whether <see cref="Host"/> comes from the options. In a container, the machine's name does not identify the host.</summary>
    public bool IsHostConfigured { get; init; }

    public PlacementPacer PlacementPacer { get; } = new();

    public MigrationTargets MigrationTargets { get; } = new();

    /// <summary>The name that this node announces to other members; null if it is unknown or not shared.</summary>
    public string? SharedName { get; init; }

    /// <inheritdoc cref="NetworkOptions.ClusterId"/>
    public Guid? ClusterId { get; init; }

    /// <inheritdoc cref="NetworkOptions.WaitForPeers"/>
    public bool WaitForPeers { get; init; }

    /// <summary>Tracks the cluster's id, which keeps a node that cannot reach its cluster from starting empty.</summary>
    public ClusterDriver Cluster { get; set; } = null!; // set before a group can be joined

    /// <summary>How long a leaving voter waits for a standby member to replace it.</summary>
    public TimeSpan VoteHandoverTimeout { get; init; }

    /// <summary>The time by which leaving groups abandon their final snapshots, or null until the node stops.</summary>
    public TimeSpan? FinalSnapshotDeadline { get; set; }

    /// <summary>The digest of <c>RestoreFrom</c> that other members are told, or null.</summary>
    public UniqueId? RestoreSource => BackupPort?.RestoreSource;

    /// <inheritdoc cref="NetworkOptions.QuorumHoldTime"/>
    public TimeSpan? QuorumHoldTime { get; init; }

    /// <inheritdoc cref="NetworkOptions.Format"/>
    public DatumFormat DefaultFormat { get; init; } = DatumFormat.Postcard;

    /// <summary>Whether the application has set <see cref="DefaultFormat"/>. Otherwise the format of existing data outranks it.</summary>
    public bool IsFormatChosen { get; init; }

    public SharedConnections Connections { get; set; } = null!; // set before a group can be joined

    public SharedHeartbeatScheduler SharedHeartbeats { get; set; } = null!; // set before a group can be joined

    /// <summary>The open groups, and the groups that peers announce.</summary>
    public DefinitionRegistry Definitions { get; } = new(discovery, discovery.Driver.TimeProvider);

    /// <summary>The peer entries that one group has already sent, so that others need not repeat them.</summary>
    public SentPeerEntries SentEntries { get; } = new();

    /// <summary>Rate-limits clock warnings across groups, because every group detects the same skew.</summary>
    public LogLimiter ClockWarningLimiter { get; } = new(discovery.Driver.TimeProvider, TimeSpan.FromMinutes(1));

    /// <summary>The log level for messages about a group that is waiting for other replicas to start.</summary>
    public LogLevel WaitingLogLevel => Discovery.Driver.Node.WaitingLogLevel;

    /// <summary>Introduces this node to a peer that rejected it as unknown, by exchanging catalogs (lists of peer entries).</summary>
    public CatalogExchangeCoalescer CatalogExchanges { get; } = new();

    public SharedMemberSync MemberSync { get; } = new();

    /// <summary>Sends the trace context of commands to other members; null if that is disabled.</summary>
    public TraceRecordSender? Traces { get; set; }

    public bool ExceedsMaxRtt(PeerId peer, TimeSpan? rtt) =>
        (MaxRtt is { } limit && rtt > limit) || !Discovery.Driver.State.IsWithinMaxRtt(peer);

    /// <summary>Looks up a peer's entry.</summary>
    /// <remarks>Avoids <see cref="NetworkDiscovery.Catalog"/>, because reading it signs this node's entry again if a group was just opened.</remarks>
    public SignedPeerEntry? FindPeerEntry(PeerId peer) => Discovery.Driver.State.GetSigned(peer, Discovery.Driver.WallMs);
}
