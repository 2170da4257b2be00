using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Monitoring.Driver.Operations;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Backups;

/// <summary>An operator returns a running cluster to a point in time, with the requests of <c>mosaik backup restore</c>.</summary>
internal static class RollbackScenarios
{
    private const string Exact = "a rollback restores exactly its point", Harmless = "a failed rollback changes nothing", Unique = "revisions are never reused";

    public static IWorld World { get; } = new BackupWorldKind(
        "rollbacks", "a running cluster is restored to earlier times, while the store or the restoring node fails",
        RollBackAndUndoAsync, RollBackSingleVoterAsync, FailDuringDownloadAsync, RefuseUnsafeRequestsAsync, RejectDiscardedRevisionAsync, RollBackWhileRetentionFailsAsync,
        UndoWritesDuringDownloadAsync);

    private static async Task RollBackAndUndoAsync(BackupWorld world)
    {
        var cluster = await world.DeployAsync(world.Random.Pick(3, 4));
        var (good, mistaken) = (await WritePointAsync(world, cluster), await WritePointAsync(world, cluster));
        foreach (var point in (Point[])[good, mistaken, good])
        {
            await RollBackAsync(world, cluster, point);
            await WritePointAsync(world, cluster);
        }

        var state = cluster[0].Read();
        world.SetRestoreFrom(BackupWorld.MainUrl);
        await world.RestartAsync(cluster, [.. cluster], crashes: true);
        world.RequireState(cluster, state, "the disks and the backup continue the restored history");
    }

    private static async Task RollBackSingleVoterAsync(BackupWorld world)
    {
        world.Settings = world.Settings with { Replicas = 1 };
        var cluster = await world.DeployAsync();
        var point = await WritePointAsync(world, cluster);
        await world.StartPodAsync(cluster);
        await world.ExpectReadyAsync(cluster);
        await WritePointAsync(world, cluster);
        await RollBackAsync(world, cluster, point);
    }

    private static async Task FailDuringDownloadAsync(BackupWorld world)
    {
        var cluster = await world.DeployAsync();
        var (point, current) = (await WritePointAsync(world, cluster), await WritePointAsync(world, cluster));
        var (leader, client, report) = Connect(cluster);
        world.Store.IsDown = _ => !leader.Status.IsLeader;
        var request = client.RestoreAsync(report, point.Time, default);
        if (world.Random.OneIn(2))
        {
            while (leader.Status.IsLeader && !request.IsCompleted)
                await world.PassAsync(0.01);
            await world.PassAsync(0.05 * world.Random.NextDouble());
            await world.RestartAsync(cluster, [leader], crashes: true);
        }

        try
        {
            world.Require(await request is not null, Harmless, "the request has succeeded without a store");
        }
        catch (Exception error) when (error is LinkException or MosaikTimeoutException && !cluster.Contains(leader))
        {
            // The crashed node cannot answer.
        }

        world.Store.IsDown = static _ => false;
        await world.PassAsync(10);
        await world.ExpectReadyAsync(cluster);
        world.RequireState(cluster, current.State, Harmless);
        await world.ExpectBackedUpAsync(cluster);
        await RollBackAsync(world, cluster, point);
    }

    private static async Task RefuseUnsafeRequestsAsync(BackupWorld world)
    {
        var cluster = await world.DeployAsync();
        var point = await WritePointAsync(world, cluster);
        var (leader, client, report) = Connect(cluster);
        Expect("future", await client.RestoreAsync(report, point.Time.AddHours(1), default));
        Expect("precedes the start", await client.RestoreAsync(report, point.Time.AddYears(-1), default));

        var damaged = world.Store.Objects.First(static item => item.Key.Contains("/log/", StringComparison.Ordinal)).Value;
        damaged[^1] ^= 1;
        Expect("damaged", (await client.PlanRestoreAsync(report, point.Time, checksOutbox: false, default)).Refusal);
        damaged[^1] ^= 1;

        var state = await world.WriteAsync(cluster, count: 2, interval: 0.1);
        await world.PassAsync(0.05);
        Expect("has not reached", await client.RestoreAsync(report, world.Time.GetUtcNow(), default));

        var lost = cluster.Last(pod => pod != leader);
        cluster.Remove(lost);
        await world.StopAsync([lost], crashes: true);
        await world.PassAsync(20);
        Expect("voters", await client.RestoreAsync(report, point.Time, default));
        world.RequireState(cluster, state, Harmless);

        void Expect(string cause, string? refusal) => world.Require(refusal?.Contains(cause, StringComparison.Ordinal) == true, Harmless, $"expected '{cause}', found '{refusal}'");
    }

    private static async Task RejectDiscardedRevisionAsync(BackupWorld world)
    {
        world.Kind = ServiceKind.Table;
        var cluster = await world.DeployAsync();
        var point = await WritePointAsync(world, cluster);
        var table = cluster[0].Node.Collections.Table<uint, uint>("numbers");
        var discarded = await table.SetAsync(100, 1);
        for (var round = 0; round < 2; round++)
        {
            var checkpoint = table.Snapshot().Checkpoint;
            await world.ExpectBackedUpAsync(cluster);
            await RollBackAsync(world, cluster, point);
            var revision = await table.SetAsync(100, 2);
            world.Require(revision > discarded && await table.CompareAndSetAsync(100, discarded, 3) is null, Unique, $"{revision} follows {discarded}");
            await using var feed = table.WatchAsync(checkpoint).GetAsyncEnumerator();
            world.Require(await feed.MoveNextAsync() && feed.Current.Kind == TableChangeKind.Reset, Unique, "a discarded checkpoint is accepted");
            discarded = revision;
        }
    }

    private static async Task RollBackWhileRetentionFailsAsync(BackupWorld world)
    {
        (world.Retention, world.Store.RejectsDeletions) = (TimeSpan.FromSeconds(12), true);
        var cluster = await world.DeployAsync();
        var point = new Point(await world.WriteAsync(cluster, count: 10, interval: 3), world.Time.GetUtcNow());
        await world.WriteAsync(cluster);
        var isReported = cluster.Exists(static pod => pod.Reports("backup-check"));
        await RollBackAsync(world, cluster, point);
        world.Require(isReported, "a failing backup is reported", "the rejected deletions are not reported");
    }

    private static async Task UndoWritesDuringDownloadAsync(BackupWorld world)
    {
        var cluster = await world.DeployAsync();
        var point = await WritePointAsync(world, cluster);
        var (leader, client, report) = Connect(cluster);
        var isHeld = true;
        world.Store.BeforeRead = name => !leader.Status.IsLeader && name.Contains("/state/", StringComparison.Ordinal) ? HoldAsync() : Task.CompletedTask;
        var request = client.RestoreAsync(report, point.Time, default);
        await world.PassAsync(10);
        var state = await world.WriteAsync(cluster.FindAll(pod => pod != leader));
        isHeld = false;
        world.Require(await request is null, Exact, "the request is refused");
        await world.EventuallyAsync(() => cluster.TrueForAll(pod => pod.Status.History?.Supersedes(report.HistoryId) == true), Exact, "all pods have the new history");
        await world.ExpectReadyAsync(cluster);
        var undoTime = await client.GetUndoTimeAsync(MemberReports.Create(leader.Driver), default);
        await WritePointAsync(world, cluster);
        await RollBackAsync(world, cluster, new Point(state, undoTime.GetValueOrDefault()));

        // Each read has its own task, because the runtime resumes all but the first awaiter of a shared task on the thread pool.
        async Task HoldAsync()
        {
            while (isHeld)
                await world.PassAsync(0.01);
        }
    }

    private static async Task<Point> WritePointAsync(BackupWorld world, List<BackupPod> cluster)
    {
        var state = await world.WriteAsync(cluster);
        await world.ExpectBackedUpAsync(cluster);
        var point = new Point(state, world.Time.GetUtcNow());
        await world.PassAsync(0.01);
        return point;
    }

    private static async Task RollBackAsync(BackupWorld world, List<BackupPod> cluster, Point point)
    {
        var (_, client, report) = Connect(cluster);
        var refusal = (await client.PlanRestoreAsync(report, point.Time, checksOutbox: false, default)).Refusal ?? await client.RestoreAsync(report, point.Time, default);
        world.Require(refusal is null, Exact, $"the request is refused: {refusal}");
        await world.EventuallyAsync(() => cluster.TrueForAll(pod => pod.Status.History?.Supersedes(report.HistoryId) == true), Exact, "all pods have the new history");
        await world.ExpectReadyAsync(cluster);
        world.RequireState(cluster, point.State, Exact);
        world.Require(await client.RestoreAsync(report, point.Time, default) is not null, Exact, "a repeated request is accepted");
    }

    private static (BackupPod Leader, ClusterClient Client, MemberReport Report) Connect(List<BackupPod> cluster)
    {
        var leader = cluster.Single(static pod => pod.Status.IsLeader);
        var client = new ClusterClient(cluster.First(pod => pod != leader).Node.Local, static _ => GroupKey.FromSecret(UniqueId.From("numbers")));
        return (leader, client, MemberReports.Create(leader.Driver));
    }

    private sealed record Point(List<uint> State, DateTimeOffset Time);
}
