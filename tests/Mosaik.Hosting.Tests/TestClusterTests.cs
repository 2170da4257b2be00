using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Time.Testing;
using Mosaik.Collections;
using Mosaik.Jobs;
using Mosaik.Testing;

namespace Mosaik.Hosting.Tests;

/// <summary>The test cluster isolates its hosts, and knows when they are idle.</summary>
public sealed class TestClusterTests : ClusterHosts
{
    private readonly FakeTimeProvider _time = new();

    [Theory, Slow, InlineData(1), InlineData(3)]
    public async Task Idle_follows_a_chain_of_jobs_through_the_outbox(int replicas)
    {
        var cluster = new TestCluster(replicas, TimeSpan.FromMilliseconds(20));
        await Assert.ThrowsAsync<InvalidOperationException>(() => cluster.WaitUntilIdleAsync());
        var hosts = new List<IHost>();
        while (hosts.Count < replicas)
            hosts.Add(await StartAsync(cluster));
        await cluster.WaitUntilIdleAsync();
        Assert.True(Get<Table<int, int>>(hosts[0]).SharedInstance.Group.IsLeader);

        await Get<WorkQueue<int>>(hosts[0]).EnqueueAsync(5, new JobOptions { Delay = TimeSpan.FromDays(1) });
        await cluster.WaitUntilIdleAsync();
        Assert.Empty(Get<Table<int, int>>(hosts[0]));
        _time.Advance(TimeSpan.FromDays(2));
        await cluster.WaitUntilIdleAsync();
        Assert.All(hosts, static host => Assert.Equal(5, Get<Table<int, int>>(host).Count));
        Assert.Empty(Root.GetFileSystemInfos());
        await Task.WhenAll(hosts.Select(Hosts.StopAsync));
    }

    private Task<IHost> StartAsync(TestCluster cluster) => StartAsync("Testing", builder =>
    {
        AddShop(builder).AddTable<int, int>("steps").AddWorkQueue<int>("countdown").AddWorker<Countdown>();
        cluster.AddReplica(builder.Services.AddSingleton<TimeProvider>(_time));
    }, "Replicas=5", "DataDirectory=production", $"Backup={new Uri(Path.Combine(Root.FullName, "backup"))}");

    private sealed class Countdown(Table<int, int> steps, WorkQueue<int> queue) : IWorker<int>
    {
        public async Task RunAsync(Job<int> job, CancellationToken cancellationToken) => await steps.TransactAsync(transaction =>
        {
            transaction.Set(job.Value, 0);
            if (job.Value > 1)
                transaction.Enqueue(queue, job.Value - 1);
        }, cancellationToken);
    }
}
