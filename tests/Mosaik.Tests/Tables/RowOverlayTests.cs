using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Tables.Protocol;

namespace Mosaik.Tests.Tables;

/// <summary>The view on which a transaction reads uncommitted writes.</summary>
public sealed class RowOverlayTests
{
    private const int KeyCount = 60;

    [Fact]
    public void Lookups_and_ranges_see_the_same_writes_and_an_opened_range_never_changes()
    {
        var (random, state, expected) = (new Random(1), new TableCore(TableLimits.Default).Freeze(), new TableItem?[KeyCount]);
        var overlay = new RowOverlay(state);
        List<(Tree<StoredItem> Tree, StoredItem[] Rows)> ranges = [];
        for (var step = 0; step < 5000; step++)
        {
            var key = (byte)random.Next(KeyCount - 3);
            switch (random.Next(20))
            {
                case 0:
                    overlay = new RowOverlay(state, step % 4 == 0 ? null : overlay);
                    expected = step % 4 == 0 ? new TableItem?[KeyCount] : expected;
                    break;
                case 1:
                    overlay.RemoveRange(table: 0, new ReadCondition([key], [(byte)(key + 3)], Count: 0, Revision: 0));
                    Array.Clear(expected, key, 3);
                    break;
                case 2:
                    ranges.Add((overlay.GetTree(id: 0), [.. expected.OfType<StoredItem>()]));
                    break;
                case var choice:
                    expected[key] = choice < 8 ? null : TransactionAttempt.CreateWrittenRow([key], TableItem.EncodeContent([key], [1]));
                    overlay.Write(table: 0, [key], expected[key]);
                    break;
            }

            Assert.Same(expected[key], overlay.Find(id: 0, [key]));
            Assert.Same(expected[step % KeyCount], overlay.Find(id: 0, [(byte)(step % KeyCount)]));
        }

        Assert.All(ranges, static range => Assert.Equal(range.Rows, Enumerable.Range(0, range.Tree.Count).Select(i => range.Tree[i])));
    }
}
