using Mosaik.Codecs.Protocol;

namespace Mosaik.Collections.Protocol;

/// <summary>Orders encoded priorities: first by a 64-bit rank, and then by a tie-breaker.</summary>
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
