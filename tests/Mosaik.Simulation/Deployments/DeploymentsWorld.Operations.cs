namespace Mosaik.Simulation.Deployments;

// What the team does to its service.
internal sealed partial class DeploymentsWorld
{
    private const int MostPods = 12;

    private Pod? _fullDisk;

    private int PodCount => Cluster.Pods.Count;

    private int Voters => _release.Replicas ?? 0;

    private Task OperateAsync()
    {
        (FewestVoters, Clients.IsActive) = (Voters, true);
        if (_release.Replicas is null)
            return RecreateAsync(_release.Next() with { Replicas = _script.Pick(3, 3, 5) });
        return _script.NextBelow(20) switch
        {
            < 4 => UpdateAsync(_release.Next()),
            < 8 => ScaleAsync(),
            < 11 => UpdateAsync(WithOtherReplicas()),
            < 12 => RecreateAsync(WithOtherReplicas()),
            < 13 => RecreateAsync(_script.OneIn(2) ? _release.Next() : WithOtherReplicas()),
            < 17 => UpdateAsync(WithOtherStores()),
            < 18 => ForgetReplicasAsync(),
            < 19 => FillDiskAsync(),
            _ => WithOutageAsync(static () => Task.CompletedTask),
        };
    }

    private Release WithOtherReplicas() => _release.Next() with { Replicas = Voters == 3 ? _script.Pick(5, 5, 5, 1) : 3 };

    private Release WithOtherStores() => _release.Next() with
    {
        Stores = _release.Stores is [var only]
            ? [only, NewStore(_script.Pick(StoreKind.Map, StoreKind.Map, StoreKind.MachineWithLog))]
            : [_release.Stores[0]],
    };

    private Task SometimesWithOutageAsync(Func<Task> operation) => _script.OneIn(4) ? WithOutageAsync(operation) : operation();

    private async Task WithOutageAsync(Func<Task> operation)
    {
        _notes.Add("with an outage");
        await Clients.PauseAsync();
        (Clients.IsActive, Clients.ToleratesFailures) = (true, true);
        var outage = Spawn("the outage", Outages.RunAsync);
        await operation();
        await outage;
    }

    private Task ScaleAsync()
    {
        var count = PodCount > Voters && !_script.OneIn(4)
            ? Voters + (_script.OneIn(3) ? _script.NextBelow(PodCount - Voters) : 0)
            : Math.Min(MostPods, PodCount + (_script.OneIn(8) ? 1 + _script.NextBelow(MostPods - 1) : _script.Pick(1, 2, 2, 3)));
        var keepsVolumes = _script.OneIn(2);
        Note(FaultKind.Scaling, $"scale from {PodCount} to {count}{(keepsVolumes ? ", keeping volumes" : "")}");
        return SometimesWithOutageAsync(() => Cluster.ScaleAsync(_release, count, keepsVolumes));
    }

    /// <summary>Rolls out a release while the service runs. The team may roll it back, and may then roll it out again.</summary>
    private async Task UpdateAsync(Release next)
    {
        var (previous, count) = (_release, Math.Max(PodCount, next.Replicas ?? 0));
        Store[] changed = [.. previous.Stores.Union(next.Stores).Except(previous.Stores.Intersect(next.Stores))];
        var rollsBack = _script.OneIn(4);
        var limit = rollsBack ? 1 + _script.NextBelow(PodCount) : int.MaxValue;

        // A store that no release opens is deleted with the volumes, so a store can only come back on volumes that were kept.
        var returnsStore = rollsBack && changed.Length > 0 && (previous.Stores.Contains(changed[0]) || _script.OneIn(2));
        var rollsForward = rollsBack && (changed.Length == 0 ? _script.OneIn(4) : returnsStore && next.Stores.Contains(changed[0]));
        var (roll, kind, strategy) = Strategy(count, mustKeepVolumes: returnsStore);
        Note(kind, $"{strategy} from {previous} on {PodCount} pods to {next}{(rollsBack ? $", rolled back after {limit}" : "")}"
            + (rollsForward ? " and rolled out again" : ""));
        CountChanges(previous, next, rollsBack);

        await Clients.PauseAsync();
        Clients.IsActive = true;
        Array.ForEach(changed, static store => store.IsInTransition = true);
        FewestVoters = Math.Min(Voters, next.Replicas ?? 0);
        await SometimesWithOutageAsync(async () =>
        {
            await roll(_release = next, limit);
            if (rollsBack)
                await roll(_release = previous, int.MaxValue);
            if (rollsForward)
                await roll(_release = next, int.MaxValue);
            await Cluster.WhenAllReadyAsync();
        });

        // Readiness does not report when a new store has been bootstrapped, and the next operation is judged on all stores.
        if (changed.Length > 0)
            await SettleAsync();
    }

    private (Func<Release, int, Task> Roll, FaultKind Kind, string Name) Strategy(int count, bool mustKeepVolumes)
    {
        var choice = mustKeepVolumes ? 0 : _script.NextBelow(5);
        if (choice == 4 && count <= MostPods / 2)
            return ((release, _) => Cluster.BlueGreenAsync(release, count), FaultKind.BlueGreen, "blue/green");

        // A single pod cannot be replaced without a pause unless another pod runs beside it.
        var surge = Math.Max(PodCount == 1 && count == 1 ? 1 : 0, _script.Pick(0, 0, 1, 1, 2, Math.Min(count, MostPods / 2)));
        if (choice >= 2)
        {
            var unavailable = surge == 0 || (PodCount > 1 && _script.OneIn(3)) ? 1 : 0;
            return ((release, limit) => Cluster.RollReplacingAsync(release, count, surge, unavailable, limit), FaultKind.RollingUpdate,
                $"rolling update on fresh volumes (maxSurge {surge}, maxUnavailable {unavailable})");
        }

        surge = PodCount > 1 && (mustKeepVolumes || _script.OneIn(2)) ? 0 : surge;
        return (RollInPlaceAsync, FaultKind.RollingUpdate, $"rolling update on kept volumes (surge {surge})");

        async Task RollInPlaceAsync(Release release, int limit)
        {
            var added = await Cluster.AddAsync(release, count + surge - PodCount, reusesVolumes: mustKeepVolumes);
            await Cluster.RollInPlaceAsync(release, limit);
            await Cluster.DeleteAsync(added[..surge], retainsVolumes: mustKeepVolumes);
        }
    }

    private void CountChanges(Release previous, Release next, bool rollsBack)
    {
        if (previous.Replicas != next.Replicas)
            Faults.Count(FaultKind.ReplicasChanged);
        if (previous.Stores.Count != next.Stores.Count)
            Faults.Count(FaultKind.StoresChanged);
        if (rollsBack)
            Faults.Count(FaultKind.Rollback);
    }

    /// <summary>Stops all pods and starts another release. Clients stay away during this planned downtime.</summary>
    private async Task RecreateAsync(Release next)
    {
        var previous = _release;
        Note(FaultKind.FullRestart, $"stop all {PodCount} pods of {previous} and start {next}");
        CountChanges(previous, next, rollsBack: false);
        await DelayAsync(_script.Milliseconds(0, 600));
        await Clients.PauseAsync();
        await Cluster.RecreateAsync(_release = next, Math.Max(PodCount, Voters), whileStopped: () =>
        {
            foreach (var store in previous.Replicas is null ? previous.Stores : [])
                store.AllowMigration();
        });
    }

    /// <summary>One pod runs without <c>Replicas</c> for longer than a group takes to bootstrap. Then the team corrects or deletes it.</summary>
    private async Task ForgetReplicasAsync()
    {
        var isNew = PodCount == 1 || _script.OneIn(2);
        var pod = isNew ? Cluster.Create(_release) : _script.Pick(Cluster.Pods);
        Note(FaultKind.ForgottenReplicas, $"{(isNew ? "the new" : "the existing")} pod {pod.Name} starts without Replicas");
        if (!isNew)
            await Cluster.StopAsync([pod]);
        pod.IsMisconfigured = true;
        await pod.StartAsync();
        for (var i = 0; i < 3; i++)
        {
            foreach (var replica in pod.Replicas)
                _ = Spawn("a client that ignores readiness", () => Clients.TryWriteAsync(pod, replica));
            await DelayAsync(TimeSpan.FromSeconds(2.5));
        }

        if (isNew && _script.OneIn(2))
        {
            await Cluster.DeleteAsync([pod]);
            return;
        }

        await Cluster.StopAsync([pod]);
        pod.IsMisconfigured = false;
        await pod.StartAsync();
        await Cluster.WhenAllReadyAsync();
    }

    /// <summary>A release opens a map again on a new pod, and the only pod that has the map on its disk is scaled away for a while.</summary>
    private async Task StopOnlyHolderAsync()
    {
        var both = _release = new Release(1, 1, [NewStore(StoreKind.Map), NewStore(StoreKind.Map)]);
        var holder = await Cluster.AddAsync(both, 1);
        await SettleAsync();
        both.Stores[1].IsInTransition = true;
        await RecreateAsync(both.Next() with { Stores = [both.Stores[0]] });
        await Cluster.AddAsync(_release = both, 1);
        await Cluster.WhenAllReadyAsync();
        await Cluster.DeleteAsync(holder, retainsVolumes: true);
        await DelayAsync(TimeSpan.FromSeconds(70));
        await Cluster.AddAsync(both, 1, reusesVolumes: true);
        await SettleAsync();
    }

    /// <summary>A volume fills up until its pod is unready, and is freed later. Nobody restarts the pod.</summary>
    private async Task FillDiskAsync()
    {
        var pod = _fullDisk = _script.Pick(Cluster.Pods);
        Note(FaultKind.FullDisk, $"the disk of {pod.Name} is full");
        await Clients.PauseAsync();
        (Clients.IsActive, Clients.ToleratesFailures) = (true, true);
        pod.Disk.Fill();
        await UntilAsync(() => !pod.IsReady, 90, "a replica with a full disk is unready", $"{pod.Name} fails its probe", Plan.ProbePeriod);
        await DelayAsync(_script.Milliseconds(0, 3000));
        await Clients.PauseAsync();
        Record(pod.Index, "has free space");
        pod.Disk.Free();
        await UntilAsync(() => pod.IsReady, 90, "a freed disk recovers", $"{pod.Name} is ready again", Plan.ProbePeriod);
        await SettleAsync();
        _fullDisk = null;
    }
}
