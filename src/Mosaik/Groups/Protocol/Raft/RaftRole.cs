namespace Mosaik.Groups.Protocol.Raft;

/// <summary>A node's Raft role in the current term.</summary>
internal enum RaftRole
{
    /// <summary>Follows a leader, or waits for one.</summary>
    Follower,

    /// <summary>Asks for votes.</summary>
    Candidate,

    /// <summary>Appends and replicates entries.</summary>
    Leader,
}
