using Mosaik.Backups.Driver;
using Mosaik.Backups.Protocol;
using Mosaik.Diagnostics;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Monitoring.Driver.Operations;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Applications;

// The script. Each round has a change, which leaves a restore point behind, and then a disaster.
internal sealed partial class ApplicationWorld
{
    private readonly List<Point> _points = [];

    protected override async Task RunAsync()
    {
        await StartPodsAsync(_replicas);
        await ExpectHealthyAsync();
        await _pods[0].Queue.EnqueueAsync(ShopPod.DirectJob);
        await ExpectBackedUpAsync();
        await MarkAsync(); // precedes every feature level that a call activates, and the first write to the other groups
        await PassAsync(2);
        await _pods[0].Queue.SetScheduleAsync("report", "*/3 * * * * *", ShopPod.ScheduledJob);
        await CheckAsync();
        for (var rounds = _random.Pick(1, 2); rounds > 0; rounds--)
        {
            await RunOneOfAsync(DeployAsync, MigrateAsync, FillQuotaAsync, RaiseLevelAsync, ShiftClockAsync);
            await RunOneOfAsync(LoseEverythingAsync, LoseEverythingAsync, RollBackAsync, RollBackAsync, RestoreToPointAsync, RecoverAsync, RecoverAsync, CrashAtBarrierAsync);
        }
    }

    private Task RunOneOfAsync(params Func<Task>[] steps)
    {
        var step = _random.Pick(steps);
        Steps.Add(step.Method.Name[..^"Async".Length]);
        Record(0, Steps[^1]);
        return step();
    }

    // The margins allow for the error of the agreed time.
    private async Task MarkAsync()
    {
        SortedDictionary<int, TimeSpan> acknowledged = new(_acknowledged);
        await PassAsync(0.05);
        var time = Time.GetUtcNow();
        Record(0, "marks a point", _points.Count);
        await PassAsync(0.05);
        _points.Add(new Point(time, acknowledged, [.. _submitted], _isMigrated, IsFull: _pods[0].Tables[0].Snapshot().Any(static row => row.Key < 0)));
        await ExpectBackedUpAsync();
    }

    private async Task DeployAsync()
    {
        await UnderLoadAsync(async () =>
        {
            await MarkAsync();
            await ReplaceAsync(_pods[0]);
        });
        await CheckAsync();
    }

    private async Task ReplaceAsync(ShopPod pod)
    {
        // A pod with a volume is restarted, as in a StatefulSet.
        if (_hasVolumes)
            await StopAsync([pod], crashes: false);
        await StartPodsAsync(1, restarted: [pod]);
        await EventuallyAsync(() => _pods[^1].Node.CheckReadiness().IsReady, "the application recovers", "the new pod is ready");
        if (!_hasVolumes)
            await StopAsync([pod], crashes: false);
    }

    private async Task MigrateAsync()
    {
        _isMigrated = true;
        foreach (var pod in _pods.ToArray())
            await ReplaceAsync(pod);
        await CheckAsync();
        await UnderLoadAsync(MarkAsync);
    }

    private Task FillQuotaAsync() => UnderLoadAsync(async () =>
    {
        var key = -1;
        while (await TryAsync(async () => await _pods[0].Tables[0].SetAsync(key, new string('b', 100_000))))
            key--;
        await MarkAsync();
        await RemoveBallastAsync();
    });

    private Task RaiseLevelAsync() => UnderLoadAsync(async () =>
    {
        await MarkAsync();
        await _pods[0].Machine.ActivateFeatureLevelAsync(2);
    });

    // A single replica has no other clock to compare with, so its error is over before the point.
    private Task ShiftClockAsync() => UnderLoadAsync(async () =>
    {
        var clock = _pods[_random.NextBelow(_pods.Count)].Clock;
        clock.Offset = TimeSpan.FromHours(_random.Pick(-1, 1));
        await (_replicas > 1 ? MarkAsync() : PassAsync(1));
        clock.Offset = TimeSpan.Zero;
        await PassAsync(1);
        await MarkAsync();
    });

    private async Task LoseEverythingAsync()
    {
        var lostSince = Now;
        await UnderLoadAsync(async () =>
        {
            if (!_random.OneIn(3))
            {
                FailOneBackup();
                await PassAsync(4 * _random.NextDouble());
            }

            lostSince = Now - _pods.Max(static pod => pod.BackupLag) - TimeSpan.FromMilliseconds(50);
            await StopAsync([.. _pods], crashes: true);
        });
        _store.IsDown = static _ => false;
        _acknowledged = new(_acknowledged.Where(write => write.Value < lostSince).ToDictionary());
        await StartPodsAsync(_replicas, Url);
        await CheckAsync(lostSince);
    }

    private async Task RestoreToPointAsync()
    {
        var point = PickPoint();
        await StopAsync([.. _pods], crashes: false);

        // RestoreFrom acts once for each value.
        await StartPodsAsync(_replicas, $"{Url}@{BackupLocation.FormatTime(point.Time.ToUnixTimeMilliseconds() + Steps.Count)}");
        await EventuallyAsync(() => IsRefused() || _pods[0].Tables.All(static table => table.When.Online().IsMet), Exact, "the time is restored or refused");
        if (IsRefused())
        {
            // The refusal must have changed nothing, so that the operator can return to the latest state.
            Steps.Add("Refused");
            await PassAsync(10);
            await StopAsync([.. _pods], crashes: false);
            await StartPodsAsync(_replicas, Url);
        }
        else
        {
            (_acknowledged, _submitted) = (new(point.Acknowledged), [.. point.Submitted]);
        }

        await CheckAsync();

        bool IsRefused() => _pods.SelectMany(static pod => pod.Findings).Any(finding => finding.Code == "restore-required"
            && (point.IsMigrated != _isMigrated || $"{finding}".Contains("the backup cannot prove", StringComparison.Ordinal)));
    }

    // Runs 'mosaik backup restore --all' while the clients and the workers continue.
    private async Task RollBackAsync()
    {
        await using var node = await StartNodeAsync("operator", new NetworkOptions(), []);
        var client = await ConnectAsync(node);
        var restore = new ClusterRestore(client, token => SurveyAsync(client, token));
        await UnderLoadAsync(async () =>
        {
            _hasSlowHandlers = true; // a job that is running at the point completes during the restore
            await PassAsync(0.5);
            await MarkAsync();
            var point = PickPoint();
            var plan = await restore.PlanAsync(await SurveyAsync(client, default), point.Time, isAll: true, default);
            var inDoubt = _submitted.Except(_acknowledged.Keys).ToList();
            var firstLater = _nextNumber;
            var run = restore.RunAsync(plan, TimeSpan.FromMinutes(2), default);
            while (!run.IsCompleted && _pods.Exists(static pod => pod.Queue.When.Online().IsMet))
                await PassAsync(0.01);
            _hasSlowHandlers = false;
            _ = Spawn("a call that needs feature level 2", () => TryAsync(async () => await _pods[0].Queue.ResumeAsync()));
            if (await run is not { } failure)
                (_acknowledged, _submitted) = (new(point.Acknowledged), [.. point.Submitted, .. inDoubt, .. Enumerable.Range(firstLater, _nextNumber - firstLater)]);
            else if (point.IsMigrated != _isMigrated || (point.IsFull && failure.Contains("quota", StringComparison.OrdinalIgnoreCase)))
                Steps.Add("Refused");
            else
                Fail(Exact, $"{failure} ({string.Join(", ", plan.Steps.Select(static step => step.Text))}). {Describe()}");
        });
        await CheckAsync();
    }

    // All replicas and the command die during a restore. The operator resumes the restore on the volumes, or else uses RestoreFrom.
    private async Task CrashAtBarrierAsync()
    {
        await UnderLoadAsync(async () =>
        {
            await MarkAsync();
            await PassAsync(1);
        });
        await ExpectBackedUpAsync();
        await using var node = await StartNodeAsync("operator", new NetworkOptions(), []);
        using var interruption = new CancellationTokenSource();
        var (client, point, keepsVolumes) = (await ConnectAsync(node), _points[^1], _hasVolumes && _replicas > 1 && !_random.OneIn(4));
        var earlierCommits = CountCommits();
        var restore = new ClusterRestore(client, token => SurveyAsync(client, token))
        {
            OnProgress = text =>
            {
                if (text.StartsWith("backing up", StringComparison.Ordinal))
                    FailOneBackup();
            },
        };
        var run = RestoreAsync(restore, interruption.Token);
        await UntilAsync(
            () => _pods.Exists(pod => pod.Node.Groups.Drivers.Any(driver => driver.Status.Current.Core.History?.ActiveHold?.State == HoldState.Restored)) && (keepsVolumes || CountCommits() > earlierCommits),
            150, Exact, "the restore reaches the barrier", TimeSpan.FromMilliseconds(keepsVolumes ? 5 : 100));
        await PassAsync(_random.Pick(0.05, 0.5, 3) * _random.NextDouble());

        // A pod that has just discarded all its old histories knows no hold. The status reports its suspended groups instead.
        if (_pods.Exists(static pod => pod.Findings.All(static finding => finding.Level == FindingLevel.Notice)
            && !pod.Node.Groups.Drivers.All(static driver => driver.Status.Current.Core is { History: null, Suspension: not null } or { IsSealed: true })))
            Fail(Works, $"a held pod reports no problem. {Describe()}");

        List<ShopPod> crashed = [.. _pods];
        interruption.Cancel();
        await StopAsync(crashed, crashes: true);
        await run.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        _store.IsDown = static _ => false;
        await (keepsVolumes ? StartPodsAsync(_replicas, restarted: crashed) : StartPodsAsync(_replicas, Url));
        if (keepsVolumes)
        {
            Steps.Add("Resume");
            await PassAsync(2);
            await EventuallyAsync(
                () => _pods.TrueForAll(static pod => pod.Node.Groups.Drivers.All(static driver => driver.Status.Current.Core is { Leader: not null, IsVoterSetComplete: true })),
                "the application recovers", "all held groups have their voters");
            await ConnectAsync(node);
            await RestoreAsync(new ClusterRestore(client, token => SurveyAsync(client, token)), default);
        }

        (_acknowledged, _submitted) = (new(point.Acknowledged), [.. point.Submitted]);
        await CheckAsync();

        int CountCommits() => _store.Objects.Keys.Count(static name => name.StartsWith("restores/", StringComparison.Ordinal));

        async Task RestoreAsync(ClusterRestore command, CancellationToken token)
        {
            var plan = await command.PlanAsync(await SurveyAsync(client, token), point.Time, isAll: true, token);
            if (await command.RunAsync(plan, TimeSpan.FromMinutes(2), token) is { } failure && !token.IsCancellationRequested)
                Fail(Exact, $"{failure} ({string.Join(", ", plan.Steps.Select(static step => step.Text))}). {Describe()}");
        }
    }

    // Runs 'mosaik cluster recover'. The survivor, the backup of one group, or both may lag.
    private async Task RecoverAsync()
    {
        if (_replicas == 1)
        {
            await RestoreToPointAsync();
            return;
        }

        var lostSince = Now;
        await UnderLoadAsync(async () =>
        {
            var survivor = _pods[_random.NextBelow(_pods.Count)];
            var lost = _pods.FindAll(pod => pod != survivor);
            if (!_random.OneIn(3))
                FailOneBackup();
            await PassAsync(2 * _random.NextDouble());
            var copiedUntil = Now - TimeSpan.FromMilliseconds(100);
            if (!_random.OneIn(3))
            {
                Steps.Add("Lagging");
                Transports.Links.Partition([survivor.Address], lost.Select(static pod => pod.Address));
                await PassAsync(5 * _random.NextDouble());
            }

            var backedUpUntil = Now - _pods.Max(static pod => pod.BackupLag) - TimeSpan.FromMilliseconds(50);
            await StopAsync(lost, crashes: true);
            _store.IsDown = static _ => false;
            var earlierWrites = _acknowledged.ToList();
            await EventuallyAsync(() => survivor.Node.Groups.Drivers.All(static driver => driver.Bonds.Count == 0), "the application recovers", "the survivor is alone");
            await PassAsync(3);
            lostSince = await TryRecoverAsync() && copiedUntil > backedUpUntil ? copiedUntil : backedUpUntil;
            earlierWrites.FindAll(write => write.Value >= lostSince).ForEach(write => _acknowledged.Remove(write.Key));
        });
        await CheckAsync(lostSince);
    }

    // Returns false if the plan advises RestoreFrom, which the operator then uses.
    private async Task<bool> TryRecoverAsync()
    {
        await using var node = await StartNodeAsync("operator", new NetworkOptions(), []);
        var client = await ConnectAsync(node);
        var survivors = (await SurveyAsync(client, default)).Select(static members => RecoveryPlan.FromReports(members))
            .Select(static plan => plan.Survivor ?? throw new InvalidOperationException($"The verdict is {plan.Verdict}.")).OrderBy(RecoveryPlan.GetOrder).ToList();
        List<(ClusterReply.RestorePlan? Plan, string? Refusal)> plans = [];
        foreach (var batch in survivors.Chunk(ClusterRequest.MaxConcurrency))
            plans.AddRange(await Task.WhenAll(batch.Select(survivor => client.PlanRecoveryAsync(survivor, default))));
        if (plans.Exists(static answer => answer.Plan?.Note?.Contains("RestoreFrom", StringComparison.Ordinal) == true))
        {
            Steps.Add("NotComparable");
            await StopAsync([.. _pods], crashes: true);
            await StartPodsAsync(_replicas, Url);
            return false;
        }

        foreach (var (survivor, (plan, refusal)) in survivors.Zip(plans))
        {
            if (plan?.Note is not null)
                Steps.Add("Adjusted");
            if ((refusal ?? await (plan is { Time: > 0 } ? client.RecoverFromBackupAsync(survivor, default) : client.RecoverAsync(survivor, default))) is { } failure)
                Fail("the application recovers", $"the recovery of {survivor.DisplayName} is refused: {failure}. {Describe()}");
        }

        await StartPodsAsync(_replicas - 1);
        return true;
    }

    private void FailOneBackup()
    {
        var groups = _pods[0].Node.Groups.Drivers.Where(static driver => !driver.Status.Current.Core.IsSealed && driver.Backup is { Rollback.IsExcluded: false, IsStateless: false }).ToArray();
        var directory = BackupNames.GetGroupDirectory(_random.Pick(groups).Context.Definition.IdWithoutSafety);
        _store.IsDown = name => name.Contains(directory, StringComparison.Ordinal);
    }

    private async Task<ClusterClient> ConnectAsync(Network node)
    {
        await SyncAsync(node, _pods[0].Node);
        return new ClusterClient(node.Local, static _ => ShopPod.MachineKey);
    }

    private async Task<List<MemberReport[]>> SurveyAsync(ClusterClient client, CancellationToken cancellationToken)
    {
        var reports = await Task.WhenAll(_pods.Select(pod => client.ListGroupsAsync(pod.Node.Local.Address, cancellationToken)));
        return [.. reports.SelectMany(static list => list).GroupBy(static report => report.Group).Select(static members => members.ToArray())];
    }

    private Point PickPoint()
    {
        var index = _random.OneIn(2) ? _points.Count - 1 : _random.NextBelow(_points.Count);
        Record(0, "returns to the point", index);
        return _points[index];
    }

    private sealed record Point(DateTimeOffset Time, SortedDictionary<int, TimeSpan> Acknowledged, SortedSet<int> Submitted, bool IsMigrated, bool IsFull);
}
