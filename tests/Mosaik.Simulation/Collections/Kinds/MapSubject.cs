using Mosaik.Collections;
using Mosaik.Postcard;
using Mosaik.Testing;

namespace Mosaik.Simulation.Collections.Kinds;

/// <summary>The workload and model of a map, including compare-exchange.</summary>
internal sealed class MapSubject(int keys) : Subject
{
    public override CollectionReader Open(NetworkCollections collections, CollectionOptions options, bool isWriter) =>
        isWriter ? collections.Map<ulong, ulong>("c", options) : collections.MapReader<ulong, ulong>("c", options);

    public override Func<Content> Capture(CollectionReader handle)
    {
        var snapshot = ((MapReader<ulong, ulong>)handle).Snapshot();
        return () => Content.OfKeyed(snapshot.Select(static e => new Item(e.Key, e.Value)));
    }

    public override Write? Fill(CollectionReader writer, int from, int count) => SetMany(
        (Map<ulong, ulong>)writer, [.. Enumerable.Range(from, count).Select(static i => KeyValuePair.Create((ulong)i, (ulong)i))]);

    public override Write Draw(CollectionReader writer, SimulationRandom random)
    {
        var map = (Map<ulong, ulong>)writer;
        var key = Key();
        var value = NextValue(random);
        switch (Below(random, 9))
        {
            case 0 or 1:
                return new Write($"set {key}={value}", c => map.SetAsync(key, value, c), s => s.Put(new Item(key, value)));
            case 2:
                return SetMany(map, Several(random, () => KeyValuePair.Create(Key(), NextValue(random))));
            case 3:
                return new Write($"remove {key}", c => map.RemoveAsync(key, c), s => s.Remove(key));
            case 4 when IsRare(random):
                return new Write("clear", c => map.ClearAsync(c), static s => s.Items.Clear());
            case 4:
                var gone = Several(random, Key);
                return new Write($"remove {Text(gone)}", c => map.RemoveManyAsync(gone, c), s => Array.ForEach(gone, s.Remove));
            default:
                var expected = Below(random, 6) == 0 ? Below(random, 2) == 0 ? value : default
                    : map.TryGetValue(key, out var now) ? now : default(Optional<ulong>);
                return Exchange(map, key, expected, Below(random, 6) == 0 ? default : value);
        }

        ulong Key() => (ulong)Below(random, keys);
    }

    private static Write SetMany(Map<ulong, ulong> map, KeyValuePair<ulong, ulong>[] entries) => new(
        $"set {Text(entries.Take(10))}", c => map.SetManyAsync(entries, c),
        s => Array.ForEach(entries, e => s.Put(new Item(e.Key, e.Value))));

    private static Write Exchange(Map<ulong, ulong> map, ulong key, Optional<ulong> expected, Optional<ulong> replacement) => new(
        $"exchange {key}: {expected} by {replacement}", c => map.CompareExchangeAsync(key, expected, replacement, c), s =>
        {
            if (s.Find(key)?.Value != (expected.HasValue ? expected.Value : null))
                return;
            s.Remove(key);
            if (replacement.HasValue)
                s.Put(new Item(key, replacement.Value));
        });
}
