using Mosaik.Collections;
using Mosaik.Testing;

namespace Mosaik.Tests.Tables;

/// <summary>Ordinary programs that contend for rows on three nodes. The times are virtual, and a round trip takes 4 ms.</summary>
public sealed class ContentionTests : IDisposable
{
    private readonly SimulatedWorld _world = new();
    private readonly Random _random = new(1);
    private readonly List<Network> _nodes = [];
    private readonly List<Shop> _shops = [];

    public enum Checkout
    {
        RemovesRange,
        ExpiresAtTime,
        ReadsRevision,
        ReadsRange,
    }

    public void Dispose() => _world.Dispose();

    [Theory, Slow, InlineData(Checkout.RemovesRange), InlineData(Checkout.ExpiresAtTime), InlineData(Checkout.ReadsRevision), InlineData(Checkout.ReadsRange)]
    public void Checkouts_and_unrelated_inserts_with_a_sequence_do_not_delay_each_other(Checkout checkout) => _world.Run(async () =>
    {
        await OpenAsync();
        var until = RowLifetime.Until(_world.Time.GetUtcNow().AddHours(1));
        var signUps = OfferAsync(800, static (shop, _) => shop.TransactAsync(t => t.Set(shop.Users, t.Next(shop.UserIds), 0)));
        var checkouts = await OfferAsync(800, (shop, id) =>
        {
            var item = _random.Next(20);
            return shop.TransactAsync(t =>
            {
                var row = checkout == Checkout.ReadsRange ? t.Range(shop.Stock, item, item + 1).FirstOrDefault() : t.Find(shop.Stock, item);
                t.Set(shop.Stock, item, (row?.Value ?? 0) - 1);
                t.Set(shop.Orders, id, checkout == Checkout.ReadsRevision ? (int)(row?.Revision.Value ?? 0) : item, checkout == Checkout.ExpiresAtTime ? until : default);
                if (checkout == Checkout.RemovesRange)
                    t.RemoveStartingWith(shop.Carts, id);
            });
        });
        Assert.InRange(checkouts[400], 0, 20);
        Assert.InRange(checkouts[^8], 0, 120);
        Assert.InRange((await signUps)[^8], 0, 120);
        Assert.Equal(-800, (await _shops[0].Stock.GetSnapshotAsync()).Sum(static row => row.Value));
    });

    [Theory, InlineData(false), InlineData(true)]
    public void Buyers_of_a_sold_out_item_share_a_read_barrier(bool throws) => _world.Run(async () =>
    {
        var shop = await OpenAsync();
        await shop.Stock.SetAsync(0, 10);
        List<Task> buyers = [BuyAsync(), BuyAsync(), BuyAsync()];
        await buyers[0];
        await _world.DelayAsync(TimeSpan.FromMilliseconds(1)); // the rejected buyers form a queue, which the others join without being sent
        var rounds = shop.Instance.ReadBarrier.RoundCount;
        await Task.WhenAll([.. buyers, .. Enumerable.Range(0, 200).Select(_ => BuyAsync())]);
        Assert.InRange(shop.Instance.ReadBarrier.RoundCount - rounds, 1, 3);
        Assert.Equal(0, shop.Stock.Find(0)?.Value);

        async Task BuyAsync() => Assert.True(await Record.ExceptionAsync(async () => await shop.TransactAsync(t =>
        {
            if (t.GetRequired(shop.Stock, 0) > 0)
                t.Update(shop.Stock, 0, static count => count - 1);
            else if (throws)
                throw new FormatException();
        })) is null or FormatException);
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_function_depends_on_unread_rows_only_if_it_returns_them(bool readsLater) => _world.Run(async () =>
    {
        var shop = await OpenAsync();
        await shop.Orders.SetAsync(0, 0);
        for (var id = 1; id < 5; id++)
        {
            var (runs, insert) = (0, shop.Orders.SetAsync(id, id).AsTask());
            var orders = await shop.TransactAsync(t =>
            {
                runs++;
                var range = t.Range(shop.Orders, 0, 100);
                t.Remove(shop.Orders, range.First().Key);
                return readsLater ? range.Where(static row => row.Value >= 0) : null;
            });
            await insert;
            Assert.Equal(readsLater ? (2, id) : (1, null), (runs, orders?.Last().Key));
        }
    });

    [Fact]
    public void Calls_that_wait_for_one_key_keep_their_order_and_do_not_run_in_every_round() => _world.Run(async () =>
    {
        var shop = await OpenAsync();
        var runs = 0;
        var ids = await Task.WhenAll(Enumerable.Range(1, 100).Select(async call => await shop.TransactAsync(t =>
        {
            runs++;
            var id = t.Next(shop.UserIds);
            t.Set(shop.Users, id, call % 2 == 0 ? t.Range(shop.Users, -call, 1000).Count : 0);
            return (int)id;
        })));
        Assert.Equal(Enumerable.Range(1, 100), ids);
        Assert.InRange(runs, 100, 300);
    });

    [Fact]
    public void Calls_without_an_execution_context_share_a_chain() => _world.Run(async () =>
    {
        var shop = await OpenAsync();
        Task<double[]> calls;
        using (ExecutionContext.SuppressFlow())
            calls = Task.WhenAll(Enumerable.Range(0, 100).Select(_ => MeasureAsync(shop.TransactAsync(t => t.Set(shop.Users, t.Next(shop.UserIds), 0)))));
        Assert.InRange((await calls).Max(), 1, 40);
    });

    [Fact]
    public void No_transaction_of_a_chain_reads_a_row_that_has_already_expired() => _world.Run(async () =>
    {
        var shop = await OpenAsync();
        var past = RowLifetime.Until(_world.Time.GetUtcNow().AddHours(-1));
        var hasSeenRow = await Task.WhenAll(Enumerable.Range(0, 10).Select(async _ => await shop.TransactAsync(t =>
        {
            var exists = t.ContainsKey(shop.Orders, 0);
            t.Set(shop.Users, t.Next(shop.UserIds), 0);
            t.Set(shop.Orders, 0, 0, past);
            return exists;
        })));
        Assert.DoesNotContain(true, hasSeenRow);
    });

    [Fact, Slow]
    public void Neither_a_plain_write_nor_a_graceful_stop_waits_for_a_turn() => _world.Run(async () =>
    {
        await OpenAsync();
        var follower = _shops.FindIndex(static shop => !shop.Instance.Group.IsLeader);
        var (running, longest) = (_shops.ToHashSet(), 0.0);
        var callers = _shops.ConvertAll(shop => Task.WhenAll(Enumerable.Range(0, 8).Select(async _ =>
        {
            while (running.Contains(shop))
            {
                var milliseconds = await MeasureAsync(shop.TransactAsync(t => t.Set(shop.Users, t.Next(shop.UserIds), 0)));
                longest = Math.Max(longest, milliseconds);
            }
        })));
        var leader = _shops.Single(static shop => shop.Instance.Group.IsLeader);
        for (var i = 0; i < 8; i++)
        {
            while (!leader.Driver.Scheduler.DefersTransactions)
                await _world.DelayAsync(TimeSpan.FromMilliseconds(7));
            Assert.InRange(await MeasureAsync(leader.Orders.SetAsync(i, i)), 0, 12);
        }

        running.Remove(_shops[follower]);
        await callers[follower];
        longest = 0;
        await _nodes[follower].DisposeAsync();
        await _world.DelayAsync(TimeSpan.FromMilliseconds(200));
        running.Clear();
        await Task.WhenAll(callers);
        Assert.InRange(longest, 1, 60);
    });

    /// <summary>Starts 400 calls per second on random nodes, and returns their sorted durations.</summary>
    private async Task<double[]> OfferAsync(int count, Func<Shop, int, ValueTask<Revision>> call)
    {
        List<Task<double>> calls = [];
        while (calls.Count < count)
        {
            calls.Add(MeasureAsync(call(_shops[_random.Next(_shops.Count)], calls.Count)));
            await _world.DelayAsync(TimeSpan.FromMilliseconds(_random.Next(1, 5)));
        }

        return [.. (await Task.WhenAll(calls)).Order()];
    }

    private async Task<double> MeasureAsync(ValueTask<Revision> call)
    {
        var startedAt = _world.Time.GetTimestamp();
        await call;
        return _world.Time.GetElapsedTime(startedAt).TotalMilliseconds;
    }

    private async Task<Shop> OpenAsync()
    {
        _world.Links.Default = new() { MinLatency = TimeSpan.FromMilliseconds(1.8), MaxLatency = TimeSpan.FromMilliseconds(2.2) };
        while (_nodes.Count < 3)
        {
            _nodes.Add(await _world.StartAsync("shop", new NetworkOptions { Replicas = 3 }));
            _shops.Add(_nodes[^1].Collections.Database("main", static schema => new Shop(schema)));
        }

        foreach (var shop in _shops)
        {
            await shop.Instance.Group.When.RosterComplete();
            await shop.When.Online();
        }

        return _shops[0];
    }

    private sealed class Shop : Database
    {
        public Shop(DatabaseSchema schema)
            : base(schema)
        {
            Stock = schema.Table<int, int>("stock");
            Orders = schema.Table<int, int>("orders");
            Carts = schema.Table<(int, int), int>("carts");
            Users = schema.Table<long, int>("users");
            UserIds = schema.Sequence(Users);
        }

        public Table<int, int> Stock { get; }

        public Table<int, int> Orders { get; }

        public Table<(int, int), int> Carts { get; }

        public Table<long, int> Users { get; }

        public TableSequence UserIds { get; }
    }
}
