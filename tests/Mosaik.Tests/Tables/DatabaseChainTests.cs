using Mosaik.Collections;
using Mosaik.Tables.Driver;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;
using Mosaik.Testing;

namespace Mosaik.Tests.Tables;

/// <summary>Concurrent transactions of a database on three nodes, in virtual time.</summary>
public sealed class DatabaseChainTests : IDisposable
{
    private readonly SimulatedWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Theory, Slow, InlineData(1), InlineData(2)]
    public void Reads_through_indexes_match_a_serial_replay_in_the_order_of_revisions(int seed) => _world.Run(async () =>
    {
        var (clubs, random, lastId, refusals) = (await OpenAsync(), new Random(seed), 0, 0);
        var history = new SortedDictionary<ulong, List<Action<SortedDictionary<long, Player>>>>();
        await Task.WhenAll(Enumerable.Range(0, 24).Select(async caller =>
        {
            while (lastId < 500)
            {
                var (club, id, plan) = (clubs[caller % 3], ++lastId, random.Next());
                List<Action<SortedDictionary<long, Player>>> steps = [];
                try
                {
                    var revision = await club.TransactAsync(t => { steps = Run(club, t, id, new Random(plan)); });
                    history.Add(revision.Value, steps);
                }
                catch (DuplicateKeyException)
                {
                    refusals++;
                }
            }
        }));

        SortedDictionary<long, Player> model = [];
        foreach (var step in history.Values.SelectMany(static steps => steps))
            step(model);
        Assert.Equal(model.Values, (await clubs[0].Players.GetSnapshotAsync()).Select(static row => row.Value));
        Assert.Equal(history.Count, clubs[0].Counters.Sum(static row => row.Value));
        Assert.InRange(refusals, 10, 300);
    });

    [Fact]
    public void Inserts_on_all_nodes_share_rounds_and_get_consecutive_ids() => _world.Run(async () =>
    {
        var clubs = await OpenAsync();
        var (start, inserts, ids) = (clubs[0].Instance.Group.LogPosition.Index.Value, new int[3], new SortedDictionary<ulong, long>());
        await Task.WhenAll(Enumerable.Range(0, 48).Select(async caller =>
        {
            for (var (club, i) = (clubs[caller % 3], 0); ids.Count < 1500; i++)
            {
                var (name, id) = ($"{caller}/{i}", 0L);
                var revision = await club.TransactAsync(t =>
                {
                    Assert.Null(t.Find(club.ByName, name));
                    Assert.Equal(i, t.Matching(club.ByTeam, caller).Count);
                    t.Set(club.Players, id = t.Next(club.Ids), new Player(name, caller, 0));
                });
                ids.Add(revision.Value, id);
                inserts[caller % 3]++;
            }
        }));
        Assert.Equal(Enumerable.Range(1, ids.Count).Select(static id => (long)id), ids.Values);
        Assert.InRange(inserts.Min(), 150, 1500);
        Assert.InRange(clubs[0].Instance.Group.LogPosition.Index.Value - start, 0UL, 500UL);
    });

    [Fact]
    public void A_hot_row_is_chained_through_its_table_and_through_a_unique_index() => _world.Run(async () =>
    {
        var club = (await OpenAsync())[0];
        await club.Players.SetAsync(1, new("ada", 0, 0));
        var start = club.Instance.Group.LogPosition.Index.Value;
        await Task.WhenAll(Enumerable.Range(0, 300).Select(i => i % 2 == 0
            ? club.Players.TransactAsync(static t => t.Set(1, Increment(t.Find(1)))).AsTask()
            : club.TransactAsync(t => t.Set(club.Players, 1, Increment(t.Find(club.ByName, "ada")))).AsTask()));
        Assert.Equal(300, club.Players.Find(1)?.Value.Score);
        Assert.InRange(club.Instance.Group.LogPosition.Index.Value - start, 0UL, 20UL);

        static Player Increment(TableRow<long, Player>? row) => new("ada", 0, (row?.Value.Score ?? 0) + 1);
    });

    [Fact]
    public void A_duplicate_in_a_chain_fails_only_its_caller_and_costs_one_round() => _world.Run(async () =>
    {
        var club = (await OpenAsync())[0];
        var start = club.Instance.Group.LogPosition.Index.Value;
        var errors = await Task.WhenAll(Enumerable.Range(0, 60).Select(async i =>
        {
            try
            {
                await club.TransactAsync(t => t.Set(club.Players, t.Next(club.Ids), new($"{i / 3}", 0, i)));
                return 0;
            }
            catch (DuplicateKeyException)
            {
                return 1;
            }
        }));
        Assert.Equal(Enumerable.Range(0, 60).Where(i => errors[i] == 0), club.Players.Select(static row => row.Value.Score).Order());
        Assert.Equal((40, 20L), (errors.Sum(), club.Players.Last().Key));
        Assert.InRange(club.Instance.Group.LogPosition.Index.Value - start, 0UL, 45UL);
    });

    [Fact]
    public void Writers_yield_to_a_transaction_that_keeps_losing_its_index_range() => _world.Run(async () =>
    {
        var clubs = await OpenAsync();
        var (leader, follower) = (clubs.First(static club => club.Instance.Group.IsLeader), clubs.First(static club => !club.Instance.Group.IsLeader));
        var (runs, isDone) = (0, false);
        var writers = Task.WhenAll(Enumerable.Range(0, 4).Select(async key =>
        {
            while (!isDone)
                await leader.TransactAsync(t => t.Set(leader.Players, key, new Player($"{key}", 7, (t.Find(leader.Players, key)?.Value.Score ?? 0) + 1)));
        }));
        await follower.TransactAsync(t => t.Set(follower.Counters, ++runs, t.Matching(follower.ByTeam, 7).Sum(static row => row.Value.Score)));
        isDone = true;
        await writers;
        Assert.InRange(runs, 2, 10);
    });

    [Fact]
    public void Writers_yield_on_all_rows_that_a_starving_transaction_reads() => _world.Run(async () =>
    {
        var clubs = await OpenAsync();
        var (leader, follower) = (clubs.First(static club => club.Instance.Group.IsLeader), clubs.First(static club => !club.Instance.Group.IsLeader));
        var (keys, runs, isDone) = (Enumerable.Range(0, 8).ToList(), 0, false);
        var writers = Task.WhenAll(keys.Select(async key =>
        {
            while (!isDone)
                await leader.Counters.TransactAsync(t => t.Set(key, (t.Find(key)?.Value ?? 0) + 1));
        }));
        await follower.Counters.TransactAsync(t => t.Set(keys.Count + runs++, keys.Sum(key => t.Find(key)?.Value ?? 0)));
        isDone = true;
        await writers;
        Assert.InRange(runs, 2, 10);
    });

    [Theory, InlineData(1, 7, true), InlineData(2, 7, false), InlineData(1, 8, false)]
    public void A_pause_ends_early_only_when_the_starving_transaction_has_finished(int retryingNode, int retriedKey, bool endsEarly) => _world.Run(async () =>
    {
        var clubs = await OpenAsync();
        var (club, runs) = (clubs[0], 0);
        await club.Counters.SetAsync(7, 0);
        await club.Counters.SetAsync(8, 0);

        // So many conflicts give the longest pause, which is a second.
        Assert.Null(await SubmitReadAsync(node: 1, key: 7, isStale: true, conflicts: 1000));
        await club.Counters.CatchUpAsync();
        var context = club.Instance.Group.NodeContext;
        var startedAt = context.Now;
        var paused = club.Counters.TransactAsync(t => t.Set(7, (t.Find(7)?.Value ?? 0) + ++runs)).AsTask();
        Assert.NotNull(await SubmitReadAsync(retryingNode, retriedKey, isStale: false, conflicts: 1001));
        await paused;
        Assert.Equal((2, endsEarly), (runs, context.Now - startedAt < TimeSpan.FromMilliseconds(500)));

        ValueTask<ulong?> SubmitReadAsync(int node, int key, bool isStale, uint conflicts)
        {
            var row = club.Counters.State.Items[key - 7].AsRow();
            var read = ReadCondition.FromKey(WireKey.Prefix(club.Counters.View.TableId, row.KeyBytes), isStale ? 0 : row.Revision);
            return TableDriver.Of(clubs[node].Instance).Writer.SubmitAsync(
                new Proposal([read], [], conflicts), chain: null, TimeSpan.FromSeconds(10), CancellationToken.None, CancellationToken.None);
        }
    });

    // Returns the steps that repeat the transaction on a model, and compare what it has read.
    private static List<Action<SortedDictionary<long, Player>>> Run(Club club, DatabaseTransaction t, int id, Random random)
    {
        List<Action<SortedDictionary<long, Player>>> steps = [];
        var counter = random.Next(3) == 0 ? id : 0; // the transactions without the hot row rely on their index conditions alone
        t.Set(club.Counters, counter, (t.Find(club.Counters, counter)?.Value ?? 0) + 1);
        for (var i = random.Next(1, 5); i > 0; i--)
        {
            var (key, player) = ((long)random.Next(12), new Player($"{random.Next(24)}", random.Next(5), id));
            switch (random.Next(16))
            {
                case < 6:
                    t.Set(club.Players, key, player);
                    steps.Add(model => model[key] = player);
                    break;
                case 6 or 7:
                    t.Remove(club.Players, key);
                    steps.Add(model => model.Remove(key));
                    break;
                case 8:
                    t.RemoveRange(club.Players, key, key + 2);
                    steps.AddRange(model => model.Remove(key), model => model.Remove(key + 1));
                    break;
                case 9 or 10:
                    Expect(t.Find(club.ByName, player.Name) is { } row ? [row] : [], all => all.Where(other => other.Name == player.Name).Take(1));
                    break;
                case 11 or 12:
                    Expect(t.Matching(club.ByTeam, player.Team), all => all.Where(other => other.Team == player.Team));
                    break;
                case 13:
                    Expect(t.Range(club.ByTeam, 0, 3, limit: 2, fromEnd: true), static all => all.Where(static p => p.Team < 3).OrderBy(static p => p.Team).TakeLast(2));
                    break;
                case 14:
                    Expect(t.Of(club.ByTeam).Skip(1).Take(1), static all => all.OrderBy(static p => p.Team).Skip(1).Take(1));
                    break;
                default:
                    Expect(t.Of(club.Players).Reverse().Take(1), static all => all.TakeLast(1));
                    break;
            }
        }

        return steps;

        void Expect(IEnumerable<TableRow<long, Player>> rows, Func<IEnumerable<Player>, IEnumerable<Player>> query)
        {
            var actual = rows.Select(static row => row.Value).ToList();
            steps.Add(model => Assert.Equal(query(model.Values), actual));
        }
    }

    private async Task<List<Club>> OpenAsync()
    {
        _world.Links.Default = new LinkConditions { MinLatency = TimeSpan.FromMilliseconds(1), MaxLatency = TimeSpan.FromMilliseconds(3) };
        List<Club> clubs = [];
        while (clubs.Count < 3)
            clubs.Add((await _world.StartAsync("tables", new NetworkOptions { Replicas = 3 })).Collections.Database("club", static schema => new Club(schema)));
        foreach (var club in clubs)
        {
            await club.Instance.Group.When.RosterComplete();
            await club.When.Online();
        }

        return clubs;
    }

    internal sealed record Player(string Name, int Team, int Score);

    internal sealed class Club : Database
    {
        public Club(DatabaseSchema schema, long firstId = 1)
            : base(schema)
        {
            (Counters, Players) = (schema.Table<int, int>("counters"), schema.Table<long, Player>("players"));
            (ByName, ByTeam, Ids) = (schema.UniqueIndex(Players, p => p.Name), schema.Index(Players, p => p.Team), schema.Sequence(Players, firstId));
        }

        public Table<int, int> Counters { get; }

        public Table<long, Player> Players { get; }

        public UniqueIndex<string, long, Player> ByName { get; }

        public TableIndex<int, long, Player> ByTeam { get; }

        public TableSequence Ids { get; }
    }
}
