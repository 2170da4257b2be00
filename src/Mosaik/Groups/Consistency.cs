namespace Mosaik.Groups;

/// <summary>Specifies the read consistency of a query, which determines whether the local node or the leader answers the query.</summary>
public enum Consistency
{
    /// <summary>
    /// A local read. This node answers from its own state without a network round trip, so the result may be stale.
    /// </summary>
    Weak,

    /// <summary>
    /// A leader read. With <see cref="Safety.Majority(int)"/> the read is confirmed by a quorum and is linearizable.
    /// With <see cref="Safety.Available"/> it may be stale: a deposed leader answers from its own state, and a new
    /// leader that runs Rust mosaik may not have applied its predecessor's last writes yet.
    /// </summary>
    Strong,
}
