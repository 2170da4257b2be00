using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Jobs;
using Mosaik.Storage.Protocol;

namespace Mosaik.Simulation.Deployments.Scenarios;

/// <summary>The world <c>deployments/histories</c>: encounters of two histories that the random disasters do not produce.</summary>
internal static class HistoryScenarios
{
    private const string Serving = "the serving cluster keeps its data", Yields = "old disks yield to a restore", Older = "the older history keeps serving";
    private const string Unused = "a history without writes yields", Named = "a lost quorum is named correctly", Chosen = "the operator's choice is carried out";
    private const int ConflictEvent = 4300, FencedEvent = 4301;

    public static IWorld World { get; } = new ScenarioWorldKind(
        "deployments/histories", "restores beside running clusters, simultaneous bootstraps, forgotten disks, and directories without a history id",
        RehearseRestoreAsync, RestoreAfterOutageAsync, BootstrapTwiceAsync, FindForgottenDiskAsync, OrphanLearnerAsync, RecoverAsync, UpgradeDirectoriesAsync,
        OpenIdleCollectionsAsync, DiscardTableAsync, MeetWithoutIdsAsync);

    private static async Task RehearseRestoreAsync(ScenarioWorld world)
    {
        var (all, restored) = await BackUpAsync(world);
        restored.Restore(all[0].Group.Id);

        // After a rolling update, no process is older than the restore.
        foreach (var instance in world.Random.OneIn(2) ? all : [])
        {
            await world.StartAsync(instance);
            await world.ExpectVotersAsync(all);
            await world.PassAsync(1);
        }

        await world.StartAsync(restored);
        await ExpectFenceAsync(world, Serving, restored);
        await world.ExpectStateAsync(Serving, "saved1 later1", all);
        await world.CrashAsync(all);
        await world.StartAsync(all);
        await world.PassAsync(10);
        await world.ExpectStateAsync(Serving, "saved1 later1", all);

        var sides = world.Random.Shuffled([restored, all[0]]);
        var state = sides[0].State;
        await KeepAsync(world, sides[0].Driver, sides[1].Driver);
        await world.ExpectStateAsync(Chosen, state, [.. all, restored]);
    }

    /// <summary>One voter survives without a quorum. The other disks may return and regain it before they meet the restore.</summary>
    private static async Task RestoreAfterOutageAsync(ScenarioWorld world)
    {
        var (all, restored) = await BackUpAsync(world);
        await world.CrashAsync(all[1..]);
        await world.PassAsync(10);
        restored.Restore(all[0].Group.Id);
        if (world.Random.OneIn(2))
        {
            await world.StartAsync(all[1..]);
            await world.ExpectVotersAsync(all);
        }

        await world.StartAsync(restored);
        await world.ExpectStateAsync(Yields, "saved1", [.. world.Instances.Where(static instance => instance.IsRunning)]);
        world.Require(all[0].Folder.ListFiles().Any(static name => name.Contains(".log.replaced-", StringComparison.Ordinal)), "replaced files are kept", "the old log is gone");
    }

    /// <summary>The later bootstrap gets the first write.</summary>
    private static async Task BootstrapTwiceAsync(ScenarioWorld world)
    {
        world.Replicas = 1;
        var (early, late, isSimultaneous) = (world.Create(), world.Create(), !world.Random.OneIn(3));
        world.Separate([early], [late]);
        await world.StartAsync(early);
        await world.PassAsync(isSimultaneous ? 0.5 : 5);
        await world.StartAsync(late);
        await late.WriteAsync("a");
        await early.WriteAsync("a");
        var (winner, loser) = isSimultaneous ? (late, early) : (early, late);
        if (world.Random.OneIn(2))
        {
            await world.StopAsync(winner);
            winner.Restore(winner.Group.Id);
            await world.StartAsync(winner);
        }

        await Task.WhenAll(ExpectFenceAsync(world, Older, loser), world.ConnectAsync());
        await winner.WriteAsync("b");
        await world.StopAsync(winner);
        await world.StartAsync(loser);
        await ExpectFenceAsync(world, "a fence survives a restart", loser);
    }

    private static async Task FindForgottenDiskAsync(ScenarioWorld world)
    {
        world.Replicas = 2;
        var forgotten = await world.DeployAsync();
        await world.StopAsync(forgotten);
        var working = await world.DeployAsync();
        await world.ConnectAsync();
        await world.StartAsync(forgotten[0]);
        await world.ExpectStateAsync(Unused, "", [.. working, forgotten[0]]);
    }

    /// <summary>A learner is all that is left of the older history.</summary>
    private static async Task OrphanLearnerAsync(ScenarioWorld world)
    {
        world.Replicas = 1;
        var (blue, learner) = (await world.DeployAsync(), world.Create(static instance => instance.Role = GroupRole.Learner));
        await world.StartAsync(learner);
        await learner.WriteAsync("blue");
        await world.CrashAsync(blue);
        await world.PassAsync(10);
        var green = (await world.DeployAsync())[0];
        if (world.Random.OneIn(2))
            await green.WriteAsync("green");
        var state = green.State;
        await world.ConnectAsync();
        await world.ExpectStateAsync("a learner follows the voters", state, green, learner);
    }

    /// <summary>The survivor restarts before its recovery, and then cannot store the id of the new history for a while.</summary>
    private static async Task RecoverAsync(ScenarioWorld world)
    {
        var all = await world.DeployAsync();
        var survivor = all[0];
        await survivor.WriteAsync("a");
        world.Require(await survivor.Driver.RecoverAsync() is not null, Named, "a member with a quorum is recovered");
        await world.PassAsync(1);
        await world.CrashAsync(all);
        await world.StartAsync(survivor);
        await world.EventuallyAsync(
            () => all.All(voter => survivor.Status.VoterRecords.Any(known => known.Name == voter.Name && known.HasDisk == true)), Named, "the voters and their disks are known");

        survivor.Volume.Disk.FileInUse = GroupFile.FileName;
        await world.RecoverAsync(survivor);
        var isAcknowledged = await world.SucceedsAsync(survivor.WriteAsync("b"));
        await world.CrashAsync(survivor);
        survivor.Volume.Disk.FileInUse = null;
        await world.StartAsync(all[1..]);
        await all[1].WriteAsync("c");
        await world.StartAsync(survivor);
        await world.ExpectStateAsync("no committed entry is overwritten", isAcknowledged ? "a1 b1" : "a1 c1", all);
    }

    /// <summary>The directories come from a release without histories.</summary>
    private static async Task UpgradeDirectoriesAsync(ScenarioWorld world)
    {
        const string InPlace = "a group gains its id in place";
        var all = await CreateWithoutIdAsync(world, "a");
        await world.StartAsync(all);
        await world.EventuallyAsync(() => all.All(instance => instance.Status.History is { } own && own.Id == all[0].Status.History?.Id), InPlace, "the voters have one id");
        await world.ExpectStateAsync(InPlace, "a1", all);
    }

    /// <summary>Each cluster lacks a voter, so it gets no id. Only two leaders in one term reveal the second history, first to a learner.</summary>
    private static async Task MeetWithoutIdsAsync(ScenarioWorld world)
    {
        const string Proof = "two leaders in one term prove a second history";
        var (blue, green) = ((await CreateWithoutIdAsync(world, "blue"))[1..], (await CreateWithoutIdAsync(world, "green"))[1..]);
        await ElectAsync(blue);
        await ElectAsync(green);
        while (blue[0].Status.Term != green[0].Status.Term)
            await ElectAsync(blue[0].Status.Term < green[0].Status.Term ? blue : green);

        var learner = world.Create(static instance => instance.Role = GroupRole.Learner);
        world.Separate([learner], green);
        await world.StartAsync(learner);
        await world.ExpectStateAsync(Proof, "blue1", learner);
        world.Separate([learner], blue);
        await world.PassAsync(10);
        world.Transports.Links.Heal();
        world.Separate([learner, .. green], blue);
        await world.ExpectStateAsync(Proof, "green1", learner);
        await world.StopAsync(learner);

        world.ExpectedErrors.UnionWith([ConflictEvent, FencedEvent]);
        await world.ConnectAsync();
        await world.EventuallyAsync(() => blue.Concat(green).Any(static voter => voter.Status.Conflict is { IsFenced: true }), Proof, "a voter is fenced");

        async Task ElectAsync(Instance[] side)
        {
            await world.CrashAsync(side);
            await world.StartAsync(side);
            await world.EventuallyAsync(() => side.All(static voter => voter.Status.IsSettled), "a lost quorum is regained", "two of three voters serve");
        }
    }

    /// <summary>A read-only transaction and an idle worker append commands, which must not count as writes.</summary>
    private static async Task OpenIdleCollectionsAsync(ScenarioWorld world)
    {
        world.Replicas = 1;
        var options = new WorkQueueOptions { ConsumerGroups = ["default"] };
        var blue = (await world.DeployAsync())[0].Node;
        await blue.Collections.Table<int, int>("table").SetAsync(1, 100);
        await blue.Jobs.WorkQueue<int>("queue", options).EnqueueAsync(1);

        var green = (await world.DeployAsync())[0].Node;
        var (table, hasRun) = (green.Collections.Table<int, int>("table"), false);
        await table.TransactAsync(static rows => rows.Find(1));
        _ = green.Jobs.WorkQueue<int>("queue", options).ProcessAsync((_, _) => Task.FromResult(hasRun = true));
        await world.PassAsync(20);
        await world.ConnectAsync();
        await world.EventuallyAsync(() => hasRun && table.SharedInstance.BlockingSuspension is null && table.Find(1)?.Value == 100, Unused, "green has the row and runs the job");
    }

    /// <summary>A compare-and-set is pending while its history is discarded. The other history has the same revision for another value.</summary>
    private static async Task DiscardTableAsync(ScenarioWorld world)
    {
        world.Replicas = 1;
        var (blue, green) = ((await world.DeployAsync())[0], (await world.DeployAsync())[0]);
        var kept = blue.Node.Collections.Table<int, int>("table");
        await kept.SetAsync(1, 100);
        var discarded = green.Node.Collections.Table<int, int>("table");
        var revision = await discarded.SetAsync(1, 1);
        world.ExpectedErrors.UnionWith([ConflictEvent, FencedEvent]);
        await world.ConnectAsync();
        await world.EventuallyAsync(() => discarded.SharedInstance.BlockingSuspension is not null, Older, "green is fenced");

        var call = discarded.CompareAndSetAsync(1, revision, 2).AsTask();
        await KeepAsync(world, TableOf(blue), TableOf(green));
        await world.EventuallyAsync(() => call.IsCompleted && discarded.SharedInstance.BlockingSuspension is null, Chosen, "green serves reads");
        world.Require(call.Exception is not null && kept.Find(1)?.Value == 100, "a discarded history has no effect", "the compare-and-set has not failed");

        static GroupDriver TableOf(Instance instance) => instance.Node.Groups.Drivers.Single(driver => driver != instance.Driver);
    }

    /// <summary>Creates a stopped cluster with one write, whose directories have no history id.</summary>
    public static async Task<Instance[]> CreateWithoutIdAsync(ScenarioWorld world, string write)
    {
        var all = await world.DeployAsync();
        await all[0].WriteAsync(write);
        await world.PassAsync(1);
        await world.StopAsync(all);
        foreach (var folder in all.Select(static instance => instance.Folder))
            ((GroupFile.Read(folder) ?? throw new InvalidOperationException("A voter has no directory.")) with { History = null }).Write(folder);
        return all;
    }

    private static async Task<(Instance[] Cluster, Instance Backup)> BackUpAsync(ScenarioWorld world)
    {
        var (all, backup) = (await world.DeployAsync(), world.Create());
        await all[0].WriteAsync("saved");
        await world.PassAsync(1);
        backup.CopyFrom(world.Random.Pick(all));
        await all[0].WriteAsync("later");
        return (all, backup);
    }

    private static async Task ExpectFenceAsync(ScenarioWorld world, string invariant, Instance instance)
    {
        world.ExpectedErrors.UnionWith([ConflictEvent, FencedEvent]);
        await world.EventuallyAsync(() => instance.Status.Conflict is { IsFenced: true } && !instance.IsReady, invariant, $"{instance.Name} is fenced");
        world.Require(!await world.SucceedsAsync(instance.Group.ExecuteAsync("fenced").AsTask()), invariant, $"{instance.Name} accepts a write");
    }

    private static async Task KeepAsync(ScenarioWorld world, GroupDriver kept, GroupDriver discarded)
    {
        var refusal = await kept.KeepHistoryAsync([discarded.Status.Current.Core.History?.Id ?? default]);
        world.Require(refusal is null, Chosen, $"the resolution is refused, because {refusal}");
    }
}
