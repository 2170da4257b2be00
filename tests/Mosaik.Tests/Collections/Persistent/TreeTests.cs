using Mosaik.Collections.Persistent;

namespace Mosaik.Tests.Collections.Persistent;

/// <summary>Compares trees with sorted sets and lists under random operations.</summary>
public sealed class TreeTests
{
    private const int Steps = 1500;

    public static TheoryData<int, int> Runs => new(
        from seed in Enumerable.Range(1, 12)
        from ranks in new[] { 1, 40, int.MaxValue }
        select (seed, ranks));

    [Theory]
    [InlineData(0), InlineData(1), InlineData(16), InlineData(17), InlineData(256), InlineData(257), InlineData(272), InlineData(273)]
    [InlineData(4096), InlineData(4097), InlineData(4353), InlineData(65_537)]
    public void A_tree_is_built_of_items_in_order(int count)
    {
        Item[] items = [.. Enumerable.Range(0, count).Select(i => new Item((ulong)i / 3, i))];
        var builder = new TreeBuilder<Item>();
        foreach (var item in items)
            builder.Add(item.Rank, item);
        Assert.Equal(count, builder.Count);
        var tree = builder.Build();
        TreeChecks.Holds(tree, items);
        var editor = new TreeEditor<Item>();
        editor.Reset(tree);
        editor.Insert(editor.GetPath(count / 2), 0, new Item(0, -1));
        Assert.Equal(count + 1, editor.Freeze().Count);
        TreeChecks.Holds(tree, items);
    }

    [Theory, MemberData(nameof(Runs))]
    public void A_tree_in_order_is_a_sorted_set(int seed, int ranks)
    {
        var random = new Random(seed);
        var (editor, model) = (new TreeEditor<Item>(), new SortedSet<Item>());
        var versions = new List<(Tree<Item> Tree, Item[] Items)>();
        for (var step = 0; step < Steps; step++)
        {
            // Alternates between growing and shrinking.
            var grows = step / 400 % 2 == 0;
            var item = new Item((ulong)random.Next(ranks), random.Next(400));
            if (!grows && model.Count > 0 && random.Next(4) > 0)
                item = editor[random.Next(model.Count)];
            Assert.Equal(model.TryGetValue(item, out var known), editor.TryFind(new ItemProbe(item), out var path, out var found));
            Assert.Same(known, found);
            if (known is null)
                editor.Insert(path, item.Rank, item);
            else if (grows)
                editor.Replace(path, item.Rank, item);
            else
                editor.Remove(path);
            model.Remove(item);
            if (known is null || grows)
                model.Add(item);
            if (random.Next(60) == 0)
                versions.Add((editor.Freeze(), [.. model]));
        }

        versions.Add((editor.Freeze(), [.. model]));
        foreach (var (tree, items) in versions)
        {
            TreeChecks.Holds(tree, items);
            foreach (var position in Enumerable.Range(0, items.Length).Where(i => i % 7 == 0))
            {
                Assert.Equal(position, tree.FindPosition(new ItemProbe(items[position]), out var isFound));
                Assert.True(isFound);
            }

            var absent = new Item((ulong)random.Next(ranks), 1000);
            Assert.Equal(items.Count(i => i.CompareTo(absent) < 0), tree.FindPosition(new ItemProbe(absent), out var isThere));
            Assert.False(isThere);
        }
    }

    [Theory, MemberData(nameof(Runs))]
    [Slow]
    public void A_tree_by_position_is_a_list(int seed, int scale)
    {
        var random = new Random(seed);
        var (editor, model) = (new TreeEditor<Item>(), new List<Item>());
        var versions = new List<(Tree<Item> Tree, Item[] Items)>();
        for (var step = 0; step < Steps; step++)
        {
            var (item, at) = (new Item((ulong)step, step), random.Next(model.Count + 1));
            switch (random.Next(scale == 1 ? 8 : 40))
            {
                case 0 when model.Count > 0:
                    at = Math.Min(at, model.Count - 1);
                    editor.Remove(editor.GetPath(at));
                    model.RemoveAt(at);
                    break;
                case 1 when model.Count > 0:
                    at = Math.Min(at, model.Count - 1);
                    editor.Replace(editor.GetPath(at), item.Rank, item);
                    model[at] = item;
                    break;
                case 2:
                    var length = random.Next(random.Next(model.Count - at + 1) + 1);
                    editor.RemoveRange(at, length);
                    model.RemoveRange(at, length);
                    break;
                case 3 when versions.Count > 0 && model.Count < (seed % 4 == 0 ? 40_000 : 4_000):
                    var items = versions[random.Next(versions.Count)].Items;
                    foreach (var appended in items)
                        editor.Add(appended.Rank, appended);
                    model.AddRange(items);
                    break;
                case 4:
                    versions.Add((editor.Freeze(), [.. model]));
                    break;
                case 5:
                    editor.Insert(editor.GetPath(at), item.Rank, item);
                    model.Insert(at, item);
                    break;
                case 6:
                    for (var more = random.Next(70); more > 0; more--)
                    {
                        item = new Item((ulong)step, -more);
                        editor.Add(item.Rank, item);
                        model.Add(item);
                    }

                    Assert.Equal(model.Count, editor.Count);
                    break;
                case var other:
                    at = other % 2 == 0 ? 0 : model.Count;
                    editor.Insert(editor.GetPath(at), item.Rank, item);
                    model.Insert(at, item);
                    break;
            }
        }

        versions.Add((editor.Freeze(), [.. model]));
        foreach (var (tree, items) in versions)
            TreeChecks.Holds(tree, items);
    }

    [Fact]
    public void Ranges_and_positions_are_those_of_an_array()
    {
        var editor = new TreeEditor<Item>();
        var model = Enumerable.Range(0, 5000).Select(i => new Item((ulong)i, i)).ToArray();
        foreach (var item in model)
            editor.Add(item.Rank, item);
        var tree = editor.Freeze();
        foreach (var (start, length) in new[] { (0, 0), (0, 5000), (31, 2), (1999, 2000), (4990, 100), (5000, 5) })
        {
            Item[] range = [.. tree.GetRange(start, length)];
            Assert.Equal(model.Skip(start).Take(length), range);
        }

        var reversed = new List<Item>();
        foreach (var item in tree.Reverse())
            reversed.Add(item);
        Assert.Equal(model.Reverse(), reversed);
        Assert.All([0, 31, 32, 4999], i => Assert.Same(model[i], tree[i]));
        Assert.Throws<ArgumentOutOfRangeException>(() => tree[5000]);
        Assert.Throws<ArgumentOutOfRangeException>(() => tree[-1]);
    }

    [Theory]
    [InlineData(false), InlineData(true)]
    public void Inserts_at_either_end_fill_leaves_completely(bool isFront)
    {
        var editor = new TreeEditor<Item>();
        for (var i = 0; i < 100 * TreeNode.Capacity; i++)
            editor.Insert(editor.GetPath(isFront ? 0 : i), 0, new Item(0, i));
        Assert.Equal(100, CountLeaves(editor.Freeze().Root));
    }

    [Fact]
    public void An_empty_tree_has_nothing()
    {
        Assert.Equal(0, default(Tree<Item>).Count);
        Assert.False(default(Tree<Item>).TryFind(new ItemProbe(new Item(0, 0)), out _));
        var editor = new TreeEditor<Item>();
        editor.Add(1, new Item(1, 1));
        editor.Remove(editor.GetPath(0));
        TreeChecks.Holds(editor.Freeze(), []);
    }

    private static int CountLeaves(TreeNode node) =>
        node is InnerNode inner ? Enumerable.Range(0, inner.Length).Sum(i => CountLeaves(inner.GetChild(i))) : 1;
}
