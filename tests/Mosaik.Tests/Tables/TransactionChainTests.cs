using Mosaik.Collections;
using Mosaik.Testing;

namespace Mosaik.Tests.Tables;

/// <summary>Transactions on a hot row that share a consensus round, on complete nodes in virtual time.</summary>
public sealed class TransactionChainTests : IDisposable
{
    private const int HotKey = 0, KeyCount = 5;

    private readonly SimulatedWorld _world = new();
    private readonly List<Network> _nodes = [];

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Random_transactions_are_strictly_serializable_in_the_order_of_their_revisions(int seed) => _world.Run(async () =>
    {
        var (tables, random, lastId, acknowledged) = (await OpenAsync(), new Random(seed), 0, 0UL);
        var history = new SortedDictionary<ulong, Attempt>();
        var callers = Task.WhenAll(Enumerable.Range(0, 30).Select(caller => CallAsync(tables[caller % 3], isBlind: caller < 2)));
        await _world.DelayAsync(TimeSpan.FromMilliseconds(random.Next(100, 300)));
        _world.Isolate(_nodes[Array.FindIndex(tables, static table => table.SharedInstance.Group.IsLeader)]);
        await _world.DelayAsync(TimeSpan.FromSeconds(3));
        _world.Heal();
        await callers;

        var model = new (int Value, ulong Revision)[KeyCount];
        foreach (var (revision, attempt) in history)
        {
            foreach (var (key, row) in attempt.Reads)
                Assert.Equal(model[key], (row?.Value ?? 0, row?.Revision.Value ?? 0));
            Assert.Equal(model[HotKey].Revision, attempt.HotRevision ?? model[HotKey].Revision);
            foreach (var (key, value) in attempt.Writes)
                model[key] = value == 0 ? default : (value, revision);
        }

        await tables[0].GetAsync(HotKey);
        Assert.Equal(model.Where(static row => row.Value != 0), tables[0].Select(static row => (row.Value, row.Revision.Value)));

        async Task CallAsync(Table<int, int> table, bool isBlind)
        {
            while (lastId < 600)
            {
                var (id, kind, other, before, attempt) = (++lastId, random.Next(30), random.Next(1, KeyCount), acknowledged, new Attempt());
                var revision = await table.TransactAsync(t =>
                {
                    attempt = isBlind ? new() { Writes = { (other, id), (kind < 10 ? HotKey : other, 0) } } : Plan(t, id, kind, other);
                    foreach (var (key, value) in attempt.Writes)
                    {
                        if (value == 0)
                            t.Remove(key);
                        else
                            t.Set(key, value);
                    }
                });
                Assert.True(revision.Value > before);
                history.Add(revision.Value, attempt);
                acknowledged = Math.Max(acknowledged, revision.Value);
                if (isBlind)
                    await _world.DelayAsync(TimeSpan.FromMilliseconds(random.Next(60)));
            }
        }
    });

    [Fact]
    public void Increments_share_rounds_and_keep_the_lifetime_and_the_context_of_their_callers() => _world.Run(async () =>
    {
        var (table, caller) = ((await OpenAsync())[0], new AsyncLocal<int>());
        await table.SetAsync(HotKey, 0, TimeSpan.FromHours(1));
        var (expiresAt, index) = (table.Find(HotKey)?.ExpiresAt, table.SharedInstance.Group.LogPosition.Index.Value);
        await Task.WhenAll(Enumerable.Range(0, 300).Select(async i =>
        {
            caller.Value = i;
            Assert.Equal(i, await table.TransactAsync(t => (Increment(t), caller.Value).Value));
        }));
        Assert.Equal((300, expiresAt), (table.Find(HotKey)?.Value, table.Find(HotKey)?.ExpiresAt));
        Assert.InRange(table.SharedInstance.Group.LogPosition.Index.Value - index, 1UL, 8UL);
    });

    [Fact]
    public void Canceled_and_failing_callers_neither_repeat_nor_fail_other_transactions() => _world.Run(async () =>
    {
        var (table, random) = ((await OpenAsync())[0], new Random(1));
        await Task.WhenAll(Enumerable.Range(1, 300).Select(async id =>
        {
            await _world.DelayAsync(TimeSpan.FromMilliseconds(id / 2));
            using var stop = new CancellationTokenSource(TimeSpan.FromMilliseconds(id % 2 == 0 ? random.Next(2, 15) : 60_000), _world.Time);
            try
            {
                await table.TransactAsync(t => t.Set(id, Increment(t) > 0 && id % 49 == 0 ? throw new FormatException() : id), stop.Token);
                Assert.True(table.ContainsKey(id));
            }
            catch (FormatException) when (id % 49 == 0)
            {
                Assert.False(table.ContainsKey(id));
            }
            catch (OperationCanceledException) when (stop.IsCancellationRequested)
            {
                // The transaction may still commit, but only once.
            }
        }));
        Assert.Equal(table.Count - 1, table.Find(HotKey)?.Value);
    });

    [Fact]
    public void A_chain_is_not_resent_with_a_canceled_transaction() => _world.Run(async () =>
    {
        var tables = await OpenAsync();
        var leader = Array.FindIndex(tables, static table => table.SharedInstance.Group.IsLeader);
        var table = tables[(leader + 1) % 3];
        await table.SetAsync(HotKey, 0);
        using var stop = new CancellationTokenSource();
        var increments = Enumerable.Range(0, 5).Select(_ => table.TransactAsync<int>(Increment).AsTask()).ToArray();
        var canceled = table.TransactAsync(
            t =>
            {
                // Only a transaction in a chain sees increments that are not committed yet.
                if (Increment(t) > Outside.Run(() => table.Find(HotKey)?.Value) + 1)
                    _world.Isolate(_nodes[leader]);
            },
            stop.Token).AsTask();
        await _world.DelayAsync(TimeSpan.FromMilliseconds(100));
        stop.Cancel();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => canceled);
        Assert.Equal(Enumerable.Range(1, 5), (await Task.WhenAll(increments)).Order());
        Assert.Equal(5, (await table.GetAsync(HotKey))?.Value);
    });

    [Fact]
    public void A_transaction_that_keeps_conflicting_on_another_row_does_not_fail_its_predecessors() => _world.Run(async () =>
    {
        var table = (await OpenAsync())[0];
        await table.SetAsync(HotKey, 0);
        var increments = Enumerable.Range(0, 5).Select(_ => table.TransactAsync<int>(Increment).AsTask()).ToArray();
        await Task.WhenAny(increments);
        await _world.DelayAsync(TimeSpan.FromMilliseconds(1)); // the rejected increments join the queue first
        var writes = new List<Task>();
        await table.TransactAsync(t =>
        {
            t.Set(2, t.TryGetValue(1, out var other) ? other : 0);
            if (Array.Exists(increments, static increment => !increment.IsCompleted))
                writes.Add(Outside.Run(() => table.SetAsync(1, writes.Count).AsTask()));
            return Increment(t);
        });
        await Task.WhenAll(increments);
        await Task.WhenAll(writes);
        Assert.Equal(6, table.Find(HotKey)?.Value);
    });

    [Fact]
    public void A_range_that_a_transaction_returns_has_the_revision_and_the_lifetimes_of_its_rows() => _world.Run(async () =>
    {
        var table = (await OpenAsync())[0];
        await table.SetAsync(HotKey, 0, TimeSpan.FromHours(1));
        var expiresAt = table.Find(HotKey)?.ExpiresAt;
        await Task.WhenAll(Enumerable.Range(0, 10).Select(async _ =>
        {
            var (range, count) = await table.TransactAsync(t => (t.Range(HotKey, KeyCount), Increment(t)));
            var row = Assert.Single(range);
            Assert.Equal((count - 1, expiresAt, range.Revision), (row.Value, row.ExpiresAt, row.Revision));
        }));
    });

    private static int Increment(TableTransaction<int, int> transaction)
    {
        var count = transaction.TryGetValue(HotKey, out var value) ? value + 1 : 1;
        transaction.Set(HotKey, count, RowLifetime.Unchanged);
        return count;
    }

    private static Attempt Plan(TableTransaction<int, int> transaction, int id, int kind, int other)
    {
        var hot = transaction.Find(HotKey);
        var attempt = new Attempt { Reads = { (HotKey, hot) }, Writes = { (HotKey, id) }, HotRevision = kind == 0 ? hot?.Revision.Value : null };
        if (kind == 1)
            attempt.Writes.Add((HotKey, 0));
        else if (kind < 4 && transaction.Range(1, KeyCount) is var range)
            attempt.Reads.AddRange(Enumerable.Range(1, KeyCount - 1).Select(key => (key, range.Find(key))));
        else if (kind < 10)
            attempt.Reads.Add((other, transaction.Find(other)));
        else if (kind < 20)
            attempt.Writes.Add((other, kind < 13 ? 0 : id));
        return attempt;
    }

    private async Task<Table<int, int>[]> OpenAsync()
    {
        _world.Links.Default = new LinkConditions { MinLatency = TimeSpan.FromMilliseconds(1), MaxLatency = TimeSpan.FromMilliseconds(3) };
        while (_nodes.Count < 3)
            _nodes.Add(await _world.StartAsync("tables", new NetworkOptions { Replicas = 3 }));
        Table<int, int>[] tables = [.. _nodes.Select(static node => node.Collections.Table<int, int>("t"))];
        foreach (var table in tables)
            await table.SharedInstance.Group.When.RosterComplete();
        return tables;
    }

    /// <summary>The reads and writes of one run of a transaction's function. The value 0 stands for an absent row.</summary>
    private sealed class Attempt
    {
        public List<(int Key, TableRow<int, int>? Row)> Reads { get; } = [];

        public List<(int Key, int Value)> Writes { get; } = [];

        /// <summary>The hot row's revision, if the function has read it before the commit.</summary>
        public ulong? HotRevision { get; init; }
    }
}
