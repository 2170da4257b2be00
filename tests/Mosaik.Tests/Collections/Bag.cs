using Mosaik.Collections;

namespace Mosaik.Tests.Collections;

/// <summary>Wraps any kind of collection as a bag of integers, so that common behavior needs only one test.</summary>
internal sealed class Bag : IAsyncDisposable
{
    public static readonly string[] Kinds = ["Map", "Set", "Vec", "PriorityQueue"];

    private Bag(CollectionReader reader) => Reader = reader;

    public CollectionReader Reader { get; }

    public required Func<IEnumerable<ulong>> Content { get; init; }

    public Func<ulong, ValueTask<Revision>> Add { get; private init; } = null!; // set only for writers

    public Func<IEnumerable<ulong>, ValueTask<Revision>> AddMany { get; private init; } = null!;

    public Func<IEnumerable<ulong>, ValueTask<Revision>> RemoveMany { get; private init; } = null!;

    public Func<ValueTask<Revision>> Clear { get; private init; } = null!;

    /// <summary>The numbers in ascending order.</summary>
    public ulong[] Sorted => [.. Content().Order()];

    public static Bag Read(string kind, Network node, CollectionOptions? options = null) => kind switch
    {
        "Map" => Of(node.Collections.MapReader<ulong, ulong>("bag", options)),
        "Set" => Of(node.Collections.SetReader<ulong>("bag", options)),
        "Vec" => Of(node.Collections.VecReader<ulong>("bag", options)),
        _ => Of(node.Collections.PriorityQueueReader<ulong, ulong, ulong>("bag", options: options)),
    };

    public static Bag Write(string kind, Network node, CollectionOptions? options = null)
    {
        switch (kind)
        {
            case "Map":
                var map = node.Collections.Map<ulong, ulong>("bag", options);
                return new Bag(map)
                {
                    Content = Of(map).Content,
                    Add = n => map.SetAsync(n, ~n),
                    AddMany = numbers => map.SetManyAsync(numbers.Select(static n => KeyValuePair.Create(n, ~n))),
                    RemoveMany = numbers => map.RemoveManyAsync(numbers),
                    Clear = () => map.ClearAsync(),
                };
            case "Set":
                var set = node.Collections.Set<ulong>("bag", options);
                return new Bag(set)
                {
                    Content = Of(set).Content,
                    Add = n => set.AddAsync(n),
                    AddMany = numbers => set.AddManyAsync(numbers),
                    RemoveMany = numbers => set.RemoveManyAsync(numbers),
                    Clear = () => set.ClearAsync(),
                };
            case "Vec":
                var vec = node.Collections.Vec<ulong>("bag", options);
                return new Bag(vec)
                {
                    Content = Of(vec).Content,
                    Add = n => vec.PushBackAsync(n),
                    AddMany = numbers => vec.PushBackManyAsync(numbers),
                    RemoveMany = async numbers =>
                    {
                        var revision = vec.Revision;
                        foreach (var number in numbers)
                            revision = await vec.RemoveAtAsync(vec.IndexOf(number) is var at and >= 0 ? at : vec.Count);
                        return revision;
                    },
                    Clear = () => vec.ClearAsync(),
                };
            default:
                var queue = node.Collections.PriorityQueue<ulong, ulong, ulong>("bag", options: options);
                return new Bag(queue)
                {
                    Content = Of(queue).Content,
                    Add = n => queue.SetAsync(n % 7, n, ~n),
                    AddMany = numbers => queue.SetManyAsync(numbers.Select(static n => new PriorityEntry<ulong, ulong, ulong>(n % 7, n, ~n))),
                    RemoveMany = numbers => queue.RemoveManyAsync(numbers),
                    Clear = () => queue.ClearAsync(),
                };
        }
    }

    public ValueTask DisposeAsync() => Reader.DisposeAsync();

    private static Bag Of(MapReader<ulong, ulong> map) => new(map)
    {
        Content = () =>
        {
            Assert.All(map.Snapshot(), static e => Assert.Equal(~e.Key, e.Value));
            return map.Keys;
        },
    };

    private static Bag Of(SetReader<ulong> set) => new(set) { Content = () => set };

    private static Bag Of(VecReader<ulong> vec) => new(vec) { Content = () => vec };

    private static Bag Of(PriorityQueueReader<ulong, ulong, ulong> queue) => new(queue)
    {
        Content = () =>
        {
            var entries = queue.Ascending().ToArray();
            Assert.Equal(entries.Select(static e => e.Priority).Order(), entries.Select(static e => e.Priority));
            Assert.All(entries, static e => Assert.Equal((e.Key % 7, ~e.Key), (e.Priority, e.Value)));
            return entries.Select(static e => e.Key);
        },
    };
}
