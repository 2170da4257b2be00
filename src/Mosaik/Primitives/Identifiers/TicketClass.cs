namespace Mosaik.Primitives;

/// <summary>Identifies a kind of ticket (a credential that a node publishes), and so selects the validators that check it.</summary>
/// <remarks>
/// This is a strongly typed <see cref="UniqueId"/>. It converts implicitly from a string (see
/// <see cref="UniqueId.From(string)"/>) and to <see cref="UniqueId"/>, and explicitly from <see cref="UniqueId"/>.
/// </remarks>
public readonly partial record struct TicketClass;
