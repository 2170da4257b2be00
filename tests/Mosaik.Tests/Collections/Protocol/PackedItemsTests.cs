using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Sync;

namespace Mosaik.Tests.Collections.Protocol;

/// <summary>A tree that was loaded from a snapshot behaves like one that was built by writes.</summary>
public sealed class PackedItemsTests
{
    [Theory, InlineData(20), InlineData(270), InlineData(2000)]
    public void A_loaded_map_follows_the_same_writes_and_serves_the_same_bytes(int maxValueBytes)
    {
        for (var seed = 0; seed < 30; seed++)
        {
            var random = new Random(seed);
            var (source, loaded) = (Filled(random, random.Next(400), maxValueBytes), NewMap());
            loaded.Load(Load(source.FreezeItems()));
            for (var i = 0; i < 20; i++)
            {
                var command = i % 2 == 0 ? RandomWrite(random, random.Next(500), maxValueBytes)
                    : CommandWriter.EncodeMany<int>((uint)MapCore.Command.Remove, [.. Enumerable.Range(i * 20, i * 2)], static (ref w, key) => w.WriteValue(key));
                source.Apply(command);
                loaded.Apply(command);
                if (i % 5 == 0)
                    Assert.Equal(BytesOf(source.FreezeItems()), Serve(loaded.FreezeItems(), random.Next(1, 600), random.Next(1, 20_000)));
            }

            Assert.Equal(BytesOf(source.FreezeItems()), BytesOf(loaded.FreezeItems()));
        }
    }

    [Fact]
    public void Small_items_are_loaded_and_served_as_one_block_per_leaf_until_the_leaf_is_read()
    {
        var tree = Load(Filled(new Random(1), 100 * TreeNode.Capacity, 100).FreezeItems());
        Assert.Equal(100, new ItemRange().Fill(tree, 0, tree.Count, long.MaxValue).Segments.Length);
        Assert.Same(tree[70], tree[70]);
        Assert.Equal(99 + TreeNode.Capacity, new ItemRange().Fill(tree, 0, tree.Count, long.MaxValue).Segments.Length);
    }

    [Fact]
    public void A_write_to_a_packed_leaf_is_one_change()
    {
        var (random, map) = (new Random(1), NewMap());
        var before = Load(Filled(random, 200, 100).FreezeItems());
        map.Load(before);
        map.Apply(RandomWrite(random, 1000, 100));
        Assert.Single(TreeDifference.EnumerateChanges(before, map.FreezeItems(), StoredItem.CompareKeys));
    }

    [Fact]
    public async Task Concurrent_readers_get_the_same_objects()
    {
        var tree = Load(Filled(new Random(1), 50_000, 20).FreezeItems());
        var reads = await Task.WhenAll(Enumerable.Range(0, 4).Select(_ => Task.Run(StoredItem[] () => [.. tree])));
        Assert.All(reads, items => Assert.True(items.SequenceEqual(reads[0], ReferenceEqualityComparer.Instance)));
    }

    [Theory, InlineData(1), InlineData(TreeNode.Capacity), InlineData(TreeNode.Capacity + 1)]
    public void A_repeated_or_earlier_key_is_rejected(int count)
    {
        var tree = Filled(new Random(1), count, 20).FreezeItems();
        foreach (var again in new[] { tree[0], tree[count - 1] })
        {
            var items = new OrderedSnapshotBuilder(NewMap());
            var reader = new CommandReader((byte[])[.. BytesOf(tree), .. again.Bytes], validateOnly: false);
            for (var i = 0; i < count; i++)
                Assert.True(items.TryRead(ref reader));
            Assert.False(items.TryRead(ref reader));
            Assert.True(reader.IsValid);
        }
    }

    private static MapCore NewMap() => new(CanonicalCodec<int>.Instance, CanonicalCodec<byte[]>.Instance);

    private static byte[] RandomWrite(Random random, int key, int maxValueBytes)
    {
        var value = new byte[random.Next(maxValueBytes)];
        random.NextBytes(value);
        return MapCommands<int, byte[]>.EncodeSet(new(key, value));
    }

    private static MapCore Filled(Random random, int count, int maxValueBytes)
    {
        var map = NewMap();
        for (var key = 0; key < count; key++)
            map.Apply(RandomWrite(random, key, maxValueBytes));
        return map;
    }

    private static byte[] BytesOf(Tree<StoredItem> tree)
    {
        List<byte> bytes = [];
        foreach (var item in tree)
            bytes.AddRange(item.Bytes);
        return [.. bytes];
    }

    private static Tree<StoredItem> Load(Tree<StoredItem> source)
    {
        var items = new OrderedSnapshotBuilder(NewMap());
        var reader = new CommandReader(BytesOf(source), validateOnly: false);
        while (items.Count < source.Count)
            Assert.True(items.TryRead(ref reader));
        return Assert.NotNull(items.Build());
    }

    private static byte[] Serve(Tree<StoredItem> tree, int maxCount, int maxBytes)
    {
        List<byte> bytes = [];
        var range = new ItemRange();
        for (var start = 0; start < tree.Count;)
        {
            var before = bytes.Count;
            range.Fill(tree, start, maxCount, maxBytes);
            foreach (var part in range.Segments)
                bytes.AddRange(part.Bytes);
            Assert.InRange(range.Count, 1, range.Bytes > maxBytes ? 1 : maxCount);
            Assert.Equal(bytes.Count - before, range.Bytes);
            start += range.Count;
        }

        return [.. bytes];
    }
}
