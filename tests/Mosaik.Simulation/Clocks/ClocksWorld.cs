using System.Net;
using Mosaik.Collections;
using Mosaik.Discovery;
using Mosaik.DistributedLock;
using Mosaik.Jobs;
using Mosaik.Jobs.Protocol.Schedules;
using Mosaik.Quic;
using Mosaik.Simulation.Deployments;
using Mosaik.Testing;

namespace Mosaik.Simulation.Clocks;

/// <summary>One run: wall clocks jump and are corrected. The oracle compares all lifetimes, leases and schedules with the simulation's time.</summary>
internal sealed class ClocksWorld(ulong seed, RunOptions options) : NodeWorld(seed, options)
{
    private const int Port = 7001, SkewEvent = 4440, PeriodSeconds = 5;
    private const long HeldJob = -1, DelayedJob = -2;
    private const string Early = "nothing expires early", Late = "lifetimes follow the real time", Leases = "no lease ends because of a clock";

    private readonly List<Pod> _pods = [];
    private readonly List<(long Job, DateTimeOffset At)> _runs = [];
    private readonly SortedSet<string> _skewed = new(StringComparer.Ordinal);
    private bool _startsAtLevelOne;

    private RandomSource Script => field ??= RandomOf("script");

    private Pod Any => Script.Pick(_pods);

    public override void OnEvent(string node, int id)
    {
        if (id == SkewEvent)
            _skewed.Add(node);
    }

    protected override string Describe() => string.Join("; ", _pods.Select(static pod => $"{pod.Name} at {pod.Table.SharedInstance.Group.Time.Current:O}"));

    protected override async Task RunAsync()
    {
        var count = Script.Pick(1, 3, 3);
        _startsAtLevelOne = RandomOf("levels").OneIn(2);
        Transports.Links.Default = Links(TimeSpan.FromMilliseconds(Script.Pick(2, 25)), 0);
        await StartAsync([.. Enumerable.Range(0, count).Select(i => new NodeDisk(this, i, 2))]);
        var (isSingle, error, seconds) = (count > 1 && Script.OneIn(2), Script.Pick(-3600, -40, 40, 3600, 86_400), Script.Pick(0.2, 12, 45));
        var leader = _pods.Single(static pod => pod.Table.SharedInstance.Group.IsLeader);
        List<Pod> wrong = isSingle ? [Script.OneIn(3) ? Any : leader] : [.. _pods];
        if (isSingle && Script.OneIn(3))
            await StopAsync(_pods.First(pod => pod != leader && pod != wrong[0])); // the remaining two clocks disagree
        var held = await HoldLeasesAsync();

        Faults.Count(FaultKind.WrongClock);
        Record(wrong.Count, "clocks jump by seconds", error);
        wrong.ForEach(pod => pod.Clock.WallOffset = TimeSpan.FromSeconds(error));
        await Any.Table.SetAsync("first", 0);
        await WaitAsync(seconds);
        if (isSingle && seconds > 1)
            await CheckLifetimesAsync();
        Check(_skewed.SetEquals(isSingle && seconds > 1 ? [wrong[0].Name] : []), "the skewed node is named", string.Join(", ", _skewed));
        var distant = Time.GetUtcNow().AddSeconds(Math.Max(error, 0) + 50);
        var table = Any.Table;
        await table.SetAsync("relative", 0, TimeSpan.FromSeconds(50));

        // A row that is written before a quorum has confirmed its jump is expired by that jump, like any earlier row.
        var followsJump = error > 0 && (seconds > 1 || table.Find("relative")?.ExpiresAt > distant.AddSeconds(-2));
        await Any.Table.SetAsync("absolute", 0, RowLifetime.Until(distant));
        await Any.Cache.SetAsync("order", 1);
        await WaitAsync(0.1); // a disconnected cache waits for nobody, and writes within one message delay are concurrent
        wrong.ForEach(static pod => pod.Clock.WallOffset = TimeSpan.Zero);
        await Any.Cache.SetAsync("order", 2);
        await WaitAsync(7);
        await CheckLeasesAsync(held);

        var restarts = !isSingle && Script.OneIn(3);
        if (restarts)
            await RestartAsync();
        await WaitAsync(40);
        if (!restarts && (isSingle || followsJump))
            await CheckRowAsync("relative", exists: true);
        await WaitAsync(13);
        await CheckLifetimesAsync();
        if (!restarts && error != 40)
            await CheckRowAsync("relative", exists: false);
        if (error > 40)
            await CheckRowAsync("absolute", exists: true);
        if (isSingle || error <= 40)
            await CheckRowAsync("before", exists: true);
        var isBrief = isSingle || Math.Abs(error) <= 40 || (error < 0 && seconds < 20);
        var expectedLevel = _startsAtLevelOne ? 1 : 4;
        Check(!isBrief || Any.Table.SharedInstance.Group.When.Status.Current.Core.ActiveLevel == expectedLevel, "only a lasting error activates a level", "the table has another level");
        Check(!isBrief || restarts || _runs.Where(static run => run.Job > 0).CountBy(static run => run.Job).All(static runs => runs.Value == 1), "an occurrence runs once", "one ran twice");
    }

    private async Task<MosaikLockHandle> HoldLeasesAsync()
    {
        await Any.Table.SetAsync("before", 0, TimeSpan.FromMinutes(10));
        await Any.Table.SetAsync("process", 0, RowLifetime.ThisProcess);
        await Any.Cache.SetAsync("before", 0, TimeSpan.FromMinutes(10));
        await Any.Queue.EnqueueAsync(HeldJob);
        return (MosaikLockHandle)await Any.Locks.CreateLock("lock").AcquireAsync();
    }

    private async Task CheckLeasesAsync(MosaikLockHandle held)
    {
        Check(!held.HandleLostToken.IsCancellationRequested && await Any.Locks.CreateLock("lock").TryAcquireAsync() is null, Leases, "the lock was lost");
        Check(_runs.Count(static run => run.Job == HeldJob) == 1, Leases, "the running job was reassigned");
        Check(await Any.Table.GetAsync("process") is not null, Leases, "the ephemeral row has expired");
        Check(_pods.TrueForAll(static pod => pod.Cache.TryGetValue("before", out _)), Early, "a cache entry is gone");
        foreach (var pod in _pods)
        {
            var value = await pod.Cache.GetAsync("order");
            Check(value is { HasValue: true, Value: 2 }, "the last write wins", $"{pod.Name} reads {value}");
        }

        await held.DisposeAsync();
        await using var next = (MosaikLockHandle)await Any.Locks.CreateLock("lock").AcquireAsync();
        Check(next.FencingToken > held.FencingToken, "fencing tokens increase", $"{next.FencingToken} follows {held.FencingToken}");
    }

    private async Task CheckLifetimesAsync()
    {
        var (start, lifetime) = (Time.GetUtcNow(), TimeSpan.FromSeconds(8));
        await Any.Table.SetAsync("until", 0, RowLifetime.Until(start + lifetime));
        await Any.Table.SetAsync("ttl", 0, lifetime);
        var writer = Any;
        await writer.Cache.SetAsync("ttl", 0, lifetime);
        await Any.Queue.EnqueueAsync(DelayedJob, new JobOptions { Delay = lifetime });
        foreach (var exists in (bool[])[true, false])
        {
            await WaitAsync(6);
            await CheckRowAsync("until", exists);
            await CheckRowAsync("ttl", exists);

            // Discovery disconnects the caches of nodes whose clocks differ by more than MaxTimeDrift.
            var reader = Script.Pick(_pods.FindAll(pod => (pod.Clock.WallOffset - writer.Clock.WallOffset).Duration() < new DiscoveryOptions().MaxTimeDrift));
            Check(reader.Cache.TryGetValue("ttl", out _) == exists, exists ? Early : Late, "the cache entry");
            Check(_runs.Exists(run => run.Job == DelayedJob && run.At > start) != exists, exists ? Early : Late, "the delay of the job");
        }

        var occurrences = _runs.FindAll(run => run.Job > 0 && run.At > start);
        Check(
            occurrences.Count >= 2 && occurrences.Index().All(run => run.Item.Job == occurrences[0].Job + (run.Index * PeriodSeconds)
                && Math.Abs(run.Item.At.ToUnixTimeSeconds() - run.Item.Job) <= 1),
            "schedules follow the real time", string.Join(", ", occurrences.Select(static run => $"{run.Job} at {run.At.ToUnixTimeSeconds()}")));
    }

    private async Task CheckRowAsync(string key, bool exists) => Check(await Any.Table.GetAsync(key) is not null == exists, exists ? Early : Late, $"the row {key}");

    private void Check(bool holds, string invariant, string detail)
    {
        if (!holds)
            Fail(invariant, detail);
    }

    private Task WaitAsync(double seconds) => DelayAsync(TimeSpan.FromSeconds(seconds));

    private async Task RestartAsync()
    {
        Faults.Count(FaultKind.FullRestart);
        var pods = _pods.ToArray();
        await Task.WhenAll(pods.Select(StopAsync));
        await StartAsync([.. pods.Select(static pod => pod.Disk)]);
    }

    private async Task StopAsync(Pod pod)
    {
        _pods.Remove(pod);
        await pod.Queue.DisposeAsync();
        await pod.Network.DisposeAsync();
    }

    private async Task StartAsync(NodeDisk[] disks)
    {
        IPAddress[] addresses = [.. disks.Select(static (_, i) => new IPAddress([10, 8, 0, (byte)(i + 1)]))];
        foreach (var (i, disk) in disks.Index())
        {
            var clock = Scheduler.CreateClock();
            var network = await StartNodeAsync(NameOf(i), new NetworkOptions
            {
                Replicas = disks.Length,
                Policy = new() { SkipsBaselineLevels = _startsAtLevelOne },
                BindAddresses = [new IPEndPoint(addresses[i], Port)],
                Peers = [$"dns:service:{Port}"],
                HostLookup = (_, _) => Task.FromResult(addresses),
                PortProbe = (at, _) => Task.FromResult(Transports.FindTransport(at) is null),
                Disk = disk.Mount(isEmpty: false, Time),
                TimeProvider = clock,
            }, []);
            var pod = new Pod(NameOf(i), network, clock, disk);
            _pods.Add(pod);
            _ = Spawn("a worker", () => pod.Queue.ProcessAsync(HandleAsync, new WorkerOptions { Concurrency = 4 }));
            pod.Queue.DeclareSchedules("clocks", (ScheduleDeclaration.Create("tick", $"*/{PeriodSeconds} * * * * *"), static at => at.ToUnixTimeSeconds()));
        }

        await UntilAsync(
            () => _pods.TrueForAll(static pod => pod.Network.CheckReadiness().IsReady && Array.TrueForAll(pod.Network.Groups.Drivers, static group => group.Status.Current.Core.IsOnline)),
            90, "replicas become ready", "all groups are online", TimeSpan.FromSeconds(1));
    }

    private Task HandleAsync(Job<long> job, CancellationToken stop)
    {
        _runs.Add((job.Value, Time.GetUtcNow()));
        return job.Value == HeldJob ? new Waiting.Completion(Scheduler).WaitAsync(stop).AsTask() : Task.CompletedTask;
    }

    private sealed record Pod(string Name, Network Network, SimulationClock Clock, NodeDisk Disk)
    {
        public Table<string, int> Table { get; } = Network.Collections.Table<string, int>("table");

        public WorkQueue<long> Queue { get; } = Network.Jobs.WorkQueue<long>("queue");

        public Cache<string, int> Cache { get; } = Network.Collections.Cache<string, int>("cache");

        public MosaikLockProvider Locks { get; } = new(Network);
    }
}
