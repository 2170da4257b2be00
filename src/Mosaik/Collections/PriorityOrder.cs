namespace Mosaik.Collections;

/// <summary>Specifies how a priority queue compares priorities.</summary>
public enum PriorityOrder
{
    /// <summary>
    /// The same as <see cref="ByMembers"/>, but refuses a priority to which the application's own <c>IComparable</c>
    /// gives another place.
    /// </summary>
    Unspecified = 0,

    /// <summary>
    /// Compares numbers by value, strings by their UTF-8 bytes, lists element by element, and records by their
    /// serialized fields and properties in order.
    /// </summary>
    ByMembers = 1,

    /// <summary>
    /// Uses the priority's <see cref="IComparable{T}"/> or <see cref="IComparable"/> implementation. The implementation must define a total
    /// order, depend only on serialized data, give the same results on all nodes for the lifetime of the collection, and never throw.
    /// Compare strings with <see cref="string.CompareOrdinal(string, string)"/>. A queue with this order does not share data with a queue
    /// of the same name that uses another order, and Rust nodes cannot join it.
    /// </summary>
    ByComparer = 2,
}
