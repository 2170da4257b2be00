using System.Buffers.Binary;
using Mosaik.Codecs.Protocol;
using Mosaik.Postcard;

namespace Mosaik.Collections.Protocol;

/// <summary>Orders the serialized priorities of a priority queue: first by a 64-bit rank, and then by a tie-breaker.</summary>
internal abstract class PriorityOrdering
{
    public abstract CanonicalCodec Codec { get; }

    /// <summary>Compares the tie-breakers that <see cref="ComputeSortKey"/> returned for two priorities of equal rank.</summary>
    public static int Compare(object? first, object? other) => first switch
    {
        null => 0,
        byte[] bytes => bytes.AsSpan().SequenceCompareTo((byte[])other!), // both have the same type
        _ => ((ComparablePriority)first).Compare((ComparablePriority)other!), // both have the same type
    };

    /// <summary>Computes the sort key of a priority.</summary>
    /// <param name="priority">The priority's canonical encoding.</param>
    /// <param name="rank">Receives the primary sort key, which decides most comparisons.</param>
    /// <returns>The tie-breaker for equal ranks, or null if the rank alone determines the order.</returns>
    public abstract object? ComputeSortKey(ReadOnlySpan<byte> priority, out ulong rank);
}

/// <summary>Orders priorities by their <c>IComparable</c> implementation.</summary>
internal sealed class ComparerPriorityOrdering<T> : PriorityOrdering
{
    public override CanonicalCodec Codec => CanonicalCodec<T>.Instance;

    public override object ComputeSortKey(ReadOnlySpan<byte> priority, out ulong rank)
    {
        rank = 0;
        return new DecodedPriority(CanonicalCodec<T>.Instance.Decode(priority));
    }

    private sealed class DecodedPriority(T value) : ComparablePriority
    {
        private T Value => value;

        public override int Compare(ComparablePriority other) => Comparer<T>.Default.Compare(value, ((DecodedPriority)other).Value); // both have the same type
    }
}

/// <summary>A tie-breaker that holds a decoded priority and uses its comparer.</summary>
internal abstract class ComparablePriority
{
    public abstract int Compare(ComparablePriority other);
}

/// <summary>Orders priorities lexicographically by their order-preserving encoding.</summary>
internal sealed class PriorityOrdering<T> : PriorityOrdering
{
    private const int RankLength = sizeof(ulong);

    private readonly SortKeyEncoder<T> _encoder = SortKeyEncoders.Create<T>();

    /// <summary>The shared instance.</summary>
    /// <exception cref="NotSupportedException">The type has no order that all members agree on.</exception>
    public static PriorityOrdering<T> Instance { get; } = new();

    public override CanonicalCodec Codec => CanonicalCodec<T>.Instance;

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
            return _encoder.FitsInUInt64 ? null : sortKey.ToArray(); // null if the rank alone determines the order
        }
        finally
        {
            writer.Dispose();
        }
    }
}
