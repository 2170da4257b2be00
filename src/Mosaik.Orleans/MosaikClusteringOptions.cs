using Mosaik.Groups;

namespace Mosaik.Orleans;

/// <summary>Options for the Orleans membership table.</summary>
public sealed class MosaikClusteringOptions
{
    /// <summary>
    /// The quorum mode of the table: <see cref="Safety.Majority(int)"/> or <see cref="Safety.Strict"/>. It must be the same on all silos
    /// and clients. Null (the default) uses a majority of <c>Mosaik:Replicas</c>.
    /// </summary>
    public Safety? Safety { get => BaseReplicationOptions.ExplicitSafety; set => BaseReplicationOptions = BaseReplicationOptions with { ExplicitSafety = value }; }

    /// <summary>
    /// How long a read or write waits for a quorum before it throws <see cref="TimeoutException"/>. The default is 10
    /// s.
    /// </summary>
    public TimeSpan Timeout { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// Whether the group that stores the table affects the readiness and liveness of the node. The default is true.
    /// </summary>
    public bool AffectsReadiness { get => BaseReplicationOptions.AffectsReadiness; set => BaseReplicationOptions = BaseReplicationOptions with { AffectsReadiness = value }; }

    /// <summary>
    /// The service key of a node registered with <c>AddKeyedMosaik</c>. Null (the default) uses the node registered
    /// with <c>AddMosaik</c>.
    /// </summary>
    public string? NodeKey { get; set; }

    /// <summary>
    /// A callback that customizes the replication options. It runs last, after the other properties of this class and the application
    /// configuration have been applied. Null (the default) leaves the replication options unchanged.
    /// </summary>
    public Func<ReplicationOptions, ReplicationOptions>? Replication { get; set; }

    internal ReplicationOptions BaseReplicationOptions { get; set; } = new();
}
