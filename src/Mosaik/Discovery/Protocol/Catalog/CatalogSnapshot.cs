using System.Buffers;
using System.Diagnostics.CodeAnalysis;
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

    /// <summary>Wraps entries that are already sorted by peer id.</summary>
    public static CatalogSnapshot Of(IReadOnlyList<SignedPeerEntry> ascending) => new(ascending);

    /// <summary>Includes all entries if they fit the frame limit, otherwise the local entry and a random subset.</summary>
    public static CatalogSnapshot CreateWithinLimit(
        IReadOnlyList<SignedPeerEntry> ascending, SignedPeerEntry own, long maxBytes, RandomSource random)
    {
        var size = MaxCountLength + ascending.Sum(static e => (long)e.Bytes.Length);
        if (size <= maxBytes)
            return new CatalogSnapshot(ascending);
        SignedPeerEntry[] shuffled = [.. ascending.Where(e => e.Id != own.Id)];
        for (var i = shuffled.Length - 1; i > 0; i--)
        {
            var other = random.NextBelow(i + 1);
            (shuffled[i], shuffled[other]) = (shuffled[other], shuffled[i]);
        }
        var chosen = new List<SignedPeerEntry> { own };
        var available = maxBytes - MaxCountLength - own.Bytes.Length;
        foreach (var entry in shuffled)
        {
            if (entry.Bytes.Length > available)
                continue;
            available -= entry.Bytes.Length;
            chosen.Add(entry);
        }
        chosen.Sort(static (x, y) => x.Id.CompareTo(y.Id));
        return new CatalogSnapshot(chosen);
    }

    private const int MaxCountLength = 10;

    private void Write(IBufferWriter<byte> destination)
    {
        var writer = new PostcardWriter(destination.GetSpan(MaxCountLength));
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
