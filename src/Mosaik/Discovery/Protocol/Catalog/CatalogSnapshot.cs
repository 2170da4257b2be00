using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Networking.Protocol;
using Mosaik.Postcard;
using Mosaik.Quic;

namespace Mosaik.Discovery.Protocol.Catalog;

/// <summary>
/// The message of a catalog sync: a varint count followed by signed entries sorted by peer id. Entries are written without re-encoding.
/// </summary>
internal sealed class CatalogSnapshot
{
    private readonly IReadOnlyList<SignedPeerEntry> _entries;

    private CatalogSnapshot(IReadOnlyList<SignedPeerEntry> entries) => _entries = entries;

    public int Count => _entries.Count;

    public bool IsReadableBy(PeerEntryLayout peer) => _entries.All(entry => peer.CanRead(entry.Entry.Layout.Kind));

    /// <summary>Wraps entries that are already sorted by peer id.</summary>
    public static CatalogSnapshot FromSorted(IReadOnlyList<SignedPeerEntry> sortedEntries) => new(sortedEntries);

    /// <summary>Includes all entries if they fit the frame limit, otherwise the local entry and a random subset.</summary>
    public static CatalogSnapshot CreateWithinLimit(
        IReadOnlyList<SignedPeerEntry> sortedEntries, SignedPeerEntry localEntry, long maxBytes, RandomSource random)
    {
        var size = MaxCountPrefixBytes + sortedEntries.Sum(static e => (long)e.Bytes.Length);
        if (size <= maxBytes)
            return new CatalogSnapshot(sortedEntries);
        SignedPeerEntry[] candidates = [.. sortedEntries.Where(e => e.Id != localEntry.Id)];
        for (var i = candidates.Length - 1; i > 0; i--)
        {
            var swapIndex = random.NextBelow(i + 1);
            (candidates[i], candidates[swapIndex]) = (candidates[swapIndex], candidates[i]);
        }
        var selectedEntries = new List<SignedPeerEntry> { localEntry };
        var availableBytes = maxBytes - MaxCountPrefixBytes - localEntry.Bytes.Length;
        foreach (var entry in candidates)
        {
            if (entry.Bytes.Length > availableBytes)
                continue;
            availableBytes -= entry.Bytes.Length;
            selectedEntries.Add(entry);
        }
        selectedEntries.Sort(static (x, y) => x.Id.CompareTo(y.Id));
        return new CatalogSnapshot(selectedEntries);
    }

    private const int MaxCountPrefixBytes = 10;

    private void Write(IBufferWriter<byte> destination)
    {
        var writer = new PostcardWriter(destination.GetSpan(MaxCountPrefixBytes));
        writer.WriteCount(_entries.Count);
        destination.Advance(writer.Position);
        foreach (var entry in _entries)
            destination.Write(entry.Bytes.Span);
    }

    /// <summary>Encodes a snapshot directly into the frame. <see cref="SnapshotScan"/> reads received snapshots in place.</summary>
    internal sealed class Codec : IFrameCodec<CatalogSnapshot>
    {
        public static Codec Instance { get; } = new();

        public void Encode(CatalogSnapshot value, IBufferWriter<byte> destination) => value.Write(destination);

        public bool TryDecode(
            ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out CatalogSnapshot value, out DecodeError error) =>
            throw new NotSupportedException("A catalog snapshot cannot be decoded directly. Use SnapshotScan.");
    }
}
