using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Waiting;

namespace Mosaik.Simulation.Deployments;

// The run that judges the status and the log: a slow start, a rolling update, a random operation, and a fault that lasts.
internal sealed partial class DeploymentsWorld
{
    private bool _forbidsWarnings;

    /// <summary>The oracle for the status, or null if this run does not judge the status.</summary>
    public HealthOracle? Health { get; private set; }

    /// <summary>Selects the lasting fault of a run that judges the status; null in all other runs.</summary>
    public ulong? LastingFault { get; init; }

    public override void OnWarning(string node, Func<string> format)
    {
        if (_forbidsWarnings && node != "observer")
            FailWithState("a healthy deployment logs no warning", $"{node} logs: {format()}");
    }

    private async Task JudgeHealthAsync(ulong fault)
    {
        var health = Health = new HealthOracle(this);
        _release = _release with { Replicas = 3 };
        _forbidsWarnings = true;
        foreach (var store in _release.Stores)
            store.IsInTransition = true;
        await Cluster.AddAsync(_release, _script.Pick(1, 2));
        _ = Spawn("the observer", health.WatchAsync);
        await DelayAsync(TimeSpan.FromSeconds(_script.Pick(0, 25, 45)));
        await Cluster.AddAsync(_release, 3 - PodCount);
        await RecoverAsync(health);

        FewestVoters = Voters;
        var (roll, kind, strategy) = Strategy(PodCount, mustKeepVolumes: false);
        Note(kind, strategy);
        await roll(_release = _release.Next(), int.MaxValue);
        await RecoverAsync(health);
        _forbidsWarnings = false;

        Clients.ToleratesFailures = true;
        var (code, repair) = await InjectAsync(health, fault);
        var failures = health.Failures;
        _notes.Add($"a lasting fault ({code})");
        await DelayAsync(2 * HealthOracle.DetectionTime);
        if (health.Failures == failures || health.Health?.Problems.Any(problem => problem.Code == code) != true)
            FailWithState("the status names the fault", $"{health.Failures - failures} tests have failed");
        await repair();
        await RecoverAsync(health);

        await OperateAsync();
        await RecoverAsync(health);
    }

    private async Task RecoverAsync(HealthOracle health)
    {
        await SettleAsync();
        var before = health.Confirmations;

        // The status reports frequent leader changes for ten minutes, which is longer than the rest of a run.
        await UntilAsync(
            () => health.Confirmations > before || (!_forbidsWarnings && health.Health is { Level: Level.Degraded, Problems: [{ Code: "leader-flapping" }] }),
            90, "a working service is healthy", "a test succeeds while the status is healthy", TimeSpan.FromSeconds(0.5));
    }

    /// <summary>Injects a fault, and returns the code of the finding that must report it, and its repair.</summary>
    private async Task<(string Code, Func<Task> Repair)> InjectAsync(HealthOracle health, ulong fault)
    {
        var (majority, repaired) = (_script.Shuffled(Cluster.Pods)[..2], new Completion(Scheduler));
        switch (fault % 5)
        {
            case 0:
                health.Work = _ => repaired.IsCompleted ? Task.CompletedTask : throw new IOException("The dependency is down.");
                return ("jobs-failing", RepairAsync);
            case 1:
                health.Work = cancellationToken => repaired.WaitAsync(cancellationToken).AsTask();
                return ("jobs-hung", RepairAsync);
            case 2:
                Array.ForEach(majority, pod => pod.Disk.StalledUntil = repaired);
                return ("disk-stalled", RepairAsync);
            case 3:
                await Task.WhenAll(majority.Select(static pod => pod.CrashAsync()));
                return ("quorum-lost", () => Cluster.StartAsync(majority));
            default:
                Transports.Links.Partition([majority[0].Address], Cluster.Pods.Except([majority[0]]).Select(static pod => pod.Address));
                return ("partition", RepairAsync);
        }

        Task RepairAsync()
        {
            Transports.Links.Heal();
            repaired.TrySetResult();
            return Task.CompletedTask;
        }
    }
}
