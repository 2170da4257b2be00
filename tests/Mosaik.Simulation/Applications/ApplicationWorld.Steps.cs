using Mosaik.Backups.Protocol;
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
        await MarkAsync(); // precedes every feature level, and the first write to the other groups
        await PassAsync(2);
        await _pods[0].Queue.SetScheduleAsync("report", "*/3 * * * * *", ShopPod.ScheduledJob);
        await CheckAsync();
        for (var rounds = _random.Pick(1, 2); rounds > 0; rounds--)
        {
            await RunOneOfAsync(DeployAsync, MigrateAsync, FillQuotaAsync, RaiseLevelAsync, ShiftClockAsync);
            await RunOneOfAsync(LoseEverythingAsync, LoseEverythingAsync, RollBackAsync, RollBackAsync, RestoreToPointAsync, RecoverAsync);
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
        await StartPodsAsync(1);
        await EventuallyAsync(() => _pods[^1].Node.CheckReadiness().IsReady, "the application recovers", "the new pod is ready");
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
                var directory = BackupNames.GetGroupDirectory(_random.Pick(_pods[0].Node.Groups.Drivers).Context.Definition.IdWithoutSafety);
                _store.IsDown = name => name.Contains(directory, StringComparison.Ordinal);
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

        bool IsRefused() => point.IsMigrated != _isMigrated && _pods.Exists(static pod => pod.Findings.Any(static finding => finding.Code == "restore-required"));
    }

    // Runs 'mosaik backup restore --all' while the clients and the workers continue.
    private async Task RollBackAsync()
    {
        await using var node = await StartNodeAsync("operator", new NetworkOptions(), []);
        await SyncAsync(node, _pods[0].Node);
        var client = new ClusterClient(node.Local, static _ => ShopPod.MachineKey);
        var restore = new ClusterRestore(client, SurveyAsync);
        await UnderLoadAsync(async () =>
        {
            _hasSlowHandlers = true; // a job that is running at the point completes during the restore
            await PassAsync(0.5);
            await MarkAsync();
            var point = PickPoint();
            var plan = await restore.PlanAsync(await SurveyAsync(default), point.Time, isAll: true, default);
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

        async Task<List<MemberReport[]>> SurveyAsync(CancellationToken cancellationToken)
        {
            var reports = await Task.WhenAll(_pods.Select(pod => client.ListGroupsAsync(pod.Node.Local.Address, cancellationToken)));
            return [.. reports.SelectMany(static list => list).GroupBy(static report => report.Group).Select(static members => members.ToArray())];
        }
    }

    // The survivor has all writes. A recovery from a survivor that lags does not reconcile a table with its queue.
    private async Task RecoverAsync()
    {
        if (_replicas == 1)
        {
            await RestoreToPointAsync();
            return;
        }

        await PassAsync(0.3);
        await StopAsync(_pods[1..], crashes: true);
        await PassAsync(15);
        foreach (var driver in _pods[0].Node.Groups.Drivers)
        {
            if (await driver.RecoverAsync() is { } refusal)
                Fail("the application recovers", $"the recovery is refused: {refusal}");
        }

        await StartPodsAsync(_replicas - 1);
        await CheckAsync();
    }

    private Point PickPoint()
    {
        var index = _random.OneIn(2) ? _points.Count - 1 : _random.NextBelow(_points.Count);
        Record(0, "returns to the point", index);
        return _points[index];
    }

    private sealed record Point(DateTimeOffset Time, SortedDictionary<int, TimeSpan> Acknowledged, SortedSet<int> Submitted, bool IsMigrated, bool IsFull);
}
