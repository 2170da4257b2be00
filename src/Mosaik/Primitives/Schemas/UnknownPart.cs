namespace Mosaik.Primitives;

/// <summary>A part of a value that only the writer's release knows.</summary>
/// <param name="Name">A phrase such as <c>Deposit.Fee</c> or <c>the subclass Refund</c>. It contains names from the types, and no data.</param>
/// <param name="IsUnreadable">Whether decoding certainly fails. Otherwise the reader skips the part, or the schemas do not show what it does.</param>
internal sealed record UnknownPart(string Name, bool IsUnreadable);
