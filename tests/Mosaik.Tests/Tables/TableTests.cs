using System.Text.Json;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Tables.Protocol;
using Mosaik.Testing;

namespace Mosaik.Tests.Tables;

/// <summary>The public API of tables, on complete nodes in virtual time.</summary>
public sealed class TableTests : IDisposable
{
    private readonly SimulatedWorld _world = new();
    private readonly List<Network> _nodes = [];

    public void Dispose() => _world.Dispose();

    [Fact]
    public void Ranges_and_prefixes_follow_the_members_of_a_key() => _world.Run(async () =>
    {
        var table = (await OpenAsync<(string Show, long Seat), int>(1))[0];
        Assert.Equal("f74976329f146c41365e51c8848d67f3b3f2930a04c4673f0642d4d9fc8b0ea1", table.GroupId.ToString()); // names its data directory
        await Task.WhenAll(new[] { ("sat", 3), ("fri", 10), ("friday", 1), ("fri", 2), ("fri", -5) }.Select(key => table.SetAsync(key, key.Item2).AsTask()));
        var friday = table.StartingWith("fri");
        Assert.True(await table.RemoveAsync(("fri", 2)));
        Assert.Equal([-5, 2, 10], Values(friday));
        Assert.Equal([10, 2], Values(friday.After(("fri", -5)).Reverse()));
        Assert.Equal([-5], Values(friday.Before(("fri", 2))));
        Assert.Equal([10, 1], Values(table.Range(("fri", 10), ("sat", 3))));
        Assert.Equal([10], Values(table.StartingWith(("fri", 10))));
        Assert.Empty(table.Range(("sat", 0), ("fri", 0)).Reverse());
        Assert.Null(friday.Find(("sat", 3)));
        Assert.Throws<ArgumentException>(() => table.StartingWith(5));

        static int[] Values(IEnumerable<TableRow<(string, long), int>> rows) => [.. rows.Select(static row => row.Value)];
    });

    [Fact]
    public void Negative_enums_sort_by_value_under_their_unsigned_sort_keys() => _world.Run(async () =>
    {
        var (table, random) = ((await OpenAsync<(Rank, int, Rank?), int>(1))[0], new Random(1));
        Assert.Equal("88FFFFFFFFFFFFFFFF8080", Convert.ToHexString(table.Codec.EncodeSortKey((Rank.Low, 0, null))));
        var ranks = Enum.GetValues<Rank>();
        var all = (from a in ranks from b in Enumerable.Range(-1, 3) from c in ranks.Cast<Rank?>().Append(null) select (a, b, c)).Order().ToArray();
        int[] present = [.. Enumerable.Range(0, all.Length).Where(_ => random.Next(3) > 0)];
        await table.TransactAsync(t => Array.ForEach(present, i => t.Set(all[i], i)));
        Assert.Equal(present, Values(table.Snapshot().Reverse()).Reverse());
        for (var round = 0; round < 200; round++)
        {
            var (from, to) = (random.Next(all.Length), random.Next(all.Length));
            var inside = Array.FindAll(present, i => i >= from && i < to);
            Assert.Equal(inside, Values(table.Range(all[from], all[to])));
            Assert.Equal(inside, present.Where(i => table.Range(all[from], all[to]).Find(all[i]) is not null));
            Assert.Equal(present.Where(i => i > from), Values(table.Snapshot().After(all[from])));
            Assert.Equal(present.Where(i => all[i].a == all[from].a), Values(table.StartingWith(all[from].a)));

            var attempt = new TransactionAttempt(TableState.FromPublishedState(table.State), table.StoreId, int.MaxValue);
            var transaction = new TableTransaction<(Rank, int, Rank?), int>(attempt, table.Codec, null!); // it enqueues no job
            Assert.Equal(inside, Values(transaction.Range(all[from], all[to])));
            var reads = attempt.Close(0, hasFailed: false).Conditions;
            Assert.Equal(all.Take(from..to), all.Where(key => Array.Exists(reads, read => read.Covers(table.Codec.EncodeSortKey(key)))));
        }

        static IEnumerable<int> Values(IEnumerable<TableRow<(Rank, int, Rank?), int>> rows) => rows.Select(static row => row.Value);
    });

    [Fact]
    public void A_read_only_transaction_ends_while_rows_keep_expiring() => _world.Run(async () =>
    {
        var tables = await OpenAsync<int, int>(3);
        foreach (var table in tables)
        {
            await table.TransactAsync(static t => Enumerable.Range(0, 2000).ToList().ForEach(i => t.Set(i, i, TimeSpan.FromMilliseconds(1 + i))));
            await Task.Delay(TimeSpan.FromMilliseconds(500), _world.Time);
            var runs = 0;
            Assert.InRange(await table.TransactAsync(t => (++runs, t.Range(0, 2000).Count).Count), 1000, 1500);
            Assert.InRange(runs, 1, 3);
        }
    });

    [Fact]
    public void Compare_and_swap_notices_every_write_even_within_a_batch() => _world.Run(async () =>
    {
        var tables = await OpenAsync<string, int>(3);
        var revisions = await Task.WhenAll(tables[0].SetAsync("a", 1).AsTask(), tables[0].SetAsync("a", 1).AsTask());
        Assert.Null(await tables[1].CompareAndSetAsync("a", revisions[0], 2));
        var revision = Assert.NotNull(await tables[1].CompareAndSetAsync("a", revisions[1], 2));
        await tables[2].When.Reaches(revision);
        Assert.Equal(revision, tables[2].Find("a")?.Revision);
        Assert.False(tables[2].When.Reaches(new(revision.Value + 1)).IsMet);
        Assert.False(await tables[2].TryAddAsync("a", 3) || await tables[2].CompareAndRemoveAsync("a", revisions[1]));
        Assert.True(await tables[2].CompareAndRemoveAsync("a", revision) && await tables[0].TryAddAsync("a", 3));
    });

    [Fact]
    public void Rows_expire_unless_they_are_renewed_and_the_feed_says_why_they_are_gone() => _world.Run(async () =>
    {
        var table = (await OpenAsync<string, int>(3))[1];
        foreach (var key in "abcd")
            await table.SetAsync($"{key}", 1, TimeSpan.FromSeconds(2));
        var checkpoint = JsonSerializer.Deserialize<TableCheckpoint>(JsonSerializer.Serialize(table.Snapshot().Checkpoint));
        await table.SetAsync("a", 2, RowLifetime.Unchanged);
        Assert.True(await table.TouchAsync("b", TimeSpan.MaxValue) && await table.RemoveAsync("c"));
        await table.SetAsync("d", 2);
        await _world.DelayAsync(TimeSpan.FromSeconds(2.1));
        Assert.Equal(2, table.StartingWith("").Count);
        Assert.False(await table.TouchAsync("a", TimeSpan.FromHours(1)));
        Assert.Equal("Set b, Removed c, Set d, Expired a", await ChangesAsync(table, checkpoint, 4));
        Assert.Equal("Reset, Set b, Set d", await ChangesAsync(table, default, 3));
    });

    [Fact]
    public void Ephemeral_rows_are_removed_before_a_host_hands_its_votes_over() => _world.Run(async () =>
    {
        var tables = await OpenAsync<string, int>(3);
        await tables[0].SetAsync("a", 0, RowLifetime.ThisProcess);
        await _nodes[0].Groups.HandOverVotesAsync(TimeSpan.FromSeconds(1));
        await _nodes[0].DisposeAsync();
        Assert.Null(await tables[1].GetAsync("a"));
    });

    [Fact]
    public void Ephemeral_rows_follow_their_process_through_a_partition() => _world.Run(async () =>
    {
        var tables = await OpenAsync<string, int>(3);
        foreach (var key in "abc")
            await tables[0].SetAsync($"{key}", 0, RowLifetime.ThisProcess);
        await _world.DelayAsync(TimeSpan.FromSeconds(30));
        Assert.Equal((3, 3UL), (tables[1].Count, tables[1].Revision.Value));

        _world.Isolate(_nodes[0]);
        await _world.DelayAsync(TimeSpan.FromSeconds(15));
        Assert.Empty(tables[1]);
        await tables[1].SetAsync("b", 1);
        await tables[1].RemoveAsync("c");
        _world.Heal();
        await tables[1].When.Updated();
        Assert.Equal("[a, 0] [b, 1]", string.Join(' ', tables[1]));

        await _nodes[0].DisposeAsync();
        Assert.Null(await tables[1].GetAsync("a"));
    });

    [Fact]
    public void No_node_starves_on_a_hot_key() => _world.Run(async () =>
    {
        _world.Links.Default = new LinkConditions { MinLatency = TimeSpan.FromMilliseconds(2), MaxLatency = TimeSpan.FromMilliseconds(3) };
        var (tables, wins, runs) = (await OpenAsync<string, int>(3), new int[3], 0);
        await Task.WhenAll(Enumerable.Range(0, 60).Select(async caller =>
        {
            for (; wins.Sum() < 600; wins[caller % 3]++)
            {
                await tables[caller % 3].TransactAsync(t =>
                {
                    runs++;
                    t.Set("n", (t.Find("n")?.Value ?? 0) + 1);
                });
            }
        }));
        Assert.Equal(wins.Sum(), (await tables[0].GetAsync("n"))?.Value);
        Assert.True(wins.Min() >= 60 && runs < 6 * wins.Sum(), $"{string.Join(", ", wins)} commits in {runs} runs");
    });

    [Fact]
    public void A_function_that_throws_writes_nothing_and_is_not_blamed_for_stale_data() => _world.Run(async () =>
    {
        var tables = await OpenAsync<string, int[]>(3);
        var (leader, stale) = (Array.FindIndex(tables, static t => t.SharedInstance.Group.IsLeader), Array.FindIndex(tables, static t => !t.SharedInstance.Group.IsLeader));
        _world.Isolate(_nodes[stale]);
        await tables[leader].SetAsync("a", [1]);
        var read = tables[stale].TransactAsync(static t => t.Find("a")?.Value[0] ?? throw new KeyNotFoundException());
        _world.Heal();
        Assert.Equal(1, await read);

        await FailsAsync<FormatException>("mine", tables[0].TransactAsync(static t =>
        {
            t.StartingWith("a").Single().Value[0] = 2;
            t.Remove("a");
            throw new FormatException("mine");
        }));
        Assert.Equal(1, tables[0].Find("a")?.Value[0]);
    });

    [Fact]
    public void Writes_without_a_quorum_fail_within_their_timeout() => _world.Run(async () =>
    {
        var table = (await OpenAsync<string, int>(3))[0];
        _world.Isolate(_nodes[0]);
        await table.When.Offline();
        await Task.WhenAll(Enumerable.Range(0, 40).Select(async i =>
        {
            await _world.DelayAsync(TimeSpan.FromSeconds(i / 3.0));
            var start = _world.Time.GetTimestamp();
            var error = await FailsAsync<CollectionOfflineException>("", i % 2 == 0 ? table.SetAsync("a", i) : table.TransactAsync(t => t.Set("a", i)));
            Assert.Equal(OfflineOutcome.NotSubmitted, error.Outcome);
            Assert.InRange(_world.Time.GetElapsedTime(start).TotalSeconds, 14.9, 16);
        }));
    });

    [Fact]
    public void Limits_and_mistakes_are_refused_with_their_cause() => _world.Run(async () =>
    {
        var table = (await OpenAsync<string, string>(1))[0];
        await FailsAsync<TableLimitException>("10,000 writes", Fill(10_001, ""));
        await FailsAsync<TableLimitException>("16,777,216 bytes", Fill(17, new string('v', 1 << 20)));
        await FailsAsync<TableLimitException>("4,096 bytes in a key", table.SetAsync(new string('k', 4096), ""));
        await FailsAsync<TableLimitException>("2,097,152 bytes in a value", table.SetAsync("k", new string('v', 2 << 20)));
        await FailsAsync<CollectionEncodingException>("null", table.SetAsync("k", null!));
        Assert.Empty(table);
        await Fill(10_000, "");
        await table.SetAsync("one more", "");
        await FailsAsync<TableLimitException>("10,000 rows read", table.TransactAsync(static t => { _ = t.StartingWith("").ToList(); }));
        Assert.IsType<ArgumentException>(table.TransactAsync(static async _ => await Task.Yield()).AsTask().Exception?.InnerException);
        var leaked = await table.TransactAsync(static t => t);
        Assert.Throws<InvalidOperationException>(() => leaked.Remove("1"));

        var collections = _nodes[0].Collections;
        Assert.Contains("Replicas", Assert.Throws<MosaikConfigurationException>(() => collections.Table<int, int>("x", new() { Safety = Safety.Available })).Message);
        Assert.Contains("decimal has no order", Assert.Throws<MosaikConfigurationException>(() => collections.Table<(int, decimal), int>("x")).Message);

        ValueTask<Revision> Fill(int rows, string value) => table.TransactAsync(t => Enumerable.Range(0, rows).ToList().ForEach(i => t.Set($"{i}", value)));
    });

    [Fact]
    public void An_old_release_keeps_the_members_that_it_does_not_know() => _world.Run(async () =>
    {
        var current = (await OpenAsync<string, NewBooking>(1))[0];
        var old = (await _world.StartAsync("tables", new NetworkOptions { Replicas = 1 })).Collections.Table<string, OldBooking>("t", new() { AllowBootstrap = false });
        await old.CompareAndSetAsync("a", await current.SetAsync("a", new(1, "note")), new(2));
        await old.TransactAsync(static t => t.Set("a", new(t.StartingWith("a").Single().Value.Seats + 1)));
        await old.TransactAsync(static t => t.Set("a", new((t.Find("a")?.Value.Seats ?? 0) + 1)));
        Assert.Equal(new NewBooking(4, "note"), (await current.GetAsync("a"))?.Value);
    });

    [Fact]
    public void A_map_migrates_into_a_table() => _world.Run(async () =>
    {
        await OpenAsync<int, int>(1);
        await _nodes[0].Collections.Map<string, int>("old").SetManyAsync([new("b", 2), new("a", 1)]);
        var table = _nodes[0].Collections.Table<string, long>("new", new() { Migration = CollectionMigration.FromMap<string, int, long>("old", static n => 10 * n) });
        await table.TransactAsync(static t => t.Set("c", t.StartingWith("").Sum(static row => row.Value)));
        Assert.Equal("[a, 10] [b, 20] [c, 30]", string.Join(' ', table));
    });

    private static async Task<T> FailsAsync<T>(string text, ValueTask<Revision> call)
        where T : Exception
    {
        var error = await Assert.ThrowsAnyAsync<T>(call.AsTask);
        Assert.Contains(text, error.Message, StringComparison.Ordinal);
        return error;
    }

    private static async Task<string> ChangesAsync(Table<string, int> table, TableCheckpoint after, int count)
    {
        List<TableChange<string, int>> changes = [];
        await using var feed = table.WatchAsync(after).GetAsyncEnumerator();
        while (changes.Count < count && await feed.MoveNextAsync())
            changes.Add(feed.Current);
        return string.Join(", ", changes);
    }

    private async Task<Table<TKey, TValue>[]> OpenAsync<TKey, TValue>(int replicas)
        where TKey : notnull
    {
        while (_nodes.Count < replicas)
            _nodes.Add(await _world.StartAsync("tables", new NetworkOptions { Replicas = replicas }));
        Table<TKey, TValue>[] tables = [.. _nodes.Select(static node => node.Collections.Table<TKey, TValue>("t"))];
        foreach (var table in tables)
            await table.When.Online();
        return tables;
    }

    private enum Rank { Lowest = -300, Low = -1, Normal, High }

    private sealed record OldBooking(int Seats);

    private sealed record NewBooking(int Seats, string? Note);
}
