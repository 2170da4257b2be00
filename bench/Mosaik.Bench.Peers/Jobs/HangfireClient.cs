using System.Net;
using Hangfire;
using Hangfire.PostgreSql;
using Hangfire.PostgreSql.Factories;
using Mosaik.Bench.Contracts.Consensus;
using Mosaik.Bench.Peers.Messaging;

namespace Mosaik.Bench.Peers.Jobs;

/// <summary>A Hangfire client and server in one process, on a single PostgreSQL server with fsync and without replicas.</summary>
public sealed class HangfireClient : QueueClient
{
    // Each worker and each enqueue call blocks a thread and a connection. 20 is the largest default worker count of Hangfire.
    private const int Threads = 20;

    private readonly TaskFactory _enqueuers = new(new ConcurrentExclusiveSchedulerPair(TaskScheduler.Default, Threads).ConcurrentScheduler);

    // OpenAsync sets these.
    private BackgroundJobClient _client = null!;
    private BackgroundJobServer _server = null!;
    private string _payload = "";

    /// <summary>The job, which Hangfire calls by reflection.</summary>
    public void Handle(string payload) => OnHandled();

    /// <inheritdoc/>
    protected override double ExternalCpuSeconds() => Brokers.CpuSeconds("postgres");

    /// <inheritdoc/>
    protected override Task OpenAsync(IPEndPoint localEndPoint, IPEndPoint[] all)
    {
        ThreadPool.SetMinThreads(2 * Threads, 1);
        GlobalConfiguration.Configuration.SetDataCompatibilityLevel(CompatibilityLevel.Version_180).UseSimpleAssemblyNameTypeSerializer().UseRecommendedSerializerSettings();
        var options = new PostgreSqlStorageOptions { SchemaName = $"bench{Environment.ProcessId}", QueuePollInterval = TimeSpan.FromMilliseconds(50) };
        var storage = new PostgreSqlStorage(new NpgsqlConnectionFactory($"{Brokers.Postgres};Max Auto Prepare=50", options), options);
        (_client, _payload) = (new BackgroundJobClient(storage), new string('x', Plan.Size - "\"\"".Length));
        _server = new BackgroundJobServer(new BackgroundJobServerOptions { WorkerCount = Threads, Activator = new SingleActivator(this) }, storage);
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    protected override ValueTask EnqueueAsync(ReadOnlyMemory<byte> payload) =>
        new(_enqueuers.StartNew(() => _client.Enqueue<HangfireClient>(client => client.Handle(_payload))));

    /// <inheritdoc/>
    protected override ValueTask CloseAsync()
    {
        _server.Dispose();
        return default;
    }

    private sealed class SingleActivator(HangfireClient client) : JobActivator
    {
        public override object ActivateJob(Type jobType) => client;
    }
}
