using System.Net;
using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Jobs;

/// <summary>Three voters with disks, and sometimes a learner, share a work queue through its public API, while they fail and are replaced.</summary>
internal sealed class NodesWorld : NodeWorld
{
    public const string StoredSchedule = "stored";

    private const int DeadLetterEvent = 5501;

    private readonly List<JobPod> _pods = [];
    private int _lastEvent, _created;

    public NodesWorld(ulong seed, RunOptions options)
        : base(seed, options)
    {
        Script = RandomOf("script");
        SkipsBaselineLevels = RandomOf("levels").OneIn(3);
        Ledger = new JobLedger(Script, () => Now, Fail);
        Transports.Links.Default = Links(TimeSpan.FromMilliseconds(Script.Pick(2, 10, 30)), 0);
    }

    public RandomSource Script { get; }

    public JobLedger Ledger { get; }

    /// <summary>Whether the queue stays at feature level 1 until a call needs a higher level.</summary>
    public bool SkipsBaselineLevels { get; }

    /// <summary>The versions of the stored schedule whose job has started.</summary>
    public HashSet<int> StoredRuns { get; } = [];

    /// <summary>The time of the latest occurrence of the declared schedule whose job has started, in Unix milliseconds.</summary>
    public long LatestOccurrence { get; set; }

    public IPAddress[] Addresses => [.. _pods.Select(static pod => pod.Address)];

    /// <summary>While this is true the poison job waits, because a pod cannot restart while its disk is full or being deleted.</summary>
    public bool IsDiskAtRisk { get; private set; }

    /// <summary>A node that restarts after its clock was set back rejoins only with a later announcement, so it needs the real interval.</summary>
    protected override TimeSpan AnnounceInterval => Ledger.HadClockJump ? new DiscoveryOptions().AnnounceInterval : base.AnnounceInterval;

    public override void OnEvent(string node, int id) => _lastEvent = id;

    public override void OnError(string node, string message, Exception? exception)
    {
        if (_lastEvent != DeadLetterEvent && !NodeDisk.IsCausedByCrash(exception) && !(Faults[FaultKind.FullDisk] > 0 && exception is StorageException { Problem: StorageProblem.Full }))
            base.OnError(node, message, exception);
    }

    protected override string Describe() => string.Join("; ", _pods.Select(static pod => pod.Describe()));

    protected override async Task RunAsync()
    {
        await Task.WhenAll(AddPodAsync(), AddPodAsync(), AddPodAsync(), Script.OneIn(3) ? AddPodAsync(isLearner: true) : Task.CompletedTask);
        await AllReadyAsync();
        var clients = Spawn("the clients", EnqueueAsync);
        var schedules = Script.OneIn(2) ? Spawn("the schedule changes", ChangeScheduleAsync) : Task.CompletedTask;
        for (var steps = 1 + Script.NextBelow(4); steps > 0; steps--)
        {
            await DelayAsync(Script.Milliseconds(0, 1500));
            await StepAsync(Script.Pick(_pods));
        }

        await AllReadyAsync();
        var calmAt = _pods.Max(static pod => pod.Process?.Queue.Driver.QuorumUnixTimeMs);
        await ExpectOccurrenceAsync(() => LatestOccurrence > calmAt);
        await ExpectAsync(schedules, 600, "calls end", "the stored schedule is removed");
        IsQuiet = true;
        _pods.ForEach(static pod => pod.Process?.StopRecurring());
        await ExpectAsync(clients, 60, "calls end", "the last enqueue returns");
        await UntilAsync(IsDrained, 300, "the queue drains", "all jobs are completed or dead", TimeSpan.FromMilliseconds(250));
        var dead = _pods[0].Process?.Queue.GetDeadLetters(limit: int.MaxValue) ?? [];
        Ledger.CheckEnd([.. dead.Where(static letter => letter.Key != StoredSchedule)
            .Select(static letter => (letter.ConsumerGroup, letter.GetValue().Index, letter.Error.Contains("crashed", StringComparison.Ordinal)))]);
        Ledger.Check(Ledger.HadFaults || Ledger.Acknowledged > 0, "jobs are accepted", "none was");
    }

    private bool IsDrained() => _pods.TrueForAll(static pod => pod.IsReady && pod.Process is { Queue: WorkQueue<Payload> queue }
        && queue.GetStatistics().ConsumerGroups.All(static group => group.Waiting + group.Delayed + group.Running == 0)
        && queue.Driver.Group.Committed == queue.Driver.Group.LogPosition.Index);

    private Task AddPodAsync(bool isLearner = false)
    {
        _pods.Add(new JobPod(this, _created++) { IsLearner = isLearner });
        return _pods[^1].StartAsync();
    }

    private Task AllReadyAsync() => UntilAsync(() => _pods.TrueForAll(static pod => pod.IsReady), 120, "replicas become ready", "all pods are ready", TimeSpan.FromMilliseconds(100));

    private async Task EnqueueAsync()
    {
        List<Task> calls = [];
        while (!IsQuiet && calls.Count < 80)
        {
            if (Script.Pick(_pods).Process is { } process)
                calls.AddRange(Enumerable.Range(0, Script.Pick(1, 2, 8)).Select(_ => process.EnqueueAsync()));
            await DelayAsync(Script.Milliseconds(10, 1500));
        }

        await Task.WhenAll(calls);
    }

    // Dead letters can fill a small queue permanently, and an occurrence then has no space.
    private bool IsFull() => _pods.TrueForAll(static pod => pod.Process?.Queue.GetStatistics() is { } queue
        && queue.MaxBytes - queue.Bytes < 1000 && queue.ConsumerGroups.All(static group => group.Waiting + group.Delayed + group.Running == 0));

    private Task ExpectOccurrenceAsync(Func<bool> hasRun) =>
        UntilAsync(() => hasRun() || IsFull(), 300, "due occurrences run", "the job of a schedule starts", TimeSpan.FromMilliseconds(250));

    /// <summary>Sets, changes and removes a schedule during the faults. At level 1, the first call activates level 2.</summary>
    private async Task ChangeScheduleAsync()
    {
        foreach (var version in (int[])[1, 2])
        {
            await RetryAsync(queue => IsFull() ? Task.CompletedTask : queue.SetScheduleAsync(StoredSchedule, $"*/{version + 1} * * * * *", new Payload(version, "")).AsTask());
            await ExpectOccurrenceAsync(() => StoredRuns.Contains(version));
        }

        await RetryAsync(static queue => queue.RemoveScheduleAsync(StoredSchedule).AsTask());
    }

    private async Task RetryAsync(Func<WorkQueue<Payload>, Task> call)
    {
        while (true)
        {
            await DelayAsync(Script.Milliseconds(100, 2000));
            if (Script.Pick(_pods) is not { Process: { } process } pod)
                continue;
            try
            {
                await call(process.Queue);
                return;
            }
            catch (Exception error) when (error is GroupOfflineException or WorkQueueFullException or QuotaExceededException
                || (pod.Process != process && error is MosaikException or ObjectDisposedException))
            {
                Record(pod.Index, "fails to change the schedule");
            }
        }
    }

    private async Task StepAsync(JobPod pod)
    {
        var kind = Script.Pick(
            FaultKind.FullDisk, FaultKind.Restart, FaultKind.FullRestart, FaultKind.Partition, FaultKind.Pause, FaultKind.WrongClock, FaultKind.RollingUpdate, FaultKind.Scaling);
        Faults.Count(kind);
        Record(pod.Index, kind.ToString());
        Ledger.HadFaults |= kind is not (FaultKind.RollingUpdate or FaultKind.Scaling);
        switch (kind)
        {
            case FaultKind.Restart or FaultKind.FullRestart:
                await Task.WhenAll((kind == FaultKind.Restart ? [pod] : _pods).Select(static victim => victim.RestartAsync(crashes: true)));
                break;
            case FaultKind.Partition:
                foreach (var isolated in Script.OneIn(4) ? _pods : [pod])
                    Transports.Links.Partition([isolated.Address], Addresses.Except([isolated.Address]));
                await DelayAsync(Script.Milliseconds(300, 10_000));
                Transports.Links.Heal();
                break;
            case FaultKind.Pause when pod.Process is { } process:
                await process.StallAsync(Script.Milliseconds(300, 10_000));
                break;
            case FaultKind.FullDisk:
                IsDiskAtRisk = true;
                await AllReadyAsync();
                await pod.FillDiskAsync(Script.Milliseconds(1000, 8000));
                IsDiskAtRisk = false;
                break;
            case FaultKind.WrongClock:
                Ledger.HadClockJump = true;
                pod.ClockOffset = TimeSpan.FromSeconds(Script.Pick(-20, -3, 3, 20)); // within the skew that discovery tolerates
                break;
            case FaultKind.RollingUpdate:
                foreach (var next in _pods)
                {
                    await next.RestartAsync(crashes: false);
                    await AllReadyAsync();
                }

                break;
            case FaultKind.Scaling:
                IsDiskAtRisk = true;
                await AddPodAsync();
                await AllReadyAsync();
                _pods.Remove(pod);
                await pod.StopAsync(crashes: false);
                IsDiskAtRisk = false;
                break;
        }
    }
}
