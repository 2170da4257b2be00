using Mosaik.Collections;
using Mosaik.Testing;

namespace Mosaik.Simulation.Collections.Kinds;

/// <summary>The workload and model of a list, in which any duplicated or reordered write is visible.</summary>
internal sealed class VecSubject : Subject
{
    public override CollectionReader Open(NetworkCollections collections, CollectionOptions options, bool isWriter) =>
        isWriter ? collections.Vec<ulong>("c", options) : collections.VecReader<ulong>("c", options);

    public override Func<Content> Capture(CollectionReader handle)
    {
        var snapshot = ((VecReader<ulong>)handle).Snapshot();
        return () => new Content(snapshot.Select(static e => new Item(e)));
    }

    public override Write? Fill(CollectionReader writer, int from, int count) =>
        PushMany((Vec<ulong>)writer, [.. Enumerable.Range(from, count).Select(static i => (ulong)i)]);

    public override Write Draw(CollectionReader writer, SimulationRandom random)
    {
        var vec = (Vec<ulong>)writer;
        var value = NextValue(random);
        var at = Below(random, vec.Count + 2);
        var other = Below(random, vec.Count + 2);
        switch (Below(random, 11))
        {
            case 0 or 1:
                return new Write($"push {value}", c => vec.PushBackAsync(value, c), s => s.Items.Add(new Item(value)));
            case 2:
                return new Write($"push front {value}", c => vec.PushFrontAsync(value, c), s => s.Items.Insert(0, new Item(value)));
            case 3 or 4:
                return PushMany(vec, Several(random, () => NextValue(random)));
            case 5 or 6:
                return new Write($"insert {value} at {at}", c => vec.InsertAsync(at, value, c), s =>
                {
                    if (at <= s.Count)
                        s.Items.Insert(at, new Item(value));
                });
            case 7:
                return new Write("pop", c => vec.PopBackAsync(c), static s => RemoveAt(s, s.Count - 1));
            case 8:
                return new Write("pop front", c => vec.PopFrontAsync(c), static s => RemoveAt(s, 0));
            case 9:
                return new Write($"swap {at} {other}", c => vec.SwapAsync(at, other, c), s =>
                {
                    if (at < s.Count && other < s.Count)
                        (s.Items[at], s.Items[other]) = (s.Items[other], s.Items[at]);
                });
            case 10 when IsRare(random):
                return new Write("clear", c => vec.ClearAsync(c), static s => s.Items.Clear());
            case 10 when Below(random, 10) == 0:
                return new Write($"truncate {at}", c => vec.TruncateAsync(at, c), s =>
                {
                    if (at < s.Count)
                        s.Items.RemoveRange(at, s.Count - at);
                });
            default:
                return new Write($"remove at {at}", c => vec.RemoveAtAsync(at, c), s => RemoveAt(s, at));
        }
    }

    private static Write PushMany(Vec<ulong> vec, ulong[] elements) => new(
        $"push {Text(elements.Take(10))}", c => vec.PushBackManyAsync(elements, c),
        s => s.Items.AddRange(elements.Select(static e => new Item(e))));

    private static void RemoveAt(Content content, int index)
    {
        if (index >= 0 && index < content.Count)
            content.Items.RemoveAt(index);
    }
}
