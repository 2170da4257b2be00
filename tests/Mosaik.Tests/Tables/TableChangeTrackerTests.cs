using Mosaik.Collections;
using Mosaik.Tables.Protocol;

namespace Mosaik.Tests.Tables;

public sealed class TableChangeTrackerTests
{
    [Theory, InlineData(1, 1), InlineData(2, 3), InlineData(3, 40)]
    public void Exactly_the_changed_tables_are_returned_and_the_totals_equal_a_recount(int seed, int tableCount)
    {
        var random = new Random(seed);
        var tables = Enumerable.Range(0, tableCount).Select(static _ => new TableRows(TableLimits.Default)).ToArray();
        var tracker = new TableChangeTracker(tables);
        SortedSet<int> changed = [.. Enumerable.Range(0, tableCount)];
        for (var revision = 1UL; revision <= 2000; revision++)
        {
            var position = random.Next(tableCount);
            tables[position].Store(CreateRowOrTombstone(random, revision));
            changed.Add(position);
            if (random.Next(3) > 0)
                continue;

            Assert.Equal(tables.Min(static table => table.NextExpiry), tracker.NextExpiry);
            Assert.Equal(tables.Sum(static table => table.Count), tracker.Totals.Rows);
            Assert.Equal(tables.Sum(static table => table.HeapBytes), tracker.Totals.HeapBytes);
            List<int> toCheck = [], toFreeze = [];
            while (tracker.TryTakeChangedInCommand(out position))
                toCheck.Add(position);
            while (tracker.TryTakeChangedSinceFreeze(out position))
                toFreeze.Add(position);
            Assert.Equal(changed.ToList(), toCheck.Order());
            Assert.Equal(changed.ToList(), toFreeze.Order());
            changed.Clear();
        }
    }

    // Few keys and times, so that tables become empty and share the earliest time.
    private static TableItem CreateRowOrTombstone(Random random, ulong revision)
    {
        byte[] key = [(byte)random.Next(3)];
        var write = new RowWrite(WriteKind.Set, key, TableItem.EncodeContent(key, new byte[random.Next(20)]));
        var row = TableItem.Create(new EncodedWrite(write), revision, expiresAt: random.Next(20), owner: 0);
        return random.Next(2) == 0 ? row : row.ToTombstone(TableChangeKind.Removed, revision);
    }
}
