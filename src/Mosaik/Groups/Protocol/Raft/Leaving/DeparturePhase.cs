namespace Mosaik.Groups.Protocol.Raft.Leaving;

/// <summary>The phase of a member's graceful departure. A member never returns to an earlier phase.</summary>
internal enum DeparturePhase : byte
{
    /// <summary>The member is not leaving.</summary>
    None,

    /// <summary>The member wants to leave. It still votes and replicates.</summary>
    Announced,

    /// <summary>The member may stop at any moment, and no membership change may depend on it.</summary>
    Final,
}
