using System.Buffers.Binary;
using Mosaik.Discovery;
using Mosaik.Primitives;

namespace Mosaik.Simulation.Streams;

/// <summary>Issues and validates the credentials that producers may require: a tag, or a ticket with an expiration time.</summary>
internal sealed class SimulatedCredentials(TimeProvider time) : ITicketValidator
{
    /// <summary>The tag that authorizes a consumer.</summary>
    public static readonly Tag Tag = "welcome";

    private static readonly TicketClass Pass = "pass";

    public TicketClass Class => Pass;

    public UniqueId Signature => UniqueId.Hash("pass"u8);

    /// <summary>Issues a ticket that is valid for <paramref name="duration"/>, or indefinitely if that is null.</summary>
    public Ticket Issue(TimeSpan? duration) =>
        IssueUntil(duration is { } left ? time.GetUtcNow() + left : DateTimeOffset.MaxValue);

    public static Ticket IssueUntil(DateTimeOffset end)
    {
        var data = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(data, end.UtcTicks);
        return new Ticket(Pass, data);
    }

    /// <summary>Whether a peer entry currently has the credentials that the plan requires.</summary>
    public bool Authorizes(PeerEntry entry, StreamsPlan plan) =>
        (!plan.RequiresTag || entry.Tags.Contains(Tag))
        && (!plan.RequiresTicket || entry.TicketsOf(Pass).Any(ticket => TryValidate(ticket.Data.Span, entry, out _)));

    public bool TryValidate(ReadOnlySpan<byte> ticket, PeerEntry peer, out Expiration expiration)
    {
        var end = new DateTimeOffset(BinaryPrimitives.ReadInt64LittleEndian(ticket), TimeSpan.Zero);
        expiration = end == DateTimeOffset.MaxValue ? Expiration.Never : Expiration.At(end);
        return !expiration.IsExpired(time.GetUtcNow());
    }
}
