using Mosaik.Primitives;

namespace Mosaik.Discovery;

/// <summary>
/// Validates the tickets (credentials) that peers publish. Implementations must be synchronous and thread-safe, and
/// must not perform I/O.
/// </summary>
public interface ITicketValidator
{
    /// <summary>The class of the tickets that this validator checks.</summary>
    TicketClass Class { get; }

    /// <summary>
    /// A fingerprint of the validator's type and configuration, not a cryptographic signature. It is part of the id of every group that
    /// uses the validator.
    /// </summary>
    UniqueId Signature { get; }

    /// <summary>Validates one ticket.</summary>
    /// <param name="ticket">The ticket's data, which is untrusted input.</param>
    /// <param name="peer">The peer entry that contains the ticket.</param>
    /// <param name="expiration">When a valid ticket expires.</param>
    /// <returns>True if the ticket is currently valid.</returns>
    bool TryValidate(ReadOnlySpan<byte> ticket, PeerEntry peer, out Expiration expiration);

    /// <summary>
    /// Explains why <see cref="TryValidate"/> rejects a ticket. The explanation is logged and sent to the ticket's
    /// holder, so it must not reveal secrets.
    /// </summary>
    /// <param name="ticket">The ticket's data, which is untrusted input.</param>
    /// <param name="peer">The peer entry that contains the ticket.</param>
    /// <returns>
    /// A phrase that completes the sentence "The ticket …", such as "has expired", or null for no explanation.
    /// </returns>
    string? Explain(ReadOnlySpan<byte> ticket, PeerEntry peer) => null;
}
