using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Quotas.Protocol;
using Mosaik.Simulation.Disks;
using Mosaik.Storage.Protocol;
using Mosaik.Testing;

namespace Mosaik.Tests.Quotas;

/// <summary>The sizes and reports on which the quotas rest.</summary>
public sealed class AccountingTests
{
    [Fact]
    public void The_weight_of_a_tree_follows_every_kind_of_change()
    {
        var (random, tree) = (new Random(1), new TreeEditor<string>(static item => item.Length));
        for (var step = 0; step < 2000; step++)
        {
            var (item, at) = (new string('x', random.Next(50)), random.Next(tree.Count));
            Action change = (tree.Count == 0 ? 0 : random.Next(10)) switch
            {
                < 3 => () => tree.Add(0, item),
                < 6 => () => tree.Insert(at, 0, item),
                6 => () => tree.Replace(tree.GetPath(at), 0, item),
                7 => () => tree.Remove(tree.GetPath(at)),
                8 => () => tree.RemoveRange(at, Math.Min(3, tree.Count - at)),
                _ => () => tree.Reset(tree.Freeze()),
            };
            change();
            Assert.Equal(Enumerable.Range(0, tree.Count).Sum(index => tree[index].Length), tree.Weight);
        }
    }

    [Fact]
    public void A_packed_leaf_is_weighed_without_unpacking_it()
    {
        var leaf = new TreeNode(null);
        leaf.Append(0, null);
        leaf.Append(1, SmallItem.Create([3, 7, 7, 7]));
        leaf.Append(2, null);
        leaf.SetPackedItems(new PackedItems([1, 7, 2, 7, 7], 0b101, partCount: 1));
        Assert.Equal(9, leaf.ComputeWeight<StoredItem>(static item => item.Bytes.Length));
        Assert.NotNull(leaf.PackedItems);
    }

    [Fact]
    public void A_report_clamps_its_numbers_ignores_later_fields_and_rejects_truncation()
    {
        var bytes = new UsageReport(new(-1, 0), new(3, 4), 5, [new(6, 7, 8)]).Encode();
        Assert.Equal("FFFFFFFFFFFFFFFFFF010003040501060708", Convert.ToHexString(bytes));
        var report = Assert.IsType<UsageReport>(UsageReport.Decode([.. bytes, 9]));
        Assert.Equal((new Usage(Usage.Unlimited, 0), new Usage(3, 4), 5, new GroupSize(6, 7, 8)), (report.Memory, report.Disk, report.UntrackedHeapBytes, report.Groups.Single()));
        Assert.True(report.Memory.Percent > 100);
        Assert.All(Enumerable.Range(0, bytes.Length), length => Assert.Null(UsageReport.Decode(bytes.AsSpan(0, length))));
    }

    [Theory]
    [InlineData("50%", 500_000_000)]
    [InlineData("512Mi", 512L << 20)]
    [InlineData("2 GiB", 850_000_000)]
    [InlineData("Off", Usage.Unlimited)]
    public void A_quota_stays_within_the_heap(string setting, long bytes) =>
        Assert.Equal(bytes, QuotaSetting.Parse(setting)?.GetLimitBytes(1_000_000_000, QuotaRules.MaxHeapPercent));

    [Fact]
    public void A_state_that_is_being_loaded_is_not_blamed_on_the_application()
    {
        var heap = new HeapEstimator();
        Assert.Equal(0, heap.Update(new(1, LiveBytes: 200, AllocatedBytes: 300), trackedBytes: 0, isLoading: true));
        Assert.Equal(20, heap.Update(new(2, LiveBytes: 220, AllocatedBytes: 300), trackedBytes: 200, isLoading: false));
    }

    [Fact]
    public void A_checkpoint_without_room_for_its_segment_deletes_its_snapshot()
    {
        var random = new SimulationRandom(1);
        var (disk, batch, cursor) = (new FakeDisk(random), new JournalBatch(), new LogCursor(Term.One, LogIndex.One));
        using var files = JournalFiles.Open(disk.Root, GroupId.From("full"), Incarnation.Random(random), random, new InMemoryLogStore(), out _);
        batch.Append(LogIndex.One, Term.One, new byte[1]);
        files.Write(batch, Term.One, null, LogIndex.One);
        var before = disk.Used;
        using var state = new SnapshotWriter(disk.Root);
        state.Write(new byte[100_000]);
        state.Complete();
        disk.Capacity = disk.Used;
        batch.Clear();
        batch.StartAfterSnapshot(cursor);
        Assert.Throws<IOException>(() => files.WriteCheckpoint(state, cursor, LogIndex.Zero, batch, Term.One, null, LogIndex.One));
        Assert.Equal(before, disk.Used);
    }
}
