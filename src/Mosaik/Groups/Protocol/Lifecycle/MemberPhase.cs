namespace Mosaik.Groups.Protocol.Lifecycle;

/// <summary>The phase in the life cycle of a group's local member. If several phases apply, the one that is declared last takes precedence.</summary>
internal enum MemberPhase
{
    /// <summary>The member connects to other members, and has no leader or has not caught up with it.</summary>
    Joining,

    /// <summary>The member is online.</summary>
    Serving,

    /// <summary>The application is leaving the group. The member stays connected until it has handed over its vote.</summary>
    Leaving,

    /// <summary>The member is disconnected from the other members until the cause of the suspension is resolved.</summary>
    Suspended,

    /// <summary>The member is disconnected, and a new Raft core is about to replace it.</summary>
    Restarting,
}
