using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Networking.Protocol;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Catalog;

/// <summary>
/// A received catalog snapshot, sorted into entries that are worth a verification and entries that are not.
/// </summary>
/// <remarks>
/// An entry whose bytes equal the stored ones is passed over after its peer id: no parsing, no hashing, no
/// verification. Every other one is walked, and judged by its plain fields against the catalog as it is now. Reads the
/// frame in place; the candidates are valid as long as the frame is.
/// </remarks>
internal sealed class SnapshotScan
{
    /// <summary>Most entries of one snapshot that are looked at.</summary>
    public const int MaxEntries = 10_000;

    /// <summary>Empty protocol and sets, one-byte varints, and a signature.</summary>
    private const int MinimumEntrySize = 1 + UniqueId.Length + 2 + PeerId.Length + 5 + Signature.Length;

    private readonly List<ParsedPeerEntry> _candidates = [];
    private readonly List<(PeerId Id, UpsertResult Result)> _refused = [];
    private readonly List<PeerId> _listed = [];

    private SnapshotScan()
    {
    }

    /// <summary>Entries that would be stored if they verify, and those about ourselves that this process has not signed.</summary>
    public IReadOnlyList<ParsedPeerEntry> Candidates => _candidates;

    /// <summary>What became of the others, except for those that are known byte by byte.</summary>
    public IReadOnlyList<(PeerId Id, UpsertResult Result)> Refused => _refused;

    /// <summary>The ids of all entries, whatever became of them.</summary>
    public IReadOnlyList<PeerId> Listed => _listed;

    /// <summary>Whether the sender is an observer, whose entry has expired on purpose.</summary>
    public bool IsFromObserver => SenderVersion == PeerVersion.OfObserver;

    /// <summary>How many entries are known byte by byte.</summary>
    public int Known { get; private set; }

    /// <summary>The network the sender says it belongs to; null when its own entry is not in its snapshot.</summary>
    public NetworkId? SenderNetwork { get; private set; }

    /// <summary>The version of the sender's own entry; null when that is not in its snapshot.</summary>
    public PeerVersion? SenderVersion { get; private set; }

    /// <summary>Walks a snapshot; false when the list cannot be walked.</summary>
    public static bool TryScan(
        ReadOnlyMemory<byte> payload,
        CatalogState state,
        Predicate<PeerVersion> isOwn,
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
            if (!scan.TryTake(ref reader, payload, state, isOwn, sender, nowMs))
            {
                error = new DecodeError($"snapshot entry {i}: {reader.Error}", reader.ErrorOffset);
                return false;
            }
        }
        error = default;
        return true;
    }

    private bool TryTake(
        ref PostcardReader reader,
        ReadOnlyMemory<byte> payload,
        CatalogState state,
        Predicate<PeerVersion> isOwn,
        PeerId sender,
        long nowMs)
    {
        var start = reader.Position;
        if (!PeerEntryLayout.TryReadHead(ref reader, out var layout))
            return false;
        var id = PeerId.FromRawUnchecked(payload.Span.Slice(start + layout.AddressStart, PeerId.Length));
        _listed.Add(id);
        if (state.Signed.TryGetValue(id, out var stored) && payload.Span[start..].StartsWith(stored.Bytes.Span))
        {
            Known++;
            if (id == sender)
                (SenderNetwork, SenderVersion) = (SenderNetwork ?? stored.NetworkId, stored.Version);
            return reader.TryReadRaw(stored.Bytes.Length - (reader.Position - start), out _);
        }
        if (!PeerEntryLayout.TryReadRest(ref reader, ref layout) || !reader.TryReadRaw(Signature.Length, out _))
            return false;
        var entry = new ParsedPeerEntry(payload[start..reader.Position], layout);
        if (id == sender && (SenderNetwork is null || entry.NetworkId != state.Network))
            (SenderNetwork, SenderVersion) = (entry.NetworkId, entry.Version); // a foreign one weighs more than one of ours beside it
        var refused = entry.Bytes.Length > ParsedPeerEntry.MaxLength
            ? UpsertResult.Invalid
            : state.Precheck(entry, nowMs);
        if (refused is null || (refused == UpsertResult.Self && !isOwn(layout.Version)))
            _candidates.Add(entry);
        else
            _refused.Add((id, refused.Value));
        return true;
    }
}
