using Mosaik.Groups;
using Mosaik.Storage.Protocol;

namespace Mosaik.Simulation.Deployments.Scenarios;

/// <summary>The world <c>deployments/levels</c>: a release with a new feature level is rolled out, used and rolled back.</summary>
internal static class LevelScenarios
{
    private const string Reversible = "an upgrade is reversible", Permanent = "an activated level is permanent", Refused = "an older release is refused";
    private const int GroupFailedEvent = 4003, LevelUnsupportedEvent = 4322;

    public static IWorld World { get; } = new ScenarioWorldKind(
        "deployments/levels", "feature levels with mixed releases, rollbacks, snapshots, recoveries and restores",
        RollBothWaysAsync, LoseMembersAfterActivationAsync, KeepOldLearnerAsync, RestoreOlderBackupAsync, AppendFieldAsync);

    private static async Task RollBothWaysAsync(ScenarioWorld world)
    {
        var all = await world.DeployAsync(static instance => instance.Release = 1);
        await all[0].WriteAsync("a");
        foreach (var instance in world.Random.Shuffled(all))
        {
            await ExpectNoFeatureAsync(world, Array.FindAll(all, static other => other.Release == 2));
            await InstallAsync(world, instance, release: 2);
            await world.ExpectStateAsync(Reversible, "a1", all);
        }

        // An absent voter counts with the release that it ran last.
        all = world.Random.Shuffled(all);
        await InstallAsync(world, all[0], release: 1);
        await all[0].WriteAsync("b");
        await world.ExpectVotersAsync(all);
        await world.StopAsync(all[0]);
        await ExpectNoFeatureAsync(world, all[1]);
        await InstallAsync(world, all[0], release: 2);
        await world.ExpectVotersAsync(all);
        await world.PassAsync(1);
        await world.CrashAsync(world.Random.OneIn(2) ? all : all[..1]);
        await world.StartAsync([.. all[1..].Where(static instance => !instance.IsRunning)]);
        await world.EventuallyAsync(
            () => all[1..].All(static instance => instance.Group is { IsOnline: true, Bonds.Count: 1 }) && all[1..].Any(static instance => instance.Group.IsLeader),
            Reversible, "the other voters have a leader");
        await UseFeatureAsync(world, all[1..].First(static instance => !instance.Group.IsLeader));

        world.ExpectedErrors.Add(LevelUnsupportedEvent);
        await InstallAsync(world, all[0], release: 1);
        await world.EventuallyAsync(
            () => all[0].Status.Suspension?.Reason.Contains("feature level 2", StringComparison.Ordinal) == true && !all[0].IsReady, Refused, "the voter names the level");
        await all[1].WriteAsync("c");
        await InstallAsync(world, all[0], release: 2);
        await world.ExpectStateAsync(Permanent, "a1 b1 new2 c2", all);
    }

    private static async Task LoseMembersAfterActivationAsync(ScenarioWorld world)
    {
        var all = await world.DeployAsync();
        await all[0].WriteAsync("a");
        await UseFeatureAsync(world, all[0]);
        var state = "a1 new2";
        for (var compacts = !world.Random.OneIn(3); compacts && !all[0].Folder.ListFiles().Any(JournalFiles.IsSnapshot); state += " b2")
            await all[0].WriteAsync("b");
        await world.PassAsync(1);

        world.ExpectedErrors.Add(GroupFailedEvent);
        await InstallAsync(world, all[0], release: 1);
        await world.EventuallyAsync(
            () => all[0].Group.Completion.Exception?.InnerException?.InnerException is StorageException { Problem: StorageProblem.NewerFormat },
            Refused, "the directory is reported as too new");
        await InstallAsync(world, all[0], release: 2);
        world.ExpectedErrors.Clear();
        await world.ExpectStateAsync(Permanent, state, all);

        await world.CrashAsync(all[1..]);
        if (world.Random.OneIn(2))
        {
            await world.RecoverAsync(all[0]);
        }
        else
        {
            await world.StopAsync(all[0]);
            all[0].Restore(all[0].Group.Id);
            await world.StartAsync(all[0]);
        }

        all = [all[0], world.Create(), world.Create()];
        await world.StartAsync(all[1..]);
        await world.ExpectVotersAsync(all);
        await world.Random.Pick(all).WriteAsync("c");
        await world.ExpectStateAsync(Permanent, $"{state} c2", all);
    }

    /// <summary>The learner first reaches only the leader, and then only the followers.</summary>
    private static async Task KeepOldLearnerAsync(ScenarioWorld world)
    {
        Instance[] all = [.. (await world.DeployAsync()).OrderByDescending(static instance => instance.Group.IsLeader)];
        var learner = world.Create(static instance => instance.Role = GroupRole.Learner);
        world.Separate([learner], all[1..]);
        await InstallAsync(world, learner, release: 1);
        await learner.WriteAsync("a");
        await ExpectNoFeatureAsync(world, all[1]);

        await world.ConnectAsync();
        world.Separate([learner], all[..1]);
        await world.EventuallyAsync(() => (all[0].Group.Bonds.Count, learner.Group.Bonds.Count) == (2, 2), Reversible, "the learner bonds with the followers");
        world.ExpectedErrors.Add(LevelUnsupportedEvent);
        await UseFeatureAsync(world, all[0]);
        await world.EventuallyAsync(IsRefused, Refused, "the running learner names the level");
        await world.ConnectAsync();
        await world.StartAsync(learner);
        await world.EventuallyAsync(IsRefused, Refused, "the restarted learner names the level");
        await InstallAsync(world, learner, release: 2);
        await world.ExpectStateAsync(Permanent, "a1 new2", [.. all, learner]);

        bool IsRefused() => learner.Group.Bonds.Count == 0 && learner.Status.Suspension?.Reason.Contains("feature level 2", StringComparison.Ordinal) == true;
    }

    /// <summary>Only a backup leads back to the older release after an activation.</summary>
    private static async Task RestoreOlderBackupAsync(ScenarioWorld world)
    {
        var (all, restored) = (await world.DeployAsync(), world.Create());
        await all[0].WriteAsync("a");
        await world.PassAsync(1);
        restored.CopyFrom(all[0]);
        await UseFeatureAsync(world, all[0]);
        await world.PassAsync(1);
        await world.StopAsync(all);
        restored.Restore(all[0].Group.Id);

        // The releases of the future voters are unknown.
        await world.StartAsync(restored);
        await ExpectNoFeatureAsync(world, restored);
        await InstallAsync(world, restored, release: 1);
        await world.StartAsync(all[1..]);
        await world.ExpectStateAsync("old disks yield to a restore", "a1", [restored, .. all[1..]]);
    }

    /// <summary>A faulty release appends a field to a command without raising the level.</summary>
    private static async Task AppendFieldAsync(ScenarioWorld world)
    {
        world.Replicas = 1;
        var only = (await world.DeployAsync())[0];
        world.ExpectedErrors.Add(GroupFailedEvent);
        await only.Group.ExecuteEncodedAsync("a", (byte[])[1, (byte)'a'], default, CancellationToken.None);
        var call = only.Group.ExecuteEncodedAsync("b", (byte[])[1, (byte)'b', 0], default, CancellationToken.None).AsTask();
        await world.EventuallyAsync(() => call.Exception is not null && only.State == "a1", "a release applies only what it supports", "the command fails");
    }

    private static Task InstallAsync(ScenarioWorld world, Instance instance, int release)
    {
        instance.Release = release;
        return world.StartAsync(instance);
    }

    private static async Task UseFeatureAsync(ScenarioWorld world, Instance instance)
    {
        world.Require(await world.SucceedsAsync(instance.Group.ActivateFeatureLevelAsync(2).AsTask()), "a complete upgrade enables the feature", "the activation fails");
        await instance.WriteAsync(WriteRecorder.NewCommand);
    }

    private static async Task ExpectNoFeatureAsync(ScenarioWorld world, params Instance[] instances)
    {
        foreach (var instance in instances)
        {
            world.Require(!await world.SucceedsAsync(instance.Group.ActivateFeatureLevelAsync(2).AsTask()), Reversible, $"{instance.Name} activates the level");
            world.Require(!await world.SucceedsAsync(instance.WriteAsync(WriteRecorder.NewCommand)), Reversible, $"{instance.Name} commits the new command");
        }
    }
}
