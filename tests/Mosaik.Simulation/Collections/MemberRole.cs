namespace Mosaik.Simulation.Collections;

/// <summary>The role of a node in the collection.</summary>
internal enum MemberRole
{
    /// <summary>Writes, and can become the leader.</summary>
    Writer,

    /// <summary>Writes and never leads.</summary>
    Visitor,

    /// <summary>Reads.</summary>
    Reader,
}
