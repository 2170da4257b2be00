using System.Globalization;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;

namespace Mosaik.Discovery;

// Methods that look up and validate the entry's tickets. A ticket is opaque data that a node publishes, usually a credential, and its class
// identifies the kind of data. Descriptions (named strings) are also stored as tickets.
public sealed partial class PeerEntry
{
    private const int MaxExplainedTickets = 3;

    /// <summary>Returns a description that the node published with <see cref="NetworkDiscovery.Describe"/>.</summary>
    /// <param name="name">The name of the description.</param>
    /// <returns>The value, or null if the node has no description with this name.</returns>
    public string? Description(string name) => Descriptions.Find(this, name);

    /// <summary>Returns the tickets of a class, ordered by id.</summary>
    /// <param name="ticketClass">The class.</param>
    /// <returns>The tickets.</returns>
    public IEnumerable<Ticket> TicketsOf(TicketClass ticketClass) => AllTickets.Values.Where(t => t.Class == ticketClass);

    /// <summary>Returns the tickets of a class that satisfy a predicate.</summary>
    /// <param name="ticketClass">The class.</param>
    /// <param name="predicate">A function that returns true if a ticket's data is valid.</param>
    /// <returns>The tickets.</returns>
    public IEnumerable<Ticket> ValidTickets(TicketClass ticketClass, Func<ReadOnlyMemory<byte>, bool> predicate) =>
        TicketsOf(ticketClass).Where(t => predicate(t.Data));

    /// <summary>Returns whether any ticket of a class satisfies a predicate.</summary>
    /// <param name="ticketClass">The class.</param>
    /// <param name="predicate">A function that returns true if a ticket's data is valid.</param>
    /// <returns>True if at least one ticket is valid.</returns>
    public bool HasValidTicket(TicketClass ticketClass, Func<ReadOnlyMemory<byte>, bool> predicate) =>
        ValidTickets(ticketClass, predicate).Any();

    /// <summary>Checks whether this entry has an unexpired ticket that a validator accepts.</summary>
    /// <param name="validator">The validator.</param>
    /// <param name="now">The current time.</param>
    /// <param name="expiration">The latest expiration among the accepted tickets.</param>
    /// <returns>True if the validator accepts at least one ticket.</returns>
    public bool ValidateTicket(ITicketValidator validator, DateTimeOffset now, out Expiration expiration)
    {
        ArgumentNullException.ThrowIfNull(validator);
        expiration = default;
        var found = false;
        foreach (var ticket in TicketsOf(validator.Class))
        {
            if (!validator.TryValidate(ticket.Data.Span, this, out var candidate) || candidate.IsExpired(now))
                continue;
            expiration = !found || candidate > expiration ? candidate : expiration;
            found = true;
        }
        return found;
    }

    /// <summary>Checks whether every validator accepts at least one unexpired ticket of this entry.</summary>
    /// <param name="validators">The validators. If there are none, the check succeeds and never expires.</param>
    /// <param name="now">The current time.</param>
    /// <param name="expiration">The earliest time at which a validator no longer has a valid ticket.</param>
    /// <returns>True if every validator accepts a ticket.</returns>
    public bool ValidateTickets(IEnumerable<ITicketValidator> validators, DateTimeOffset now, out Expiration expiration)
    {
        ArgumentNullException.ThrowIfNull(validators);
        expiration = Expiration.Never;
        foreach (var validator in validators)
        {
            if (!ValidateTicket(validator, now, out var candidate))
                return false;
            expiration = candidate < expiration ? candidate : expiration;
        }
        return true;
    }

    /// <summary>Returns a human-readable explanation of why <see cref="ValidateTickets"/> fails.</summary>
    /// <param name="validators">The validators.</param>
    /// <param name="now">The current time.</param>
    /// <returns>The explanation from the first validator that rejects all tickets, or null if every validator accepts a ticket.</returns>
    public string? ExplainTickets(IEnumerable<ITicketValidator> validators, DateTimeOffset now)
    {
        ArgumentNullException.ThrowIfNull(validators);
        if (validators.FirstOrDefault(v => !ValidateTicket(v, now, out _)) is not { } rejectingValidator)
            return null;
        var reasons = TicketsOf(rejectingValidator.Class).Take(MaxExplainedTickets).Select(ExplainRejection).Distinct(StringComparer.Ordinal).ToList();
        return reasons.Count == 0
            ? $"there is no ticket for {rejectingValidator.GetType().Name}"
            : "the ticket " + string.Join("; another one ", reasons);

        string ExplainRejection(Ticket ticket) =>
            rejectingValidator.TryValidate(ticket.Data.Span, this, out var ticketExpiration) && ticketExpiration.Time is { } time
                ? string.Create(CultureInfo.InvariantCulture, $"has expired at {time:u}")
                : rejectingValidator.Explain(ticket.Data.Span, this) ?? $"is refused by {rejectingValidator.GetType().Name}";
    }
}
