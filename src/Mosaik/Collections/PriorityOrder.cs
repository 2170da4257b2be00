namespace Mosaik.Collections;

/// <summary>What decides which of two priorities is the lower one.</summary>
public enum PriorityOrder
{
    /// <summary>As <see cref="ByMembers"/>, with a warning in the log if a type has a comparer of its own, which is not used then.</summary>
    Unspecified = 0,

    /// <summary>Numbers by value, text by its UTF-8 bytes, lists and records by what is sent of them, one after the other.</summary>
    ByMembers = 1,

    /// <summary>
    /// The priority's own <see cref="IComparable{T}"/> or <see cref="IComparable"/>. It has to be a total order of what is sent, the same
    /// on all members for as long as the collection lives, and must not throw: compare text by <see cref="string.CompareOrdinal(string, string)"/>.
    /// Such a queue is another collection than one of the same name without this, and Rust nodes cannot take part.
    /// </summary>
    ByComparer = 2,
}
