using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Collections;
using Mosaik.Jobs;
using Mosaik.Testing;

namespace Mosaik.Hosting.Tests;

/// <summary>Databases in a host and in a test cluster.</summary>
public sealed class DatabaseHostingTests : ClusterHosts
{
    [Theory, Slow, InlineData(1), InlineData(3)]
    public async Task A_database_and_its_tables_are_injected(int replicas)
    {
        var cluster = new TestCluster(replicas);
        var hosts = new List<IHost>();
        while (hosts.Count < replicas)
        {
            hosts.Add(await StartAsync("Testing", builder =>
            {
                AddShop(builder).AddDatabase<Store>("main").AddWorkQueue<int>("countdown").AddWorker<Countdown>();
                cluster.AddReplica(builder.Services);
            }));
        }

        if (replicas > 1) // a single replica has declared its schema when the host has started
            await cluster.WaitUntilIdleAsync();
        Assert.Empty(Get<Store>(hosts[0]).Steps);
        await Get<WorkQueue<int>>(hosts[0]).EnqueueAsync(3);
        await cluster.WaitUntilIdleAsync();
        Assert.All(hosts, static host => Assert.Equal(3, Get<Table<int, int>>(host).Count));
        Assert.Equal("Testing", Get<Store>(hosts[0]).EnvironmentName);
        await Task.WhenAll(hosts.Select(Hosts.StopAsync));
    }

    [Fact]
    public async Task Two_databases_of_one_class_are_selected_by_name()
    {
        var host = await StartAsync("Testing", static builder =>
        {
            var mosaik = AddShop(builder).AddDatabase<Store>("east").AddDatabase<Store>("west");
            AssertRefused("public constructor", () => mosaik.AddDatabase<Database>("abstract"));
            new TestCluster().AddReplica(builder.Services);
        });
        await host.Services.GetRequiredKeyedService<Store>("east").Steps.SetAsync(1, 1);
        Assert.Null(await host.Services.GetRequiredKeyedService<Store>("west").Steps.GetAsync(1));
        AssertRefused("FromKeyedServices", () => Get<Store>(host));
        AssertRefused("Inject its database", () => Get<Table<int, int>>(host));
        await Hosts.StopAsync(host);
    }

    private static void AssertRefused(string fix, Func<object> call) =>
        Assert.Contains(fix, Assert.Throws<InvalidOperationException>(call).Message, StringComparison.Ordinal);

    private sealed class Store(IHostEnvironment environment, DatabaseSchema schema) : Database(schema)
    {
        public Table<int, int> Steps { get; } = schema.Table<int, int>("steps");

        public string EnvironmentName => environment.EnvironmentName;
    }

    private sealed class Countdown(Store store, WorkQueue<int> queue) : IWorker<int>
    {
        public async Task RunAsync(Job<int> job, CancellationToken cancellationToken) => await store.TransactAsync(transaction =>
        {
            transaction.Set(store.Steps, job.Value, 0);
            if (job.Value > 1)
                transaction.Enqueue(queue, job.Value - 1);
        }, cancellationToken);
    }
}
