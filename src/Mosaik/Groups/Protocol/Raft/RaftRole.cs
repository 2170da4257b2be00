namespace Mosaik.Groups.Protocol.Raft;

/// <summary>A node's Raft role in the current term.</summary>
internal enum RaftRole
{
    Follower,

    Candidate,

    Leader,
}
