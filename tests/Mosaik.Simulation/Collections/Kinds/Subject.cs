using Mosaik.Collections;
using Mosaik.Testing;

namespace Mosaik.Simulation.Collections.Kinds;

/// <summary>One kind of collection under test, with integer items: how to open it, read it, and generate writes for it.</summary>
internal abstract class Subject
{
    /// <summary>One in this many candidate writes clears the collection.</summary>
    private const int Rare = 60;

    /// <summary>The maximum number of items in a batch write.</summary>
    private const int MaxBatchItems = 6;

    private ulong _values;

    /// <summary>Opens the collection.</summary>
    public abstract CollectionReader Open(NetworkCollections collections, CollectionOptions options, bool isWriter);

    /// <summary>Captures the current content of a handle. The returned function decodes it lazily.</summary>
    public abstract Func<Content> Capture(CollectionReader handle);

    /// <summary>Draws a random write, which may depend on the handle's current content.</summary>
    public abstract Write Draw(CollectionReader writer, SimulationRandom random);

    /// <summary>Returns a bulk write, or null for a single-value collection.</summary>
    public virtual Write? Fill(CollectionReader writer, int from, int count) => null;

    /// <summary>A value that no other write has, of one to six bytes.</summary>
    protected ulong NextValue(SimulationRandom random) => (++_values << 7 * Below(random, 5)) + _values;

    protected static int Below(SimulationRandom random, int count) => random.NextBelow(count);

    protected static bool IsRare(SimulationRandom random) => Below(random, Rare) == 0;

    protected static T[] Several<T>(SimulationRandom random, Func<T> one) =>
        [.. Enumerable.Range(0, 1 + Below(random, MaxBatchItems)).Select(_ => one())];

    protected static string Text<T>(IEnumerable<T> items) => string.Join(' ', items);
}
