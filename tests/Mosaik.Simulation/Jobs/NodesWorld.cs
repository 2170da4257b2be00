using System.Net;
using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Quic;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Jobs;

/// <summary>Three replicas with disks share a work queue through its public API, while they fail and are replaced.</summary>
internal sealed class NodesWorld : NodeWorld
{
    private const int DeadLetterEvent = 5501;

    private readonly List<JobPod> _pods = [];
    private int _lastEvent, _created;

    public NodesWorld(ulong seed, RunOptions options)
        : base(seed, options)
    {
        Script = RandomOf("script");
        Ledger = new JobLedger(Script, () => Now, Fail);
        Transports.Links.Default = Links(TimeSpan.FromMilliseconds(Script.Pick(2, 10, 30)), 0);
    }

    public RandomSource Script { get; }

    public JobLedger Ledger { get; }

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
        await Task.WhenAll(AddPodAsync(), AddPodAsync(), AddPodAsync());
        await AllReadyAsync();
        var clients = Spawn("the clients", EnqueueAsync);
        for (var steps = 1 + Script.NextBelow(4); steps > 0; steps--)
        {
            await DelayAsync(Script.Milliseconds(0, 1500));
            await StepAsync(Script.Pick(_pods));
        }

        IsQuiet = true;
        _pods.ForEach(static pod => pod.Process?.StopRecurring());
        await ExpectAsync(clients, 60, "calls end", "the last enqueue returns");
        await UntilAsync(IsDrained, 300, "the queue drains", "all jobs are completed or dead", TimeSpan.FromMilliseconds(250));
        var dead = _pods[0].Process?.Queue.GetDeadLetters(limit: int.MaxValue) ?? [];
        Ledger.CheckEnd([.. dead.Select(static letter => (letter.ConsumerGroup, letter.GetValue().Index, letter.Error.Contains("crashed", StringComparison.Ordinal)))]);
        Ledger.Check(Ledger.HadFaults || Ledger.Acknowledged > 0, "jobs are accepted", "none was");
    }

    private bool IsDrained() => _pods.TrueForAll(static pod => pod.IsReady && pod.Process is { Queue: WorkQueue<Payload> queue }
        && queue.GetStatistics().ConsumerGroups.All(static group => group.Waiting + group.Delayed + group.Running == 0)
        && queue.Driver.Group.Committed == queue.Driver.Group.LogPosition.Index);

    private Task AddPodAsync()
    {
        _pods.Add(new JobPod(this, _created++));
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
