using Mosaik.Groups;
using Mosaik.Groups.Protocol.Calls;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <summary>
/// The options of a collection on one node. The record is immutable; use <c>with</c> to create a modified copy.
/// </summary>
/// <remarks>
/// All members must agree on the options that are marked with <see cref="AffectsGroupIdAttribute"/>; only the voter counts passed to
/// <see cref="Safety.Majority(int)"/> may differ. A node whose options do not match suspends the collection, so that calls to it fail. With
/// <see cref="ReplicationOptions.AllowEmptyStart"/>, that node starts a separate, empty collection instead.
/// </remarks>
public sealed record CollectionOptions : ReplicationOptions
{
    /// <summary>Creates the default options.</summary>
    public CollectionOptions()
    {
    }

    internal CollectionOptions(ReplicationOptions baseOptions)
        : base(baseOptions)
    {
    }

    /// <summary>The options for how new and lagging members fetch the state.</summary>
    public SnapshotSyncOptions Sync { get; init; } = new();

    /// <summary>
    /// How willing this node is to become leader while it has the collection open for writing. Readers become leader only when no writer
    /// can. A short-lived program, such as a script, should use <see cref="LeadershipPreference.Observer"/>: an observer can write, but
    /// cannot bootstrap the collection or cause a split brain.
    /// </summary>
    public LeadershipPreference Preference { get; init; }

    /// <summary>
    /// How long a restarted member waits for its former peers, which may have newer data, before it may become leader without them. It
    /// waits for a majority of the members that were present at its last write. This applies to <see cref="Safety.Available"/> with a data
    /// directory. The default is 30 s, and the value may be infinite.
    /// </summary>
    public TimeSpan RejoinTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The serialization format of values. If null (the default), <see cref="NetworkOptions.Format"/> applies, except that a table uses JSON
    /// in place of postcard, the built-in binary format. Keys, priorities and the elements of a set always use postcard. The format's name is
    /// part of the collection's identity, so existing data cannot be opened with another format. If the node sets no format
    /// either, the collection takes the postcard or JSON of its existing data. A reader also does so on a node with a format.
    /// </summary>
    [AffectsGroupId]
    public DatumFormat? Format { get; init; }

    /// <summary>
    /// How a priority queue compares priorities. Switching to or from <see cref="PriorityOrder.ByComparer"/> creates a separate collection.
    /// Switching between the other values does not.
    /// </summary>
    [AffectsGroupId]
    public PriorityOrder PriorityOrder { get; init; }

    /// <summary>
    /// The maximum size of a serialized write in bytes. The default is 16 MiB. A larger write throws immediately.
    /// </summary>
    public int MaxCommandBytes { get; init; } = 16 * 1024 * 1024;

    /// <summary>
    /// How long a write waits for a leader, at startup or during a failover. The default is 15 s; with zero, the write fails immediately.
    /// Within this time, a write that is known to be lost is retried, in order with this node's other writes. A write that is making
    /// progress does not time out. If this node knows that too few replicas have opened the collection, a write fails immediately; set a
    /// value above the default to wait instead. <c>GetAsync</c> and <see cref="CollectionReader.CatchUpAsync"/> use the same timeout.
    /// </summary>
    public TimeSpan WriteTimeout { get; init; } = RetrySettings.DefaultTimeout;

    /// <summary>
    /// A migration that fills this collection, once per cluster, from an earlier collection with another name, type or format. The default
    /// is null. A migration needs a quorum (<see cref="NetworkOptions.Replicas"/>), and must be set on the first handle that this node
    /// opens.
    /// </summary>
    public CollectionMigration? Migration { get; init; }

    /// <summary>
    /// Whether to ignore writes made to the <see cref="Migration"/>'s source collection after it was copied, for example while a release
    /// was rolled back. Such writes are never copied. If false (the default), a node that detects them at startup rejects calls to this
    /// collection and reports that it is not ready. For a database, the option also lets a rolled-back release use a table although
    /// the table to which it was migrated has newer writes.
    /// </summary>
    public bool IgnoreLateWrites { get; init; }

    /// <summary>Settings for a custom state machine, such as a table's limits. Only tests and the simulation set them.</summary>
    internal object? StateMachineSettings { get; init; }

    /// <summary>The options for the <see cref="Migration"/>'s source collection, from the .NET host's configuration.</summary>
    internal CollectionOptions? MigrationSourceOptions { get; init; }

    /// <summary>For a database in a host: returns the configured options of a collection from which one of its tables migrates.</summary>
    internal Func<string, CollectionOptions>? ReadMigrationSourceOptions { get; init; }

    /// <summary>For a reader that has adopted its writers' settings, the options that the application has passed.</summary>
    internal CollectionOptions? RequestedOptions { get; init; }

    /// <summary>Whether a reader must not adopt its writers' settings, as the source of a migration, whose target may have the same name.</summary>
    internal bool KeepsSettings { get; init; }

    /// <summary>For the source of a migration, the id of the target without its safety mode. The source must not adopt the target's format.</summary>
    internal GroupId? MigrationTargetId { get; init; }

    /// <summary>Whether local reads are allowed before the collection has come online, even if the node's policy rejects such reads.</summary>
    internal bool AllowsEarlyReads { get; init; }

    /// <summary>Lets the simulation observe all changes that this member applies.</summary>
    internal Protocol.Merging.IHistoryObserver? HistoryObserver { get; init; }

    /// <summary>
    /// Overrides the wire names of the key and value types. The CLI uses this to open an application's collection as raw bytes.
    /// </summary>
    internal string[]? TypeNames { get; init; }

    /// <summary>Validates the options.</summary>
    /// <exception cref="MosaikConfigurationException">An option is invalid. <c>Property</c> has its name.</exception>
    public void Validate()
    {
        OptionCheck.RequireNotNull(Sync);
        Sync.Validate();
        ConsensusOptions.ValidateInheritedElectionTimeout(ElectionTimeout);
        OptionCheck.RequireAtLeast(MaxCommandBytes, 1);
        OptionCheck.Require(Enum.IsDefined(PriorityOrder), nameof(PriorityOrder), "must be ByMembers or ByComparer");
        OptionCheck.RequireNotNegative(WriteTimeout);
        OptionCheck.Require(WriteTimeout <= TimeSpan.FromDays(1), nameof(WriteTimeout), "must be at most one day");
    }
}
