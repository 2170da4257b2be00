using System.Collections.Immutable;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Discovery;

// Operations that give a changed entry. The version advances once per operation, and only if it changed something; on a
// free-standing entry it advances to max(update, now) + 1.
public sealed partial class PeerEntry
{
    /// <summary>Another way to reach the node. The version always advances.</summary>
    /// <param name="address">The address; its id must be the entry's.</param>
    /// <param name="now">The current time.</param>
    /// <returns>The changed entry.</returns>
    /// <exception cref="DiscoveryException">The id differs (<see cref="DiscoveryError.PeerIdChanged"/>).</exception>
    public PeerEntry WithAddress(EndpointAddress address, DateTimeOffset now)
    {
        ArgumentNullException.ThrowIfNull(address);
        return address.Id == Id
            ? Encode(Decode() with { Address = address, Version = Advanced(now) })
            : throw DiscoveryException.PeerIdChanged(Id, address.Id);
    }

    /// <summary>Adds roles.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="tags">The roles.</param>
    /// <returns>The changed entry, or this one if it has them all.</returns>
    public PeerEntry AddTags(DateTimeOffset now, params ReadOnlySpan<Tag> tags) =>
        Change(_layout.Tags, tags, static id => id, isAdded: true, now);

    /// <summary>Removes roles.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="tags">The roles.</param>
    /// <returns>The changed entry, or this one if it has none of them.</returns>
    public PeerEntry RemoveTags(DateTimeOffset now, params ReadOnlySpan<Tag> tags) =>
        Change(_layout.Tags, tags, static id => id, isAdded: false, now);

    /// <summary>Adds produced streams.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="streams">The streams.</param>
    /// <returns>The changed entry, or this one if it has them all.</returns>
    public PeerEntry AddStreams(DateTimeOffset now, params ReadOnlySpan<StreamId> streams) =>
        Change(_layout.Streams, streams, static id => id, isAdded: true, now);

    /// <summary>Removes produced streams.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="streams">The streams.</param>
    /// <returns>The changed entry, or this one if it has none of them.</returns>
    public PeerEntry RemoveStreams(DateTimeOffset now, params ReadOnlySpan<StreamId> streams) =>
        Change(_layout.Streams, streams, static id => id, isAdded: false, now);

    /// <summary>Adds groups.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="groups">The groups.</param>
    /// <returns>The changed entry, or this one if it has them all.</returns>
    public PeerEntry AddGroups(DateTimeOffset now, params ReadOnlySpan<GroupId> groups) =>
        Change(_layout.Groups, groups, static id => id, isAdded: true, now);

    /// <summary>Removes groups.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="groups">The groups.</param>
    /// <returns>The changed entry, or this one if it has none of them.</returns>
    public PeerEntry RemoveGroups(DateTimeOffset now, params ReadOnlySpan<GroupId> groups) =>
        Change(_layout.Groups, groups, static id => id, isAdded: false, now);

    /// <summary>Adds a ticket.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="ticket">The ticket.</param>
    /// <returns>The changed entry, or this one if it has a ticket of that id.</returns>
    public PeerEntry AddTicket(DateTimeOffset now, Ticket ticket)
    {
        ArgumentNullException.ThrowIfNull(ticket);
        return Tickets.ContainsKey(ticket.Id) ? this : WithTickets(Tickets.Add(ticket.Id, ticket), now);
    }

    /// <summary>Removes a ticket.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="ticketId">The id of the ticket.</param>
    /// <returns>The changed entry, or this one if it has no such ticket.</returns>
    public PeerEntry RemoveTicket(DateTimeOffset now, UniqueId ticketId) =>
        Tickets.ContainsKey(ticketId) ? WithTickets(Tickets.Remove(ticketId), now) : this;

    /// <summary>Removes all tickets of a class.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="ticketClass">The class.</param>
    /// <returns>The changed entry, or this one if it has none of that class.</returns>
    public PeerEntry RemoveTicketsOf(DateTimeOffset now, TicketClass ticketClass)
    {
        var remaining =
            Tickets.RemoveRange(TicketsOf(ticketClass).Select(static t => t.Id).ToArray());
        return remaining.Count == Tickets.Count ? this : WithTickets(remaining, now);
    }

    /// <summary>Puts a ticket in the place of all tickets of its class, as one change.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="ticket">The ticket.</param>
    /// <returns>The changed entry, or this one if it already is its only ticket of the class.</returns>
    public PeerEntry ReplaceTicket(DateTimeOffset now, Ticket ticket)
    {
        ArgumentNullException.ThrowIfNull(ticket);
        Ticket[] old = [.. TicketsOf(ticket.Class)];
        if (old.Length == 1 && old[0].Equals(ticket))
            return this;
        return WithTickets(Tickets.RemoveRange(old.Select(static t => t.Id)).SetItem(ticket.Id, ticket), now);
    }

    /// <summary>
    /// Puts ids into a list, or takes them out, by copying the bytes around them: a node with thousands of streams adds one without making
    /// objects of the others.
    /// </summary>
    private PeerEntry Change<T>(PeerEntryLayout.IdSpan list, ReadOnlySpan<T> items, Func<T, UniqueId> idOf, bool isAdded, DateTimeOffset now)
    {
        var bytes = _bytes.Span;
        SortedSet<UniqueId>? changes = null;
        foreach (var item in items)
        {
            var id = idOf(item);
            if (list.Find(bytes, id.AsSpan()) < 0 == isAdded)
                (changes ??= []).Add(id);
        }
        if (changes is null)
            return this;
        var writer = new PostcardWriter(stackalloc byte[1024]);
        try
        {
            writer.WriteRaw(bytes[.._layout.VersionStart]);
            Advanced(now).Write(ref writer);
            writer.WriteRaw(bytes[_layout.AddressStart..list.CountStart]);
            writer.WriteCount(list.Count + (isAdded ? changes.Count : -changes.Count));
            var copied = list.Start;
            foreach (var id in changes)
            {
                var place = list.Find(bytes, id.AsSpan());
                var at = list.Start + ((isAdded ? ~place : place) * UniqueId.Length);
                writer.WriteRaw(bytes[copied..at]);
                if (isAdded)
                    writer.WriteRaw(id.AsSpan());
                copied = isAdded ? at : at + UniqueId.Length;
            }
            writer.WriteRaw(bytes[copied..]);
            return OfCanonical(writer.Written.ToArray());
        }
        finally
        {
            writer.Dispose();
        }
    }

    private PeerEntry WithTickets(ImmutableSortedDictionary<UniqueId, Ticket> tickets, DateTimeOffset now) =>
        Encode(Decode() with { Tickets = tickets, Version = Advanced(now) });

    private PeerVersion Advanced(DateTimeOffset now) => Version.Next(now.ToUnixTimeMilliseconds());
}
