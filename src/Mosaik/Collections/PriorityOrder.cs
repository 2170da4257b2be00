namespace Mosaik.Collections;

/// <summary>Specifies how a priority queue compares priorities.</summary>
public enum PriorityOrder
{
    /// <summary>
    /// The same as <see cref="ByMembers"/>, but logs a warning if a type implements <c>IComparable</c>, because that
    /// implementation is ignored.
    /// </summary>
    Unspecified = 0,

    /// <summary>
    /// Compares numbers by value, strings by their UTF-8 bytes, lists element by element, and records by their
    /// serialized fields and properties in order.
    /// </summary>
    ByMembers = 1,

    /// <summary>
    /// Uses the priority's <see cref="IComparable{T}"/> or <see cref="IComparable"/> implementation. It must define a
    /// total order on the serialized data, give the same results on all members for the lifetime of the collection, and
    /// never throw. Compare strings with <see cref="string.CompareOrdinal(string, string)"/>. Choosing this order
    /// creates a separate collection from a queue of the same name with another order, and Rust nodes cannot join it.
    /// </summary>
    ByComparer = 2,
}
