using System.Collections.Immutable;

namespace Mosaik.Bench.Workloads.Collections;

/// <summary>
/// Runs the collection benchmarks on the base class library's immutable collections, which also support snapshots of every version.
/// </summary>
internal static class BclStructures
{
    /// <summary>Returns the name of the collection that an operation is compared with, or null if there is none.</summary>
    public static string? NameOf(string operation) => operation switch
    {
        "insert" or "insert-alone" or "extend" or "get" => "immutable-dictionary",
        "vec-push" or "vec-get" => "immutable-list",
        "set-add" => "immutable-hash-set",
        "queue-set" => "immutable-sorted-set",
        _ => null,
    };

    public static Action<int> Prepare(string operation, int entries)
    {
        var all = Enumerable.Range(0, entries).Select(static i => (ulong)i);
        var keys = all.Select(Keys.At);
        return operation switch
        {
            "insert" => Build(
                ImmutableDictionary.CreateRange(all.Select(static i => KeyValuePair.Create(Keys.At(i), i))), entries,
                static map => map.ToBuilder(), static (map, i) => map[Keys.At(i)] = i, static map => map.ToImmutable()),
            "insert-alone" => Change(
                ImmutableDictionary.CreateRange(all.Select(static i => KeyValuePair.Create(Keys.At(i), i))), entries,
                static (map, i) => map.SetItem(Keys.At(i), i)),
            "extend" => Extend(ImmutableDictionary.CreateRange(all.Select(static i => KeyValuePair.Create(Keys.At(i), i))), entries),
            "get" => Get(ImmutableDictionary.CreateRange(all.Select(static i => KeyValuePair.Create(Keys.At(i), i))), entries),
            "vec-push" => Build(
                ImmutableList.CreateRange(all), entries, static list => list.ToBuilder(), static (list, i) => list.Add(i),
                static list => list.ToImmutable()),
            "vec-get" => ListGet(ImmutableList.CreateRange(all), entries),
            "set-add" => Build(
                ImmutableHashSet.CreateRange(keys), entries, static set => set.ToBuilder(), static (set, i) => set.Add(Keys.At(i)),
                static set => set.ToImmutable()),
            "queue-set" => Build(
                ImmutableSortedSet.CreateRange(all.Select(static i => (i % 1000, Keys.At(i)))), entries, static set => set.ToBuilder(),
                static (set, i) => set.Add((i % 1000, Keys.At(i))), static set => set.ToImmutable()),
            _ => throw new ArgumentOutOfRangeException(nameof(operation), operation, "unknown operation"),
        };
    }

    private static Action<int> Change<T>(T collection, int entries, Func<T, ulong, T> change)
        where T : class
    {
        var next = (ulong)entries;
        return times =>
        {
            for (var i = 0; i < times; i++)
                collection = change(collection, next++);
            StructureSide.KeepAlive(collection);
        };
    }

    /// <summary>Batches changes in a builder, with the same number of changes per snapshot as Mosaik's benchmark.</summary>
    private static Action<int> Build<T, TBuilder>(
        T collection, int entries, Func<T, TBuilder> toBuilder, Action<TBuilder, ulong> change, Func<TBuilder, T> toImmutable)
        where T : class
    {
        var next = (ulong)entries;
        var builder = toBuilder(collection);
        return times =>
        {
            for (var i = 0; i < times; i++)
            {
                change(builder, next++);
                if (next % Keys.BatchSize == 0)
                    StructureSide.KeepAlive(toImmutable(builder));
            }
        };
    }

    private static Action<int> Extend(ImmutableDictionary<ulong, ulong> map, int entries)
    {
        var next = (ulong)entries;
        return times =>
        {
            for (var i = 0; i < times; i += Keys.BatchSize)
                map = map.SetItems(Keys.Next(ref next));
            StructureSide.KeepAlive(map);
        };
    }

    private static Action<int> Get(ImmutableDictionary<ulong, ulong> map, int entries)
    {
        var next = 0UL;
        return times =>
        {
            for (var i = 0; i < times; i++)
            {
                if (!map.TryGetValue(Keys.At(next++ % (ulong)entries), out _))
                    throw new InvalidDataException("a key is missing");
            }
        };
    }

    private static Action<int> ListGet(ImmutableList<ulong> list, int entries)
    {
        var next = 0UL;
        return times =>
        {
            var sum = 0UL;
            for (var i = 0; i < times; i++)
                sum += list[(int)(Keys.At(next++) % (ulong)entries)];
            StructureSide.KeepAlive(sum == 0 ? list : null);
        };
    }
}
