using System.Collections.Immutable;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Persistent;
using Mosaik.Postcard;

namespace Mosaik.Collections.Protocol;

/// <summary>
/// Finds the priorities that a queue would put into the wrong place, because it orders them by their members. One instance checks a series
/// of new priorities against one state and against each other.
/// </summary>
internal sealed class PriorityCheck<T>(SortKeyEncoder<T> encoder, Tree<StoredItem> byPriority)
{
    [ThreadStatic]
    private static List<SortKeyPart>? Parts;

    private ImmutableSortedSet<SortKey> _accepted = ImmutableSortedSet.Create<SortKey>(Comparer<SortKey>.Create(static (a, b) => a.Bytes.AsSpan().SequenceCompareTo(b.Bytes)));

    /// <summary>Returns a function that creates the <see cref="FindProblem"/> of a state, or null if every priority of the type is ordered correctly.</summary>
    /// <param name="obeysComparers">Whether the order must agree with the application's implementations of <c>IComparable</c>.</param>
    /// <exception cref="NotSupportedException">The type cannot be ordered consistently on all nodes.</exception>
    public static Func<CollectionState, Func<ReadOnlyMemory<byte>, string?>>? CreateFactory(bool obeysComparers) =>
        SortKeyEncoders.CreateReporting<T>(static part => Parts?.Add(part), obeysComparers) is { } reporting
            ? state => new PriorityCheck<T>(reporting, state.ByPriority).FindProblem
            : null;

    /// <summary>Returns why an encoded priority would be misordered, with the remedy, or null.</summary>
    private string? FindProblem(ReadOnlyMemory<byte> priority)
    {
        var key = Describe(priority.Span);
        if (key.Parts.Find(static part => part.CompareTo is null) is { } member)
        {
            return $"The queue cannot order a priority whose member {member.Name} is null, because other data follows that member. Store a value such as "
                + "MinValue instead, or migrate to a queue with PriorityOrder.ByComparer";
        }

        // If the priority agrees with its neighbors, it agrees with all entries that agree with each other.
        var tieBreaker = PriorityOrdering<T>.Instance.ComputeSortKey(priority.Span, out var rank);
        var stored = byPriority.FindPosition(new PriorityBoundaryProbe(rank, tieBreaker, isAfter: false), out _);
        var accepted = ~_accepted.IndexOf(key); // negative for a priority that has been accepted before
        var neighbors = GetNeighbors(stored, byPriority.Count).Select(i => Describe(byPriority[i].GetPart(0)))
            .Concat(GetNeighbors(accepted, _accepted.Count).Select(i => _accepted[i]));
        if (neighbors.Select(key.FindDisagreement).FirstOrDefault(static name => name is not null) is { } type)
        {
            return $"The queue orders priorities by their members, but the IComparable of {type} gives this priority another place. To keep the queue and "
                + "its order, set CollectionOptions.PriorityOrder to ByMembers. To use IComparable, migrate to a queue with ByComparer";
        }

        _accepted = _accepted.Add(key);
        return null;
    }

    private static IEnumerable<int> GetNeighbors(int position, int count) => Enumerable.Range(position - 1, 2).Where(i => i >= 0 && i < count);

    private SortKey Describe(ReadOnlySpan<byte> priority)
    {
        var parts = Parts = [];
        var writer = new PostcardWriter([]);
        try
        {
            encoder.Write(ref writer, CanonicalCodec<T>.Instance.Decode(priority));
            return new(writer.Written.ToArray(), parts);
        }
        finally
        {
            Parts = null;
            writer.Dispose();
        }
    }

    private sealed record SortKey(byte[] Bytes, List<SortKeyPart> Parts)
    {
        /// <summary>Returns the type whose comparer reverses the order of two priorities, or null. Only their first difference matters.</summary>
        public string? FindDisagreement(SortKey other)
        {
            var position = Bytes.AsSpan().CommonPrefixLength(other.Bytes);
            return FindPart(position) is { CompareTo: { } compareTo } part && other.FindPart(position) is { } otherPart
                && Math.Sign(compareTo(otherPart.Value)) * Math.Sign(Bytes.AsSpan().SequenceCompareTo(other.Bytes)) < 0 ? part.Name : null;
        }

        private SortKeyPart? FindPart(int position) => Parts.Find(part => part.Start <= position && position < part.End);
    }
}
