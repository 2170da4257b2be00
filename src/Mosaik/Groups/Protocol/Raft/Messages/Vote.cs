namespace Mosaik.Groups.Protocol.Raft.Messages;

/// <summary>The verdict in a response to RequestVote or AppendEntries.</summary>
internal enum Vote : byte
{
    /// <summary>The sender votes for the candidate, or acknowledges the entries.</summary>
    Granted = 0,

    /// <summary>The sender rejects the request.</summary>
    Denied = 1,

    /// <summary>The sender asks to be left out of the quorum.</summary>
    Abstained = 2,
}
