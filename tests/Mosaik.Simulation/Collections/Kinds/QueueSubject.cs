using System.IO.Hashing;
using Mosaik.Collections;
using Mosaik.Postcard;
using Mosaik.Testing;

namespace Mosaik.Simulation.Collections.Kinds;

/// <summary>The workload and model of a bounded or unbounded priority queue.</summary>
internal sealed class QueueSubject(int keys, int capacity) : Subject
{
    private const int Priorities = 40;

    /// <summary>Whether entries can be evicted.</summary>
    public bool IsBounded => capacity != int.MaxValue;

    public override CollectionReader Open(NetworkCollections collections, CollectionOptions options, bool isWriter)
    {
        var most = IsBounded ? (ulong)capacity : ulong.MaxValue;
        return isWriter
            ? collections.PriorityQueue<ulong, ulong, ulong>("c", most, options)
            : collections.PriorityQueueReader<ulong, ulong, ulong>("c", most, options);
    }

    public override Func<Content> Capture(CollectionReader handle)
    {
        var snapshot = ((PriorityQueueReader<ulong, ulong, ulong>)handle).Snapshot();
        return () => Content.OfKeyed(snapshot.Select(static e => new Item(e.Key, e.Value, e.Priority)));
    }

    public override Write? Fill(CollectionReader writer, int from, int count) => SetMany(
        (PriorityQueue<ulong, ulong, ulong>)writer,
        [.. Enumerable.Range(from, count).Select(static i => new PriorityEntry<ulong, ulong, ulong>((ulong)i % Priorities, (ulong)i, 1))]);

    public override Write Draw(CollectionReader writer, SimulationRandom random)
    {
        var queue = (PriorityQueue<ulong, ulong, ulong>)writer;
        var key = (ulong)Below(random, keys);
        var value = NextValue(random);
        var priority = (ulong)Below(random, Priorities);
        switch (Below(random, 10))
        {
            case 0 or 1:
                return new Write(
                    $"set {key}={value}@{priority}", c => queue.SetAsync(priority, key, value, c),
                    s => Put(s, new Item(key, value, priority)));
            case 2 or 3:
                return SetMany(queue, Several(random, () => new PriorityEntry<ulong, ulong, ulong>(
                    (ulong)Below(random, Priorities), (ulong)Below(random, keys), NextValue(random))));
            case 4:
                return new Write(
                    $"priority of {key} {priority}", c => queue.UpdatePriorityAsync(key, priority, c),
                    s => Change(s, key, old => old with { Priority = priority }));
            case 5:
                return new Write(
                    $"value of {key} {value}", c => queue.UpdateValueAsync(key, value, c),
                    s => Change(s, key, old => old with { Value = value }));
            case 6 or 7:
                return Exchange(queue, random, key, value);
            case 8:
                return new Write($"remove {key}", c => queue.RemoveAsync(key, c), s => s.Remove(key));
            case 9 when IsRare(random):
                return new Write("clear", c => queue.ClearAsync(c), static s => s.Items.Clear());
            default:
                return new Write(
                    $"remove those of {priority}", c => queue.RemoveRangeAsync(PriorityRange.Between(priority, priority, inclusiveHigh: true), c),
                    s => s.Items.RemoveAll(i => i.Priority == priority));
        }
    }

    private static Write Exchange(PriorityQueue<ulong, ulong, ulong> queue, SimulationRandom random, ulong key, ulong value)
    {
        var expected = queue.TryGetValue(key, out var now) ? now : value;
        var replacement = Below(random, 4) == 0 ? default(Optional<ulong>) : value;
        return new Write(
            $"exchange {key}: {expected} by {replacement}", c => queue.CompareExchangeValueAsync(key, expected, replacement, c), s =>
            {
                if (s.Find(key) is not { } old || old.Value != expected)
                    return;
                s.Remove(key);
                if (replacement.HasValue)
                    s.Put(old with { Value = replacement.Value });
            });
    }

    private static void Change(Content content, ulong key, Func<Item, Item> change)
    {
        if (content.Find(key) is { } old)
            content.Put(change(old));
    }

    /// <summary>Keys of equal priority are ordered by the hash of their encoding.</summary>
    private static ulong HashOf(ulong key)
    {
        var writer = new PostcardWriter(stackalloc byte[10]);
        writer.WriteUInt64(key);
        return XxHash3.HashToUInt64(writer.Written);
    }

    private Write SetMany(PriorityQueue<ulong, ulong, ulong> queue, PriorityEntry<ulong, ulong, ulong>[] entries) => new(
        $"set {Text(entries.Take(10))}", c => queue.SetManyAsync(entries, c),
        s => Array.ForEach(entries, e => Put(s, new Item(e.Key, e.Value, e.Priority))));

    /// <summary>A full queue evicts its lowest entry.</summary>
    private void Put(Content content, Item item)
    {
        content.Put(item);
        if (content.Count > capacity)
            content.Remove(content.Items.MinBy(static i => (i.Priority, HashOf(i.Key))).Key);
    }
}
