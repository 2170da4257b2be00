using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Collections;
using Mosaik.Jobs;
using Mosaik.Testing;

namespace Mosaik.Hosting.Tests;

/// <summary>A test cluster can repeat functions and jobs, while each write is still committed once.</summary>
public sealed class RepeatedWorkTests : ClusterHosts
{
    private readonly ConcurrentQueue<string> _runs = [];

    [Theory, Slow, InlineData(1, false), InlineData(1, true), InlineData(3, true)]
    public async Task Functions_and_jobs_run_twice_only_on_request(int replicas, bool repeats)
    {
        var cluster = new TestCluster(replicas, TimeSpan.FromMilliseconds(5)) { RepeatsWork = repeats };
        var hosts = new List<IHost>();
        while (hosts.Count < replicas)
        {
            hosts.Add(await StartAsync("Testing", builder =>
            {
                AddShop(builder).AddTable<int, int>("rows").AddMap<int, int>("items").AddWorkQueue<string>("jobs").AddWorker<Recorder>();
                cluster.AddReplica(builder.Services.AddSingleton(_runs));
            }));
        }

        await cluster.WaitUntilIdleAsync();
        var (table, queue) = (Get<Table<int, int>>(hosts[0]), Get<WorkQueue<string>>(hosts[0]));
        var (transactionRuns, updateRuns) = (0, 0);
        await table.TransactAsync(transaction =>
        {
            transactionRuns++;
            transaction.Set(0, (transaction.Find(0)?.Value ?? 0) + 1);
            transaction.Enqueue(queue, "returns");
        });
        var updated = await Get<Map<int, int>>(hosts[0]).UpdateAsync(0, value =>
        {
            updateRuns++;
            return value + 1;
        });
        await queue.EnqueueAsync("completes");
        await queue.EnqueueAsync("fails");
        await cluster.WaitUntilIdleAsync();
        Assert.Equal((1, 1), (table.Find(0)?.Value, updated));
        await Task.WhenAll(hosts.Select(Hosts.StopAsync)); // waits for the handlers that have settled their jobs early

        Assert.Equal(repeats ? (2, 2) : (1, 1), (transactionRuns, updateRuns));
        Assert.Equal(
            repeats ? "completes False, completes True, fails True, returns 1, returns 1" : "completes True, fails True, returns 1",
            string.Join(", ", _runs.Order(StringComparer.Ordinal)));
    }

    [Fact, Slow]
    public async Task Sequences_backfills_and_transactions_of_jobs_take_effect_once()
    {
        var cluster = new TestCluster { RepeatsWork = true };
        var host = await StartAsync("Testing", builder =>
        {
            AddShop(builder).AddDatabase<Ledger>("ledger").AddWorkQueue<int>("entries").AddWorker<Bookkeeper>();
            cluster.AddReplica(builder.Services);
        });
        await cluster.WaitUntilIdleAsync();
        var ledger = Get<Ledger>(host);
        await Get<WorkQueue<int>>(host).EnqueueAsync(10);
        await Get<WorkQueue<int>>(host).EnqueueAsync(10);
        await cluster.WaitUntilIdleAsync();
        Assert.Equal(2, await ledger.BackfillAsync("raise", ledger.Entries, static (_, row) => row.Value + 1));
        Assert.Equal([(1L, 11), (2L, 11)], ledger.Entries.Select(static row => (row.Key, row.Value)));
    }

    private sealed class Ledger : Database
    {
        public Ledger(DatabaseSchema schema) : base(schema) => Ids = schema.Sequence(Entries = schema.Table<long, int>("entries"));

        public Table<long, int> Entries { get; }

        public TableSequence Ids { get; }
    }

    private sealed class Bookkeeper(Ledger ledger) : IWorker<int>
    {
        public async Task RunAsync(Job<int> job, CancellationToken cancellationToken) =>
            await ledger.TransactOnceAsync(job, t => t.Add(ledger.Entries, t.Next(ledger.Ids), job.Value), cancellationToken: cancellationToken);
    }

    private sealed class Recorder(ConcurrentQueue<string> runs) : IWorker<string>
    {
        public async Task RunAsync(Job<string> job, CancellationToken cancellationToken) => runs.Enqueue(job.Value switch
        {
            "completes" => $"completes {await job.CompleteAsync()}",
            "fails" => $"fails {await job.FailAsync("as the test wants it")}",
            _ => $"returns {job.Attempt}",
        });
    }
}
