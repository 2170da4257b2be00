using Mosaik.Collections;
using Mosaik.Testing;
using Club = Mosaik.Tests.Tables.DatabaseChainTests.Club;
using Player = Mosaik.Tests.Tables.DatabaseChainTests.Player;

namespace Mosaik.Tests.Tables;

/// <summary>What a transaction of a database validates, preserves and refuses.</summary>
public sealed class DatabaseTransactionTests : IDisposable
{
    private readonly SimulatedWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_snapshot_and_a_transaction_answer_the_same_query() => _world.Run(async () =>
    {
        const string Expected = "p1 2 True False 1,2 3 1,3 0 4";
        var (node, club) = await OpenAsync();
        var (before, queue) = (club.Snapshot(), node.Jobs.WorkQueue<int>("jobs"));
        Assert.Equal(Expected, await club.TransactAsync(t =>
        {
            for (var i = 0; i < 5; i++)
                t.Set(club.Players, i, new($"p{i}", i % 2, 0));
            t.RemoveStartingWith(club.Players, 4L);
            t.Set(club.Counters, 1, 1);
            t.Enqueue(queue, 1);
            t.Enqueue(queue, 2, new() { Id = "canceled" });
            t.Cancel(queue, "canceled");
            return Query(t);
        }));
        Assert.Equal(Expected, Query(await club.GetSnapshotAsync()));
        Assert.Empty(before.Of(club.ByTeam));
        await _world.DelayAsync(TimeSpan.FromSeconds(10));
        Assert.Equal(1, queue.GetStatistics().ConsumerGroups.Sum(static group => group.Waiting));

        string Query(IDatabaseReader r) => string.Join(
            ' ', r.Find(club.Players, 1)?.Value.Name, r.Find(club.ByName, "p2")?.Key, r.TryGetValue(club.Counters, 1, out _), r.ContainsKey(club.Players, 4),
            Keys(r.Range(club.Players, 0, 3, limit: 2, fromEnd: true)), Keys(r.StartingWith(club.Players, 3L)), Keys(r.Range(club.ByTeam, 1, 2)),
            Keys(r.Matching(club.ByTeam, 0, limit: 1)), r.Of(club.Players).Count);

        static string Keys(IEnumerable<TableRow<long, Player>> rows) => string.Join(',', rows.Select(static row => row.Key));
    });

    [Fact]
    public void A_transaction_conflicts_only_with_what_it_has_read() => _world.Run(async () =>
    {
        var (_, club) = await OpenAsync();
        Assert.Equal((1, 0), await RaceAsync(club, 1, team: 1, t => t.Of(club.ByTeam).Matching(2).Count));
        Assert.Equal((2, 1), await RaceAsync(club, 2, team: 2, t => t.Of(club.ByTeam).Matching(2).Count));
        Assert.Equal((1, 1), await RaceAsync(club, 3, team: 2, t => t.Matching(club.ByTeam, 2, limit: 1).Count));
        Assert.Equal((1, 1), await RaceAsync(club, 4, team: 2, t => t.Of(club.Players).Revision == default ? 0 : 1));
        Assert.Equal((1, 0), await RaceAsync(club, 5, team: 2, t => t.Find(club.ByName, "p6")?.Value.Team ?? 0));
        Assert.Equal((2, 2), await RaceAsync(club, 6, team: 2, t => t.Find(club.ByName, "p6")?.Value.Team ?? 0));
        Assert.Equal((2, 3), await RaceAsync(club, 6, team: 3, t => t.Find(club.ByName, "p6")?.Value.Team ?? 0));

        // The caller reads these ranges after the commit.
        Assert.Equal(7, (await RaceAsync(club, 7, team: 4, t => t.Of(club.Players).Select(static row => row.Key))).Result.Last());
        Assert.Equal(8, (await RaceAsync(club, 8, team: 4, t => new { All = t.Of(club.ByTeam) })).Result.All.Last().Key);
        Assert.Equal(9, (await RaceAsync(club, 9, team: 4, t => t.Matching(club.ByTeam, 4))).Result.Last().Key);
    });

    [Fact]
    public void A_large_index_range_is_counted_together_with_own_writes() => _world.Run(async () =>
    {
        const int Rows = 10_500;
        var (_, club) = await OpenAsync();
        foreach (var chunk in Enumerable.Range(0, Rows).Chunk(3500))
            await club.TransactAsync(t => Array.ForEach(chunk, i => t.Set(club.Players, i, new($"p{i}", i == 50 ? 0 : 1, 0))));
        Assert.Equal((1, Rows - 1), await RaceAsync(club, 9, team: 1, t => t.Matching(club.ByTeam, 1).Count));

        // Row 60 leaves the range and row 50 enters it. The committed count stays the same, but the count without row 50 does not.
        var leave = club.Players.SetAsync(60, new("p60", 0, 0)).AsTask();
        Assert.Equal((2, Rows - 2), await RaceAsync(club, 50, team: 1, t =>
        {
            t.Remove(club.Players, 50);
            return t.Matching(club.ByTeam, 1).Count;
        }));
        await leave;
    });

    [Fact]
    public void Calls_that_bypass_the_transaction_fail_it_even_if_they_are_not_awaited() => _world.Run(async () =>
    {
        var (node, club) = await OpenAsync();
        var (standalone, queue) = (node.Collections.Table<int, int>("settings"), node.Jobs.WorkQueue<int>("jobs"));
        var other = node.Collections.Database("other", static schema => new Club(schema));
        await standalone.SetAsync(1, 5);
        Func<object?>[] reads = [() => club.Players.Find(1), () => club.Players.Count, club.Snapshot, club.Players.Snapshot, () => club.ByName.Find("a"),
            () => club.Players.GetAsync(1).AsTask()];
        Func<Task>[] writes = [() => club.Counters.SetAsync(2, 2).AsTask(), () => standalone.SetAsync(2, 2).AsTask(), () => queue.EnqueueAsync(1).AsTask(),
            () => club.TransactAsync(static _ => 0).AsTask(), () => club.Counters.TransactAsync(static t => t.Set(2, 2)).AsTask()];
        foreach (var read in reads)
            await RefusedAsync<InvalidOperationException>("t.Find(table, key)", _ => read());
        foreach (var write in writes)
            await RefusedAsync<InvalidOperationException>("t.Set(table, key, value)", t => _ = write());
        await RefusedAsync<ArgumentException>("must belong", t => t.Set(standalone, 2, 2));
        await RefusedAsync<ArgumentException>("must belong", t => t.Find(other.ByName, "a"));
        await RefusedAsync<ArgumentException>("must belong", t => t.Next(other.Ids));
        await RefusedAsync<ArgumentException>("Reverse", t => t.Matching(club.ByTeam, 1, fromEnd: true));
        await Assert.ThrowsAsync<InvalidOperationException>(() => club.Counters.TransactAsync(t => t.Set(1, club.Players.Count)).AsTask());
        await Assert.ThrowsAsync<ArgumentException>(() => club.TransactAsync(static async _ => await Task.Yield()).AsTask());
        var escaped = await club.TransactAsync(static t => t);
        Assert.Throws<InvalidOperationException>(() => escaped.Set(club.Counters, 1, 1));
        Assert.Empty(await club.Counters.GetSnapshotAsync());
        Assert.Equal(5, await club.TransactAsync(_ => standalone.Single().Value));

        async Task RefusedAsync<TException>(string fix, Action<DatabaseTransaction> mistake)
            where TException : Exception => Assert.Contains(fix, (await Assert.ThrowsAsync<TException>(() => club.TransactAsync(t =>
            {
                t.Set(club.Counters, 1, 1);
                mistake(t);
            }).AsTask())).Message);
    });

    [Fact]
    public void An_older_release_keeps_unknown_fields_and_must_write_the_values_that_it_modifies() => _world.Run(async () =>
    {
        var (_, club) = await OpenAsync();
        await club.Players.SetAsync(1, new("ada", 0, Score: 9));
        var old = (await StartAsync()).Collections.Database("club", static schema => new OldClub(schema));
        await old.When.Online();
        Func<DatabaseTransaction, OldPlayer?>[] reads = [t => t.Find(old.Players, 1)?.Value, t => t.TryGetValue(old.Players, 1, out var p) ? p : null,
            t => t.Find(old.ByName, "ada")?.Value, t => t.Matching(old.ByName, "ada").Single().Value, t => t.Of(old.Players).First().Value];
        foreach (var read in reads)
        {
            Assert.NotNull(await old.TransactAsync(read));
            Assert.Contains("t.Set", (await Assert.ThrowsAsync<InvalidOperationException>(() => old.TransactAsync(t => Promote(read(t))).AsTask())).Message);
            await old.TransactAsync(t => t.Set(old.Players, 1, Promote(read(t))));
            await old.TransactAsync(t => t.Set(old.Players, 1, Promote(read(t)) with { Name = "ada" }));
        }

        Assert.Equal(new("ada", 2 * reads.Length, Score: 9), (await club.Players.GetAsync(1))?.Value);

        static OldPlayer Promote(OldPlayer? player)
        {
            Assert.NotNull(player);
            player.Team++;
            return player;
        }
    });

    [Fact]
    public void A_change_after_the_last_write_of_an_object_fails_the_transaction() => _world.Run(async () =>
    {
        var club = (await StartAsync()).Collections.Database("club", static schema => new OldClub(schema));
        Assert.Contains("after t.Set", (await Assert.ThrowsAsync<InvalidOperationException>(() => club.TransactAsync(t => AddThenChange(t)).AsTask())).Message);
        Assert.Empty(club.Players);
        await club.TransactAsync(t => t.Set(club.Players, 1, AddThenChange(t)));
        await club.TransactAsync(t => t.Set(club.Players, 1, AddThenChange(t) with { Name = "bob" }));
        Assert.Equal(7, club.Players.Single().Value.Team);
        await club.TransactAsync(t =>
        {
            AddThenChange(t);
            t.Remove(club.Players, 1);
        });

        OldPlayer AddThenChange(DatabaseTransaction t)
        {
            var player = new OldPlayer("ada");
            t.Set(club.Players, 1, player);
            player.Team = 7;
            return player;
        }
    });

    [Fact]
    public void A_sequence_never_issues_a_used_key() => _world.Run(async () =>
    {
        const long MaxId = (1L << 53) - 1;
        var (node, club) = await OpenAsync();
        Assert.Equal((1L, 3L), await club.TransactAsync(t =>
        {
            t.Set(club.Players, 2, new("own", 0, 0));
            return (t.Next(club.Ids), t.Next(club.Ids));
        }));
        Assert.Equal((2, 5L), await RaceAsync(club, 4, team: 0, t => t.Next(club.Ids)));
        await club.Players.SetAsync(70, new("imported", 0, 0));
        await club.Players.SetAsync(long.MaxValue, new("foreign", 0, 0));
        Assert.Equal(71, await NextAsync(club));
        await club.Players.ClearAsync();
        Assert.Equal(72, await NextAsync(club));
        Assert.Equal(1000, await NextAsync(node.Collections.Database("club", static schema => new Club(schema, firstId: 1000))));
        Assert.Equal(1001, await NextAsync(club));
        await club.Players.SetAsync(MaxId - 1, new("last", 0, 0));
        Assert.Equal(MaxId, await NextAsync(club));
        Assert.Contains("2^53", (await Assert.ThrowsAsync<InvalidOperationException>(() => NextAsync(club))).Message);

        static Task<long> NextAsync(Club database) => database.TransactAsync(t => t.Next(database.Ids)).AsTask();
    });

    [Fact]
    public void A_transaction_never_finds_an_expired_row_through_an_index() => _world.Run(async () =>
    {
        var (_, club) = await OpenAsync();
        for (var i = 0; i < 4; i++)
        {
            await club.Players.SetAsync(1, new("ada", 1, 0), TimeSpan.FromMilliseconds(3));
            await _world.DelayAsync(TimeSpan.FromMilliseconds(5));
            Assert.Null(await club.TransactAsync(t => i % 2 == 0 ? t.Find(club.ByName, "ada") : t.Matching(club.ByTeam, 1).FirstOrDefault()));
        }
    });

    // Runs a transaction whose first attempt precedes a write of one player.
    private static async Task<(int Runs, T Result)> RaceAsync<T>(Club club, long key, int team, Func<DatabaseTransaction, T> read)
    {
        var (runs, write) = (0, club.Players.SetAsync(key, new($"p{key}", team, 0)).AsTask());
        var result = await club.TransactAsync(t =>
        {
            t.Set(club.Players, -1, new("racer", -1, ++runs)); // the writes of one table are submitted in order
            return read(t);
        });
        await write;
        return (runs, result);
    }

    private Task<Network> StartAsync() => _world.StartAsync("tables", new NetworkOptions { Replicas = 1 });

    private async Task<(Network Node, Club Club)> OpenAsync()
    {
        var node = await StartAsync();
        var club = node.Collections.Database("club", static schema => new Club(schema));
        await club.When.Online();
        return (node, club);
    }

    private sealed record OldPlayer(string Name)
    {
        public int Team { get; set; }
    }

    private sealed class OldClub : Database
    {
        public OldClub(DatabaseSchema schema)
            : base(schema) => ByName = schema.UniqueIndex(Players = schema.Table<long, OldPlayer>("players"), p => p.Name);

        public Table<long, OldPlayer> Players { get; }

        public UniqueIndex<string, long, OldPlayer> ByName { get; }
    }
}
