namespace Mosaik.Groups.Protocol.Raft;

/// <summary>Majority: the first byte of every log entry (docs/protocol/groups.md#entries-with-a-kind).</summary>
internal enum EntryKind : byte
{
    /// <summary>A command follows.</summary>
    Command = 0,

    /// <summary>The empty first entry of a new leader.</summary>
    NoOp = 1,

    /// <summary>The first voter set.</summary>
    Bootstrap = 2,

    /// <summary>A membership change of one voter, or any configuration entry of a resized group.</summary>
    ConfigChange = 4,

    /// <summary>A voter set that restarts from one survivor after a loss of quorum, or grows back to its usual size.</summary>
    Rebuild = 5,
}
