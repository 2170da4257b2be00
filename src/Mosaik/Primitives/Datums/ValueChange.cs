namespace Mosaik.Primitives;

/// <summary>A difference between a value and its stored copy that may be intended, and therefore does not fail the write.</summary>
/// <param name="Type">The type that has the member, or the value's own type if the value is the collection.</param>
/// <param name="Member">The member's name, or null if the value is the collection.</param>
/// <param name="IsLostComparer">True if a dictionary or set has lost its comparer, and false if pending events were discarded.</param>
internal sealed record ValueChange(Type Type, string? Member, bool IsLostComparer);
