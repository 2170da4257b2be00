using System.Globalization;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;

namespace Mosaik.Discovery;

// Reading tickets.
public sealed partial class PeerEntry
{
    private const int MostExplained = 3;

    /// <summary>What the node says of itself with <see cref="NetworkDiscovery.Describe"/>.</summary>
    /// <param name="name">What the text is about.</param>
    /// <returns>The text; null if there is none.</returns>
    public string? Description(string name) => Descriptions.Find(this, name);

    /// <summary>The tickets of a class, ascending by id.</summary>
    /// <param name="ticketClass">The class.</param>
    /// <returns>The tickets.</returns>
    public IEnumerable<Ticket> TicketsOf(TicketClass ticketClass) => Tickets.Values.Where(t => t.Class == ticketClass);

    /// <summary>The tickets of a class that a predicate accepts.</summary>
    /// <param name="ticketClass">The class.</param>
    /// <param name="predicate">Judges the data of a ticket.</param>
    /// <returns>The tickets.</returns>
    public IEnumerable<Ticket> ValidTickets(TicketClass ticketClass, Func<ReadOnlyMemory<byte>, bool> predicate) =>
        TicketsOf(ticketClass).Where(t => predicate(t.Data));

    /// <summary>Whether a predicate accepts some ticket of a class.</summary>
    /// <param name="ticketClass">The class.</param>
    /// <param name="predicate">Judges the data of a ticket.</param>
    /// <returns>True if one is accepted.</returns>
    public bool HasValidTicket(TicketClass ticketClass, Func<ReadOnlyMemory<byte>, bool> predicate) =>
        ValidTickets(ticketClass, predicate).Any();

    /// <summary>The latest expiration among the tickets that a validator accepts and that have not expired.</summary>
    /// <param name="validator">The validator.</param>
    /// <param name="now">The current time.</param>
    /// <param name="expiration">The latest expiration.</param>
    /// <returns>False if it accepts none.</returns>
    public bool ValidateTicket(ITicketValidator validator, DateTimeOffset now, out Expiration expiration)
    {
        ArgumentNullException.ThrowIfNull(validator);
        expiration = default;
        var found = false;
        foreach (var ticket in TicketsOf(validator.Class))
        {
            if (!validator.TryValidate(ticket.Data.Span, this, out var one) || one.IsExpired(now))
                continue;
            expiration = !found || one > expiration ? one : expiration;
            found = true;
        }
        return found;
    }

    /// <summary>The earliest of the validators' results; every validator must accept a ticket.</summary>
    /// <param name="validators">The validators; none of them is no restriction and never expires.</param>
    /// <param name="now">The current time.</param>
    /// <param name="expiration">The earliest result.</param>
    /// <returns>False if one of them accepts no ticket.</returns>
    public bool ValidateTickets(IEnumerable<ITicketValidator> validators, DateTimeOffset now, out Expiration expiration)
    {
        ArgumentNullException.ThrowIfNull(validators);
        expiration = Expiration.Never;
        foreach (var validator in validators)
        {
            if (!ValidateTicket(validator, now, out var one))
                return false;
            expiration = one < expiration ? one : expiration;
        }
        return true;
    }

    /// <summary>Why <see cref="ValidateTickets"/> says no, in words for people.</summary>
    /// <param name="validators">The validators.</param>
    /// <param name="now">The current time.</param>
    /// <returns>What the first validator that accepts no ticket has against them; null if all accept one.</returns>
    public string? ExplainTickets(IEnumerable<ITicketValidator> validators, DateTimeOffset now)
    {
        ArgumentNullException.ThrowIfNull(validators);
        if (validators.FirstOrDefault(v => !ValidateTicket(v, now, out _)) is not { } refuser)
            return null;
        var reasons = TicketsOf(refuser.Class).Take(MostExplained).Select(Reason).Distinct(StringComparer.Ordinal).ToList();
        return reasons.Count == 0
            ? $"there is no ticket for {refuser.GetType().Name}"
            : "the ticket " + string.Join("; another one ", reasons);

        string Reason(Ticket ticket) => refuser.TryValidate(ticket.Data.Span, this, out var end) && end.Time is { } time
            ? string.Create(CultureInfo.InvariantCulture, $"has expired at {time:u}")
            : refuser.Explain(ticket.Data.Span, this) ?? $"is refused by {refuser.GetType().Name}";
    }
}
