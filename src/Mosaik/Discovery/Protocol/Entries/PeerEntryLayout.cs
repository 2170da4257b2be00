using System.Numerics;
using System.Runtime.InteropServices;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Entries;

/// <summary>The field offsets of an encoded peer entry, which allow checking the entry without decoding it into objects.</summary>
/// <remarks>
/// <para>Format: protocol version (string) ‖ network id (32 bytes) ‖ entry version (2 zigzag varints) ‖ peer id (32 bytes) ‖ addresses ‖
/// tags ‖ streams ‖ functions (only in layout 0.4) ‖ groups ‖ tickets. Offsets are relative to the entry's first byte.</para>
/// <para>An entry is parsed twice. A lenient pass finds its extent and checks only lengths, counts and variant tags. Before the signature is
/// verified, a strict pass (<c>reader.IsCanonical</c>) also requires the canonical form, in which ids are sorted and unique.</para>
/// </remarks>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct PeerEntryLayout
{
    /// <summary>The minimum encoded size of a ticket: its id, its class and a one-byte data length.</summary>
    private const int MinimumTicketSize = 2 * UniqueId.Length + 1;

    public EntryLayout Kind { get; private init; }

    /// <summary>Whether the entry's author also reads the other layout.</summary>
    public bool ReadsBothLayouts { get; private init; }

    /// <summary>Whether the author is a .NET node that reads only one layout, which no supported release does. Nothing is sent to it.</summary>
    public bool IsUnsupportedRelease { get; private init; }

    public PeerVersion Version { get; private init; }

    public int ProtocolStart { get; private init; }

    public int NetworkStart { get; private init; }

    public int VersionStart { get; private init; }

    /// <summary>The offset of the <see cref="EndpointAddress"/>: the peer id, followed by the addresses.</summary>
    public int AddressStart { get; private init; }

    public IdSpan Tags { get; private init; }

    public IdSpan Streams { get; private init; }

    /// <summary>In layout 0.3, these ids are the data of a ticket, and no count precedes them.</summary>
    public IdSpan Functions { get; private init; }

    public IdSpan Groups { get; private init; }

    /// <summary>Where the first ticket begins, after the count.</summary>
    public int TicketsStart { get; private init; }

    public int TicketCount { get; private init; }

    /// <summary>The length of the whole entry without signature.</summary>
    public int Length { get; private init; }

    /// <summary>Whether the entry's author reads entries of a layout.</summary>
    public bool CanRead(EntryLayout layout) => ReadsBothLayouts || (layout == Kind && !IsUnsupportedRelease);

    /// <inheritdoc cref="PeerEntry.IsRustPeer"/>
    public bool IsRustPeer(ReadOnlySpan<byte> entry) =>
        !entry[ProtocolStart..NetworkStart].EndsWith(PeerEntry.DotNetSuffix);

    /// <summary>Parses through the peer id, which suffices to find the stored entry. A canonical reader selects the strict pass.</summary>
    public static bool TryReadHead(ref PostcardReader reader, out PeerEntryLayout layout)
    {
        layout = default;
        var start = reader.Position;
        if (!reader.TryReadBytes(out var protocol))
            return false;
        var networkStart = reader.Position - start;
        if (reader.IsCanonical && !SemanticVersion.IsValid(protocol))
            return reader.Fail(PostcardError.NotCanonical, start);
        if (!reader.TryReadRaw(UniqueId.Length, out _) || !PeerVersion.TryRead(ref reader, out var version))
            return false;
        layout = new PeerEntryLayout
        {
            Kind = ProtocolField.GetLayout(protocol),
            ReadsBothLayouts = protocol.EndsWith(PeerEntry.BothLayoutsSuffix),
            IsUnsupportedRelease = protocol.EndsWith(PeerEntry.DotNetSuffix) && !protocol.EndsWith(PeerEntry.BothLayoutsSuffix),
            Version = version,
            ProtocolStart = networkStart - protocol.Length,
            NetworkStart = networkStart,
            VersionStart = networkStart + UniqueId.Length,
            AddressStart = reader.Position - start,
        };
        return reader.TryReadRaw(PeerId.Length, out _);
    }

    /// <summary>Parses the rest of an entry after <see cref="TryReadHead"/>.</summary>
    public static bool TryReadRest(ref PostcardReader reader, ref PeerEntryLayout layout)
    {
        var start = reader.Position - layout.AddressStart - PeerId.Length;
        IdSpan functions = default;
        if (!EndpointAddress.TryReadAddresses(ref reader, destination: null)
            || !TryReadIds(ref reader, start, out var tags)
            || !TryReadIds(ref reader, start, out var streams)
            || (layout.Kind == EntryLayout.V04 && !TryReadIds(ref reader, start, out functions))
            || !TryReadIds(ref reader, start, out var groups)
            || !reader.TryReadCount(MinimumTicketSize, out var ticketCount))
        {
            return false;
        }
        var ticketsStart = reader.Position - start;
        if (!TrySkipTickets(ref reader, start, ticketCount, out var ticketFunctions))
            return false;
        layout = layout with
        {
            Tags = tags,
            Streams = streams,
            Functions = layout.Kind == EntryLayout.V04 ? functions : ticketFunctions,
            Groups = groups,
            TicketsStart = ticketsStart,
            TicketCount = ticketCount,
            Length = reader.Position - start,
        };
        return true;
    }

    public static bool TryRead(ref PostcardReader reader, out PeerEntryLayout layout) =>
        TryReadHead(ref reader, out layout) && TryReadRest(ref reader, ref layout);

    private static bool TryReadIds(ref PostcardReader reader, int entryStart, out IdSpan ids)
    {
        ids = default;
        if (!reader.TryReadCount(UniqueId.Length, out var count))
            return false;
        var start = reader.Position;
        if (!reader.TryReadRaw(count * UniqueId.Length, out var raw)) // cannot overflow: the count was checked against the input size
            return false;
        if (reader.IsCanonical && FindUnsortedId(raw) is { } offset)
            return reader.Fail(PostcardError.NotCanonical, start + offset);
        ids = new IdSpan(start - entryStart, count);
        return true;
    }

    private static int? FindUnsortedId(ReadOnlySpan<byte> ids)
    {
        for (var i = UniqueId.Length; i < ids.Length; i += UniqueId.Length)
        {
            if (ids.Slice(i - UniqueId.Length, UniqueId.Length).SequenceCompareTo(ids.Slice(i, UniqueId.Length)) >= 0)
                return i;
        }
        return null;
    }

    private static bool TrySkipTickets(ref PostcardReader reader, int entryStart, int count, out IdSpan functions)
    {
        functions = default;
        ReadOnlySpan<byte> previousTicketId = default;
        for (var i = 0; i < count; i++)
        {
            var start = reader.Position;
            if (!reader.TryReadRaw(UniqueId.Length, out var ticketId))
                return false;
            if (reader.IsCanonical && i > 0 && previousTicketId.SequenceCompareTo(ticketId) >= 0)
                return reader.Fail(PostcardError.NotCanonical, start);
            if (!reader.TryReadRaw(UniqueId.Length, out var ticketClass) || !reader.TryReadBytes(out var data))
                return false;
            // A malformed function list is ignored, because other releases accept the entry.
            if (TicketClass.FromRaw(ticketClass) == Descriptions.FunctionsClass && data.Length % UniqueId.Length == 0 && FindUnsortedId(data) is null)
                functions = new IdSpan(reader.Position - data.Length - entryStart, data.Length / UniqueId.Length);
            previousTicketId = ticketId;
        }
        return true;
    }

    /// <summary>A contiguous list of 32-byte ids that begins at the offset <paramref name="Start"/>.</summary>
    [StructLayout(LayoutKind.Auto)]
    internal readonly record struct IdSpan(int Start, int Count)
    {
        /// <summary>The offset of the varint count that precedes the ids.</summary>
        public int CountStart => Start - ((BitOperations.Log2((uint)Count) / 7) + 1); // a varint holds 7 bits per byte

        public int End => Start + (Count * UniqueId.Length);

        /// <summary>Returns the bytes of one id.</summary>
        public ReadOnlySpan<byte> Slice(ReadOnlySpan<byte> entry, int index) =>
            entry.Slice(Start + (index * UniqueId.Length), UniqueId.Length);

        /// <summary>Binary-searches a canonical entry. Returns the id's index, or the bitwise complement of its insertion point.</summary>
        public int Find(ReadOnlySpan<byte> entry, ReadOnlySpan<byte> id)
        {
            var (low, high) = (0, Count - 1);
            while (low <= high)
            {
                var middle = (low + high) / 2;
                var order = Slice(entry, middle).SequenceCompareTo(id);
                if (order == 0)
                    return middle;
                (low, high) = order < 0 ? (middle + 1, high) : (low, middle - 1);
            }
            return ~low;
        }
    }
}
