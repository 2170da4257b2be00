using System.Collections.Immutable;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Discovery;

// The ids of the functions that a node serves. They are the only difference between the two layouts of an entry: layout 0.4 has a field
// for them, and layout 0.3 lists them in a ticket, which nodes without functions store and forward like any other.
public sealed partial class PeerEntry
{
    /// <summary>The functions that the node serves.</summary>
    internal ImmutableSortedSet<UniqueId> Functions => field ??= DecodeIds(_layout.Functions, static raw => UniqueId.FromRaw(raw));

    /// <summary>Checks for a function without decoding the function list.</summary>
    internal bool HasFunction(UniqueId function) => _layout.Functions.Find(_bytes.Span, function.AsSpan()) >= 0;

    internal PeerEntry AddFunction(DateTimeOffset now, UniqueId function) =>
        HasFunction(function) ? this : Rewrite(_layout.Kind, Functions.Add(function), GetNextVersion(now));

    internal PeerEntry RemoveFunction(DateTimeOffset now, UniqueId function) =>
        HasFunction(function) ? Rewrite(_layout.Kind, Functions.Remove(function), GetNextVersion(now)) : this;

    /// <summary>Returns the same content and version in another layout.</summary>
    internal PeerEntry WithLayout(EntryLayout layout) => layout == _layout.Kind ? this : Rewrite(layout, Functions, Version);

    private PeerEntry Rewrite(EntryLayout layout, ImmutableSortedSet<UniqueId> functions, PeerVersion version)
    {
        var ids = functions.SelectMany(static id => id.AsSpan().ToArray()).ToArray();
        var tickets = AllTickets.RemoveRange(TicketsOf(Descriptions.FunctionsClass).Select(static t => t.Id));
        var suffix = ProtocolVersion.AsSpan().TrimStart("0123456789.");
        var bytes = _bytes.Span;
        var writer = new PostcardWriter(stackalloc byte[1024]);
        writer.WriteString(string.Concat(layout == EntryLayout.V04 ? "0.4.2" : LocalProtocolVersion, suffix));
        writer.WriteRaw(bytes[_layout.NetworkStart.._layout.VersionStart]);
        version.Write(ref writer);
        writer.WriteRaw(bytes[_layout.AddressStart.._layout.Streams.End]);
        if (layout == EntryLayout.V04)
        {
            writer.WriteCount(functions.Count);
            writer.WriteRaw(ids);
        }
        else if (ids.Length > 0)
        {
            var ticket = new Ticket(Descriptions.FunctionsClass, ids);
            tickets = tickets.Add(ticket.Id, ticket);
        }
        writer.WriteRaw(bytes[_layout.Groups.CountStart.._layout.Groups.End]);
        WriteTickets(ref writer, tickets);
        return FromCanonicalBytes(writer.ToArrayAndDispose());
    }
}
