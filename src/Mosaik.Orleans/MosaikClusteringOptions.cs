using Mosaik.Groups;

namespace Mosaik.Orleans;

/// <summary>Options for the Orleans membership table.</summary>
public sealed class MosaikClusteringOptions
{
    /// <summary>
    /// The quorum that stores the table: <see cref="Safety.Majority(int)"/> or <see cref="Safety.Strict"/>. It must be
    /// the same on all silos and clients. Null (the default) uses a majority of <c>Mosaik:Replicas</c>.
    /// </summary>
    public Safety? Safety { get => Shared.ExplicitSafety; set => Shared = Shared with { ExplicitSafety = value }; }

    /// <summary>
    /// How long a read or write waits for a quorum before it throws <see cref="TimeoutException"/>. The default is 10
    /// s.
    /// </summary>
    public TimeSpan Timeout { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// Whether the group that stores the table affects the readiness and liveness of the node. The default is true.
    /// </summary>
    public bool AffectsReadiness { get => Shared.AffectsReadiness; set => Shared = Shared with { AffectsReadiness = value }; }

    /// <summary>
    /// The service key of a node registered with <c>AddKeyedMosaik</c>. Null (the default) uses the node registered
    /// with <c>AddMosaik</c>.
    /// </summary>
    public string? NodeKey { get; set; }

    /// <summary>Changes the options that all data types share, after the other properties and the configuration. Null (the default) changes nothing.</summary>
    public Func<ReplicationOptions, ReplicationOptions>? Replication { get; set; }

    internal ReplicationOptions Shared { get; set; } = new();
}
