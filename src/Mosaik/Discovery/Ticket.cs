using Mosaik.Primitives;

namespace Mosaik.Discovery;

/// <summary>
/// A credential, such as a JWT, that a node presents for authorization. It consists of a class, which selects the
/// validators, and opaque data. Tickets are published unencrypted in the node's peer entry, so every node of the
/// network can read them.
/// </summary>
public sealed class Ticket : IEquatable<Ticket>
{
    private const int MaxDisplayedBytes = 8;

    /// <summary>Creates a ticket.</summary>
    /// <param name="ticketClass">The class, which selects the validators that check the ticket.</param>
    /// <param name="data">The ticket's content, which is copied.</param>
    public Ticket(TicketClass ticketClass, ReadOnlySpan<byte> data)
        : this(ticketClass.Derive(data), ticketClass, data.ToArray())
    {
    }

    private Ticket(UniqueId id, TicketClass ticketClass, ReadOnlyMemory<byte> data)
    {
        Id = id;
        Class = ticketClass;
        Data = data;
    }

    /// <summary>
    /// The ticket's id, which is the hash of its class and data. In a received peer entry, it is the id under which the
    /// peer published the ticket.
    /// </summary>
    public UniqueId Id { get; }

    /// <summary>The class, which selects the validators that check the ticket.</summary>
    public TicketClass Class { get; }

    /// <summary>The ticket's opaque content.</summary>
    public ReadOnlyMemory<byte> Data { get; }

    /// <summary>Creates a ticket from a received entry. As in Rust, the id is not checked against the content.</summary>
    internal static Ticket FromUncheckedId(UniqueId id, TicketClass ticketClass, ReadOnlyMemory<byte> data) =>
        new(id, ticketClass, data);

    /// <inheritdoc/>
    public bool Equals(Ticket? other) =>
        other is not null && Id == other.Id && Class == other.Class && Data.Span.SequenceEqual(other.Data.Span);

    /// <inheritdoc/>
    public override bool Equals(object? obj) => Equals(obj as Ticket);

    /// <inheritdoc/>
    public override int GetHashCode() => Id.GetHashCode();

    /// <summary>Returns the class, the size and at most the first 8 bytes of the ticket.</summary>
    /// <returns>The string.</returns>
    public override string ToString()
    {
        var prefix = Convert.ToHexStringLower(Data.Span[..Math.Min(MaxDisplayedBytes, Data.Length)]);
        return $"{Class:S} {Data.Length} B {prefix}{(Data.Length > MaxDisplayedBytes ? ".." : "")}";
    }
}
