using System.Text.Json.Serialization;
using System.Threading.Channels;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Jobs.Protocol;
using Mosaik.Networking;

namespace Mosaik.Hosting.Tests;

/// <summary>Handlers per type, middleware, independent modules, and the start and stop of background work.</summary>
public sealed class JobHandlerTests
{
    private readonly Channel<string> _notes = Channel.CreateUnbounded<string>();

    [Fact]
    public async Task Modules_add_handlers_with_their_own_policies_and_share_headers_and_middleware()
    {
        using var host = Build(static services =>
        {
            AddQueue(services).AddHandler<Mail, Handler>().AddMiddleware<Tenant>().AddHeaders(static (_, headers) => headers["tenant"] = "ambient");
            AddQueue(services).AddHandler<Scan, Handler>(static options => options with { MaxAttempts = 1, DiscardsFailedJobs = true });
            AddQueue(services).AddHandler<Mail, Handler>(consumerGroup: "audit");
        });
        await host.StartAsync();
        var queue = host.Services.GetRequiredService<WorkQueue<Work>>();

        await queue.EnqueueAsync(new Mail());
        Assert.Equal(["mail ambient", "mail ambient"], [await NextAsync(), await NextAsync()]);
        await queue.EnqueueAsync(new Scan(), new() { Id = "scan" });
        Assert.Equal(JobState.Discarded, (await queue.WaitAsync("scan").AsTask().WaitAsync(BusyMachine.Timeout))?.State);
        await queue.EnqueueAsync(new UrgentMail(), new() { Headers = new Dictionary<string, string> { ["tenant"] = "7" } });
        Assert.Equal(["mail 7", "mail 7"], [await NextAsync(), await NextAsync()]);
        Assert.Equal(["mail", "urgent"], queue.Driver.Read(static table => table.FindGroup("audit")?.Policy.Subscription.Types ?? []));
        await host.StopAsync();
    }

    [Fact]
    public async Task A_shutdown_lets_the_running_job_finish()
    {
        using var host = Build(static services => AddQueue(services).AddWorker<DrainingWorker>());
        await host.StartAsync();
        var queue = host.Services.GetRequiredService<WorkQueue<Work>>();
        await queue.EnqueueAsync(new Mail());
        await NextAsync();

        await host.StopAsync();

        Assert.True(queue.GetStatistics().ConsumerGroups is [{ Completed: 1, Waiting: 0 }]);
    }

    [Fact]
    public async Task Workers_and_leader_only_services_start_when_no_open_collection_is_unready()
    {
        using var host = Build(static services =>
        {
            services.AddMosaik().AddGroup("leader", Hosts.FastElection).AddLeaderOnly<LeaderService>("leader")
                .AddTable<string, int>("missing", static options => options with { AllowBootstrap = false });
            AddQueue(services).AddHandler<Mail, Handler>();
        });
        await host.StartAsync();
        await host.Services.GetRequiredService<Group<Unit, Unit, Unit>>().When.IsLeader().WaitAsync(BusyMachine.Timeout);
        var queue = host.Services.GetRequiredService<WorkQueue<Work>>();
        await queue.EnqueueAsync(new Mail(), new() { Id = "mail" });
        Assert.Equal(JobState.Waiting, (await queue.GetStatusAsync("mail"))?.State);
        Assert.Equal(0, _notes.Reader.Count);

        await host.Services.GetRequiredService<Table<string, int>>().DisposeAsync();

        Assert.Equal(["leader", "mail "], new[] { await NextAsync(), await NextAsync() }.Order(StringComparer.Ordinal));
        await host.StopAsync();
    }

    [Fact]
    public async Task A_release_subscribes_to_a_new_type_that_it_enqueues_before_its_workers_start()
    {
        using var host = Build(static services =>
        {
            services.AddMosaik().AddTable<string, int>("missing", static options => options with { AllowBootstrap = false });
            AddQueue(services).AddHandler<Mail, Handler>(consumerGroup: "audit");
        });
        await host.StartAsync();
        var queue = host.Services.GetRequiredService<WorkQueue<Work>>();

        // This process has no running worker, so a client session stands in for the earlier release, which has subscribed to another type.
        await queue.Driver.ActivateFeatureLevelAndCatchUpAsync(TestContext.Current.CancellationToken);
        var heartbeat = new WorkerHeartbeat("old", RenewalTicks: 1, LeaseMs: 600_000, [new WorkerOffer("audit", Slots: 0, MaxCrashes: 1)]);
        var number = queue.Driver.Read(static replica => replica.Sessions.CreateCommandNumber(7, 1));
        await queue.Driver.Group.ExecuteAsync(new JobCommand(number, heartbeat, new AdmissionSettings(1 << 20, 0, []), [], [], [], [])
        {
            Extension = new(JobOrigin.Publisher, [], [], [new Subscription("audit", ["old"], MaxBytes: 0, RetentionMs: 0)]),
        });

        await queue.EnqueueAsync(new Mail(), new() { Id = "mail" });

        // A process with 0.3 sends a job without a subscriber in a command of level 2.
        number = queue.Driver.Read(static replica => replica.Sessions.CreateCommandNumber(7, 2));
        await queue.Driver.Group.ExecuteAsync(new JobCommand(number, heartbeat, new AdmissionSettings(1 << 20, 0, []), [], [new(JobBody.Encode([]), 0, null)], [], [])
        {
            Extension = new(JobOrigin.Publisher, [new(JobConflict.Ignore, "scan")], [], Subscriptions: null),
        });

        Assert.Equal(JobState.Waiting, (await queue.GetStatusAsync("mail"))?.State);
        Assert.Equal(["mail", "old"], queue.Driver.Read(static replica => replica.FindGroup("audit")?.Policy.Subscription.Types ?? []).Order(StringComparer.Ordinal));
        var finding = Assert.Single(host.Services.GetRequiredService<Network>().Local.Findings.GetFindings(), static finding => finding.Code == "jobs-dropped");
        Assert.Contains("such as scan. Dropped jobs: 1.", finding.Cause, StringComparison.Ordinal);
        await host.Services.GetRequiredService<Table<string, int>>().DisposeAsync();
        Assert.Equal("mail ", await NextAsync());
        await host.StopAsync();
    }

    [Fact, Slow]
    public async Task An_unready_leader_hands_its_service_to_a_ready_replica()
    {
        using var broken = BuildReplica(static mosaik => mosaik.AddTable<string, int>("missing", static options => options with { Safety = Safety.Majority(1), AllowBootstrap = false }));
        await broken.StartAsync();
        await broken.Services.GetRequiredService<Group<Unit, Unit, Unit>>().When.IsLeader().WaitAsync(BusyMachine.Timeout);
        using var healthy = BuildReplica(mosaik => mosaik.Services.AddSingleton(_notes), $"Peers={Hosts.AddressOf(broken)}");
        await healthy.StartAsync();

        Assert.Equal("leader", await NextAsync());
        await Task.WhenAll(broken.StopAsync(), healthy.StopAsync());

        static IHost BuildReplica(Action<MosaikBuilder> add, params string[] settings) => Hosts.Build(
            services => add(services.AddMosaik("shop", Hosts.FastShutdown).AddGroup("leader").AddLeaderOnly<LeaderService>("leader")),
            [$"Groups:leader:Key={Hosts.GroupKey}", .. settings]);
    }

    [Fact]
    public async Task Contradictory_registrations_are_refused()
    {
        var services = new ServiceCollection();
        AddQueue(services.AddMosaik("shop").Services).AddHandler<Mail, Handler>();
        Assert.Throws<InvalidOperationException>(() => services.AddMosaik("other"));
        Assert.Throws<InvalidOperationException>(() => services.AddMosaik().AddWorkQueue<Mail>("work"));
        Assert.Throws<InvalidOperationException>(() => AddQueue(services).AddHandler<Mail, Handler>());

        using var host = Build(static services => AddQueue(services).AddHandler<Mail, Handler>(static options => options with { Concurrency = 2 }));
        Assert.Contains("ConfigureWorker", (await Assert.ThrowsAsync<MosaikConfigurationException>(() => host.StartAsync())).Message, StringComparison.Ordinal);
    }

    private static WorkQueueBuilder<Work> AddQueue(IServiceCollection services) =>
        services.AddMosaik().AddWorkQueue<Work>("work", static options => options with { WriteTimeout = BusyMachine.Timeout, Lease = BusyMachine.Timeout });

    private IHost Build(Action<IServiceCollection> addModules) => Hosts.Build(
        services =>
        {
            addModules(services);
            services.AddSingleton(_notes).AddScoped<Tenant>().Configure<HostOptions>(static options => options.ShutdownTimeout = BusyMachine.Timeout);
            services.AddMosaik("shop", Hosts.FastShutdown);
        },
        "Replicas=1",
        $"Groups:leader:Key={Hosts.GroupKey}");

    private Task<string> NextAsync() => _notes.Reader.ReadAsync().AsTask().WaitAsync(BusyMachine.Timeout);

    [JsonDerivedType(typeof(Mail), "mail"), JsonDerivedType(typeof(UrgentMail), "urgent"), JsonDerivedType(typeof(Scan), "scan")]
    public abstract record Work;

    public record Mail : Work;

    public sealed record UrgentMail : Mail;

    public sealed record Scan : Work;

    private sealed class Tenant : IJobMiddleware<Work>
    {
        public string? Name { get; private set; }

        public Task RunAsync(Job<Work> job, Func<Task> runNext, CancellationToken cancellationToken)
        {
            Name = job.Headers["tenant"];
            return runNext();
        }
    }

    private sealed class Handler(Channel<string> notes, Tenant tenant) : IWorker<Mail>, IWorker<Scan>
    {
        private readonly string? _tenantAtConstruction = tenant.Name;

        public Task RunAsync(Job<Mail> job, CancellationToken cancellationToken) => notes.Writer.WriteAsync($"mail {_tenantAtConstruction}", cancellationToken).AsTask();

        public Task RunAsync(Job<Scan> job, CancellationToken cancellationToken) => throw new IOException();
    }

    /// <summary>Keeps using the queue until the shutdown has withdrawn the worker.</summary>
    private sealed class DrainingWorker(Channel<string> notes, WorkQueue<Work> queue) : IWorker<Work>
    {
        public async Task RunAsync(Job<Work> job, CancellationToken cancellationToken)
        {
            await notes.Writer.WriteAsync("started", cancellationToken);
            while (queue.GetStatistics().ConsumerGroups[0].Workers > 0)
                await queue.GetStatusAsync("any", cancellationToken);
        }
    }

    private sealed class LeaderService(Channel<string> notes) : BackgroundService
    {
        protected override Task ExecuteAsync(CancellationToken stoppingToken) => notes.Writer.WriteAsync("leader", stoppingToken).AsTask();
    }
}
