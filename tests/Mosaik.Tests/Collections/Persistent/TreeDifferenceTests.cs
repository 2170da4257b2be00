using Mosaik.Collections.Persistent;

namespace Mosaik.Tests.Collections.Persistent;

public sealed class TreeDifferenceTests
{
    [Theory, Slow]
    [InlineData(1, 3), InlineData(2, 3), InlineData(3, 1000), InlineData(4, int.MaxValue), InlineData(5, int.MaxValue)]
    public void Differences_turn_one_version_into_the_other(int seed, int ranks)
    {
        var random = new Random(seed);
        var editor = new TreeEditor<Item>();
        var (before, old) = (editor.Freeze(), Array.Empty<Item>());
        for (var round = 0; round < 60; round++)
        {
            for (var i = random.Next(random.Next(400)); i >= 0; i--)
            {
                var item = new Item((ulong)random.Next(ranks), random.Next(1000));
                if (random.Next(3) == 0 && editor.Count > 0)
                    item = editor[random.Next(editor.Count)];
                if (!editor.TryFind(new ItemProbe(item), out var path, out _))
                    editor.Insert(path, item.Rank, item);
                else if (random.Next(2) == 0)
                    editor.Remove(path);
                else
                    editor.Replace(path, item.Rank, item);
            }

            var after = editor.Freeze();
            var now = ToArray(after);
            var expected = old.Union(now).Order()
                .Select(i => new TreeChange<Item>(Array.Find(old, i.Equals), Array.Find(now, i.Equals)))
                .Where(c => !ReferenceEquals(c.Before, c.After));
            Assert.Equal(expected, TreeDifference.EnumerateChanges(before, after, Item.Ties));
            Assert.Empty(TreeDifference.EnumerateChanges(after, after, Item.Ties));
            (before, old) = (after, now);
        }
    }

    [Fact]
    public void Shared_subtrees_are_not_compared()
    {
        var editor = new TreeEditor<Item>();
        for (var i = 0; i < 100_000; i++)
            editor.Add((ulong)i, new Item((ulong)i, i));
        var before = editor.Freeze();
        editor.Remove(editor.GetPath(50_000));
        editor.Insert(editor.GetPath(70_000), 70_000, new Item(70_000, -1));
        var comparisons = 0;
        var changes = TreeDifference.EnumerateChanges(before, editor.Freeze(), (a, b) =>
        {
            comparisons++;
            return Item.Ties(a, b);
        }).ToList();
        Assert.Equal(2, changes.Count);
        Assert.InRange(comparisons, 1, 500);
    }

    [Theory]
    [InlineData(1), InlineData(2), InlineData(3)]
    public void The_first_difference_is_that_of_the_lists(int seed)
    {
        var random = new Random(seed);
        var editor = new TreeEditor<Item>();
        for (var round = 0; round < 80; round++)
        {
            var before = editor.Freeze();
            for (var i = random.Next(100); i > 0; i--)
                editor.Add(0, new Item(0, random.Next(5)));
            if (editor.Count > 0 && random.Next(3) > 0)
                editor.RemoveRange(random.Next(editor.Count), 1);
            var after = editor.Freeze();
            var (old, now) = (ToArray(before), ToArray(after));
            var same = old.Zip(now).TakeWhile(pair => pair.First.Equals(pair.Second)).Count();
            int? expected = same == old.Length && same == now.Length ? null : same;
            Assert.Equal(expected, TreeDifference.FindFirstDifference(before, after, static (a, b) => a.Equals(b)));
        }
    }

    private static Item[] ToArray(Tree<Item> tree) => [.. tree];
}
