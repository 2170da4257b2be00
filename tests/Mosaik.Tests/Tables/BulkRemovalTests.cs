using System.Text;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tests.Tables;

/// <summary>An index deletes the entries of a removed range in later steps, and nothing can observe them meanwhile.</summary>
public sealed class BulkRemovalTests
{
    private static readonly CatalogTable Users = new("users", "u16", "json", "User", []);
    private static readonly IndexDefinition Unique = CreateIndex('e', isUnique: true), Plain = CreateIndex('g', isUnique: false);

    private TableLimits _limits = new(MaxFeedChanges: 3);

    // The work of a step is measured by its allocations, because each visited row or entry creates an entry or copies a leaf.
    [Theory, InlineData(500), InlineData(4000), InlineData(20_000)]
    public void No_step_of_a_removal_grows_with_the_range_or_the_table(int count)
    {
        _limits = _limits with { MaxSweepRows = 64 };
        var core = CreateCore(30_000);
        Write(core, [], RemoveRange(0, 10)); // so that no first use is measured
        core.Freeze();
        Assert.InRange(Measure(() => Write(core, [], RemoveRange(10, count))), 0, 50_000);

        // Neither a write that takes over a removed unique key nor a transaction that has read a few entries waits for the other entries.
        var taken = WireKey.Prefix(Unique.Id, GetRange(Unique, email: 300) with { Count = 0 });
        Assert.InRange(Measure(() => Assert.True(core.Freeze().Satisfies(taken))), 0, 50_000);
        Assert.InRange(Measure(() => Assert.Null(Refusal.From(Assert.NotNull(Write(core, [taken], Set(40_000, 300), Set(40_001, 301)))))), 0, 50_000);

        var (state, stepCount) = ((DatabaseState)core.Freeze(), 0);
        for (; core.IsReclaiming; stepCount++)
            Assert.InRange(Measure(core.ReclaimStep), 0, 100_000);
        Assert.InRange(stepCount, count / 64, count / 8);
        Assert.InRange(Measure(() => Assert.All(state.Indexes, index => Assert.Equal(30_002 - count, index.Entries.Count))), 0, 10_000);
        Assert.Equal(Reload(core).HeapBytes, core.HeapBytes);

        long Measure(Action action)
        {
            var before = GC.GetAllocatedBytesForCurrentThread();
            action();
            core.Freeze();
            return GC.GetAllocatedBytesForCurrentThread() - before;
        }
    }

    [Fact]
    public void The_readers_of_later_states_share_the_work_of_the_first_reader()
    {
        var core = CreateCore(30_000);
        Write(core, [], RemoveRange(0, 20_000));
        AssertEqualsRebuild((DatabaseState)core.Freeze());
        Write(core, [], Set(5, 6));
        core.Reclaim(5);
        var (state, before) = ((DatabaseState)core.Freeze(), GC.GetAllocatedBytesForCurrentThread());
        Assert.All(state.Indexes, static index => Assert.Equal(10_001, index.Entries.Count));
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 50_000);
    }

    [Theory, InlineData(100), InlineData(9000)]
    public void A_count_of_a_large_range_excludes_the_removed_rows(int count)
    {
        var core = Reload(CreateCore(12_000));
        var earlier = (DatabaseState)core.Freeze();
        Write(core, [], RemoveRange(7, 7 + count));
        var all = WireKey.Prefix(Plain.Id, new ReadCondition([], [0xff], (uint)(12_000 - count), ReadCondition.AnyRevision));
        Assert.NotNull(Write(core, [all], Set(7, 7)));
        AssertEqualsRebuild((DatabaseState)core.Freeze());
        AssertEqualsRebuild(earlier);
    }

    [Theory, InlineData(1), InlineData(2), InlineData(3), InlineData(4)]
    public void Replicas_agree_at_any_pace_and_every_state_keeps_its_entries(int seed)
    {
        const int KeyCount = 600;
        var (random, eager) = (new Random(seed), CreateCore(KeyCount));
        var lazy = Reload(eager);
        List<DatabaseState> states = [];
        for (var step = 0; step < 300; step++)
        {
            var (start, index) = (random.Next(KeyCount), random.Next(2) == 0 ? Unique : Plain);
            var range = GetRange(index, random.Next(KeyCount));
            var read = WireKey.Prefix(index.Id, range with { Count = (uint)eager.Freeze().GetTree(index.Id).LocateRange(range).Count + (random.Next(5) == 0 ? 1u : 0) });
            Assert.Equal(eager.Freeze().Satisfies(read), lazy.Freeze().Satisfies(read));
            RowWrite[] writes = random.Next(8) == 0
                ? [RemoveRange(start, start + random.Next(150))]
                : [.. Enumerable.Range(start, random.Next(1, 12)).Select(key => Set(key, random.Next(6) == 0 ? random.Next(KeyCount) : key))];
            Assert.Equal(Write(eager, [read], writes), Write(lazy, [read], writes));
            eager.Reclaim(int.MaxValue);
            lazy.Reclaim(random.Next(3));
            states.Add((DatabaseState)lazy.Freeze());
            if (random.Next(4) == 0)
                AssertEqualsRebuild(states[Math.Max(0, states.Count - 1 - random.Next(20))]);
            if (random.Next(60) == 0)
                lazy = Reload(lazy);
        }

        states.ForEach(AssertEqualsRebuild);
        Assert.Equal(eager.Save().SelectMany(static chunk => chunk.ToArray()), lazy.Save().SelectMany(static chunk => chunk.ToArray()));
    }

    [Fact]
    public void The_removed_rows_of_a_table_without_overdue_rows_do_not_postpone_expiration()
    {
        var core = CreateCore(100);
        Write(core, [], Set(500, 500) with { Lifetime = LifetimeKind.Until, Milliseconds = 5000 });
        Write(core, [], RemoveRange(0, 90));
        Assert.Equal((false, true), (core.MayExpireRemovedRows(4999), core.MayExpireRemovedRows(5000)));
    }

    private static void AssertEqualsRebuild(DatabaseState state)
    {
        var rows = GetRows(state.GetTree(Users.Id));
        foreach (var index in state.Indexes)
        {
            var expected = rows.OrderBy(row => Convert.ToHexString(IndexEntry.Create(index.Definition, row).KeyBytes), StringComparer.Ordinal);
            Assert.True(rows.Count == index.EntryCount && expected.SequenceEqual(GetRows(index.Entries)));
        }
    }

    private static List<TableItem> GetRows(Tree<StoredItem> items) => [.. Enumerable.Range(0, items.Count).Select(i => items[i].AsRow())];

    private static IndexDefinition CreateIndex(char member, bool isUnique) =>
        new(Users.Id, isUnique, new IndexMember(IndexType.String, new IndexStep([(byte)member], [])));

    private static ReadCondition GetRange(IndexDefinition index, int email)
    {
        var key = index.GetKey(GetJson(email), out _);
        return new(key, [.. key, 0xff], Count: 0, ReadCondition.AnyRevision);
    }

    private static byte[] GetJson(int email) => Encoding.UTF8.GetBytes($$"""{"e":"{{email * 7919 % 100_003}}","g":"{{email % 37}}"}""");

    private static byte[] GetKey(int key) => [(byte)(key >> 8), (byte)key];

    private static RowWrite Set(int key, int email) =>
        WireKey.Prefix(Users.Id, new RowWrite(WriteKind.Set, GetKey(key), TableItem.EncodeContent(GetKey(key), GetJson(email))));

    private static RowWrite RemoveRange(int from, int to) => WireKey.Prefix(Users.Id, new RowWrite(WriteKind.RemoveRange, GetKey(from), GetKey(to)));

    private static ulong? Write(TableCore core, ReadCondition[] reads, params RowWrite[] writes)
    {
        var number = 1UL;
        while (!core.Sessions.IsNew(new(1, number, 0)))
            number++;
        var batch = new TableCommand.BatchWithRanges(new(1, number, 0), [new(reads, writes)]);
        core.Apply(batch.Encode(), term: 1, time: 1000);
        return TableCore.ReadOutcome(core.Sessions.FindReply(batch.Number)!, 0); // the batch was applied
    }

    private TableCore CreateCore(int rowCount)
    {
        var core = new TableCore(_limits, isDatabase: true);
        core.Apply(new TableCommand.Declare(core.Catalog.Version, [Users], [Unique.Encoded, Plain.Encoded], []).Encode(), term: 1, time: 1000);
        foreach (var keys in Enumerable.Range(0, rowCount).Chunk(1000))
            Write(core, [], Array.ConvertAll(keys, static key => Set(key, key)));
        return core;
    }

    private TableCore Reload(TableCore source)
    {
        var core = new TableCore(_limits, isDatabase: true);
        core.Load(new(source.Save()));
        return core;
    }
}
