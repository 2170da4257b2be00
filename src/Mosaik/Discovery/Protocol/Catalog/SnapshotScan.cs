using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Networking.Protocol;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Catalog;

/// <summary>Scans a received catalog snapshot (all signed peer entries that the sender knows) for entries that need verification.</summary>
/// <remarks>
/// An entry that is byte-identical to the stored entry is skipped without parsing, hashing or verification. Other entries are parsed and
/// checked against the current catalog. The candidates reference the receive buffer, and are valid only until that buffer is reused.
/// </remarks>
internal sealed class SnapshotScan
{
    /// <summary>Entries beyond this limit are ignored.</summary>
    public const int MaxEntries = 10_000;

    /// <summary>The minimum encoded size of a signed entry: an empty protocol string, empty sets, one-byte varints and the signature.</summary>
    private const int MinimumEntrySize = 1 + UniqueId.Length + 2 + PeerId.Length + 5 + Signature.Length;

    private SnapshotScan()
    {
    }

    /// <summary>The entries to verify. They are either new to the catalog, or were signed under this node's id by another process.</summary>
    public List<ParsedPeerEntry> Candidates { get; } = [];

    /// <summary>The entries that were rejected without verification, with the reasons.</summary>
    public List<(PeerId Id, UpsertResult Result)> Rejections { get; } = [];

    public List<PeerId> ListedPeers { get; } = [];

    /// <summary>
    /// Whether the sender is an observer (a read-only node). Observers identify themselves with a special, already expired version.
    /// </summary>
    public bool IsFromObserver => SenderVersion == PeerVersion.ObserverVersion;

    /// <summary>The number of entries that are byte-identical to the stored ones.</summary>
    public int UnchangedCount { get; private set; }

    /// <summary>The network id in the sender's own entry, or null if the snapshot does not include that entry.</summary>
    public NetworkId? SenderNetwork { get; private set; }

    /// <summary>The version of the sender's own entry, or null if the snapshot does not include that entry.</summary>
    public PeerVersion? SenderVersion => SenderLayout?.Version;

    /// <summary>The layout of the sender's own entry, or null if the snapshot does not include that entry.</summary>
    public PeerEntryLayout? SenderLayout { get; private set; }

    /// <summary>The version of the first entry that was skipped because it has the unknown layout of a future release.</summary>
    public string? UnreadableVersion { get; private set; }

    /// <summary>Scans a snapshot. Returns false if it is malformed.</summary>
    public static bool TryScan(
        ReadOnlyMemory<byte> payload,
        CatalogState state,
        Predicate<PeerVersion> isOwnVersion,
        PeerId sender,
        long nowMs,
        out SnapshotScan scan,
        out DecodeError error)
    {
        scan = new SnapshotScan();
        var reader = new PostcardReader(payload.Span);
        if (!reader.TryReadCount(MinimumEntrySize, out var count))
        {
            error = new DecodeError($"snapshot count: {reader.Error}", reader.ErrorOffset);
            return false;
        }
        for (var i = 0; i < Math.Min(count, MaxEntries); i++)
        {
            if (scan.TrySkipUnreadableEntry(ref reader, payload[reader.Position..], state.Network))
                continue;
            if (!scan.TryScanEntry(ref reader, payload, state, isOwnVersion, sender, nowMs))
            {
                if (scan.UnreadableVersion is not null)
                    break; // several unreadable entries may have been skipped as one
                error = new DecodeError($"snapshot entry {i}: {reader.Error}", reader.ErrorOffset);
                return false;
            }
        }
        error = default;
        return true;
    }

    private bool TrySkipUnreadableEntry(ref PostcardReader reader, ReadOnlyMemory<byte> entries, NetworkId network)
    {
        if (ProtocolField.FindFutureVersion(entries.Span) is not { } version)
            return false;
        var length = ProtocolField.FindEntryLength(entries.Span, network);
        if (ParsedPeerEntry.TryRead(entries[..length], out var entry) && entry.Bytes.Length == length)
            return false; // the release seems to have kept the layout, which the signature will confirm
        UnreadableVersion ??= version;
        return reader.TryReadRaw(length, out _);
    }

    private bool TryScanEntry(
        ref PostcardReader reader,
        ReadOnlyMemory<byte> payload,
        CatalogState state,
        Predicate<PeerVersion> isOwnVersion,
        PeerId sender,
        long nowMs)
    {
        var start = reader.Position;

        // Read only as far as the peer id, which starts the address. The layout receives the offsets of the entry's fields.
        if (!PeerEntryLayout.TryReadHead(ref reader, out var layout))
            return false;
        var id = PeerId.FromRawUnchecked(payload.Span.Slice(start + layout.AddressStart, PeerId.Length));
        ListedPeers.Add(id);
        if (state.SignedEntries.TryGetValue(id, out var storedEntry) && payload.Span[start..].StartsWith(storedEntry.Bytes.Span))
        {
            UnchangedCount++;
            if (id == sender)
            {
                SenderNetwork ??= storedEntry.NetworkId;
                SenderLayout = storedEntry.Entry.Layout;
            }
            return reader.TryReadRaw(storedEntry.Bytes.Length - (reader.Position - start), out _); // skips the rest of the entry
        }
        if (!PeerEntryLayout.TryReadRest(ref reader, ref layout) || !reader.TryReadRaw(Signature.Length, out _))
            return false;
        var entry = new ParsedPeerEntry(payload[start..reader.Position], layout);
        if (id == sender && (SenderNetwork is null || entry.NetworkId != state.Network))
            (SenderNetwork, SenderLayout) = (entry.NetworkId, layout); // if the sender is listed twice, prefer a mismatching network id
        var rejection = entry.Bytes.Length > ParsedPeerEntry.MaxLength ? UpsertResult.Invalid : state.Precheck(entry, nowMs);
        if (rejection is null || (rejection == UpsertResult.Self && !isOwnVersion(layout.Version)))
            Candidates.Add(entry);
        else
            Rejections.Add((id, rejection.Value));
        return true;
    }
}
