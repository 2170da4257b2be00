using System.ComponentModel;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Calls;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <summary>
/// The options of a collection on one node. The record is immutable; use <c>with</c> to create a modified copy.
/// </summary>
/// <remarks>
/// All members must agree on the options that are marked with <see cref="AffectsGroupIdAttribute"/>, except for the numbers of
/// <see cref="Safety.Majority(int)"/>. A node with other values is suspended, unless it sets <see cref="ReplicationOptions.AllowEmptyStart"/>.
/// </remarks>
public sealed record CollectionOptions : ReplicationOptions
{
    /// <summary>Creates the default options.</summary>
    public CollectionOptions()
    {
    }

    internal CollectionOptions(ReplicationOptions shared)
        : base(shared)
    {
    }

    /// <summary>The options for how new and lagging members fetch the state.</summary>
    public SnapshotSyncOptions Sync { get; init; } = new();

    /// <summary>
    /// How willing this node is to become leader while it has a writer open. Readers become leader only when no writer
    /// can. A short-lived program that only changes something should use <see cref="LeadershipPreference.Observer"/>:
    /// it can write, but cannot bootstrap the collection or cause a split brain.
    /// </summary>
    public LeadershipPreference Preference { get; init; }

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
    /// The serialization format of values. If null (the default), <see cref="NetworkOptions.Format"/> applies, except that
    /// a table uses JSON in place of postcard. Keys, priorities and the elements of a set always use postcard. The format's
    /// name is part of the collection's identity, so existing data cannot be opened with another format.
    /// </summary>
    [AffectsGroupId]
    public DatumFormat? Format { get; init; }

    /// <summary>
    /// How a priority queue compares priorities. Choosing <see cref="PriorityOrder.ByComparer"/> creates a separate
    /// collection; the other values are interchangeable.
    /// </summary>
    [AffectsGroupId]
    public PriorityOrder PriorityOrder { get; init; }

    /// <summary>
    /// The maximum size of a serialized write in bytes. The default is 16 MiB. A larger write throws immediately.
    /// </summary>
    public int MaxCommandBytes { get; init; } = 16 * 1024 * 1024;

    /// <summary>
    /// How long a write waits for a leader, at startup or during a failover. The default is 15 s; with zero, the write
    /// fails immediately. Within this time, a write that is known to be lost is retried, in order with this node's
    /// other writes. A write that is making progress does not time out. Unless the value exceeds the default, a write
    /// fails immediately when too few replicas have evidently opened the collection. <c>GetAsync</c> and
    /// <see cref="CollectionReader.CatchUpAsync"/> use the same timeout.
    /// </summary>
    public TimeSpan WriteTimeout { get; init; } = RetrySettings.DefaultTimeout;

    /// <summary>
    /// Fills the collection from an earlier one with another name, type or format, once per cluster. The default is null. A migration needs a
    /// quorum (<see cref="NetworkOptions.Replicas"/>), and must be set on the first handle that this node opens.
    /// </summary>
    public CollectionMigration? Migration { get; init; }

    /// <summary>
    /// Whether the collection is used although the source of its <see cref="Migration"/> was written after the copy, as happens in a rollback.
    /// The default is false: a node that starts in that situation fails the collection's calls and is not ready. Those writes stay in the source.
    /// </summary>
    public bool IgnoreLateWrites { get; init; }

    /// <summary>For tests and the simulation: settings that only a custom state machine interprets, such as the bounds of a table.</summary>
    internal object? MachineSettings { get; init; }

    /// <summary>The options that a host's settings give the source of the <see cref="Migration"/>.</summary>
    internal CollectionOptions? SourceSettings { get; init; }

    /// <summary>For the simulation: receives everything that this member applies.</summary>
    internal Protocol.Merging.IHistoryObserver? Observer { get; init; }

    /// <summary>For the CLI, which handles the application's types as bytes: their wire names, in place of those of the opened types.</summary>
    internal string[]? TypeNames { get; init; }

    /// <summary>Validates the options.</summary>
    /// <exception cref="MosaikConfigurationException">An option is invalid. <c>Property</c> has its name.</exception>
    public void Validate()
    {
        OptionCheck.NotNull(Sync);
        Sync.Validate();
        ConsensusOptions.ValidateInherited(ElectionTimeout);
        OptionCheck.AtLeast(MaxCommandBytes, 1);
        OptionCheck.Require(Enum.IsDefined(PriorityOrder), nameof(PriorityOrder), "must be ByMembers or ByComparer");
        OptionCheck.NotNegative(WriteTimeout);
        OptionCheck.Require(WriteTimeout <= TimeSpan.FromDays(1), nameof(WriteTimeout), "must be at most one day");
    }
}
