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
    /// <summary>The largest announcement that fits, with the gossip headers, below the default frame limit of 4,096 bytes.</summary>
    public const int DefaultMaxLength = 4057;

    /// <summary>A warning is logged when the announcement is within this many bytes of the limit (by default, at about 4,000 bytes).</summary>
    public const int WarnMargin = DefaultMaxLength - 4000;

    private const uint EntryVariant = 0;
    private const uint DepartureVariant = 1;

    public static int GetEncodedLength(SignedPeerEntry entry) => 1 + entry.Bytes.Length;

    /// <summary>Encodes an entry. The same entry always yields the same bytes.</summary>
    public static byte[] Encode(SignedPeerEntry entry) => [(byte)EntryVariant, .. entry.Bytes.Span];

    public static byte[] Encode(Departure departure)
    {
        var writer = new PostcardWriter(stackalloc byte[256]);
        writer.WriteVariant(DepartureVariant);
        departure.Write(ref writer);
        return writer.ToArrayAndDispose();
    }

    /// <summary>Parses an entry or a departure. Returns false if the content is malformed.</summary>
    public static bool TryRead(ReadOnlyMemory<byte> content, out ParsedPeerEntry? entry, out Departure? departure)
    {
        (entry, departure) = (null, null);
        var reader = new PostcardReader(content.Span);
        if (!reader.TryReadVariant(2, out var variant))
            return false;
        if (variant == DepartureVariant)
            return Departure.TryRead(ref reader, out departure);
        if (!ParsedPeerEntry.TryRead(content[reader.Position..], out var parsedEntry))
            return false;
        entry = parsedEntry;
        return true;
    }

    /// <summary>Returns the version of an announced entry if it belongs to a future release, and otherwise null.</summary>
    public static string? FindFutureVersion(ReadOnlySpan<byte> content) =>
        content is [(byte)EntryVariant, .. var entry] ? ProtocolField.FindFutureVersion(entry) : null;

    /// <summary>Whether the content is byte-identical to the peer's stored entry. Parses only up to the peer id.</summary>
    public static bool MatchesStoredEntry(ReadOnlyMemory<byte> content, CatalogState state)
    {
        if (content.IsEmpty || content.Span[0] != EntryVariant)
            return false;
        var bytes = content.Span[1..];
        var reader = new PostcardReader(bytes);
        return PeerEntryLayout.TryReadHead(ref reader, out var layout)
            && state.SignedEntries.TryGetValue(
                PeerId.FromRawUnchecked(bytes.Slice(layout.AddressStart, PeerId.Length)), out var storedEntry)
            && bytes.SequenceEqual(storedEntry.Bytes.Span);
    }

    /// <summary>
    /// Runs the cheap checks that precede signature verification. Returns the reason for rejection, or null if the entry should be
    /// verified.
    /// </summary>
    public static UpsertResult? Precheck(in ParsedPeerEntry entry, CatalogState state, Predicate<PeerVersion> isOwnVersion, long nowMs)
    {
        if (entry.NetworkId != state.Network)
            return UpsertResult.DifferentNetwork;
        // Version.Update is the time of the entry's last update, in Unix milliseconds like nowMs.
        if (!UpsertRules.IsWithinDrift(entry.Version.Update, state.GetTimeLimits(nowMs)))
            return entry.Version.Update > nowMs ? UpsertResult.FromFuture : UpsertResult.Outdated;
        var rejection = state.Precheck(entry, nowMs);
        // Verify an entry that has this node's id but was not created by this process: another process may be using the same identity.
        return rejection == UpsertResult.Self && !isOwnVersion(entry.Version) ? null : rejection;
    }

    /// <summary>Whether a departure would have an effect if its signature is valid.</summary>
    public static bool IsWorthVerifying(Departure departure, CatalogState state, long nowMs) =>
        departure.PeerId != state.LocalId
        && UpsertRules.EvaluateDeparture(
            departure.LastVersion,
            departure.TimestampMs,
            state.SignedEntries.TryGetValue(departure.PeerId, out var storedEntry) ? storedEntry.Version : null,
            state.GetTimeLimits(nowMs)) is DepartureDecision.Removed or DepartureDecision.TombstoneOnly;
}
