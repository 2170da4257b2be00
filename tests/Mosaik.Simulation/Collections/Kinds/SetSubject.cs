using Mosaik.Collections;
using Mosaik.Testing;

namespace Mosaik.Simulation.Collections.Kinds;

/// <summary>The workload and model of a set.</summary>
internal sealed class SetSubject(int keys) : Subject
{
    public override CollectionReader Open(NetworkCollections collections, CollectionOptions options, bool isWriter) =>
        isWriter ? collections.Set<ulong>("c", options) : collections.SetReader<ulong>("c", options);

    public override Func<Content> Capture(CollectionReader handle)
    {
        var snapshot = ((SetReader<ulong>)handle).Snapshot();
        return () => Content.OfKeyed(snapshot.Select(static e => new Item(e)));
    }

    public override Write? Fill(CollectionReader writer, int from, int count) =>
        AddMany((Set<ulong>)writer, [.. Enumerable.Range(from, count).Select(static i => (ulong)i)]);

    public override Write Draw(CollectionReader writer, SimulationRandom random)
    {
        var set = (Set<ulong>)writer;
        var element = Element();
        switch (Below(random, 5))
        {
            case 0 or 1:
                return new Write($"add {element}", c => set.AddAsync(element, c), s => s.Put(new Item(element)));
            case 2:
                return AddMany(set, Several(random, Element));
            case 3:
                return new Write($"remove {element}", c => set.RemoveAsync(element, c), s => s.Remove(element));
            case 4 when IsRare(random):
                return new Write("clear", c => set.ClearAsync(c), static s => s.Items.Clear());
            default:
                var gone = Several(random, Element);
                return new Write($"remove {Text(gone)}", c => set.RemoveManyAsync(gone, c), s => Array.ForEach(gone, s.Remove));
        }

        ulong Element() => (ulong)Below(random, keys);
    }

    private static Write AddMany(Set<ulong> set, ulong[] elements) => new(
        $"add {Text(elements.Take(10))}", c => set.AddManyAsync(elements, c),
        s => Array.ForEach(elements, e => s.Put(new Item(e))));
}
