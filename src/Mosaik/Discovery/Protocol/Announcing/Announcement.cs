using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Announcing;

/// <summary>Encodes, parses and checks announcements: the gossip messages in which a node publishes its peer entry or its departure.</summary>
/// <remarks>
/// The format is the byte <c>00</c> followed by a signed peer entry, or the byte <c>01</c> followed by a departure. There is no length
/// prefix, and trailing bytes are ignored. Parsing does not verify signatures.
/// </remarks>
internal static class Announcement
{
    /// <summary>The maximum announcement size with the default gossip frame limit.</summary>
    public const int DefaultMaxLength = 4057;

    /// <summary>A warning is logged when the announcement is within this many bytes of the limit.</summary>
    public const int WarnMargin = DefaultMaxLength - 4000;

    private const uint OwnEntryUpdate = 0;
    private const uint GracefulDeparture = 1;

    public static int LengthOf(SignedPeerEntry entry) => 1 + entry.Bytes.Length;

    /// <summary>Encodes an entry. The same entry always yields the same bytes.</summary>
    public static byte[] Encode(SignedPeerEntry entry)
    {
        var content = new byte[LengthOf(entry)];
        content[0] = (byte)OwnEntryUpdate;
        entry.Bytes.Span.CopyTo(content.AsSpan(1));
        return content;
    }

    public static byte[] Encode(Departure departure)
    {
        var writer = new PostcardWriter(stackalloc byte[256]);
        writer.WriteVariant(GracefulDeparture);
        departure.Write(ref writer);
        return writer.Finish();
    }

    /// <summary>Parses an entry or a departure. Returns false if the content is malformed.</summary>
    public static bool TryRead(ReadOnlyMemory<byte> content, out ParsedPeerEntry? entry, out Departure? departure)
    {
        (entry, departure) = (null, null);
        var reader = new PostcardReader(content.Span);
        if (!reader.TryReadVariant(2, out var variant))
            return false;
        if (variant == GracefulDeparture)
            return Departure.TryRead(ref reader, out departure);
        if (!ParsedPeerEntry.TryRead(content[reader.Position..], out var parsed))
            return false;
        entry = parsed;
        return true;
    }

    /// <summary>Whether the content is byte-identical to the peer's stored entry. Parses only up to the peer id.</summary>
    public static bool IsStored(ReadOnlyMemory<byte> content, CatalogState state)
    {
        if (content.IsEmpty || content.Span[0] != OwnEntryUpdate)
            return false;
        var bytes = content.Span[1..];
        var reader = new PostcardReader(bytes);
        return PeerEntryLayout.TryReadHead(ref reader, out var layout)
            && state.Signed.TryGetValue(
                PeerId.FromRawUnchecked(bytes.Slice(layout.AddressStart, PeerId.Length)), out var stored)
            && bytes.SequenceEqual(stored.Bytes.Span);
    }

    /// <summary>
    /// Runs the cheap checks that precede signature verification. Returns the reason for rejection, or null if the entry should be
    /// verified.
    /// </summary>
    public static UpsertResult? Precheck(in ParsedPeerEntry entry, CatalogState state, Predicate<PeerVersion> isOwn, long nowMs)
    {
        if (entry.NetworkId != state.Network)
            return UpsertResult.DifferentNetwork;
        if (!UpsertRules.IsWithinDrift(entry.Version.Update, state.TimesAt(nowMs)))
            return entry.Version.Update > nowMs ? UpsertResult.FromFuture : UpsertResult.Outdated;
        var refused = state.Precheck(entry, nowMs);
        return refused == UpsertResult.Self && !isOwn(entry.Version) ? null : refused;
    }

    /// <summary>Whether a departure would have an effect if its signature is valid.</summary>
    public static bool IsWorthVerifying(Departure departure, CatalogState state, long nowMs) =>
        departure.PeerId != state.Self
        && UpsertRules.Depart(
            departure.LastVersion,
            departure.TimestampMs,
            state.Signed.TryGetValue(departure.PeerId, out var known) ? known.Version : null,
            state.TimesAt(nowMs)) is DepartureDecision.Removed or DepartureDecision.TombstoneOnly;
}
