using System.Collections.Immutable;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Discovery;

// A peer entry is the immutable record in which a node describes itself to the network. The operations in this file return a modified copy,
// and set its version's update time to max(previous update time, now) + 1 ms.
// They splice the encoded fields (protocol, network, version, address, tags, streams, groups, tickets), whose offsets are in _layout.
public sealed partial class PeerEntry
{
    /// <summary>Returns a copy of this entry with a different address. The version always advances.</summary>
    /// <param name="address">The new address, which must have the same peer id as the entry.</param>
    /// <param name="now">The current time.</param>
    /// <returns>The changed entry.</returns>
    /// <exception cref="DiscoveryException">
    /// The address has a different peer id (<see cref="DiscoveryError.PeerIdChanged"/>).
    /// </exception>
    public PeerEntry WithAddress(EndpointAddress address, DateTimeOffset now)
    {
        ArgumentNullException.ThrowIfNull(address);
        return address.Id == Id
            ? Encode(ProtocolVersion, NetworkId, GetNextVersion(now), address, _bytes.Span[_layout.Tags.CountStart..])
            : throw DiscoveryException.PeerIdChanged(Id, address.Id);
    }

    /// <summary>Returns a copy of this entry with the given tags added.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="tags">The tags to add.</param>
    /// <returns>The new entry, or this entry if it already has all the tags.</returns>
    public PeerEntry AddTags(DateTimeOffset now, params ReadOnlySpan<Tag> tags) =>
        UpdateIdList(_layout.Tags, tags, static id => id, isAdding: true, now);

    /// <summary>Returns a copy of this entry with the given tags removed.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="tags">The tags to remove.</param>
    /// <returns>The new entry, or this entry if it has none of the tags.</returns>
    public PeerEntry RemoveTags(DateTimeOffset now, params ReadOnlySpan<Tag> tags) =>
        UpdateIdList(_layout.Tags, tags, static id => id, isAdding: false, now);

    /// <summary>Returns a copy of this entry with the given produced streams added.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="streams">The streams.</param>
    /// <returns>The new entry, or this entry if it already has all the streams.</returns>
    public PeerEntry AddStreams(DateTimeOffset now, params ReadOnlySpan<StreamId> streams) =>
        UpdateIdList(_layout.Streams, streams, static id => id, isAdding: true, now);

    /// <summary>Returns a copy of this entry with the given produced streams removed.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="streams">The streams.</param>
    /// <returns>The new entry, or this entry if it has none of the streams.</returns>
    public PeerEntry RemoveStreams(DateTimeOffset now, params ReadOnlySpan<StreamId> streams) =>
        UpdateIdList(_layout.Streams, streams, static id => id, isAdding: false, now);

    /// <summary>Returns a copy of this entry with the given groups added.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="groups">The groups.</param>
    /// <returns>The new entry, or this entry if it already has all the groups.</returns>
    public PeerEntry AddGroups(DateTimeOffset now, params ReadOnlySpan<GroupId> groups) =>
        UpdateIdList(_layout.Groups, groups, static id => id, isAdding: true, now);

    /// <summary>Returns a copy of this entry with the given groups removed.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="groups">The groups.</param>
    /// <returns>The new entry, or this entry if it has none of the groups.</returns>
    public PeerEntry RemoveGroups(DateTimeOffset now, params ReadOnlySpan<GroupId> groups) =>
        UpdateIdList(_layout.Groups, groups, static id => id, isAdding: false, now);

    /// <summary>Returns a copy of this entry with a ticket (a credential or other metadata) added.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="ticket">The ticket.</param>
    /// <returns>The new entry, or this entry if it already has a ticket with the same id.</returns>
    public PeerEntry AddTicket(DateTimeOffset now, Ticket ticket)
    {
        ArgumentNullException.ThrowIfNull(ticket);
        return AllTickets.ContainsKey(ticket.Id) ? this : WithTickets(AllTickets.Add(ticket.Id, ticket), now);
    }

    /// <summary>Returns a copy of this entry with a ticket removed.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="ticketId">The id of the ticket.</param>
    /// <returns>The new entry, or this entry if it has no such ticket.</returns>
    public PeerEntry RemoveTicket(DateTimeOffset now, UniqueId ticketId) =>
        AllTickets.ContainsKey(ticketId) ? WithTickets(AllTickets.Remove(ticketId), now) : this;

    /// <summary>Returns a copy of this entry without the tickets of a class.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="ticketClass">The class.</param>
    /// <returns>The new entry, or this entry if it has no tickets of that class.</returns>
    public PeerEntry RemoveTicketsOf(DateTimeOffset now, TicketClass ticketClass)
    {
        var remainingTickets = AllTickets.RemoveRange(TicketsOf(ticketClass).Select(static t => t.Id).ToArray());
        return remainingTickets.Count == AllTickets.Count ? this : WithTickets(remainingTickets, now);
    }

    /// <summary>Returns a copy of this entry in which a ticket replaces all tickets of its class.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="ticket">The ticket.</param>
    /// <returns>The new entry, or this entry if the ticket is already the only one of its class.</returns>
    public PeerEntry ReplaceTicket(DateTimeOffset now, Ticket ticket)
    {
        ArgumentNullException.ThrowIfNull(ticket);
        Ticket[] oldTickets = [.. TicketsOf(ticket.Class)];
        if (oldTickets.Length == 1 && oldTickets[0].Equals(ticket))
            return this;
        return WithTickets(AllTickets.RemoveRange(oldTickets.Select(static t => t.Id)).SetItem(ticket.Id, ticket), now);
    }

    /// <summary>Adds or removes ids by splicing the encoded bytes, which avoids decoding an entry that may list thousands of streams.</summary>
    private PeerEntry UpdateIdList<T>(PeerEntryLayout.IdSpan list, ReadOnlySpan<T> items, Func<T, UniqueId> getId, bool isAdding, DateTimeOffset now)
    {
        var bytes = _bytes.Span;
        SortedSet<UniqueId>? changes = null;
        foreach (var item in items)
        {
            var id = getId(item);
            var isPresent = list.Find(bytes, id.AsSpan()) >= 0;
            if (isAdding ? !isPresent : isPresent)
                (changes ??= []).Add(id);
        }
        if (changes is null)
            return this;

        // An encoded list is a count followed by sorted ids. Write the new version and count, and copy the bytes between the changed ids.
        var writer = new PostcardWriter(stackalloc byte[1024]);
        writer.WriteRaw(bytes[.._layout.VersionStart]);
        GetNextVersion(now).Write(ref writer);
        writer.WriteRaw(bytes[_layout.AddressStart..list.CountStart]);
        writer.WriteCount(list.Count + (isAdding ? changes.Count : -changes.Count));
        var copiedUpTo = list.Start;
        foreach (var id in changes)
        {
            var index = list.Find(bytes, id.AsSpan()); // a binary search, which returns ~insertionIndex for an absent id
            var offset = list.Start + ((isAdding ? ~index : index) * UniqueId.Length);
            writer.WriteRaw(bytes[copiedUpTo..offset]);
            if (isAdding)
                writer.WriteRaw(id.AsSpan());
            copiedUpTo = isAdding ? offset : offset + UniqueId.Length;
        }
        writer.WriteRaw(bytes[copiedUpTo..]);
        return FromCanonicalBytes(writer.ToArrayAndDispose());
    }

    private PeerEntry WithTickets(ImmutableSortedDictionary<UniqueId, Ticket> tickets, DateTimeOffset now)
    {
        // Copy the tag, stream and group lists without decoding them. A ticket changes every time a group is opened, and a node may have
        // thousands of groups.
        var bytes = _bytes.Span;
        var writer = new PostcardWriter(stackalloc byte[1024]);
        writer.WriteRaw(bytes[.._layout.VersionStart]);
        GetNextVersion(now).Write(ref writer);
        writer.WriteRaw(bytes[_layout.AddressStart.._layout.Groups.End]);
        WriteTickets(ref writer, tickets);
        return FromCanonicalBytes(writer.ToArrayAndDispose());
    }

    private PeerVersion GetNextVersion(DateTimeOffset now) => Version.GetNext(now.ToUnixTimeMilliseconds());
}
