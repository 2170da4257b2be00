namespace Mosaik.Groups.Protocol.Raft.Leaving;

/// <summary>How far the graceful departure of a member has come. It only advances.</summary>
internal enum DeparturePhase : byte
{
    /// <summary>The member is not leaving.</summary>
    None,

    /// <summary>The member wants to leave. It still votes and replicates.</summary>
    Announced,

    /// <summary>The member may be gone at any moment, and no roster change may depend on it.</summary>
    Final,
}
