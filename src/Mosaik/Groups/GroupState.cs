namespace Mosaik.Groups;

/// <summary>Specifies the lifecycle state of a group on this node.</summary>
public enum GroupState
{
    /// <summary>The group is running on this node. It may or may not have a leader.</summary>
    Running,

    /// <summary>
    /// Committed entries had to be rolled back, and the state machine could not be rebuilt. The group stays offline on
    /// this node until the node leaves it.
    /// </summary>
    Diverged,

    /// <summary>
    /// The group has stopped, because the node left it, an error occurred, or the node is shutting down.
    /// </summary>
    Terminated,
}
