using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Quotas.Driver;
using Mosaik.Tables.Driver;
using Mosaik.Tables.Protocol;
using Mosaik.Testing;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Tables;

/// <summary>Reading and removing ranges that exceed the limits of a transaction.</summary>
public sealed class TableRangeTests : IDisposable
{
    private const int Rows = 12_000;

    private readonly SimulatedWorld _world = new();

    private enum Sign { Minus = -1, Zero, Plus }

    public void Dispose() => _world.Dispose();

    [Fact]
    public void Operators_return_the_same_rows_as_on_a_list() => _world.Run(async () =>
    {
        var table = await OpenAsync(static i => (i / 3, (Sign)((i % 3) - 1)), rows: 9);
        var list = table.ToList();
        Assert.IsType<IList<TableRow<(int, Sign), int>>>(table.Snapshot().Reverse(), exactMatch: false);
        for (var seed = 0; seed < 300; seed++)
        {
            var expected = Query(list, new Random(seed));
            Assert.Equal(expected, Query(table, new Random(seed)));
            Assert.Equal(expected, Query(table.Snapshot(), new Random(seed)));
            Assert.Equal(expected, await table.TransactAsync(t => Query(t.Range((0, Sign.Minus), (9, Sign.Zero)), new Random(seed))));
        }

        (int, Sign)[] missingKeys = [(7, Sign.Zero)];
        Assert.Null(missingKeys.Select(table.Find).Take(1).Last());

        var deferred = table.Reverse().Take(1);
        await table.SetAsync((5, Sign.Zero), 77);
        Assert.Equal(77, deferred.Last().Value);
        Assert.Throws<ArgumentOutOfRangeException>(() => table.ElementAt(10));
        Assert.Throws<InvalidOperationException>(() => table.Skip(int.MaxValue).Last());
    });

    [Fact]
    public void A_transaction_whose_conditions_hold_would_read_the_same_again() => _world.Run(async () =>
    {
        var table = await OpenAsync(static i => Key(100 + i), Rows);
        var (changes, heldCount) = (new Random(1), 0);
        for (var seed = 0; seed < 3000; seed++)
        {
            var (result, conditions) = Run(seed);
            await table.TransactAsync(t =>
            {
                t.Remove(Key(changes.Next(12)));
                t.Set(Key(changes.Next(12)), seed);
            });
            if (!Array.TrueForAll(conditions, read => table.State.Items.Satisfies(read)))
                continue;
            heldCount++;
            Assert.Equal(result, Run(seed).Result);
        }

        Assert.InRange(heldCount, 500, 2500);

        static (int, Sign) Key(int i) => (i / 3, (Sign)((i % 3) - 1));

        (string Result, ReadCondition[] Conditions) Run(int seed)
        {
            var (random, attempt) = (new Random(seed), new TransactionAttempt(TableState.FromPublishedState(table.State), table.StoreId, int.MaxValue));
            var t = new TableTransaction<(int, Sign), int>(attempt, table.Codec, null!); // it enqueues no job
            attempt.ValidatesEntireRanges = seed % 2 == 0;
            if (seed % 3 > 0)
                Assert.Equal(Rows, t.Range(Key(100), Key(int.MaxValue)).Count); // all counts of this transaction are then validated by number
            if (random.Next(4) == 0)
                t.RemoveRange(Key(random.Next(12)), Key(random.Next(12)));
            t.Set(Key(random.Next(24)), -1);
            var (range, key) = (random.Next(8) == 0 ? t.StartingWith(random.Next(4)) : t.Range(Key(random.Next(3)), Key(random.Next(9, 13))), Key(random.Next(12)));
            var result = random.Next(5) switch
            {
                0 => $"{range.Find(key)}",
                1 => Query(range.After(key), random),
                2 => Query(range.Before(key), random),
                _ => Query(range, random),
            };
            return (result, attempt.Close(0, hasFailed: false).Conditions);
        }
    });

    [Fact]
    public void A_transaction_depends_only_on_the_rows_that_it_reads() => _world.Run(async () =>
    {
        var table = await OpenAsync(static i => i, Rows);
        Assert.Equal((1, Rows - 1), await RaceAsync(5, static range => range.Reverse().First().Value));
        Assert.Equal((1, 0), await RaceAsync(1, static range => range.Select(static row => row.Value).First()));
        Assert.Equal((2, Rows), await RaceAsync(Rows, static range => range.Last().Value));
        Assert.Equal(Rows + 1, await table.TransactAsync(static t => t.Range(0, int.MaxValue).Count));
        Assert.Null(await table.CompareAndSetAsync(0, new Revision(ReadCondition.AnyRevision), 0));

        Assert.Equal((1, 1000), await RaceAsync(5000, static range => range.Reverse().Skip(11_000).Take(1).Single().Value));
        Assert.Equal((2, Rows + 2), await RaceAsync(Rows + 1, static range => range.Count));

        async Task<(int Runs, int Result)> RaceAsync(int writtenKey, Func<TableSnapshot<int, int>, int> read)
        {
            var (runs, write) = (0, table.SetAsync(writtenKey, writtenKey).AsTask());
            var result = await table.TransactAsync(t =>
            {
                t.Set(-1, ++runs);
                return read(t.Range(0, int.MaxValue));
            });
            await write;
            return (runs, result);
        }
    });

    [Fact]
    public void A_range_that_outlives_its_transaction_returns_only_validated_rows() => _world.Run(async () =>
    {
        var table = await OpenAsync(static i => i, rows: 10);
        var write = table.SetAsync(9, 90).AsTask();
        Assert.Equal(90, (await table.TransactAsync(static t => ReadFirst(t).Select(static row => row.Value))).Last());
        await write;
        Assert.Equal(10, (await table.TransactAsync(static t => (Range: ReadFirst(t), 0))).Range.Count);
        var slots = new TableSnapshot<int, int>[1000];
        await table.TransactAsync(t =>
        {
            for (var i = 0; i <= slots.Length; i++) // together, the ranges exceed the limit on rows read
                slots[^1] = ReadFirst(t);
            return slots;
        });
        var hidden = slots[^1];
        Assert.Equal(0, hidden.First().Value);
        Assert.Contains("ToList", Assert.Throws<InvalidOperationException>(() => hidden.Count).Message, StringComparison.Ordinal);
        Assert.Throws<InvalidOperationException>(() => hidden.Find(5));

        static TableSnapshot<int, int> ReadFirst(TableTransaction<int, int> t)
        {
            var range = t.Range(0, 10);
            t.Set(-1, range.First().Value);
            return range;
        }
    });

    [Fact]
    public void A_large_removal_is_one_write_that_resets_feeds_and_frees_its_memory() => _world.Run(async () =>
    {
        var table = await OpenAsync(static i => (Tag: "a", i), Rows, TimeSpan.FromSeconds(20));
        var driver = Assert.IsType<TableMachine>(table.SharedInstance.CustomStateMachine).Driver;
        var before = await table.GetSnapshotAsync();
        await Assert.ThrowsAsync<ArgumentException>(async () => await table.RemoveStartingWithAsync(5));
        await table.RemoveRangeAsync(("a", 0), ("a", 2));
        Assert.Equal("Removed (a, 0)", await GetFirstChangeAsync());
        var revision = await table.TransactAsync(static t =>
        {
            t.Set(("a", -1), 0);
            Assert.True(t.ContainsKey(("a", 3)));
            t.RemoveStartingWith("a");
            t.Set(("a", 5), 50);
            Assert.False(t.ContainsKey(("a", -1)) || t.ContainsKey(("a", 3)) || t.ContainsKey(("a", 4)));
            Assert.Equal(50, Assert.Single(t.StartingWith("a")).Value);
        });
        Assert.Equal((before.Revision.Value + 2, Rows), (revision.Value, before.ToList().Count));
        Assert.Equal("Reset", await GetFirstChangeAsync());
        await _world.DelayAsync(TimeSpan.FromSeconds(1));
        Assert.InRange(table.SharedInstance.Group.Quota.Size.Memory, 1, 1000);
        await _world.DelayAsync(TimeSpan.FromSeconds(30));
        Assert.Equal((1, revision, 0L), (table.Count, table.Revision, driver.ReadLocked(static core => core.ExpiredRowCount)));

        async Task<string> GetFirstChangeAsync()
        {
            await using var feed = table.WatchAsync(before.Checkpoint).GetAsyncEnumerator();
            Assert.True(await feed.MoveNextAsync());
            return feed.Current.ToString();
        }
    });

    [Fact]
    public void Replaying_a_backup_frees_removed_ranges_and_finds_their_jobs()
    {
        var (table, ledger) = (new TableCore(new TableLimits(MaxFeedChanges: 0)), new OutboxLedger("q", since: 0));
        RowWrite[] rows = [.. Enumerable.Range(0, 100).Select(static i => new RowWrite(WriteKind.Set, [(byte)i], TableItem.EncodeContent([], new byte[100])))];
        for (var number = 1UL; number <= 20; number++)
        {
            var proposal = new Proposal([], [.. rows, new(WriteKind.RemoveRange, [0], [100]), TableOutbox.CreateWrite("q", number, [42])]);
            var command = new TableCommand.BatchWithRanges(new(7, number, 0), [proposal]).Encode();
            table.Apply(command, term: 1, time: 1);
            ledger.Apply(command, time: 1);
            Assert.True(ledger.Contains(number) && table.Count == 0 && table.Revision == number);
            Assert.InRange(table.Rows.HeapBytes, 10_000, 30_000);
        }
    }

    [Fact]
    public void A_full_table_can_replace_a_range() => _world.Run(async () =>
    {
        var table = (await _world.StartAsync("tables", new NetworkOptions { Replicas = 1, MemoryQuota = "1MiB" })).Collections.Table<int, string>("t");
        var value = new string('v', 20_000);
        await Assert.ThrowsAsync<QuotaExceededException>(async () =>
        {
            for (var i = 0; i < 100; i++)
                await table.SetAsync(i, value);
        });
        await table.TransactAsync(t =>
        {
            t.RemoveRange(0, 100);
            t.Set(100, value);
        });
        Assert.Single(table);
    });

    [Fact]
    public void A_transaction_near_a_limit_logs_one_warning() => _world.Run(async () =>
    {
        var logs = new ListLogger();
        var table = await OpenAsync(static i => i, rows: 8000, options: new() { Replicas = 1, LoggerFactory = logs });
        await table.TransactAsync(static t => t.Set(-1, t.Range(0, Rows).Count));
        Assert.DoesNotContain(logs.Lines, static entry => entry.Id == 5602);
        for (var i = 0; i < 2; i++)
            await table.TransactAsync(static t => t.Range(0, Rows).ToList());
        Assert.Contains("8000 of at most 10000 rows read", Assert.Single(logs.Lines, static entry => entry.Id == 5602).Text, StringComparison.Ordinal);
    });

    private static string Query(IEnumerable<TableRow<(int, Sign), int>> rows, Random random)
    {
        for (var i = random.Next(4); i > 0; i--)
            rows = random.Next(3) switch { 0 => rows.Reverse(), 1 => rows.Skip(random.Next(-1, 5)), _ => rows.Take(random.Next(-1, 11)) };
        return random.Next(6) switch
        {
            0 or 1 => $"{rows.Count()}",
            2 => $"{rows.FirstOrDefault()}",
            3 => $"{rows.LastOrDefault()}",
            4 => rows.Skip(1).Any() ? $"{rows.ElementAt(1)}" : "",
            _ => string.Join(' ', rows.Select(static row => row.Value).Skip(1)),
        };
    }

    private async Task<Table<TKey, int>> OpenAsync<TKey>(Func<int, TKey> getKey, int rows, RowLifetime lifetime = default, NetworkOptions? options = null)
        where TKey : notnull
    {
        var table = (await _world.StartAsync("tables", options ?? new() { Replicas = 1 })).Collections.Table<TKey, int>("t");
        foreach (var chunk in Enumerable.Range(0, rows).Chunk(4000))
            await table.TransactAsync(t => Array.ForEach(chunk, i => t.Set(getKey(i), i, lifetime)));
        return table;
    }
}
