using System.Threading.Channels;
using Medallion.Threading;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Jobs;
using Mosaik.Networking;

namespace Mosaik.Integrations.Tests.Locks;

/// <summary>The leases of a development node under a debugger. Leases last an hour here, so no test can pass by waiting for an expiration.</summary>
public sealed class SoleNodeTests : IDisposable
{
    private static readonly TimeSpan Lease = TimeSpan.FromHours(1);

    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory();
    private readonly Channel<CancellationToken> _attempts = Channel.CreateUnbounded<CancellationToken>();
    private readonly PausedClock _clock = new();

    public void Dispose() => _root.Delete(recursive: true);

    [Fact, Slow]
    public async Task A_lock_and_a_job_survive_a_pause_that_exceeds_the_lease()
    {
        using var host = Build("Development");
        await host.StartAsync();
        var (locks, queue) = (host.Services.GetRequiredService<IDistributedLockProvider>(), host.Services.GetRequiredService<WorkQueue<int>>());
        await using var held = await locks.AcquireLockAsync("report", BusyMachine.Timeout);
        await queue.EnqueueAsync(1);
        var job = await ReadAttemptAsync();

        _clock.Pause = 2 * Lease;
        await using var other = await locks.AcquireLockAsync("other", BusyMachine.Timeout);
        await queue.EnqueueAsync(2);
        await ReadAttemptAsync();
        Assert.Null(await locks.TryAcquireLockAsync("report"));
        Assert.False(held.HandleLostToken.IsCancellationRequested);
        Assert.False(job.IsCancellationRequested);
    }

    [Fact, Slow]
    public async Task A_restart_after_a_kill_frees_the_lock_and_resumes_the_job()
    {
        for (var run = 0; run < 5; run++)
        {
            using var host = Build("Development");
            await host.StartAsync();
            var held = await host.Services.GetRequiredService<IDistributedLockProvider>().AcquireLockAsync("report", BusyMachine.Timeout);
            if (run == 0)
                await host.Services.GetRequiredService<WorkQueue<int>>().EnqueueAsync(1);
            await ReadAttemptAsync();
            var node = host.Services.GetRequiredService<Network>();
            node.Abort();
            await node.DisposeAsync();
            GC.KeepAlive(held);
        }
    }

    [Fact]
    public async Task Locks_count_as_replicated_data_in_the_list_of_missing_settings()
    {
        using var host = Build("Production", hasQueue: false);
        var error = await Assert.ThrowsAsync<MosaikConfigurationException>(() => host.StartAsync());
        Assert.Contains("Mosaik:DataDirectory is missing", error.Message, StringComparison.Ordinal);
    }

    private Task<CancellationToken> ReadAttemptAsync() => _attempts.Reader.ReadAsync().AsTask().WaitAsync(BusyMachine.Timeout);

    private IHost Build(string environment, bool hasQueue = true)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new() { EnvironmentName = environment, ContentRootPath = _root.FullName });
        builder.Services.AddSingleton(_attempts).AddMosaikLocks(static options => options.Lease = Lease);
        var mosaik = builder.AddMosaikCluster("shop", options => options with { TimeProvider = _clock });
        if (hasQueue)
            mosaik.AddWorkQueue<int>("reports", static options => options with { Lease = Lease }).AddWorker<EndlessWorker>(concurrency: 2);
        return builder.Build();
    }

    /// <summary>The clock as a process sees it after a debugger has stopped the process for <see cref="Pause"/>.</summary>
    private sealed class PausedClock : TimeProvider
    {
        public TimeSpan Pause { get; set; }

        public override DateTimeOffset GetUtcNow() => base.GetUtcNow() + Pause;

        public override long GetTimestamp() => base.GetTimestamp() + ((long)Pause.TotalSeconds * TimestampFrequency);
    }

    private sealed class EndlessWorker(Channel<CancellationToken> attempts) : IWorker<int>
    {
        public async Task RunAsync(Job<int> job, CancellationToken cancellationToken)
        {
            await attempts.Writer.WriteAsync(cancellationToken, CancellationToken.None);
            await Task.Delay(Timeout.Infinite, cancellationToken);
        }
    }
}
