using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Collections;
using Mosaik.DistributedLock;
using Mosaik.Functions;
using Mosaik.Jobs;
using Mosaik.Testing;

namespace Mosaik.Hosting.Tests;

/// <summary>Read scopes neither stop the work that needs no quorum, nor block a simulation.</summary>
public sealed class ReadScopeOutageTests : ClusterHosts
{
    private static readonly FunctionDefinition<int, int> Count = new("count");

    [Fact, Slow]
    public async Task Functions_continue_and_jobs_wait_while_a_table_has_no_quorum()
    {
        var cluster = new TestCluster(replicas: 3, TimeSpan.Zero);
        var hosts = new List<IHost>();
        while (hosts.Count < 3)
        {
            hosts.Add(await StartAsync("Testing", builder =>
            {
                AddShop(builder).AddWorkQueue<int>("jobs");
                cluster.AddReplica(builder.Services.AddMosaikLocks());
            }));
        }

        await cluster.WaitUntilIdleAsync();
        var node = Get<Network>(hosts[0]);
        var tables = hosts.ConvertAll(static host => Get<Network>(host).Collections.Table<int, int>("stock", new() { WriteTimeout = TimeSpan.FromMilliseconds(100) }));
        foreach (var table in tables)
            await table.When.Online().WaitAsync(TestContext.Current.CancellationToken);
        var stock = tables[0];

        // A worker takes no job during an outage, so the job starts before it.
        var (started, outage) = (new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously), new TaskCompletionSource());
        using var stop = new CancellationTokenSource();
        var queue = Get<WorkQueue<int>>(hosts[0]);
        var worker = queue.ProcessAsync(
            async (_, _) =>
            {
                started.TrySetResult();
                await outage.Task;
                Assert.Empty(stock);
            },
            new() { MaxAttempts = 1 },
            stop.Token);
        await queue.EnqueueAsync(0);
        await started.Task.WaitAsync(BusyMachine.Timeout);
        await Task.WhenAll(tables[1].DisposeAsync().AsTask(), tables[2].DisposeAsync().AsTask());
        await stock.When.Online().Not().WaitAsync(TestContext.Current.CancellationToken).AsTask().WaitAsync(BusyMachine.Timeout);

        node.Functions.Serve(Count, (_, _) => stock.Count);
        Assert.Equal(0, await node.Functions.Caller(Count, new() { Timeout = BusyMachine.Timeout }).CallAsync(0));
        Assert.Empty(stock);
        await using (await Get<MosaikLockProvider>(hosts[0]).CreateLock("a").AcquireAsync())
            Assert.ThrowsAny<CollectionOfflineException>(() => stock.Count);

        outage.SetResult();
        await BusyMachine.UntilAsync(() => queue.GetStatistics().ConsumerGroups[0].Running == 0);
        var group = queue.GetStatistics().ConsumerGroups[0];
        Assert.Equal((1, 0, 0), (group.Waiting + group.Delayed, group.DeadLetters, group.Completed));
        await stop.CancelAsync();
        await worker;
    }

    [Fact]
    public void A_restart_makes_a_replica_current_in_a_simulation()
    {
        using var world = new SimulatedWorld();
        world.Run(async () =>
        {
            var nodes = new List<Network>();
            while (nodes.Count < 3)
                nodes.Add(await world.StartAsync("shop", new() { Replicas = 3 }));
            var tables = nodes.ConvertAll(static node => node.Collections.Table<int, int>("stock"));
            for (var i = 0; i < nodes.Count; i++)
            {
                await tables[(i + 1) % nodes.Count].SetAsync(i, i);
                await nodes[i].Collections.RestartReadScopeAsync();
                Assert.Equal(i + 1, tables[i].Count);
            }
        });
    }
}
