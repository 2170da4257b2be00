namespace Mosaik.Collections.Protocol;

/// <summary>The order of priorities: by their ranks, and where these are equal by the rest of their orders.</summary>
internal abstract class PriorityForm
{
    /// <summary>How priorities are encoded.</summary>
    public abstract ValueForm Values { get; }

    /// <summary>Compares what <see cref="PlaceOf"/> has returned for two priorities of one rank.</summary>
    public static int Compare(object? one, object? other) => one switch
    {
        null => 0,
        byte[] bytes => bytes.AsSpan().SequenceCompareTo((byte[])other!), // of the same form
        _ => ((ComparedPlace)one).Compare((ComparedPlace)other!), // as above
    };

    /// <summary>Where a priority is in the order.</summary>
    /// <param name="priority">Its canonical encoding.</param>
    /// <param name="rank">A number that decides nearly all comparisons.</param>
    /// <returns>What decides the others; null when the rank says everything.</returns>
    public abstract object? PlaceOf(ReadOnlySpan<byte> priority, out ulong rank);
}

/// <summary>Priorities in the order of their own comparer.</summary>
/// <typeparam name="T">The priorities.</typeparam>
internal sealed class ComparedPriorityForm<T> : PriorityForm
{
    /// <inheritdoc/>
    public override ValueForm Values => ValueForm<T>.Instance;

    /// <inheritdoc/>
    public override object PlaceOf(ReadOnlySpan<byte> priority, out ulong rank)
    {
        rank = 0;
        return new Place(ValueForm<T>.Instance.Decode(priority));
    }

    private sealed class Place(T value) : ComparedPlace
    {
        private T Value => value;

        public override int Compare(ComparedPlace other) => Comparer<T>.Default.Compare(value, ((Place)other).Value); // of the same form
    }
}

/// <summary>A priority that is compared by its own comparer.</summary>
internal abstract class ComparedPlace
{
    /// <summary>Compares it with another one of its form.</summary>
    public abstract int Compare(ComparedPlace other);
}
