using System.Text.Json.Serialization;
using Mosaik.Collections;
using Mosaik.Diagnostics;
using Mosaik.Jobs;
using Mosaik.Jobs.Driver;
using Mosaik.Primitives;
using Mosaik.Simulation.Deployments;
using Mosaik.Simulation.Deployments.Scenarios;

namespace Mosaik.Simulation.Jobs;

/// <summary>The world <c>jobs/releases</c>: a release adds a job type with its handler, and enqueues that type before its workers start.</summary>
internal static class JobReleaseScenarios
{
    private const string NeverDropped = "a release's own jobs are never dropped", KeptForSubscriber = "a job without a subscriber is kept", Group = "billing";

    private static readonly string[] OldTypes = ["mail"], NewTypes = ["mail", "invoice"];

    public static IWorld World { get; } = new ScenarioWorldKind(
        "jobs/releases", "rolling updates and rollbacks of releases that add a job type, and enqueue it at startup, directly or through an outbox",
        RollOutAsync, CrashAfterCommitAsync, ForwardAtStartupAsync, RollBackUnreadyReleaseAsync);

    /// <summary>Each new replica enqueues at once. The release may be rolled back and deployed again, and must lose nothing either way.</summary>
    private static async Task RollOutAsync(ScenarioWorld world)
    {
        var service = await Service.InstallAsync(world);
        foreach (var instance in world.Random.Shuffled(service.Instances))
        {
            await service.StartAsync(instance, NewTypes);
            var usesOutbox = world.Random.OneIn(2);
            await Task.WhenAll(Enumerable.Range(0, 3).Select(_ => service.EnqueueAsync(instance, static number => new Invoice(number), usesOutbox)).ToList());
            await world.ExpectVotersAsync(service.Instances);
        }

        if (world.Random.OneIn(2))
        {
            await service.DeployAsync(OldTypes);
            await world.PassAsync(10);
            await service.RequireVisibleAsync();
        }

        await service.DeployAsync(NewTypes);
        await service.ExpectAllJobsAsync();
    }

    /// <summary>The table is online before the queue, and the replica dies after its commit, so a replica of the old release forwards the job.</summary>
    private static async Task CrashAfterCommitAsync(ScenarioWorld world)
    {
        var service = await Service.InstallAsync(world);
        var instance = world.Random.Pick(service.Instances);
        await service.StartAsync(instance, NewTypes, opensTableFirst: true);
        await service.EnqueueAsync(instance, static number => new Invoice(number), usesOutbox: true);
        await world.CrashAsync(instance);
        await world.PassAsync(20);
        await service.DeployAsync(NewTypes);
        await service.ExpectAllJobsAsync();
    }

    /// <summary>The new release finds a row of its new type in the outbox, which an earlier process could not forward.</summary>
    private static async Task ForwardAtStartupAsync(ScenarioWorld world)
    {
        world.Replicas = 1;
        var service = await Service.InstallAsync(world);
        var instance = service.Instances[0];
        await service.CommitAsync(instance, new Invoice(-1));
        await service.StartAsync(instance, NewTypes);
        await world.PassAsync(20);
        service.StartWorker(instance, NewTypes);
        await service.ExpectAllJobsAsync();
    }

    /// <summary>A release that replaces the old type never starts its workers. It must not end the old subscription, however long it runs.</summary>
    private static async Task RollBackUnreadyReleaseAsync(ScenarioWorld world)
    {
        world.Replicas = 1;
        var service = await Service.InstallAsync(world);
        var instance = service.Instances[0];
        await service.StartAsync(instance, ["invoice"]);
        await service.EnqueueAsync(instance, static number => new Invoice(number), usesOutbox: world.Random.OneIn(2));
        await world.PassAsync(11 * 60);
        await service.EnqueueAsync(instance, static number => new Mail(number), usesOutbox: false);
        await service.DeployAsync(OldTypes);
        await world.PassAsync(11 * 60);
        await service.RequireVisibleAsync();

        // The old release has now ended the new subscription, so a later job waits for the next deployment.
        service.RequireRollbackLevel();
        await service.EnqueueAsync(instance, static number => new Invoice(number), usesOutbox: world.Random.OneIn(2));
        await world.PassAsync(5);
        world.Require(ReportsKeptJob(), KeptForSubscriber, "the status is not degraded");
        await service.DeployAsync(NewTypes);
        await service.ExpectAllJobsAsync(usesLevelFour: true);
        world.Require(!ReportsKeptJob(), KeptForSubscriber, "the status stays degraded");

        bool ReportsKeptJob() => instance.Findings.Any(static finding => finding is { Code: "jobs-unsubscribed", Level: FindingLevel.Degraded });
    }

    [JsonDerivedType(typeof(Mail), "mail"), JsonDerivedType(typeof(Invoice), "invoice")]
    public abstract record Work(int Number);

    public sealed record Mail(int Number) : Work(Number);

    public sealed record Invoice(int Number) : Work(Number);

    /// <summary>Opens the queue and starts the workers as the .NET host does, and remembers the acknowledged jobs that have not run.</summary>
    private sealed class Service(ScenarioWorld world, Instance[] instances)
    {
        private readonly Dictionary<Instance, (WorkQueue<Work> Queue, Table<int, int> Table)> _processes = [];
        private readonly SortedSet<int> _acknowledged = [], _handled = [];
        private int _lastNumber;

        public Instance[] Instances => instances;

        public static async Task<Service> InstallAsync(ScenarioWorld world)
        {
            var service = new Service(world, await world.DeployAsync());
            foreach (var instance in service.Instances)
            {
                await service.OpenAsync(instance, OldTypes, opensTableFirst: false);
                service.StartWorker(instance, OldTypes);
            }

            await world.ConnectAsync();
            await world.EventuallyAsync(
                () => service.Instances.All(instance => service.QueueOf(instance).Driver.Read(static replica => replica.FindGroup(Group)?.Policy.Subscription.Types is ["mail"])),
                NeverDropped, "the first release has subscribed");
            await service.EnqueueAsync(service.Instances[0], static number => new Mail(number), usesOutbox: true);
            await service.ExpectAllJobsAsync();
            return service;
        }

        public WorkQueue<Work> QueueOf(Instance instance) => _processes[instance].Queue;

        public async Task StartAsync(Instance instance, string[] types, bool opensTableFirst = false)
        {
            await world.StartAsync(instance);
            await OpenAsync(instance, types, opensTableFirst);
        }

        /// <summary>Performs a rolling update in which each replica starts its worker when it is ready.</summary>
        public async Task DeployAsync(string[] types)
        {
            foreach (var instance in instances.OrderBy(static instance => instance.IsRunning).ToList())
            {
                await StartAsync(instance, types);
                await world.EventuallyAsync(() => instance.IsReady, "a roll-out completes", $"{instance.Name} is ready");
                StartWorker(instance, types);
            }
        }

        public void StartWorker(Instance instance, string[] types)
        {
            var options = CreateOptions(types);
            var route = new JobRoute<Work>(options, (job, _) => Task.FromResult(_handled.Add(job.Value.Number)));
            _ = QueueOf(instance).RunWorkerAsync(job => types.Contains(job is Mail ? "mail" : "invoice") ? route : null, options, CancellationToken.None);
        }

        public async Task EnqueueAsync(Instance instance, Func<int, Work> create, bool usesOutbox)
        {
            var (job, (queue, table)) = (create(++_lastNumber), _processes[instance]);
            var options = new JobOptions { Id = $"{job.Number}" };
            if (usesOutbox)
                await table.TransactAsync(transaction => transaction.Enqueue(queue, job, options));
            else
                await queue.EnqueueAsync(job, options);
            _acknowledged.Add(job.Number);
        }

        /// <summary>Commits a job to the outbox after the queue was closed, so that the job stays there.</summary>
        public async Task CommitAsync(Instance instance, Work job)
        {
            var (queue, table) = _processes[instance];
            await queue.DisposeAsync();
            await table.TransactAsync(transaction => transaction.Enqueue(queue, job));
            _acknowledged.Add(job.Number);
        }

        public async Task RequireVisibleAsync()
        {
            foreach (var number in _acknowledged.Except(_handled).ToList())
            {
                var state = (await QueueOf(instances[0]).GetStatusAsync($"{number}"))?.State;
                var isVisible = state is JobState.Waiting or JobState.Delayed or JobState.Running or JobState.DeadLetter;
                world.Require(isVisible || _handled.Contains(number), NeverDropped, $"after the rollback, job {number} has the state '{state}'");
            }
        }

        public async Task ExpectAllJobsAsync(bool usesLevelFour = false)
        {
            await world.UntilAsync(() => _handled.IsSupersetOf(_acknowledged), 120, NeverDropped, "all acknowledged jobs have run", TimeSpan.FromMilliseconds(100));
            if (!usesLevelFour)
                RequireRollbackLevel();
        }

        /// <summary>A release must subscribe to its own jobs in time. Otherwise only a level that 0.3 lacks would save them.</summary>
        public void RequireRollbackLevel() =>
            world.Require(!instances.Any(instance => QueueOf(instance).Driver.KeepsUnsubscribedJobs), NeverDropped, "a job had no subscriber");

        private static WorkerOptions CreateOptions(string[] types) => new() { ConsumerGroup = Group, Types = types };

        private async Task OpenAsync(Instance instance, string[] types, bool opensTableFirst)
        {
            var table = instance.Node.Collections.Table<int, int>("orders");
            if (opensTableFirst)
                await table.When.Online();
            var queue = instance.Node.Jobs.WorkQueue<Work>("work", new() { Format = DatumFormat.Json(), ConsumerGroups = [Group] });
            queue.Driver.DeclareWorker(CreateOptions(types));
            _processes[instance] = (queue, table);
        }
    }
}
