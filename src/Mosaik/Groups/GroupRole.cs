namespace Mosaik.Groups;

/// <summary>Specifies a member's role in a group that uses a quorum (<see cref="Safety.Majority(int)"/>).</summary>
public enum GroupRole
{
    /// <summary>The member replicates the log and serves calls, but never votes or counts toward the quorum.</summary>
    Learner = 0,

    /// <summary>
    /// The member votes, can become leader, and counts toward the quorum once it is in the voter set.
    /// </summary>
    Voter = 1,

    /// <summary>
    /// The node uses a work queue through one of its members. It holds no data, never votes, and needs no data directory. It can enqueue jobs,
    /// and read, await or cancel them by id. Only work queues support this role.
    /// </summary>
    Client = 2,
}
