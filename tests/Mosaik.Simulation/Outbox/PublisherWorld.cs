using System.Net;
using Mosaik.Backups.Protocol;
using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Simulation.Backups;
using Mosaik.Simulation.Deployments;
using Mosaik.Storage.Driver;

namespace Mosaik.Simulation.Outbox;

/// <summary>
/// One run: a state machine enqueues jobs while faults occur, and its readers either run or are absent. The readers then drain the queues, and
/// must have got exactly the jobs of the state machine's new commands, in log order for each key.
/// </summary>
internal sealed class PublisherWorld : NodeWorld
{
    private const string Url = "s3://exchange", Recovers = "the nodes recover";
    private const int Replicas = 3, Port = 7001, HistoriesDiffer = 9151;

    private readonly RandomSource _random;
    private readonly SimulatedStore _store;
    private readonly BackupLimits _limits;
    private readonly GroupOptions _groupOptions;
    private readonly bool _hasVolumes;
    private readonly int _queueBytes;
    private readonly List<PublisherPod> _pods = [];
    private readonly List<string> _steps = [];
    private readonly List<(string Queue, long Number, int Value)> _runs = [];
    private readonly List<Task> _readers = [];
    private string[] _queues = ["trades"]; // those of the current release
    private CancellationToken? _readerStop; // null while the readers are absent
    private int _starts, _lastCommand, _checkedCommands;
    private bool _hasLoad;

    private PublisherWorld(ulong seed, RunOptions options)
        : base(seed, options)
    {
        _random = RandomOf("script");
        _store = new(Time, RandomOf("store")) { MaxLatencyMs = _random.Pick(5, 40) };
        _limits = _random.OneIn(2) ? new() { SnapshotThresholdBytes = LogChain.RequestCostBytes, TargetChunkBytes = 4096 } : new();
        _groupOptions = new() { AgreesOnTime = _random.OneIn(2), RepeatableCalls = _random.OneIn(2) };
        (_hasVolumes, _queueBytes) = (_random.OneIn(2), _random.Pick(6000, 1 << 20));
        Transports.Links.Default = Links(TimeSpan.FromMilliseconds(_random.Pick(2, 10)), 0);
    }

    public override void OnError(string node, string message, Exception? exception)
    {
        if (!NodeDisk.IsCausedByCrash(exception))
            base.OnError(node, message, exception);
    }

    public override void OnEvent(string node, int id)
    {
        if (id == HistoriesDiffer)
            Fail("the outbox and its queue agree", $"{node} reports a mismatch. {Describe()}");
        base.OnEvent(node, id);
    }

    protected override string Describe() => $"volumes {_hasVolumes}, {string.Join(' ', _steps)}" + string.Concat(_pods.Select(static pod => $"\n    {pod}"));

    protected override async Task RunAsync()
    {
        for (var i = 0; i < Replicas; i++)
            await StartPodAsync();
        await ExpectHealthyAsync();
        for (var round = 0; round < 2; round++)
        {
            await ExpectBackedUpAsync(); // a restore repeats the jobs that were completed after its point, which is not the subject here
            var fault = _random.Pick<Func<Task>>(CrashAsync, PartitionAsync, RollAsync, AddQueueAsync, LoseEverythingAsync, RollBackAsync);
            _steps.Add(fault.Method.Name[..^"Async".Length]);
            Record(0, _steps[^1]);
            using var stop = new CancellationTokenSource();
            if (fault != LoseEverythingAsync && fault != RollBackAsync && _random.OneIn(2)) // a restore discards commands whose jobs may have run
            {
                _steps.Add("Reading");
                _readerStop = stop.Token;
                _pods.ForEach(StartReaders);
            }

            _hasLoad = true;
            var clients = Task.WhenAll(Spawn("a client", WriteAsync), Spawn("a client", WriteAsync));
            await PassAsync(1.2 + _random.NextDouble());
            await fault();
            _hasLoad = false;
            await ExpectAsync(clients, 120, "calls complete", "the clients' calls return");
            await ExpectHealthyAsync();
            await DrainAndCheckAsync(stop);
        }
    }

    private Task PassAsync(double seconds) => DelayAsync(TimeSpan.FromSeconds(seconds));

    private Task EventuallyAsync(Func<bool> condition, string invariant, string what) => UntilAsync(condition, 150, invariant, what, TimeSpan.FromMilliseconds(230));

    private Task ExpectHealthyAsync() => EventuallyAsync(() => _pods.TrueForAll(static pod => pod.IsHealthy), Recovers, "all pods are healthy");

    private async Task ExpectBackedUpAsync()
    {
        var time = Now;
        await PassAsync(0.1);
        await EventuallyAsync(() => _pods.TrueForAll(pod => pod.BackupLag < Now - time), "the backup catches up", "the store has all earlier writes");
        await PassAsync(3); // a queue may give up the normal lag of a backup
    }

    private async Task WriteAsync()
    {
        for (var count = 0; _hasLoad && count < 25; count++, await PassAsync(0.4 * _random.NextDouble()))
        {
            if (_pods.Count == 0)
                continue;
            try
            {
                var pod = _random.Pick(_pods);
                await pod.Book.ExecuteAsync(pod.CreateCommand(++_lastCommand), new CallOptions());
            }
            catch (MosaikException error)
            {
                Log($"a command fails: {error.Message}");
            }
        }
    }

    private void StartReaders(PublisherPod pod)
    {
        foreach (var queue in _readerStop is null ? [] : pod.Queues)
        {
            _readers.Add(queue.ProcessAsync((job, _) =>
            {
                _runs.Add((queue.Name, job.Number, job.Value));
                return Task.CompletedTask;
            }, new WorkerOptions { ConsumerGroup = "clearing", Concurrency = 4 }, _readerStop.GetValueOrDefault()));
        }
    }

    private async Task DrainAndCheckAsync(CancellationTokenSource stop)
    {
        // These commands follow every call that has timed out. The new release's level is activated shortly after a rollout.
        await EventuallyAsync(() => _pods.TrueForAll(static pod => pod.AcceptsCommands), Recovers, "all pods accept commands");
        foreach (var pod in _pods)
            await pod.Book.ExecuteAsync(pod.CreateCommand(++_lastCommand), new CallOptions());
        _readerStop = stop.Token;
        StartReaders(_random.Pick(_pods));
        await EventuallyAsync(() => _pods.TrueForAll(static pod => pod.IsDrained), "the outbox drains", "all jobs are completed");
        stop.Cancel();
        await Task.WhenAll(_readers).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);

        var commands = (await _pods[0].Book.QueryAsync(default, Consistency.Strong, new CallOptions())).Result;
        foreach (var (slot, queue) in _queues.Index())
        {
            // A handler runs at least once, but each of its runs for one job has the same number.
            int[] jobs = [.. _runs.Where(run => run.Queue == queue).Distinct().Select(static run => run.Value)];
            Check([.. commands.Skip(_checkedCommands).Where(command => PublisherPod.CountQueues(command) > slot).SelectMany(PublisherPod.GetJobs)], jobs);
        }

        _checkedCommands = commands.Length;
        _readerStop = null;
        _readers.Clear();
        _runs.Clear();
    }

    private void Check(int[] expected, int[] jobs)
    {
        Record(0, "has checked", jobs.Length);
        RequireNone(expected.Except(jobs), "a committed job is enqueued");
        RequireNone(jobs.Except(expected), "only the jobs of new committed commands are enqueued");
        RequireNone(jobs.CountBy(static job => job).Where(static count => count.Value > 1).Select(static count => count.Key), "a job is enqueued once");
        var orderedByKey = expected.OrderBy(static job => job % PublisherPod.KeyCount).Zip(jobs.OrderBy(static job => job % PublisherPod.KeyCount));
        RequireNone(orderedByKey.Where(static pair => pair.First != pair.Second).Select(static pair => pair.First), "the jobs of a key keep the order of the log");
    }

    private void RequireNone(IEnumerable<int> jobs, string invariant)
    {
        if (string.Join(' ', jobs) is { Length: > 0 } text)
            Fail(invariant, $"jobs {text}. {Describe()}");
    }

    private async Task CrashAsync()
    {
        var victims = _random.Shuffled(_pods)[..(_hasVolumes ? _random.Pick(1, Replicas) : 1)];
        await StopAsync([.. victims], crashes: true);
        await PassAsync(2 * _random.NextDouble());
        foreach (var victim in victims)
            await StartPodAsync(victim.Disk);
    }

    // If only one link is cut, a node can lead the group but not reach the leader of the queue.
    private async Task PartitionAsync()
    {
        Faults.Count(FaultKind.Partition);
        var victim = _random.Pick(_pods);
        Transports.Links.Partition([victim.Address], _pods.Where(pod => pod != victim).Take(_random.Pick(1, 2)).Select(static pod => pod.Address));
        await PassAsync(5 * _random.NextDouble());
        Transports.Links.Heal();
    }

    private async Task RollAsync()
    {
        Faults.Count(FaultKind.RollingUpdate);
        foreach (var pod in _pods.ToArray())
        {
            await StopAsync([pod], crashes: false);
            await StartPodAsync(pod.Disk);
            await ExpectHealthyAsync();
        }
    }

    // The new queue has no quorum before the second pod is replaced. The first pod may lose its disk until then.
    private async Task AddQueueAsync()
    {
        Faults.Count(FaultKind.RollingUpdate);
        _queues = [.. _queues, $"audit{_queues.Length}"];
        await ReplaceAsync(_pods[0], keepsDisk: true);
        if (_random.OneIn(2))
            await ReplaceAsync(_pods[^1], keepsDisk: false);
        while (_pods[0].Queues.Length < _queues.Length)
            await ReplaceAsync(_pods[0], keepsDisk: true);

        async Task ReplaceAsync(PublisherPod old, bool keepsDisk)
        {
            await StopAsync([old], crashes: false);
            await StartPodAsync(keepsDisk ? old.Disk : null);
            await EventuallyAsync(() => _pods.TrueForAll(pod => pod.HasJoined(_queues.Length - 1)), Recovers, "the new pod has joined");
            await PassAsync(_random.NextDouble());
        }
    }

    // The backup of the state machine or of the queue ends earlier than the other.
    private async Task LoseEverythingAsync()
    {
        var directory = BackupNames.GetGroupDirectory(_random.Pick(_pods[0].Node.Groups.Drivers).Context.Definition.IdWithoutSafety);
        _store.IsDown = name => name.Contains(directory, StringComparison.Ordinal);
        await PassAsync(3 * _random.NextDouble());
        await StopAsync([.. _pods], crashes: true);
        _store.IsDown = static _ => false;
        for (var i = 0; i < Replicas; i++)
            await StartPodAsync(restoreFrom: Url);
    }

    // Runs 'mosaik backup restore --all' while the clients continue.
    private async Task RollBackAsync()
    {
        var time = Time.GetUtcNow();
        await PassAsync(1.5);
        await using var node = await StartNodeAsync($"operator{_steps.Count}", new NetworkOptions(), []);
        await SyncAsync(node, _pods[0].Node);
        if (await new RestoreOperator(node, _pods.Select(static pod => pod.Node)).RestoreAsync(time) is { } failure)
            Fail(Recovers, $"{failure}. {Describe()}");
    }

    private async Task StartPodAsync(NodeDisk? disk = null, string? restoreFrom = null)
    {
        var address = new IPAddress([10, 9, 0, (byte)++_starts]);
        disk ??= _hasVolumes ? new NodeDisk(this, _starts, slowestFlush: 3) : null;
        var node = await StartNodeAsync($"n{_starts}", new NetworkOptions
        {
            Replicas = Replicas,
            Backup = Url,
            RestoreFrom = restoreFrom,
            RestoreReplaces = restoreFrom is null ? null : LostCluster.FindName(_store.Objects),
            DefaultName = $"n{_starts}",
            BindAddresses = [new IPEndPoint(address, Port)],
            Peers = [$"dns:exchange:{Port}"],
            HostLookup = (_, _) => Task.FromResult<IPAddress[]>([.. _pods.Select(static pod => pod.Address).Append(address).Distinct()]),
            PortProbe = (at, _) => Task.FromResult(Transports.FindTransport(at) is null && !Transports.Links.IsBlocked(address, at.Address)),
            Disk = disk?.Mount(isEmpty: false, Time) ?? new DiskOverrides(),
            AdjustBackup = settings => settings with { Limits = _limits, StoreFactory = _ => _store },
        }, []);
        _pods.Add(PublisherPod.Open(node, address, disk, _queues, _queueBytes, _groupOptions));
        StartReaders(_pods[^1]);
    }

    private Task StopAsync(List<PublisherPod> pods, bool crashes)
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

    internal sealed class Kind : IWorld
    {
        public string Name => "outbox/groups";

        public int Plan => 1;

        public string Summary => "a state machine on 3 complete nodes enqueues jobs, with and without readers; crashes, partitions, new releases and restores";

        public int SeedsAmongAll(int seeds) => (seeds + 49) / 50;

        public RunResult Run(ulong seed, RunOptions options)
        {
            using var world = new PublisherWorld(seed, options);
            return world.Run(seed) with { Notes = [.. world._steps.Distinct()] };
        }
    }
}
