using Mosaik.Groups;

namespace Mosaik.DistributedLock;

/// <summary>Options for distributed locks.</summary>
public sealed class MosaikLockOptions
{
    /// <summary>
    /// The name of the set of locks. Servers in one network share their locks if they use the same name. The default is
    /// <c>locks</c>.
    /// </summary>
    public string Name { get; set; } = "locks";

    /// <summary>
    /// How long a server keeps its locks after it becomes unreachable. The default is 10 s, and the range is one second to one day. The
    /// lease is renewed automatically, so it does not limit how long a lock can be held. With a lease shorter than 5 s, a leader failure
    /// can cause other servers to lose their locks.
    /// </summary>
    public TimeSpan Lease { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// The quorum that grants locks: <see cref="Safety.Majority(int)"/> or <see cref="Safety.Strict"/>. It must be the
    /// same on all servers. Null (the default) uses a majority of <c>Mosaik:Replicas</c>.
    /// </summary>
    public Safety? Safety
    {
        get => BaseReplicationOptions.ExplicitSafety;
        set => BaseReplicationOptions = BaseReplicationOptions with { ExplicitSafety = value };
    }

    /// <summary>Whether the lock group affects the readiness and liveness of the node. The default is true.</summary>
    public bool AffectsReadiness
    {
        get => BaseReplicationOptions.AffectsReadiness;
        set => BaseReplicationOptions = BaseReplicationOptions with { AffectsReadiness = value };
    }

    /// <summary>
    /// The service key of the node that <c>AddMosaikLocks</c> uses, as registered with <c>AddKeyedMosaik</c>. Null (the
    /// default) uses the node registered with <c>AddMosaik</c>.
    /// </summary>
    public string? NodeKey { get; set; }

    /// <summary>
    /// A callback that customizes the replication options. It runs last, after the other properties of this class and the application
    /// configuration have been applied. Null (the default) leaves the replication options unchanged.
    /// </summary>
    public Func<ReplicationOptions, ReplicationOptions>? Replication { get; set; }

    internal ReplicationOptions BaseReplicationOptions { get; set; } = new();
}
