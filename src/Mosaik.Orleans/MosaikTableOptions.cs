using Mosaik.Groups;

namespace Mosaik.Orleans;

/// <summary>Options for the table that stores grain state or reminders.</summary>
public class MosaikTableOptions
{
    /// <summary>
    /// The quorum mode of the table. It must be the same on all silos. Null (the default) uses a majority of <c>Mosaik:Replicas</c>.
    /// </summary>
    public Safety? Safety { get => BaseReplicationOptions.ExplicitSafety; set => BaseReplicationOptions = BaseReplicationOptions with { ExplicitSafety = value }; }

    /// <summary>How long a read or write waits for a quorum before it throws an <c>OrleansException</c>. The default is 10 s.</summary>
    public TimeSpan Timeout { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// Whether the table is persisted. The default is true, which requires <c>Mosaik:DataDirectory</c>. If false, the data is lost when all silos stop.
    /// </summary>
    public bool IsStored { get => BaseReplicationOptions.IsStored == true; set => BaseReplicationOptions = BaseReplicationOptions with { IsStored = value }; }

    /// <summary>Whether the silos may bootstrap a new, empty table. The default is true. Set it to false once the table contains data.</summary>
    public bool AllowBootstrap { get => BaseReplicationOptions.AllowBootstrap; set => BaseReplicationOptions = BaseReplicationOptions with { AllowBootstrap = value }; }

    /// <summary>Whether the table affects the readiness and liveness of the node. The default is true.</summary>
    public bool AffectsReadiness { get => BaseReplicationOptions.AffectsReadiness; set => BaseReplicationOptions = BaseReplicationOptions with { AffectsReadiness = value }; }

    /// <summary>
    /// Whether reminders fire that were restored from the backup of a network with another name. The default is false, so that a staging copy
    /// does not repeat production's work. Grain storage ignores this option.
    /// </summary>
    public bool ResumeCopiedReminders { get; set; }

    /// <summary>
    /// The service key of a node registered with <c>AddKeyedMosaik</c>. Null (the default) uses the node registered with <c>AddMosaik</c>.
    /// </summary>
    public string? NodeKey { get; set; }

    /// <summary>
    /// A callback that customizes the replication options. It runs last, after the other properties of this class and the application
    /// configuration have been applied. Null (the default) leaves the replication options unchanged.
    /// </summary>
    public Func<ReplicationOptions, ReplicationOptions>? Replication { get; set; }

    internal ReplicationOptions BaseReplicationOptions { get; set; } = new() { IsStored = true };
}
