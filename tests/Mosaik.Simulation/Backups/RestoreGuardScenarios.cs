using Mosaik.Backups.Driver;
using Mosaik.Backups.Protocol;
using Mosaik.Primitives;
using Mosaik.Simulation.Deployments;
using static Mosaik.Simulation.Backups.BackupWorld;

namespace Mosaik.Simulation.Backups;

/// <summary>A restore must leave the backup to a running cluster, but must not wait long for a cluster that is lost.</summary>
internal static class RestoreGuardScenarios
{
    private const string Idle = "a restore does not replace an idle cluster", Reread = "a restore reads the end of the backup again";
    private const string Prompt = "a lost cluster is restored promptly", Cheap = "an idle cluster makes one request per 5 s at most";
    private const string CheapRefusal = "a refused restore makes fewer than 2.5 requests per second and replica";

    public static IWorld World { get; } = new BackupWorldKind(
        "restore-guards", "restores meet an idle cluster, a cluster that writes late, another service, and a store that fails or rejects writes",
        RehearseAsync, RehearseDuringOutageAsync, WriteDuringLoadAsync, WriteDuringCopyAsync, LoseClusterAsync, LoseOneServiceAsync, StayIdleAsync,
        RehearseWithNewGroupAsync, RehearseWithoutWriteAccessAsync);

    private static async Task RehearseAsync(BackupWorld world)
    {
        world.Settings = world.Settings with { Replicas = world.Random.Pick(1, 3, 3) };
        if (world.Settings.Replicas == 1) // both sites have the same node id
            world.Settings = world.Settings with { SecretKey = SecretKey.FromText("the identity of the only replica in both sites") };
        var blue = await DeployIdleAsync(world, extraGroups: world.Random.Pick(0, 4));
        var green = await StartCopyAsync(world, blue, world.Settings.Replicas == 1 ? 1 : world.Random.Pick(3, 5));
        for (var round = 0; round < 4; round++)
        {
            await world.PassAsync(world.Random.NextBelow(25));
            if (blue.Count > 1 && blue.Find(static pod => pod.Status.IsLeader) is { } leader)
                await leader.Driver.StepDownAsync();
        }

        await ExpectRefusalUntilStopAsync(world, blue, green);
    }

    // The outage silences the running cluster for longer than the restore waits.
    private static async Task RehearseDuringOutageAsync(BackupWorld world)
    {
        var blue = await DeployIdleAsync(world);
        var green = await StartCopyAsync(world, blue);
        await world.PassAsync(world.Random.Pick(0.5, 2, 12));
        world.Store.IsDown = static _ => true;
        await world.PassAsync(world.Random.Pick(20, 45));
        world.Store.IsDown = static _ => false;
        await ExpectRefusalUntilStopAsync(world, blue, green);
    }

    // A group that starts empty would adopt the cluster ids, and thereby let the other groups skip their challenge.
    private static async Task RehearseWithNewGroupAsync(BackupWorld world)
    {
        world.Settings = world.Settings with { Replicas = 1 };
        var blue = await DeployIdleAsync(world);
        world.SetRestoreFrom(MainUrl);
        var added = (await world.StartServiceAsync("green")).Collections.Map<int, int>("added");
        await world.PassAsync(60);
        world.Require(!added.When.Online().IsMet, Idle, "a new group has started beside the running cluster");
        await world.StopAsync(blue, crashes: true);
        await world.EventuallyAsync(() => added.When.Online().IsMet, Prompt, "the new group starts");
    }

    private static async Task RehearseWithoutWriteAccessAsync(BackupWorld world)
    {
        var blue = await DeployIdleAsync(world);
        world.Store.RejectsWrites = true;
        var green = await StartCopyAsync(world, blue);
        await world.PassAsync(40);
        world.Require(green.TrueForAll(static pod => pod.IsUnreadyBecause("cannot ask")), Idle, "the missing access is not named");
        world.Store.RejectsWrites = false;
        await ExpectRefusalUntilStopAsync(world, blue, green);
    }

    private static async Task WriteDuringLoadAsync(BackupWorld world)
    {
        var blue = await DeployIdleAsync(world, isEarlierRelease: true);
        var (isLoading, hasWritten) = (false, false);
        world.Store.BeforeRead = async name =>
        {
            while (!hasWritten && name.Contains("/state/", StringComparison.Ordinal))
            {
                isLoading = true;
                await world.PassAsync(0.1);
            }
        };
        var green = await StartCopyAsync(world, blue);
        await world.EventuallyAsync(() => isLoading, Prompt, "the download starts");
        var state = await world.WriteAsync(blue);
        await world.ExpectBackedUpAsync(blue);
        hasWritten = true;
        await world.PassAsync(10);
        world.Require(world.Restorers.Count == 0 && green.Exists(static pod => pod.IsUnreadyBecause("still writes")), Reread, "the loaded state was used");
        await world.StopAsync(blue, crashes: false);
        await world.ExpectReadyAsync(green);
        world.RequireState(green, state, Reread);
    }

    private static async Task WriteDuringCopyAsync(BackupWorld world)
    {
        var blue = await DeployIdleAsync(world, isEarlierRelease: true);
        var hasWritten = false;
        world.Store.BeforeRead = async name =>
        {
            while (!hasWritten && world.Restorers.Count > 0 && name == BackupNames.OwnerObject)
                await world.PassAsync(0.1);
        };
        var green = await StartCopyAsync(world, blue);
        await world.EventuallyAsync(() => world.Restorers.Count > 0, Prompt, "the backup is loaded");
        await world.WriteAsync(blue);
        await world.ExpectBackedUpAsync(blue);
        hasWritten = true;
        await world.PassAsync(20);
        world.Require(!IsClaimed(world) && green.Exists(static pod => pod.Reports("backup-conflict")), Reread, "the copy has claimed the backup");
        var state = await world.WriteAsync(blue);
        await world.StopAsync([.. blue, .. green], crashes: false);
        await world.RestoreAsync(state, Reread);
    }

    private static async Task LoseClusterAsync(BackupWorld world)
    {
        var blue = await DeployIdleAsync(world);
        var state = blue[0].Read();
        await world.StopAsync(blue, crashes: true);
        var startedAt = world.Now;
        var green = await StartCopyAsync(world, blue);
        await world.EventuallyAsync(() => green.Exists(static pod => pod.Driver.Backup is { IsLoading: true }) || world.Restorers.Count > 0, Prompt, "the restore starts");

        // Watching the uploads alone takes BackupInterval plus 3 s.
        world.Require(world.Now - startedAt <= TimeSpan.FromSeconds(4 + 15), Prompt, $"the restore has started after {world.Now - startedAt}");
        await world.ExpectReadyAsync(green);
        world.RequireState(green, state, Prompt);

        // The restored cluster answers challenges itself, which must not hold up its later groups.
        var later = green.ConvertAll(static pod => pod.Node.Collections.Map<int, int>("later"));
        await world.UntilAsync(() => later[0].When.Online().IsMet, 10, Prompt, "a group that is opened later starts", TimeSpan.FromMilliseconds(100));
        await world.EventuallyAsync(
            () => !world.Store.Objects.Keys.Any(static name => name.StartsWith(ChallengeRules.Prefix, StringComparison.Ordinal)), Cheap, "the challenges are deleted");
    }

    // The surviving service shares the destination, and answers the challenge of the lost service.
    private static async Task LoseOneServiceAsync(BackupWorld world)
    {
        world.Settings = world.Settings with { Replicas = 1 };
        var lost = await DeployIdleAsync(world);
        var service = await world.StartServiceAsync("other");
        await world.SyncAsync(service, lost[0].Node);
        await service.Collections.Map<int, int>("other").SetAsync(1, 1);
        await world.PassAsync(5);
        var state = lost[0].Read();
        await world.StopAsync(lost, crashes: false);
        var restored = await StartCopyAsync(world, lost);
        await world.SyncAsync(service, restored[0].Node);
        await world.ExpectReadyAsync(restored);
        world.RequireState(restored, state, Prompt);
    }

    private static async Task StayIdleAsync(BackupWorld world)
    {
        const int Seconds = 300;
        var cluster = await DeployIdleAsync(world, extraGroups: 6, count: world.Random.Pick(3, 5));
        foreach (var name in (string[])["mails", "invoices", "reports"])
        {
            var queues = cluster.ConvertAll(pod => pod.Node.Jobs.WorkQueue<int>(name));
            _ = queues[0].ProcessAsync(static (_, _) => Task.CompletedTask);
            await queues[0].EnqueueAsync(1);
        }

        await world.PassAsync(150); // the leaders and followers check the last uploads
        var requests = world.Store.Requests;
        await world.PassAsync(Seconds);
        world.Require(world.Store.Requests - requests <= Seconds / 5, Cheap, $"{world.Store.Requests - requests} requests were made in {Seconds} s");
    }

    private static async Task<List<BackupPod>> DeployIdleAsync(BackupWorld world, int extraGroups = 0, bool isEarlierRelease = false, int? count = null)
    {
        var cluster = await (isEarlierRelease ? world.DeployEarlierReleaseAsync() : world.DeployAsync(count));
        for (var i = 0; i < extraGroups; i++)
            await cluster.ConvertAll(pod => pod.Node.Collections.Map<int, int>($"extra-{i}"))[0].SetAsync(1, 1);
        await world.WriteAsync(cluster);
        await world.PassAsync(3 + (10 * world.Random.NextDouble()));
        return cluster;
    }

    private static Task<List<BackupPod>> StartCopyAsync(BackupWorld world, List<BackupPod> original, int? count = null)
    {
        world.Settings = world.Settings with { RestoreFrom = MainUrl, ClusterId = world.Random.Pick(null, $"{original[0].Node.Groups.Context.Cluster.Id}") };
        return world.StartClusterAsync(count);
    }

    private static async Task ExpectRefusalUntilStopAsync(BackupWorld world, List<BackupPod> blue, List<BackupPod> green)
    {
        await world.PassAsync(60);
        world.Require(world.Restorers.Count == 0 && !IsClaimed(world), Idle, "the copy has been restored");
        world.Require(green.TrueForAll(static pod => pod.IsUnreadyBecause("to rehearse a restore") && pod.Reports("restore-required")), Idle, "the cause is not named");
        var requests = world.Store.Requests;
        await world.PassAsync(60);
        world.Require(world.Store.Requests - requests < 150 * green.Count, CheapRefusal, $"{green.Count} replicas made {world.Store.Requests - requests} requests in 60 s");
        var state = await world.WriteAsync(blue);
        await world.StopAsync(blue, crashes: false);
        await world.ExpectReadyAsync(green);
        world.RequireState(green, state, Idle);
    }

    private static bool IsClaimed(BackupWorld world) => world.Store.Objects.Keys.Any(static name => name.Contains("/00000002/", StringComparison.Ordinal));
}
