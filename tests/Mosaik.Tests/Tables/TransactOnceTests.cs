using Mosaik.Collections;
using Mosaik.Jobs;
using Mosaik.Tables.Driver.Databases;
using Mosaik.Testing;

namespace Mosaik.Tests.Tables;

public sealed class TransactOnceTests : IDisposable
{
    private readonly SimulatedWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact, Slow]
    public void Each_job_of_each_queue_and_consumer_group_takes_effect_once() => _world.Run(async () =>
    {
        var (node, shop) = await StartAsync();
        List<(int Attempt, bool IsCommitted)> calls = [];
        foreach (var name in (string[])["a", "b"])
        {
            var queue = node.Jobs.WorkQueue<int>(name, new() { ConsumerGroups = ["x", "y"] });
            await queue.EnqueueAsync(1);
            await queue.EnqueueAsync(1);
            _ = queue.ProcessAsync(HandleAsync, new() { ConsumerGroup = "x" });
            _ = queue.ProcessAsync(HandleAsync, new() { ConsumerGroup = "y" });
        }

        await _world.DelayAsync(TimeSpan.FromSeconds(30));
        Assert.Equal(16, calls.Count);
        Assert.All(calls, static call => Assert.Equal(call.Attempt == 1, call.IsCommitted));
        Assert.Equal(8, shop.Total);

        var state = shop.ReadState();
        var records = Assert.Single(state.Catalog.Tables, static table => table.Name == "$jobs");
        Assert.Equal(8, state.FindTable(records.Id)?.Items.Count);
        Assert.Contains(records.Id, SchemaRegistry.Of(shop.Instance).DeclaredIds);
        await _world.DelayAsync(TimeSpan.FromSeconds(40));
        Assert.Equal(0, shop.ReadState().FindTable(records.Id)?.Items.Count);

        async Task HandleAsync(Job<int> job, CancellationToken cancellationToken)
        {
            calls.Add((job.Attempt, await shop.TransactOnceAsync(job, shop.Increment, lifetime: TimeSpan.FromMinutes(1), cancellationToken: cancellationToken)));
            if (job.Attempt == 1)
                throw new IOException("The mail server is down.");
        }
    });

    [Fact]
    public void A_second_transaction_of_a_job_needs_its_own_step() => _world.Run(async () =>
    {
        var (node, shop) = await StartAsync();
        var queue = node.Jobs.WorkQueue<int>("jobs");
        await queue.EnqueueAsync(1);
        List<Exception?> errors = [];
        _ = queue.ProcessAsync(async (job, _) =>
        {
            errors.Add(await Record.ExceptionAsync(async () => await shop.TransactOnceAsync(job, static _ => throw new FormatException())));
            foreach (var step in (string?[])[null, null, "second"])
                errors.Add(await Record.ExceptionAsync(async () => await shop.TransactOnceAsync(job, shop.Increment, step)));
        });
        await _world.DelayAsync(TimeSpan.FromSeconds(5));
        Assert.Equal([typeof(FormatException), null, typeof(InvalidOperationException), null], errors.Select(static error => error?.GetType()));
        Assert.Equal(2, shop.Total);
    });

    [Fact]
    public void A_recreated_queue_repeats_numbers_but_not_jobs() => _world.Run(async () =>
    {
        var (node, shop) = await StartAsync();
        for (var total = 1; total <= 2; total++)
        {
            await using var queue = node.Jobs.WorkQueue<int>("jobs");
            await queue.EnqueueAsync(1);
            _ = queue.ProcessAsync(async (job, token) => await shop.TransactOnceAsync(job, shop.Increment, cancellationToken: token));
            await _world.DelayAsync(TimeSpan.FromSeconds(5));
            Assert.Equal(total, shop.Total);
        }
    });

    [Fact]
    public void A_job_keeps_its_record_on_a_new_member_and_after_a_restore() => _world.Run(async () =>
    {
        var store = Directory.CreateTempSubdirectory();
        var options = new NetworkOptions { Replicas = 1, Backup = new Uri(store.FullName).AbsoluteUri };
        List<bool> results = [];
        try
        {
            var (first, shop) = await StartAsync(options);
            await first.Jobs.WorkQueue<int>("jobs").EnqueueAsync(1);
            await FailOnceAsync(first, shop);
            var (second, copy) = await StartAsync(options);
            await FailOnceAsync(second, copy);
            await second.DisposeAsync();
            await first.DisposeAsync();
            (first, shop) = await StartAsync(options.Restoring());
            await FailOnceAsync(first, shop);
            Assert.Equal([true, false, false], results);
            await first.DisposeAsync();
        }
        finally
        {
            store.Delete(recursive: true);
        }

        async Task FailOnceAsync(Network node, Shop shop)
        {
            var queue = node.Jobs.WorkQueue<int>("jobs");
            await queue.When.Online();
            await queue.RequeueAllAsync(JobState.DeadLetter);
            using var stop = new CancellationTokenSource();
            _ = queue.ProcessAsync(async (job, token) =>
            {
                results.Add(await shop.TransactOnceAsync(job, shop.Increment, cancellationToken: token));
                await job.FailAsync("The mail server is down.");
            }, cancellationToken: stop.Token);
            await _world.DelayAsync(TimeSpan.FromSeconds(5));
            await stop.CancelAsync();
        }
    });

    [Fact]
    public void An_asynchronous_function_writes_nothing_and_leaves_no_record() => _world.Run(async () =>
    {
        var (_, shop) = await StartAsync();
        var job = new Job<int>(1) { Number = 1 };
        var error = await Record.ExceptionAsync(async () => await shop.TransactOnceAsync(job, IncrementAndYield));
        Assert.Contains("must be synchronous", error?.Message, StringComparison.Ordinal);
        Assert.True(await shop.TransactOnceAsync(job, shop.Increment));
        Assert.Equal(1, shop.Total);

        async void IncrementAndYield(DatabaseTransaction transaction)
        {
            shop.Increment(transaction);
            await Task.Yield();
        }
    });

    [Fact]
    public void The_job_of_a_unit_test_is_identified_by_its_number_or_else_by_the_object() => _world.Run(async () =>
    {
        var (_, shop) = await StartAsync();
        var unnumbered = new Job<int>(1);
        List<bool> results = [];
        foreach (var job in (Job<int>[])[unnumbered, unnumbered, new(1), new(1) { Number = 5 }, new(1) { Number = 5 }])
            results.Add(await shop.TransactOnceAsync(job, shop.Increment));
        Assert.Equal([true, false, true, true, false], results);
        Assert.Equal(3, shop.Total);

        // Released databases hold keys of this form, so never change the derivation.
        var records = shop.Schema.CreateUndeclaredTable<string, string>("$jobs");
        Assert.Equal("5/714c4b9005d15591", Assert.Single(records).Key);
    });

    private async Task<(Network Node, Shop Shop)> StartAsync(NetworkOptions? options = null)
    {
        var node = await _world.StartAsync("shop", options ?? new NetworkOptions { Replicas = 1 });
        return (node, node.Collections.Database("main", static schema => new Shop(schema)));
    }

    private sealed class Shop(DatabaseSchema schema) : Database(schema)
    {
        private readonly Table<int, int> _totals = schema.Table<int, int>("totals");

        public int Total => _totals.Find(0)?.Value ?? 0;

        public void Increment(DatabaseTransaction transaction) => transaction.Set(_totals, 0, (transaction.Find(_totals, 0)?.Value ?? 0) + 1);
    }
}
