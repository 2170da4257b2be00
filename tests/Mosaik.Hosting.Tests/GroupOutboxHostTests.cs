using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Hosting.Tests;

/// <summary>A hosted state machine publishes its results to a queue that is registered after its group.</summary>
public sealed class GroupOutboxHostTests : ClusterHosts
{
    [Theory, Slow, InlineData(1), InlineData(3)]
    public async Task A_test_cluster_is_idle_once_the_jobs_of_a_command_have_run(int replicas)
    {
        var (cluster, totals, hosts) = (new TestCluster(replicas), new ConcurrentQueue<int>(), new List<IHost>());
        while (hosts.Count < replicas)
        {
            hosts.Add(await StartAsync("Testing", builder =>
            {
                AddShop(builder).AddGroup("till", static _ => new Till()).AddWorkQueue<int>("totals").AddWorker<Accounting>();
                cluster.AddReplica(builder.Services.AddSingleton(totals));
            }));
        }

        await cluster.WaitUntilIdleAsync();
        await Get<Group<int, Unit, int>>(hosts[^1]).ExecuteManyAsync([1, 2, 3], new CallOptions());
        await cluster.WaitUntilIdleAsync();
        Assert.Equal([1, 3, 6], totals);
        await Task.WhenAll(hosts.Select(Hosts.StopAsync));
    }

    private sealed class Till : IStateMachine<int, Unit, int>, ISnapshotable<int>, IJobPublisher
    {
        public int State { get; set; }

        public UniqueId Signature => UniqueId.From("till v1");

        public IEnumerable<string> WorkQueues => ["totals"];

        public void Apply(int command, in ApplyContext context) => context.Enqueue("totals", State += command, new() { Key = "till" });

        public int Query(Unit query) => State;
    }

    private sealed class Accounting(ConcurrentQueue<int> totals) : IWorker<int>
    {
        public Task RunAsync(Job<int> job, CancellationToken cancellationToken)
        {
            totals.Enqueue(job.Value);
            return Task.CompletedTask;
        }
    }
}
