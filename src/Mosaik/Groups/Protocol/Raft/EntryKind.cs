namespace Mosaik.Groups.Protocol.Raft;

/// <summary>
/// The first byte of an entry in profiles that change the group's id (docs/protocol/groups.md#entries-with-a-kind).
/// </summary>
internal enum EntryKind : byte
{
    /// <summary>A command follows.</summary>
    Command = 0,

    /// <summary>Nothing follows: the first entry of a new leader.</summary>
    NoOp = 1,

    /// <summary>The first roster.</summary>
    Bootstrap = 2,

    /// <summary>The roster changes by one member.</summary>
    ConfigChange = 4,

    /// <summary>A roster of fewer members than usual, on its way back from one.</summary>
    Rebuild = 5,
}
