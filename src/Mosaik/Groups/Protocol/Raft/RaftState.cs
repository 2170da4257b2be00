namespace Mosaik.Groups.Protocol.Raft;

/// <summary>Whether a core can still take part in its group.</summary>
internal enum RaftState
{
    Running,

    /// <summary>The state machine could not be rebuilt after a rollback. The node stays offline until it leaves the group.</summary>
    Diverged,

    /// <summary>An invariant was violated, and the driver must stop the group.</summary>
    Terminated,
}
