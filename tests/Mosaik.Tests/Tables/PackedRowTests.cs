using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using System.Text;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tests.Tables;

/// <summary>Rows and index entries that stay packed after a load, and the saved keys from which an index is loaded.</summary>
public sealed class PackedRowTests
{
    private const int RowCount = 3000;

    private static readonly TableLimits Limits = new(MaxTombstones: 50, MaxSweepRows: 20);
    private static readonly CatalogTable Orders = new("orders", "u16", "json", "Order", []);
    private static readonly IndexDefinition ByNumber = Index("n"), ByKey = Index("key");

    private readonly TableCore _source = new(Limits, isDatabase: true);
    private readonly ImmutableDictionary<int, int> _numbers = Enumerable.Range(0, RowCount).ToImmutableDictionary(static key => key, static key => key * 7919 % 1000);
    private ulong _batchNumber;

    public PackedRowTests()
    {
        _source.Apply(new TableCommand.Declare(0, [Orders], [ByNumber.Encoded, ByKey.Encoded], []).Encode(), term: 1, 0);
        foreach (var key in Enumerable.Range(0, RowCount))
            Apply(_source, Set(key, _numbers[key]));
    }

    public enum Damage
    {
        None,
        MissingChunk,
        RepeatedChunk,
        TruncatedChunk,
        OtherVersion,
        OtherRevision,
    }

    [Theory, InlineData(false), InlineData(true)]
    public void A_load_and_a_checkpoint_leave_the_leaves_packed(bool usesKeys)
    {
        var core = Load(usesKeys ? _source.SaveIndexKeys() : []);
        Assert.Equal(ToText(_source.Save()), ToText(core.Save()));
        Assert.Equal(ToText(_source.SaveIndexKeys()), ToText(core.SaveIndexKeys()));
        var state = (DatabaseState)core.Freeze();
        Assert.All([Orders.Id, ByNumber.Id, ByKey.Id], id => Assert.Equal(0, CountUnpackedLeaves(state.GetTree(id).Root)));

        Assert.Equal(17, BinaryPrimitives.ReadUInt16BigEndian(state.GetTree(ByKey.Id)[17].AsRow().KeyBytes));
        Assert.Equal([1, 0, 1], new[] { Orders.Id, ByNumber.Id, ByKey.Id }.Select(id => CountUnpackedLeaves(state.GetTree(id).Root)));
    }

    [Theory]
    [InlineData(Damage.None), InlineData(Damage.MissingChunk), InlineData(Damage.RepeatedChunk), InlineData(Damage.TruncatedChunk)]
    [InlineData(Damage.OtherVersion), InlineData(Damage.OtherRevision)]
    public void Unusable_keys_give_the_same_indexes(Damage damage)
    {
        var keys = _source.SaveIndexKeys().ToList();
        Assert.Equal(4, keys.Count);
        if (damage == Damage.OtherRevision)
            Apply(_source, Set(5, number: -1));
        var core = Load(damage switch
        {
            Damage.MissingChunk => keys.Skip(1),
            Damage.RepeatedChunk => keys.Prepend(keys[0]),
            Damage.TruncatedChunk => keys.Skip(1).Prepend(keys[0][..^1]),
            Damage.OtherVersion => keys.Select(static chunk => (ReadOnlyMemory<byte>)(byte[])[2, .. chunk.Span[1..^1], 0xff]),
            _ => keys,
        });
        Check((DatabaseState)core.Freeze(), damage == Damage.OtherRevision ? _numbers.SetItem(5, -1) : _numbers, new Random(1), samples: RowCount);
        Assert.Equal(ToText(_source.SaveIndexKeys()), ToText(core.SaveIndexKeys()));
        Assert.Equal(_source.HeapBytes, core.HeapBytes);
    }

    [Theory, InlineData(1), InlineData(2), InlineData(3)]
    public void An_unread_old_state_keeps_its_rows(int seed)
    {
        var (random, core) = (new Random(seed), Load(_source.SaveIndexKeys()));
        List<(DatabaseState State, ImmutableDictionary<int, int> Numbers)> versions = [((DatabaseState)core.Freeze(), _numbers)];
        for (var step = 0; step < 30; step++)
        {
            var numbers = Change(core, versions[^1].Numbers, random);
            versions.Add(((DatabaseState)core.Freeze(), numbers));
        }

        core.Unload();
        Assert.All(versions, version => Check(version.State, version.Numbers, random, samples: RowCount));
    }

    // A replay changes the leaves in place, which it must not do once a state has them.
    [Theory, InlineData(5, false), InlineData(5, true), InlineData(RowCount, true)]
    public void A_write_does_not_change_the_packed_leaves_of_a_state(int rowCount, bool replays)
    {
        Apply(_source, new RowWrite(WriteKind.RemoveRange, SortKey(rowCount), SortKey(RowCount + 1)));
        var (core, numbers, random) = (Load(_source.SaveIndexKeys()), _numbers.RemoveRange(Enumerable.Range(rowCount, RowCount)), new Random(1));
        numbers = replays ? Change(core, numbers, random) : numbers;
        var state = (DatabaseState)core.Freeze();
        var newNumbers = Change(core, numbers, random);
        Check(state, numbers, random, samples: RowCount);
        Check((DatabaseState)core.Freeze(), newNumbers, random, samples: RowCount);
    }

    [Fact]
    public async Task Concurrent_readers_of_packed_rows_and_old_states_get_right_results()
    {
        const int ReaderCount = 3, Steps = 12;
        var keys = _source.SaveIndexKeys().ToList();
        for (var round = 0; round < 15; round++)
        {
            var (random, core) = (new Random(round), Load(round % 2 == 0 ? keys : []));
            var versions = new ConcurrentQueue<(DatabaseState State, ImmutableDictionary<int, int> Numbers)>([((DatabaseState)core.Freeze(), _numbers)]);
            using var start = new Barrier(ReaderCount + 1);
            var writer = StartThread(() =>
            {
                start.SignalAndWait();
                for (var (step, numbers) = (0, _numbers); step < Steps; step++)
                {
                    numbers = Change(core, numbers, random);
                    versions.Enqueue(((DatabaseState)core.Freeze(), numbers));
                }
            });

            // Two readers have the same seed, so that they unpack the same leaves at the same time.
            var readers = Enumerable.Range(0, ReaderCount).Select(reader => StartThread(() =>
            {
                var choices = new Random(reader / 2);
                start.SignalAndWait();
                for (var i = 0; i < Steps || !writer.IsCompleted; i++)
                {
                    var (state, numbers) = versions.ElementAt(i % 2 == 0 ? 0 : versions.Count - 1);
                    Check(state, numbers, choices, samples: 60);
                }
            }));
            await Task.WhenAll([writer, .. readers]);
        }

        static Task StartThread(Action body) => Task.Factory.StartNew(body, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }

    [Theory, InlineData(true), InlineData(false)]
    public void Unread_entries_keep_no_overwritten_row_alive(bool publishes)
    {
        var core = Load(_source.SaveIndexKeys());
        var row = Overwrite(core, key: 9);
        if (publishes)
            _ = core.Freeze();
        for (var i = 0; !publishes && i < 10_000; i++) // a replay publishes no state
            Apply(core, Set(100, i));
        GC.Collect();
        Assert.False(row.IsAlive);
        GC.KeepAlive(core);
    }

    private static IndexDefinition Index(string member) =>
        new(Orders.Id, isUnique: false, new IndexMember(IndexType.Integer, [new IndexStep(Encoding.UTF8.GetBytes(member), [])]));

    private static byte[] SortKey(int key) => [(byte)(key >> 8), (byte)key];

    private static string Json(int key, int number) => $$"""{"key":{{key}},"description":"order","n":{{number}}}""";

    private static RowWrite Set(int key, int number) => new(WriteKind.Set, SortKey(key), TableItem.EncodeContent(SortKey(key), Encoding.UTF8.GetBytes(Json(key, number))));

    private static List<string> ToText(IEnumerable<ReadOnlyMemory<byte>> chunks) => [.. chunks.Select(static chunk => Convert.ToBase64String(chunk.Span))];

    private static int CountUnpackedLeaves(TreeNode node) => node is InnerNode inner
        ? Enumerable.Range(0, inner.Length).Sum(slot => CountUnpackedLeaves(inner.GetChild(slot)))
        : node.PackedItems is null ? 1 : 0;

    // Reads through the indexes first, because a read of the rows would not exercise the search for an entry's row.
    private static void Check(DatabaseState state, ImmutableDictionary<int, int> numbers, Random random, int samples)
    {
        var rows = state.GetTree(Orders.Id);
        foreach (var index in (IndexDefinition[])[ByNumber, ByKey])
        {
            var entries = state.GetTree(index.Id);
            Assert.Equal((numbers.Count, numbers.Count), (entries.Count, rows.Count));
            foreach (var entry in entries.GetRange(random.Next(Math.Max(0, entries.Count - samples)), samples))
            {
                var row = entry.AsRow();
                var key = BinaryPrimitives.ReadUInt16BigEndian(row.KeyBytes);
                Assert.Equal(Json(key, numbers[key]), Encoding.UTF8.GetString(row.GetPart(1)));
                Assert.Equal(0, StoredItem.CompareKeys(IndexEntry.Create(index, row), entry));
                Assert.Same(row, rows.Find(row.KeyBytes));
            }
        }
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private WeakReference Overwrite(TableCore core, int key)
    {
        var row = new WeakReference(core.Tables[0].Find(SortKey(key)));
        Apply(core, Set(key, number: -1));
        return row;
    }

    private TableCore Load(IEnumerable<ReadOnlyMemory<byte>> indexKeys)
    {
        var core = new TableCore(Limits, isDatabase: true);
        var load = core.BeginLoad(new LoadPipeline());
        load.UseIndexKeys!(indexKeys);
        load.Consume(new(_source.Save()));
        return core;
    }

    // The ranges are removed with tombstones, entry by entry, or by copying the indexes, depending on their lengths.
    private ImmutableDictionary<int, int> Change(TableCore core, ImmutableDictionary<int, int> numbers, Random random)
    {
        for (var i = 0; i < 40; i++)
        {
            var (key, number) = (random.Next(RowCount + 200), random.Next(1000));
            var length = random.Next(120) switch { 0 => 300, 1 => 70, < 20 => 1, _ => 0 };
            Apply(core, length == 0 ? Set(key, number) : new RowWrite(WriteKind.RemoveRange, SortKey(key), SortKey(key + length)));
            numbers = length == 0 ? numbers.SetItem(key, number) : numbers.RemoveRange(Enumerable.Range(key, length));
        }

        return numbers;
    }

    private void Apply(TableCore core, RowWrite write) =>
        core.Apply(new TableCommand.BatchWithRanges(new(1, ++_batchNumber, 0), [new Proposal([], [WireKey.Prefix(Orders.Id, write)])]).Encode(), term: 1, 0);
}
