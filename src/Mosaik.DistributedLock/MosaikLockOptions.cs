using Mosaik.Groups;

namespace Mosaik.DistributedLock;

/// <summary>Settings of locks.</summary>
public sealed class MosaikLockOptions
{
    /// <summary>Servers share their locks if they are in one network and have the same name here; default <c>locks</c>.</summary>
    public string Name { get; set; } = "locks";

    /// <summary>
    /// For how long a server keeps its locks without being heard; default 10 s, from a second to a day. It is renewed while the server
    /// lives, so it has nothing to do with how long a lock is held. Below 5 s the death of a leader can cost the others their locks.
    /// </summary>
    public TimeSpan Lease { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// Whose majority decides: <see cref="Safety.Majority(int)"/> or <see cref="Safety.Strict"/>, the same on all servers. Null (the default):
    /// as many as <c>Mosaik:Replicas</c> says.
    /// </summary>
    public Safety? Safety { get; set; }

    /// <summary>Whether the group that keeps the locks counts for the readiness and liveness of the node. The default is true.</summary>
    public bool AffectsReadiness { get; set; } = true;

    /// <summary>For <c>AddMosaikLocks</c>: the key of a node that <c>AddKeyedMosaik</c> has added; null (the default) = the node of <c>AddMosaik</c>.</summary>
    public string? NodeKey { get; set; }
}
