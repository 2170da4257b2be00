using Medallion.Threading;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Mosaik.Hosting.Tests;

namespace Mosaik.Integrations.Tests.Locks;

/// <summary>Locks of three hosts on loopback, with real threads.</summary>
public sealed class LockHostTests
{
    [Theory, InlineData(true), InlineData(false)]
    public async Task Locks_without_a_quorum_keep_the_replica_unready_unless_they_opt_out(bool affectsReadiness)
    {
        using var host = Hosts.Build(s => s.AddMosaikLocks(options => options.AffectsReadiness = affectsReadiness).AddMosaik("shop", Hosts.Curt), "Replicas=3");
        await host.StartAsync();
        var check = (await Hosts.CheckAsync(host, "ready")).Entries["mosaik-ready"];
        Assert.Equal(affectsReadiness ? HealthStatus.Unhealthy : HealthStatus.Healthy, check.Status);
        Assert.Equal(affectsReadiness, check.Description?.StartsWith("The group \"locks\" has no leader", StringComparison.Ordinal) == true);
        await Hosts.EndAsync(host);
    }

    [Fact]
    public async Task Nine_callers_take_turns_and_never_two_are_inside()
    {
        List<IHost> hosts = [];
        while (hosts.Count < 3)
        {
            hosts.Add(Hosts.Build(
                static services => services.AddMosaikLocks(static options => options.Lease = BusyMachine.Patience).AddMosaik("shop", Hosts.Curt),
                "Replicas=3",
                $"Peers={(hosts.Count == 0 ? "" : Hosts.AddressOf(hosts[0]))}"));
            await hosts[^1].StartAsync();
        }

        var (inside, turns) = (0, 0);
        await Task.WhenAll(Enumerable.Range(0, 9).Select(caller => Task.Run(async () =>
        {
            var job = hosts[caller % 3].Services.GetRequiredService<IDistributedLockProvider>().CreateLock("job");
            for (var i = 0; i < 10; i++)
            {
                await using var handle = await job.AcquireAsync(BusyMachine.Patience);
                Assert.Equal(1, Interlocked.Increment(ref inside));
                await Task.Yield();
                turns++;
                Interlocked.Decrement(ref inside);
            }
        })));
        Assert.Equal(90, turns);

        var locks = hosts.ConvertAll(static host => host.Services.GetRequiredService<IDistributedLockProvider>());
        using (locks[0].AcquireLock("job"))
            Assert.Null(locks[1].TryAcquireLock("job"));
        Assert.NotNull(locks[1].TryAcquireLock("job"));
        await Task.WhenAll(hosts.Select(Hosts.EndAsync));
    }
}
