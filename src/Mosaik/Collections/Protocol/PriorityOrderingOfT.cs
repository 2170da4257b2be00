using System.Buffers.Binary;
using Mosaik.Codecs.Protocol;
using Mosaik.Postcard;

namespace Mosaik.Collections.Protocol;

/// <summary>Orders priorities lexicographically by their order-preserving encoding.</summary>
internal sealed class PriorityOrdering<T> : PriorityOrdering
{
    private const int RankLength = sizeof(ulong);

    private readonly SortKeyEncoder<T> _encoder = SortKeyEncoders.Create<T>();

    /// <summary>The shared instance.</summary>
    /// <exception cref="NotSupportedException">The type has no order that all members agree on.</exception>
    public static PriorityOrdering<T> Instance { get; } = new();

    public override CanonicalCodec Codec => CanonicalCodec<T>.Instance;

    /// <summary>
    /// Whether all encodings have the same length of at most eight bytes, so that the rank (a 64-bit sort key) alone determines the order.
    /// </summary>
    public bool FitsInRank => _encoder.FitsInUInt64;

    /// <inheritdoc/>
    /// <remarks>The rank is the first eight bytes of the encoding, and the tie-breaker is the whole encoding.</remarks>
    public override byte[]? ComputeSortKey(ReadOnlySpan<byte> priority, out ulong rank)
    {
        var writer = new PostcardWriter(stackalloc byte[256]);
        try
        {
            _encoder.Write(ref writer, CanonicalCodec<T>.Instance.Decode(priority));
            var sortKey = writer.Written;
            Span<byte> rankBytes = stackalloc byte[RankLength];
            rankBytes.Clear();
            sortKey[..Math.Min(sortKey.Length, RankLength)].CopyTo(rankBytes);
            rank = BinaryPrimitives.ReadUInt64BigEndian(rankBytes);
            return FitsInRank ? null : sortKey.ToArray();
        }
        finally
        {
            writer.Dispose();
        }
    }
}
