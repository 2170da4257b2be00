using System.Text;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Tables.Driver;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tests.Tables;

/// <summary>A database that was loaded in bulk equals the database that single writes have built.</summary>
public sealed class BulkLoadTests
{
    private const int KeyCount = 2500;

    private static readonly TableLimits Limits = new(MaxTombstones: 300);
    private static readonly CatalogTable Orders = new("orders", "u16", "json", "Order", []), Notes = new("notes", "u16", "json", "Note", []);

    private static readonly IndexDefinition[] EarlyIndexes =
    [
        new(Orders.Id, isUnique: true, Member(IndexType.String, "ref")),
        new(Orders.Id, isUnique: false, Member(IndexType.String, "status"), Member(IndexType.Integer, "n")), // the ranks of its keys are equal
        new(Orders.Id, isUnique: false, Member(IndexType.Integer, "address", "zip")),
        .. Enumerable.Range(0, 9).Select(static i => new IndexDefinition( // more members than one scan can locate
            Notes.Id, isUnique: false, Member(IndexType.Integer, "n"), Member(IndexType.String, "status"), Member(IndexType.String, "ref"), Member(IndexType.String, $"x{i}"))),
    ];

    private static readonly IndexDefinition WithDuplicates = new(Orders.Id, isUnique: true, Member(IndexType.Integer, "n"));
    private static readonly IndexDefinition Unfinished = new(Orders.Id, isUnique: true, Member(IndexType.String, "status"));

    private readonly TableCore _written = new(Limits, isDatabase: true);
    private ulong _batchNumber;
    private long _time = 1000;

    [Theory, InlineData(1), InlineData(2), InlineData(3)]
    public void A_bulk_load_equals_single_writes(int seed)
    {
        var random = new Random(seed);
        Fill(random);
        var state = (DatabaseState)_written.Freeze();
        Assert.True(state.FindIndex(WithDuplicates.Id) is { IsComplete: true, DuplicateCount: > 0, InvalidCount: > 0 });
        Assert.True(state.FindIndex(Unfinished.Id) is { IsComplete: false, EntryCount: > 0, DuplicateCount: > 0 });
        Assert.All(_written.Tables, static table => Assert.True(table is { TombstoneCount: > 0, OwnedCount: > 0, HasSuspendedRows: true, NextExpiry: < long.MaxValue }));

        TableCore[] loaded =
        [
            .. CreatePipelines().Select(pipeline => Load(_written.Save(), pipeline)),
            .. CreatePipelines().Select(pipeline => Load(_written.Save(), pipeline, _written.SaveIndexKeys())),
        ];
        AssertEqual(loaded);

        // The expiration order, the owners and the shapes of the trees show only in later commands.
        for (var round = 0; round < 4; round++)
        {
            _time += 150;
            Apply(new TableCommand.Expire(), loaded);
            Apply(new TableCommand.BuildIndex(Unfinished.Id, 400), loaded);
            Apply(new TableCommand.Revoke(2, _written.Leases.GetValueOrDefault(2UL)), loaded);
            Write(random, count: 150, loaded);
        }

        AssertEqual(loaded);
    }

    [Fact]
    public void A_corrupted_or_truncated_snapshot_gives_the_same_error_on_any_number_of_threads()
    {
        var random = new Random(4);
        Fill(random);
        var chunks = _written.Save().ToArray();
        var full = Array.FindIndex(chunks, static chunk => chunk.Length > 20_000);
        const string Invalid = "The snapshot of the table is incomplete, or has an invalid row.", Malformed = "The snapshot of the table is malformed: ";
        Assert.Equal("The snapshot ends within its table of client sessions.", GetError([]));
        Assert.All([1, 2, 3, full, full + 1, chunks.Length - 1], count => Assert.Equal(Invalid, GetError(chunks[..count])));
        Assert.Equal(Invalid, GetError([.. chunks, chunks[^1]]));
        Assert.Equal(Invalid, GetError([.. chunks[..(full + 1)], .. chunks[full..]]));
        Assert.Equal(Invalid, GetError([.. chunks[..full], chunks[full + 1], chunks[full], .. chunks[(full + 2)..]]));
        Assert.StartsWith(Malformed, GetError(Replace(chunks[full][..^1])), StringComparison.Ordinal);
        Assert.StartsWith(Malformed, GetError(Replace((byte[])[.. chunks[full].Span, 0])), StringComparison.Ordinal);
        Assert.StartsWith(Malformed, GetError(Replace((byte[])[0xff, 0xff, 0xff, 0xff, 0x0f])), StringComparison.Ordinal);

        ReadOnlyMemory<byte>[] Replace(ReadOnlyMemory<byte> chunk) => [.. chunks[..full], chunk, .. chunks[(full + 1)..]];

        static string GetError(ReadOnlyMemory<byte>[] snapshot) => Assert.Single(
            CreatePipelines().Select(pipeline => Assert.Throws<InvalidDataException>(() => Load(snapshot, pipeline)).Message).Distinct(StringComparer.Ordinal));
    }

    [Fact]
    public void A_pipeline_keeps_the_order_of_its_results_and_bounds_its_jobs()
    {
        var (offered, results) = (new Stack<Action>(), new List<int>());
        var pipeline = new LoadPipeline(maxPendingJobs: 3, offered.Push);
        foreach (var job in Enumerable.Range(0, 10))
        {
            pipeline.Add(() => job, results.Add, isWorthHelper: true);
            Assert.Equal(Math.Max(0, job - 2), results.Count);
            while (job % 4 == 2 && offered.TryPop(out var run))
                run();
        }

        pipeline.Drain();
        Assert.Equal(Enumerable.Range(0, 10), results);
    }

    private static LoadPipeline[] CreatePipelines() =>
    [
        new(),
        new() { BatchBytes = 1 },
        LoadThreads.CreatePipeline(TaskScheduler.Default, heapLimit: long.MaxValue),
        new(maxPendingJobs: 8, static job => _ = Task.Run(job).ContinueWith(static task => task.Exception, TaskScheduler.Default)) { BatchBytes = 70_000 },
    ];

    private static IndexMember Member(IndexType type, params string[] path) => new(type, [.. path.Select(static name => new IndexStep(Encoding.UTF8.GetBytes(name), []))]);

    private static TableCore Load(IEnumerable<ReadOnlyMemory<byte>> chunks, LoadPipeline pipeline, IEnumerable<ReadOnlyMemory<byte>>? indexKeys = null)
    {
        var core = new TableCore(Limits, isDatabase: true);
        var load = core.BeginLoad(pipeline);
        load.UseIndexKeys!(indexKeys ?? []);
        load.Consume(new(chunks));
        return core;
    }

    private static IEnumerable<string> Describe(TableCore core)
    {
        yield return $"{core.Count} {core.HeapBytes} {core.TombstoneHeapBytes} {core.NextExpiry} {core.IsBuildingIndex} {core.Revision}";
        foreach (var chunk in core.Save())
            yield return Convert.ToBase64String(chunk.Span);
        foreach (var table in core.Tables)
        {
            yield return $"{table.GetTotals() with { ExpiredRows = 0 }} {table.Horizon}";
            foreach (var index in table.RankedIndexes)
                yield return DescribeTree(index.Tree.Current);
            foreach (var index in table.Indexes)
                yield return $"{index.Freeze() with { Entries = default }} {DescribeTree(index.GetEntries(new ReadCondition([], [0xff], 0, 0)))}";
        }

        // Searching for each key checks the ranks and the counts in the inner nodes.
        static string DescribeTree(Tree<StoredItem> tree) => string.Join(' ', Enumerable.Range(0, tree.Count).Select(position => tree[position] switch
        {
            IndexEntry entry => $"{Convert.ToHexString(entry.KeyBytes)}/{entry.KeyKind}/{entry.Row.Revision}/{tree.FindPosition(entry.KeyBytes.ToArray())}",
            var row => Convert.ToHexString(row.KeyBytes),
        }));
    }

    private void AssertEqual(TableCore[] loaded)
    {
        var expected = Describe(_written).ToList();
        Assert.All(loaded, core => Assert.Equal(expected, Describe(core)));
    }

    private void Fill(Random random)
    {
        Apply(new TableCommand.Declare(0, [Orders, Notes], [.. EarlyIndexes.Select(static index => index.Encoded)], []));
        Write(random, 2 * KeyCount);
        Apply(new TableCommand.Declare(_written.Catalog.Version, [], [WithDuplicates.Encoded, Unfinished.Encoded], []));
        Apply(new TableCommand.BuildIndex(WithDuplicates.Id, KeyCount));
        Apply(new TableCommand.BuildIndex(Unfinished.Id, (uint)random.Next(100, 600)));
        Write(random, 300);
        Apply(new TableCommand.Revoke(1, _written.Leases[1]));
    }

    private void Write(Random random, int count, params TableCore[] followers)
    {
        for (var i = 0; i < count; i++)
        {
            var key = random.Next(KeyCount);
            byte[] sortKey = [.. "a long prefix"u8, (byte)(key >> 8), (byte)key];
            var number = random.Next(12) switch { 0 => "null", 1 => "\"text\"", _ => $"{random.Next(-300, 300)}" };
            var address = random.Next(12) switch { 0 => """{"zip" 1}""", 1 => "null", _ => $$"""{"zip":{{random.Next(50)}}}""" }; // the first is malformed
            var json = $$"""{"ref":"{{random.Next()}}","status":"waiting for step {{random.Next(3)}}","address":{{address}},"n":{{number}},"text":"{{new string('x', random.Next(150))}}"}""";
            var write = random.Next(8) == 0
                ? new RowWrite(WriteKind.Remove, sortKey, [])
                : new RowWrite(WriteKind.Set, sortKey, TableItem.EncodeContent(sortKey, Encoding.UTF8.GetBytes(json)), (LifetimeKind)random.Next(5), random.Next(1100, 1600));
            var proposal = new Proposal([], [WireKey.Prefix((random.Next(8) == 0 ? Notes : Orders).Id, write)]);
            Apply(new TableCommand.BatchWithRanges(new((ulong)random.Next(1, 3), ++_batchNumber, 0), [proposal]), followers);
        }
    }

    private void Apply(TableCommand command, params TableCore[] followers)
    {
        var bytes = command.Encode();
        foreach (var core in followers.Append(_written))
            core.Apply(bytes, term: 1, _time);
    }
}
