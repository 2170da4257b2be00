using Medallion.Threading;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Mosaik.Hosting.Tests;

namespace Mosaik.Integrations.Tests.Locks;

/// <summary>Locks of three hosts on loopback, with real threads.</summary>
public sealed class LockHostTests
{
    [Theory, InlineData(true), InlineData(false)]
    public async Task Locks_without_a_quorum_keep_the_replica_unready_unless_they_opt_out(bool affectsReadiness)
    {
        using var host = Hosts.Build(s => s.AddMosaikLocks(options => options.AffectsReadiness = affectsReadiness).AddMosaik("shop", Hosts.FastShutdown), "Replicas=3");
        await host.StartAsync();
        var check = (await Hosts.CheckAsync(host, "ready")).Entries["mosaik-ready"];
        Assert.Equal(affectsReadiness ? HealthStatus.Unhealthy : HealthStatus.Healthy, check.Status);
        Assert.Equal(affectsReadiness, check.Description?.StartsWith("The group \"locks\" has no leader", StringComparison.Ordinal) == true);
        await Hosts.StopAsync(host);
    }

    [Fact]
    public async Task A_garbage_collected_handle_releases_its_lock_and_the_warning_escapes_the_name()
    {
        using var log = new CapturedLog();
        using var host = Hosts.Build(s => s.AddSingleton<ILoggerProvider>(log).AddMosaikLocks().AddMosaik("shop", Hosts.FastShutdown), "Replicas=1");
        await host.StartAsync();
        var job = host.Services.GetRequiredService<IDistributedLockProvider>().CreateLock("job\n\u001b[31m" + new string('x', 7000));
        var lost = await Task.Run(() => job.Acquire().HandleLostToken);
        await BusyMachine.UntilAsync(() =>
        {
            GC.Collect();
            return log.Warnings.Any(static line => line.Contains("garbage-collected", StringComparison.Ordinal));
        });
        Assert.True(lost.IsCancellationRequested);
        Assert.Contains(log.Warnings, static line => line.Contains(@"job\u000A\u001B[31m", StringComparison.Ordinal) && line.Length < 500);
        await (await job.AcquireAsync(BusyMachine.Timeout)).DisposeAsync();
        await Hosts.StopAsync(host);
    }

    [Fact]
    public async Task Without_replicas_the_start_fails_with_that_error_alone()
    {
        using var log = new CapturedLog();
        for (var i = 0; i < 10; i++)
        {
            var host = Hosts.Build(s => s.AddSingleton<ILoggerProvider>(log).AddMosaik("shop", Hosts.FastShutdown).Services.AddMosaikLocks());
            var services = host.Services.GetServices<IHostedService>().OfType<BackgroundService>().ToList();
            Assert.Contains("Mosaik:Replicas", (await Assert.ThrowsAsync<Networking.MosaikConfigurationException>(() => host.RunAsync())).Message);
            var ended = Task.WhenAll(services.Select(static service => service.ExecuteTask).OfType<Task>());
            await Task.WhenAny(ended);
            Assert.Null(ended.Exception);
        }

        Assert.DoesNotContain(log.Warnings, static line => line.Contains("BackgroundService", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Nine_callers_hold_the_lock_one_at_a_time()
    {
        List<IHost> hosts = [];
        while (hosts.Count < 3)
        {
            hosts.Add(Hosts.Build(
                static services => services.AddMosaikLocks(static options => options.Lease = BusyMachine.Timeout).AddMosaik("shop", Hosts.FastShutdown),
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
                await using var handle = await job.AcquireAsync(BusyMachine.Timeout);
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
        await Task.WhenAll(hosts.Select(Hosts.StopAsync));
    }
}
