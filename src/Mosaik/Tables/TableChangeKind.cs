namespace Mosaik.Collections;

/// <summary>The kind of a change in the change feed of a table.</summary>
public enum TableChangeKind
{
    /// <summary>The reader must discard its copy of the table. All current rows follow as <see cref="Set"/>.</summary>
    Reset = 0,

    /// <summary>A row was added, replaced or renewed.</summary>
    Set = 1,

    /// <summary>A write removed the row.</summary>
    Removed = 2,

    /// <summary>The row's time to live has passed, or the process that owned the ephemeral row has left.</summary>
    Expired = 3,
}
