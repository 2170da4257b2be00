using System.Collections.Immutable;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Discovery;

// Encodes and decodes a peer entry, the record that a node publishes about itself. _bytes holds the entry in canonical postcard form (the
// only valid encoding of its values), and _layout holds the field offsets. The bytes were validated, so the decoders ignore read results.
public sealed partial class PeerEntry
{
    private static PeerEntry Encode(string protocol, NetworkId network, PeerVersion version, EndpointAddress address, ReadOnlySpan<byte> encodedLists)
    {
        foreach (var relay in address.Relays)
        {
            if (!ForeignRelayUrl.IsCanonical(relay))
                throw new ArgumentException($"A relay URL in a peer entry must be in canonical form: {relay}", nameof(address));
        }

        var writer = new PostcardWriter(stackalloc byte[1024]);
        writer.WriteString(protocol);
        writer.WriteRaw(network.AsSpan());
        version.Write(ref writer);
        address.Write(ref writer);
        writer.WriteRaw(encodedLists);
        return FromCanonicalBytes(writer.ToArrayAndDispose());
    }

    internal static void WriteTickets(ref PostcardWriter writer, ImmutableSortedDictionary<UniqueId, Ticket> tickets)
    {
        writer.WriteCount(tickets.Count);
        foreach ((var key, var ticket) in tickets)
        {
            writer.WriteRaw(key.AsSpan());
            writer.WriteRaw(ticket.Class.AsSpan());
            writer.WriteBytes(ticket.Data.Span);
        }
    }

    private static PeerEntry FromCanonicalBytes(byte[] bytes)
    {
        var reader = new PostcardReader(bytes, PostcardForm.Canonical);
        return PeerEntryLayout.TryRead(ref reader, out var layout) && reader.TryReadEnd()
            ? new PeerEntry(bytes, layout)
            : throw new InvalidOperationException($"A peer entry was not encoded canonically: {reader.Error}.");
    }

    internal PeerEntry WithVersion(PeerVersion version)
    {
        var bytes = _bytes.Span;
        var writer = new PostcardWriter(stackalloc byte[1024]);
        writer.WriteRaw(bytes[.._layout.VersionStart]);
        version.Write(ref writer);
        writer.WriteRaw(bytes[_layout.AddressStart..]);
        return FromCanonicalBytes(writer.ToArrayAndDispose());
    }

    private EndpointAddress DecodeAddress()
    {
        var reader = new PostcardReader(_bytes.Span[_layout.AddressStart..]);
        reader.TryReadRaw(PeerId.Length, out _);
        var addresses = new List<TransportAddress>();
        // Cannot fail: the bytes were validated as canonical, so every relay is a valid URL.
        EndpointAddress.TryReadAddresses(ref reader, addresses);
        return new EndpointAddress(Id, addresses);
    }

    private ImmutableSortedSet<T> DecodeIds<T>(PeerEntryLayout.IdSpan ids, FromRaw<T> fromRaw)
    {
        if (ids.Count == 0)
            return ImmutableSortedSet<T>.Empty;
        var set = ImmutableSortedSet.CreateBuilder<T>();
        for (var i = 0; i < ids.Count; i++)
            set.Add(fromRaw(ids.Slice(_bytes.Span, i)));
        return set.ToImmutable();
    }

    private ImmutableSortedDictionary<UniqueId, Ticket> DecodeTickets()
    {
        var tickets = ImmutableSortedDictionary.CreateBuilder<UniqueId, Ticket>();
        var offset = _layout.TicketsStart;
        for (var i = 0; i < _layout.TicketCount; i++)
        {
            var reader = new PostcardReader(_bytes.Span[offset..]);
            reader.TryReadRaw(UniqueId.Length, out var key);
            reader.TryReadRaw(UniqueId.Length, out var ticketClass);
            reader.TryReadBytes(out var data);
            var id = UniqueId.FromRaw(key);
            var end = offset + reader.Position;
            tickets[id] = Ticket.FromUncheckedId(id, TicketClass.FromRaw(ticketClass), _bytes[(end - data.Length)..end]);
            offset = end;
        }
        return tickets.ToImmutable();
    }

    private delegate T FromRaw<out T>(ReadOnlySpan<byte> raw);
}
