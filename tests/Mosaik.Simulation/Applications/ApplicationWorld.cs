using System.Net;
using Mosaik.Backups.Protocol;
using Mosaik.Jobs;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Simulation.Backups;
using Mosaik.Simulation.Deployments;
using Mosaik.Storage.Driver;

namespace Mosaik.Simulation.Applications;

/// <summary>
/// Runs a whole application (<see cref="ShopPod"/>) through changes and disasters. This part has the pods, the clients and the checks. Half of
/// the seeds have one replica, and half have volumes.
/// </summary>
internal sealed partial class ApplicationWorld : NodeWorld
{
    private const string Url = "s3://shop";
    private const string Exact = "a restore yields the requested time", HasJob = "each restored transaction has its job";
    private const string HasTransaction = "no job refers to a lost transaction", Works = "a healthy application works";
    private const int Port = 7001;

    private readonly RandomSource _random;
    private readonly SimulatedStore _store;
    private readonly BackupLimits _limits;
    private readonly int _replicas;
    private readonly bool _hasVolumes, _hasDatabase, _startsAtLevelOne;
    private readonly List<ShopPod> _pods = [];

    // The numbers that the application may have, and those that it must have, with the time of their acknowledgement.
    private SortedSet<int> _submitted = [];
    private SortedDictionary<int, TimeSpan> _acknowledged = [];

    private readonly Dictionary<int, TimeSpan> _lastRuns = [];
    private int _starts, _nextNumber;
    private bool _isMigrated, _hasLoad, _hasSlowHandlers;

    public ApplicationWorld(ulong seed, RunOptions options, bool hasDatabase)
        : base(seed, options)
    {
        _hasDatabase = hasDatabase;
        _random = RandomOf("script");
        _store = new(Time, RandomOf("store")) { MaxLatencyMs = _random.Pick(5, 40, 200) };
        _limits = _random.OneIn(2) ? new() { SnapshotThresholdBytes = _random.Pick(1, 2) * LogChain.RequestCostBytes, TargetChunkBytes = 4096 } : new();
        _replicas = _random.Pick(1, 3);
        _hasVolumes = RandomOf("volumes").OneIn(2);
        _startsAtLevelOne = RandomOf("levels").OneIn(2);
        Transports.Links.Default = Links(TimeSpan.FromMilliseconds(_random.Pick(2, 10)), 0);
    }

    public List<string> Steps { get; } = [];

    public override void OnError(string node, string message, Exception? exception)
    {
        if (!NodeDisk.IsCausedByCrash(exception))
            base.OnError(node, message, exception);
    }

    protected override string Describe() => $"{_replicas} replicas, volumes {_hasVolumes}, {string.Join(' ', Steps)}" + string.Concat(_pods.Select(static pod => $"\n    {pod}"));

    private Task PassAsync(double seconds) => DelayAsync(TimeSpan.FromSeconds(seconds));

    private Task EventuallyAsync(Func<bool> condition, string invariant, string what) => UntilAsync(condition, 150, invariant, what, TimeSpan.FromMilliseconds(230));

    private Task ExpectHealthyAsync() => EventuallyAsync(() => _pods.TrueForAll(static pod => pod.IsHealthy), "the application recovers", "all pods are healthy");

    private void RequireNone(IEnumerable<int> numbers, string invariant, string what)
    {
        if (string.Join(' ', numbers) is { Length: > 0 } text)
            Fail(invariant, $"{what}: {text}. {Describe()}");
    }

    private async Task StartPodsAsync(int count, string? restoreFrom = null, List<ShopPod>? restarted = null)
    {
        for (var i = 0; i < count; i++)
        {
            var (address, clock) = (new IPAddress([10, 8, 0, (byte)++_starts]), new ShiftedClock(Time));
            var disk = restarted?[i].Disk ?? (_hasVolumes ? new NodeDisk(this, _starts, slowestFlush: 3) : null);
            var node = await StartNodeAsync($"n{_starts}", new NetworkOptions
            {
                Replicas = _replicas,
                Policy = new() { SkipsBaselineLevels = _startsAtLevelOne },
                Backup = Url,
                RestoreFrom = restoreFrom,
                RestoreReplaces = restoreFrom is null ? null : LostCluster.FindName(_store.Objects),
                MemoryQuota = "1MiB",
                TimeProvider = clock,
                ShutdownTimeout = TimeSpan.FromSeconds(30),
                DefaultName = $"n{_starts}",
                BindAddresses = [new IPEndPoint(address, Port)],
                Peers = [$"dns:shop:{Port}"],
                HostLookup = (_, _) => Task.FromResult<IPAddress[]>([.. _pods.Select(static pod => pod.Address).Append(address).Distinct()]),
                PortProbe = (at, _) => Task.FromResult(Transports.FindTransport(at) is null),
                Disk = disk?.Mount(isEmpty: false, Time) ?? new DiskOverrides(),
                AdjustBackup = settings => settings with { Limits = _limits, StoreFactory = _ => _store },
            }, []);
            var pod = new ShopPod(node, address, clock, _isMigrated, _hasDatabase) { Disk = disk };
            _pods.Add(pod);
            _ = Spawn("a worker", async () =>
            {
                await TryAsync(() => pod.Queue.ProcessAsync((job, token) => HandleAsync(pod, job.Value, token), new WorkerOptions { Concurrency = 4 }));
                if (_pods.Contains(pod))
                    Fail(Works, $"the worker of {pod.Address} has exited. {Describe()}");
            });
        }
    }

    private Task StopAsync(List<ShopPod> pods, bool crashes)
    {
        _pods.RemoveAll(pods.Contains);
        foreach (var pod in crashes ? pods : [])
        {
            Faults.Count(FaultKind.Crash);
            Transports.Crash(pod.Address);
            pod.Disk?.Crash();
            pod.Node.Abort();
        }

        return ExpectAsync(Task.WhenAll(pods.Select(static pod => pod.Node.DisposeAsync().AsTask())), 60, "a shutdown completes", "the pods stop");
    }

    private async Task HandleAsync(ShopPod pod, int number, CancellationToken cancellationToken)
    {
        Record(0, "runs", number);
        var isSlow = number % 4 == 0 && _hasSlowHandlers;
        if (isSlow)
            await PassAsync(0.6);
        if (number >= 0 && !await pod.ShipAsync(number, cancellationToken) && !cancellationToken.IsCancellationRequested)
            Fail(HasTransaction, $"the job {number} has no row. {Describe()}");
        _lastRuns[number] = Now;
        while (isSlow && _hasSlowHandlers)
            await PassAsync(0.05);
    }

    private async Task<bool> TryAsync(Func<Task> call)
    {
        try
        {
            await call();
            return true;
        }
        catch (Exception error) when (error is MosaikException or ObjectDisposedException)
        {
            Log($"a call fails: {error.Message}");
            return false;
        }
    }

    private Task<bool> TryWriteAsync(ShopPod pod, double delaySeconds) => TryAsync(async () =>
    {
        var number = _nextNumber++;
        _submitted.Add(number);
        await pod.WriteAsync(number, TimeSpan.FromSeconds(delaySeconds));
        _acknowledged[number] = Now;
        Record(0, "has written", number);
        CheckDatabase(pod);
    });

    private void CheckDatabase(ShopPod pod)
    {
        if (pod.Database?.FindInconsistency() is { } inconsistency)
            Fail("transactions are atomic", $"{pod.Address} has {inconsistency}. {Describe()}");
    }

    /// <summary>Runs an action while each pod has a client.</summary>
    private async Task UnderLoadAsync(Func<Task> action)
    {
        _hasLoad = true;
        var clients = _pods.ConvertAll(pod => Spawn("a client", async () =>
        {
            while (_hasLoad && _pods.Contains(pod))
            {
                await TryWriteAsync(pod, _random.Pick(0, 0, 4));
                await PassAsync(0.2 * _replicas * _random.NextDouble());
            }
        }));
        await PassAsync(0.5 + _random.NextDouble());
        await action();
        _hasLoad = false;
        await ExpectAsync(Task.WhenAll(clients), 120, Works, "the clients' calls return");
    }

    /// <summary>Waits until the application is healthy, and then checks its state, its jobs, and that it works.</summary>
    /// <param name="lostSince">After a total loss, the time from which the tables may have lost the writes of completed handlers.</param>
    private async Task CheckAsync(TimeSpan? lostSince = null)
    {
        var startedAt = Now;
        await EventuallyAsync(() => _pods[0].Tables[0].When.Online().IsMet, "the application recovers", "the orders are online");
        await TryAsync(RemoveBallastAsync);
        await ExpectHealthyAsync();
        foreach (var pod in _pods)
        {
            for (var i = 0; i < ShopPod.Targets; i++)
            {
                if (!await TryWriteAsync(pod, 0))
                    Fail(Works, $"{pod.Address} cannot write. {Describe()}");
            }
        }

        await PassAsync(0.1);
        _pods.ForEach(CheckDatabase);
        foreach (var numbers in _pods.Select(static pod => pod.ReadNumbers()))
        {
            RequireNone(_acknowledged.Keys.Except(numbers), Exact, "missing writes");
            RequireNone(numbers.Except(_submitted), Exact, "discarded writes");
        }

        foreach (var number in GetUnshipped().Where(number => _lastRuns.TryGetValue(number, out var time) && time >= lostSince && time <= startedAt))
            await _pods[0].ShipAsync(number, default);
        for (var end = Now + TimeSpan.FromSeconds(150); Now < end && (GetUnshipped().Count > 0 || _pods[0].Queue.GetJobs(JobState.Delayed).Jobs.Count > 0);)
            await PassAsync(0.5);
        RequireNone(GetUnshipped(), HasJob, "unshipped rows");
        if (_pods[0].Queue.GetSchedules().Count > 0)
            await EventuallyAsync(() => _lastRuns.GetValueOrDefault(ShopPod.ScheduledJob) > startedAt, Works, "the schedule runs");
        if (_pods.Exists(static pod => pod.Findings.Any(static finding => finding.Code == "copy-paused")))
            Fail(Works, "a restore counts as a copy");
        await ExpectBackedUpAsync();

        List<int> GetUnshipped() => [.. _pods[0].Rows.Where(static row => row.Value != ShopPod.Shipped).Select(static row => row.Key)];
    }

    private async Task ExpectBackedUpAsync()
    {
        var time = Now;
        await PassAsync(0.1);
        await EventuallyAsync(() => _pods.TrueForAll(pod => pod.BackupLag < Now - time), "the backup catches up", "the store has all earlier writes");
    }

    private async Task RemoveBallastAsync()
    {
        foreach (var row in _pods[0].Tables[0].Snapshot().Where(static row => row.Key < 0))
            await _pods[0].Tables[0].RemoveAsync(row.Key);
    }
}
