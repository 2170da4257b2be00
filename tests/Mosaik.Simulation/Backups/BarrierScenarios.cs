using Mosaik.Backups.Driver;
using Mosaik.Collections;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Monitoring.Driver.Operations;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Backups;

/// <summary>An operator restores all groups of a running cluster. One group downloads slowly or fails, and the command or the replicas die.</summary>
internal static class BarrierScenarios
{
    private const string Together = "no group serves during a restore of all groups", Resumes = "an interrupted restore is resumed or undone";
    private const string Ships = "every restored order has its job", Fits = "a restore that exceeds a quota changes nothing";

    public static IWorld World { get; } = new BackupWorldKind(
        "restore-barriers", "all groups of a running cluster are restored as one operation",
        ShipRestoredOrdersAsync, ResumeAsync, UndoAsync, UndoAfterFailureAsync, ExceedQuotaAsync, UndoCompletedRestoreAsync, UndoWithoutUploadsAsync,
        UndoWithoutQuorumAsync, UndoCommittedRestoreAsync);

    private static async Task ShipRestoredOrdersAsync(BackupWorld world)
    {
        var cluster = await world.DeployAsync();
        var (orders, queues) = (cluster.ConvertAll(OpenOrders), cluster.ConvertAll(static pod => pod.Node.Jobs.WorkQueue<int>("shipping")));
        foreach (var (table, queue) in orders.Zip(queues))
            _ = queue.ProcessAsync(async (job, token) => await table.SetAsync(job.Value, "shipped", cancellationToken: token));
        await world.ExpectReadyAsync(cluster);
        var next = 0;
        while (next < 5)
            await PayAsync(0, next++);
        var time = await MarkAsync(world);
        await world.PassAsync(8);

        var slowName = world.Random.Pick("orders", "shipping");
        var slow = cluster.ConvertAll(pod => pod.Node.Groups.Drivers.Single(driver => driver.Context.Name == slowName).Backup);
        world.Store.BeforeRead = name => slow.Exists(group => group is { IsLoading: true } && name.Contains(group.GroupDirectory, StringComparison.Ordinal))
            ? world.PassAsync(4)
            : Task.CompletedTask;
        var tool = await RestoreOperator.ConnectAsync(world, cluster);
        foreach (var name in (string[])["orders", "shipping"])
            world.Require(await tool.FindRefusalAsync(time, name) is null, "only outbox jobs prevent the restore of one group", $"{name} is refused");
        await PayAsync(0, next++);
        await world.PassAsync(2);
        foreach (var name in (string[])["orders", "shipping"])
            world.Require((await tool.RestoreAsync(time, name))?.Contains("--ignore-outbox", StringComparison.Ordinal) == true, Ships, $"{name} is restored alone");
        var restore = tool.RestoreAsync(time);
        await Task.WhenAll(Enumerable.Range(0, 3).Select(async pod =>
        {
            for (; !restore.IsCompleted; await world.PassAsync(0.3))
                await PayAsync(pod, next++).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        }));
        world.Require(await restore is null, Ships, $"the restore has failed: {await restore}");
        await PayAsync(0, next);
        await world.EventuallyAsync(() => orders[0].Count > 5 && orders[0].Snapshot().All(static row => row.Value == "shipped"), Ships, "all orders are shipped");

        async Task PayAsync(int pod, int id) => await orders[pod].TransactAsync(transaction =>
        {
            transaction.Set(id, "paid");
            transaction.Enqueue(queues[pod], id, new() { Delay = TimeSpan.FromSeconds(6) });
        });
    }

    private static Task ResumeAsync(BackupWorld world) => InterruptAsync(world, undoes: false);

    private static Task UndoAsync(BackupWorld world) => InterruptAsync(world, undoes: true);

    private static async Task InterruptAsync(BackupWorld world, bool undoes)
    {
        var (cluster, tool, time, good, mistaken) = await MakeMistakeAsync(world, world.Random.Pick(3, 3, 1));
        var isStalled = true; // polled, because a task with several waiters resumes all but one on the thread pool
        world.Store.BeforeRead = async name =>
        {
            while (isStalled && IsLoadingNumbers(cluster, name))
                await world.PassAsync(1);
        };
        using var interruption = new CancellationTokenSource();
        Task restore = tool.RestoreAsync(time, interruption: interruption.Token);
        await world.PassAsync(40);
        world.Require(cluster.TrueForAll(static pod => pod.Reports("restore-running")), Resumes, "the running restore is not reported");
        await RequireHeldAsync();
        interruption.Cancel();
        await restore.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        world.Require((await tool.RestoreAsync(time: null))?.Contains("still loading", StringComparison.Ordinal) == true, Resumes, "an undo overtakes a load");

        // The slow group is restored, or keeps its original history.
        var failsDownload = cluster.Count > 1 && world.Random.OneIn(2);
        world.Store.IsDown = name => failsDownload && IsLoadingNumbers(cluster, name);
        isStalled = false;
        await world.PassAsync(15);
        world.Store.IsDown = static _ => false;
        if (world.HasVolumes || cluster.Count > 1)
        {
            List<BackupPod> crashed = world.HasVolumes ? [.. cluster] : [cluster[0]];
            cluster.RemoveAll(crashed.Contains);
            await world.StopAsync(crashed, crashes: true);
            foreach (var pod in crashed)
            {
                await world.StartPodAsync(cluster, pod.Disk);
                OpenOrders(cluster[^1]);
            }

            tool = await RestoreOperator.ConnectAsync(world, cluster, "second operator");
        }

        await world.PassAsync(40);
        await RequireHeldAsync();
        world.Require(cluster.TrueForAll(static pod => pod.Reports("restore-interrupted")), Resumes, "the interruption is not reported");
        world.Require(await tool.RestoreAsync(time.AddSeconds(1)) is not null, Resumes, "a restore to another time is accepted");
        var failure = await tool.RestoreAsync(undoes ? null : time);
        world.Require(failure is null, Resumes, $"the command has failed: {failure}");
        await ExpectAsync(world, cluster, undoes ? mistaken : good, undoes ? "mistaken" : "good");

        async Task RequireHeldAsync()
        {
            world.Require(!cluster.Exists(static pod => pod.IsReady || pod.Node.Groups.Drivers.Any(static group => group.Status.Current.IsOnline)), Together, "a group is online");
            var writes = Task.WhenAll(cluster.Select(world.TryWriteAsync));
            world.Require(!(await writes).Contains(true), Together, "a write was acknowledged");
        }
    }

    private static Task UndoAfterFailureAsync(BackupWorld world) => FailAsync(world, rejectsUploads: false);

    // The long interval leaves acknowledged writes in the leader's buffer when the store begins to reject them.
    private static Task UndoWithoutUploadsAsync(BackupWorld world)
    {
        world.Settings = world.Settings with { BackupInterval = TimeSpan.FromSeconds(3) };
        return FailAsync(world, rejectsUploads: true);
    }

    private static async Task FailAsync(BackupWorld world, bool rejectsUploads)
    {
        var (cluster, tool, time, _, mistaken) = await MakeMistakeAsync(world, replicas: 3);
        world.Store.IsDown = name => IsLoadingNumbers(cluster, name);
        var (restore, orders) = (tool.RestoreAsync(time), OpenOrders(cluster[0]));
        var count = 0;
        while (!restore.IsCompleted && cluster.SelectMany(static pod => pod.Node.Groups.Drivers).All(static group => group.Status.Current.Core.History?.Hold is not { State: HoldState.Original }))
        {
            var write = orders.SetAsync(count + 1, "late").AsTask();
            await world.PassAsync(0.1);
            count += write.IsCompletedSuccessfully ? 1 : 0;
        }

        world.Store.IsDown = name => IsLoadingNumbers(cluster, name)
            || (rejectsUploads && !restore.IsCompleted && name.Contains("/log/f", StringComparison.Ordinal) && !world.Store.Objects.ContainsKey(name));
        world.Require((await restore)?.Contains("was undone", StringComparison.Ordinal) == true, Resumes, $"the result is '{await restore}'");
        await ExpectAsync(world, cluster, mistaken, "mistaken");
        world.Require(Enumerable.Range(1, count).All(id => orders.Find(id) is not null), Resumes, "the undo has lost an acknowledged write");
    }

    private static async Task UndoCompletedRestoreAsync(BackupWorld world)
    {
        var (cluster, tool, time, good, mistaken) = await MakeMistakeAsync(world, world.Random.Pick(1, 2, 3));
        world.Require(await tool.RestoreAsync(time) is null, Resumes, "the restore has failed");
        await ExpectAsync(world, cluster, good, "good");
        var undoTime = cluster.SelectMany(static pod => pod.Node.Groups.Drivers).Select(static group => group.Backup?.Rollback.UndoTime ?? 0).Where(static at => at > 0).Min();
        await MarkAsync(world);
        world.Require(await tool.RestoreAsync(DateTimeOffset.FromUnixTimeMilliseconds(undoTime)) is null, Resumes, "the undo has failed");
        await ExpectAsync(world, cluster, mistaken, "mistaken");
    }

    private static async Task UndoWithoutQuorumAsync(BackupWorld world)
    {
        var (cluster, tool, time, _, _) = await MakeMistakeAsync(world, replicas: 3);
        var leader = cluster.First(static pod => pod.Status.IsLeader);
        await tool.Client.SendRestoreStepAsync(MemberReports.Create(leader.Driver), ClusterOperation.Hold, restoreId: 7, time, default);
        await world.StopAsync(cluster.FindAll(pod => pod != leader), crashes: true);
        cluster.RemoveAll(pod => pod != leader);
        await world.PassAsync(20);
        var failure = await tool.RestoreAsync(time: null);
        world.Require(failure?.Contains("not every group has a leader", StringComparison.Ordinal) == true, Resumes, $"the result is '{failure}'");
    }

    private static async Task UndoCommittedRestoreAsync(BackupWorld world)
    {
        var (cluster, tool, time, good, _) = await MakeMistakeAsync(world, world.Random.Pick(1, 3));
        using var interruption = new CancellationTokenSource();
        Task restore = tool.RestoreAsync(time, interruption: interruption.Token);
        await world.UntilAsync(() => world.Store.Objects.Keys.Any(static name => name.StartsWith("restores/", StringComparison.Ordinal)), 60, Resumes, "the restore commits");
        interruption.Cancel();
        await restore.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        await world.PassAsync(10);
        var failure = await tool.RestoreAsync(time: null);
        world.Require(failure?.Contains("can only be resumed", StringComparison.Ordinal) == true, Resumes, $"the result is '{failure}'");
        world.Require(await tool.RestoreAsync(time) is null, Resumes, "the restore has failed");
        await ExpectAsync(world, cluster, good, "good");
    }

    private static async Task ExceedQuotaAsync(BackupWorld world)
    {
        const int Rows = 14;
        (world.Limits, world.Settings) = (new(), world.Settings with { MemoryQuota = "2MiB" });
        var cluster = await world.DeployAsync();
        var (orders, events) = (cluster.ConvertAll(OpenOrders)[0], cluster.ConvertAll(static pod => pod.Node.Collections.Table<int, string>("events"))[0]);
        await world.ExpectReadyAsync(cluster);
        await FillAsync(orders);
        var time = await MarkAsync(world);
        await orders.ClearAsync();
        await world.PassAsync(5);
        await FillAsync(events);
        await MarkAsync(world);
        var tool = await RestoreOperator.ConnectAsync(world, cluster);
        var failure = await tool.RestoreAsync(time, "orders");
        world.Require(failure?.Contains("does not fit", StringComparison.Ordinal) == true, Fits, $"the result is '{failure}'");
        await world.PassAsync(15);
        await world.ExpectReadyAsync(cluster);
        world.Require((orders.Count, events.Count) == (0, Rows), Fits, "the data has changed");

        // The whole cluster did fit at that time.
        failure = await tool.RestoreAsync(time);
        world.Require(failure is null && (orders.Count, events.Count) == (Rows, 0), Fits, $"the restore of all groups has failed: {failure}");

        static async Task FillAsync(Table<int, string> table)
        {
            for (var i = 0; i < Rows; i++)
                await table.SetAsync(i, new string('x', 100_000));
        }
    }

    private static Table<int, string> OpenOrders(BackupPod pod) => pod.Node.Collections.Table<int, string>("orders");

    private static bool IsLoadingNumbers(List<BackupPod> cluster, string name) =>
        cluster.Exists(pod => pod.Driver.Backup is { IsLoading: true } group && name.StartsWith($"data/{group.GroupDirectory}", StringComparison.Ordinal));

    private static async Task<DateTimeOffset> MarkAsync(BackupWorld world)
    {
        await world.PassAsync(3);
        var time = world.Time.GetUtcNow();
        await world.PassAsync(0.5);
        return time;
    }

    private static async Task<(List<BackupPod> Cluster, RestoreOperator Tool, DateTimeOffset Time, List<uint> Good, List<uint> Mistaken)> MakeMistakeAsync(
        BackupWorld world, int replicas)
    {
        world.Settings = world.Settings with { Replicas = replicas };
        var cluster = await world.DeployAsync();
        var orders = cluster.ConvertAll(OpenOrders)[0];
        await orders.SetAsync(0, "good");
        var (good, time) = (await world.WriteAsync(cluster), await MarkAsync(world));
        await orders.SetAsync(0, "mistaken");
        return (cluster, await RestoreOperator.ConnectAsync(world, cluster), time, good, await world.WriteAsync(cluster));
    }

    private static async Task ExpectAsync(BackupWorld world, List<BackupPod> cluster, List<uint> numbers, string order)
    {
        await world.ExpectReadyAsync(cluster);
        world.RequireState(cluster, numbers, Resumes);
        world.Require(cluster.TrueForAll(pod => OpenOrders(pod).Find(0)?.Value == order), Resumes, $"the order is not {order}");
        await world.WriteAsync(cluster, count: 1);
        await world.ExpectBackedUpAsync(cluster);
        await world.EventuallyAsync(() => !cluster.Exists(static pod => pod.Reports("restore-running") || pod.Reports("restore-interrupted")), Resumes, "the findings clear");
    }
}
