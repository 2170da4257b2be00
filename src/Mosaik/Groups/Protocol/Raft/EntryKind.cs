namespace Mosaik.Groups.Protocol.Raft;

/// <summary>In Majority mode, the first byte of every log entry (docs/protocol/groups.md#entries-with-a-kind).</summary>
internal enum EntryKind : byte
{
    /// <summary>A command follows.</summary>
    Command = 0,

    /// <summary>The empty first entry of a new leader.</summary>
    NoOp = 1,

    /// <summary>The first voter set.</summary>
    Bootstrap = 2,

    /// <summary>Adds or removes one voter. Once a group has been resized, all its configuration entries use this kind.</summary>
    ConfigChange = 4,

    /// <summary>
    /// Resets the voter set to one survivor after a loss of quorum, or adds a voter while the set grows back to its configured size.
    /// </summary>
    Rebuild = 5,
}
