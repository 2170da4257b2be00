using Mosaik.Backups.Protocol;
using Mosaik.Collections;
using Mosaik.FileSystem;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Simulation.Deployments;
using static Mosaik.Simulation.Backups.BackupWorld;

namespace Mosaik.Simulation.Backups;

/// <summary>What operators do with <c>Backup</c> and <c>RestoreFrom</c>, including their mistakes.</summary>
internal static class RestoreScenarios
{
    private const string Complete = "a backup is complete after a graceful stop", NeverEmpty = "a cluster does not start empty beside its backup";
    private const string ActsOnce = "RestoreFrom never rolls data back", NeverMixed = "two clusters never mix their histories", Reported = "a missing backup is reported";

    public static IWorld World { get; } = new BackupWorldKind(
        "restores", "clusters lose all volumes and are restored, with right and wrong settings",
        LoseEverythingAsync, RestoreToTimeAsync, RefuseWrongSettingsAsync, CopyForStagingAsync, ShareDestinationAsync, TakeOverDestinationAsync, SurviveOutageAsync,
        LeadWithoutSettingAsync, RotateKeyAsync, RefuseDamageAsync, JoinLostQuorumAsync, ExpireAndStayIdleAsync, LoseClusterDuringMigrationAsync, KeepTermsAndReadersAsync,
        RollBackVolumeAsync);

    private static async Task LoseEverythingAsync(BackupWorld world)
    {
        var cluster = await world.DeployAsync();
        await world.WriteAsync(cluster);
        if (cluster[0].Group is { } group)
            await group.ActivateFeatureLevelAsync(2);
        var (state, level) = (await world.WriteAsync(cluster), cluster[0].Status.ActiveLevel);
        await world.PassAsync(2);
        world.Settings = world.Settings with { RestoreFrom = MainUrl, ClusterId = cluster[0].Node.Groups.Context.Cluster.Id.ToString() };
        await world.StopAsync(cluster, crashes: true);
        cluster = await world.RestoreAsync(state, "the backup is at most 2 s behind", count: world.Random.Pick(3, 4, 6));
        state = await world.WriteAsync(cluster);
        await world.StopAsync(cluster, crashes: false);
        cluster = await world.RestoreAsync(state, Complete);
        world.Require(cluster[0].Status.ActiveLevel == level, "a restore keeps the feature level", "the level has changed");
    }

    private static async Task RestoreToTimeAsync(BackupWorld world)
    {
        var cluster = await world.DeployAsync();
        var state = await world.WriteAsync(cluster);
        world.SetRestoreFrom(MainUrl, world.Time.GetUtcNow());
        await world.WriteAsync(cluster, interval: 0.01);
        await world.StopAsync(cluster, crashes: false);
        cluster = await world.RestoreAsync(state, "a restore stops at its time");
        state = await world.WriteAsync(cluster);
        await world.RestartAsync(cluster, world.HasVolumes ? [.. cluster] : [cluster[0]], crashes: true);
        world.RequireState(cluster, state, ActsOnce);
        await world.ExpectBackedUpAsync(cluster);
        await world.StopAsync(cluster, crashes: true);
        cluster = await world.RestoreAsync(state, ActsOnce);
        world.Require(cluster.Exists(static pod => pod.Reports("restore-skipped")), ActsOnce, "the ignored time is not reported");
    }

    private static async Task RefuseWrongSettingsAsync(BackupWorld world)
    {
        world.Kind = ServiceKind.Map;
        await CreateBackupAsync(world);
        var writes = world.Store.Writes;
        await world.ExpectRefusalAsync("set Mosaik:RestoreFrom", NeverEmpty);
        await world.ExpectRefusalAsync("set Mosaik:RestoreFrom", NeverEmpty, count: 2);
        world.Settings = world.Settings with { Replicas = 1 };
        world.Store.IsDown = static _ => true;
        await world.ExpectRefusalAsync("cannot check", NeverEmpty);
        world.Store.IsDown = static _ => false;
        world.SetRestoreFrom(OtherUrl);
        await world.ExpectRefusalAsync("holds no backup", NeverEmpty);
        world.SetRestoreFrom(MainUrl, world.Time.GetUtcNow().AddYears(-1));
        await world.ExpectRefusalAsync("choose a later time", NeverEmpty);
        world.SetRestoreFrom(MainUrl);
        world.Kind = ServiceKind.Table;
        await world.ExpectRefusalAsync("other types", NeverEmpty);
        (world.Kind, world.Settings) = (ServiceKind.Map, world.Settings with { ClusterId = $"{Guid.AllBitsSet}" });
        await world.ExpectRefusalAsync("another cluster", NeverMixed);
        world.Require(world.Store.Writes == writes, NeverMixed, "a refused cluster has written to the store");
    }

    private static async Task CopyForStagingAsync(BackupWorld world)
    {
        var state = await CreateBackupAsync(world);
        var changes = world.Store.Writes + world.Store.Deletions;
        world.Settings = world.Settings with { Replicas = world.Random.Pick(1, 2, 5), RestoreFrom = MainUrl, Backup = OtherUrl };
        var staging = await world.RestoreAsync(state, Complete);
        state = await world.WriteAsync(staging);
        await world.StopAsync(staging, crashes: false);
        await world.RestoreAsync(state, ActsOnce);
        world.Require(world.Store.Writes + world.Store.Deletions == changes, "a copy never writes to its source", "the source has changed");
    }

    private static async Task ShareDestinationAsync(BackupWorld world)
    {
        var (kind, first) = (world.Kind, await world.DeployAsync());
        world.Kind = world.Random.Pick(Enum.GetValues<ServiceKind>());
        var second = await world.DeployAsync();
        var state = await world.WriteAsync(first);
        await world.ExpectBackedUpAsync(first);
        var writes = world.Store.Writes;
        await world.WriteAsync(second);
        await world.EventuallyAsync(() => second.Exists(static pod => pod.Reports("backup-conflict")), NeverMixed, "the second cluster reports the conflict");
        world.Require(world.Store.Writes == writes, NeverMixed, "the second cluster has written to the store");
        await world.StopAsync([.. first, .. second], crashes: false);
        world.Kind = kind;
        world.SetRestoreFrom(MainUrl);
        await world.RestoreAsync(state, NeverMixed);
    }

    private static async Task TakeOverDestinationAsync(BackupWorld world)
    {
        world.Settings = world.Settings with { Replicas = 1 };
        var original = await world.DeployEarlierReleaseAsync();
        var state = await world.WriteAsync(original);
        await world.ExpectBackedUpAsync(original);
        world.SetRestoreFrom(MainUrl);
        var copy = await world.RestoreAsync(state, Complete);
        await world.WriteAsync(copy);
        state = await world.WriteAsync(original, count: 1, interval: 75); // the original fences itself after this write
        await world.EventuallyAsync(() => original[0].Reports("backup-conflict"), NeverMixed, "the original reports the conflict");
        await world.StopAsync([.. original, .. copy], crashes: false);
        await world.ExpectRefusalAsync("two clusters", NeverMixed);
        world.Store.Objects.Keys.Where(static name => name.Contains("/00000002/", StringComparison.Ordinal)).ToList().ForEach(name => world.Store.Objects.Remove(name));
        await world.RestoreAsync(state, NeverMixed);
    }

    private static async Task SurviveOutageAsync(BackupWorld world)
    {
        const int Budget = 600;
        world.Limits = new BackupLimits { MaxLogObjectBytes = 64, MaxBufferedBytes = Budget, ReservedBytesPerGroup = 256 };
        var cluster = await world.DeployAsync();
        await world.WriteAsync(cluster);
        world.Store.IsDown = static _ => true;
        await world.WriteAsync(cluster, count: 80, interval: 0.15);
        world.Require(cluster.TrueForAll(static pod => pod.Backup?.AddBufferedBytes(0) <= Budget), "an outage does not grow memory", "the buffer exceeds its budget");
        world.Require(cluster.Exists(static pod => pod.Reports("backup-lag")), Reported, "the lag is not reported");
        world.Store.IsDown = static _ => false;
        await world.ExpectBackedUpAsync(cluster);

        // A lifecycle rule empties the bucket.
        world.Store.Objects.Clear();
        var state = await world.WriteAsync(cluster);
        await world.PassAsync(65);
        await world.StopAsync(cluster, crashes: true);
        world.SetRestoreFrom(MainUrl);
        await world.RestoreAsync(state, "deleted objects are uploaded again");
    }

    private static async Task LeadWithoutSettingAsync(BackupWorld world)
    {
        world.Settings = world.Settings with { Backup = world.Random.Pick(null, OtherUrl) };
        var cluster = await world.DeployAsync();
        var state = await world.WriteAsync(cluster);
        world.Settings = world.Settings with { Backup = MainUrl };
        List<BackupPod> old = [.. cluster.OrderBy(static pod => pod.Status.IsLeader)];
        await world.RestartAsync(cluster, [old[0]], crashes: false);
        await world.EventuallyAsync(() => cluster[^1].Reports("backup-lag"), Reported, "the follower reports the leader");
        await world.RestartAsync(cluster, [old[1]], crashes: false);
        await world.RestartAsync(cluster, [old[2]], crashes: false);
        await world.EventuallyAsync(() => !cluster.Exists(static pod => pod.Reports("backup-lag")), Reported, "the finding clears");
        await world.StopAsync(cluster, crashes: false);
        world.SetRestoreFrom(MainUrl);
        await world.RestoreAsync(state, Complete);
    }

    private static async Task RotateKeyAsync(BackupWorld world)
    {
        var (oldKey, newKey) = (new string('a', 32), new string('b', 32));
        (world.HasVolumes, world.Settings) = (true, world.Settings with { Replicas = 1, BackupKey = oldKey });
        var cluster = await world.DeployAsync();
        await world.WriteAsync(cluster);
        world.Settings = world.Settings with { BackupKey = world.Random.Pick(null, newKey) };
        await world.RestartAsync(cluster, [cluster[0]], crashes: false);
        var writes = world.Store.Writes;
        var state = await world.WriteAsync(cluster, interval: 3);
        writes += world.Store.Objects.Keys.Count(static name => name.Contains("/missing-", StringComparison.Ordinal)); // an empty record needs no key
        world.Require(cluster[0].Reports("backup-lag") && world.Store.Writes == writes, Reported, "a replica with a wrong key uploads");
        world.Settings = world.Settings with { BackupKey = newKey, PreviousBackupKey = oldKey };
        await world.RestartAsync(cluster, [cluster[0]], crashes: false);
        await world.PassAsync(3);
        await world.StopAsync(cluster, crashes: false);
        world.Settings = world.Settings with { RestoreFrom = MainUrl, BackupKey = oldKey, PreviousBackupKey = null };
        await world.ExpectRefusalAsync("encrypted", NeverEmpty);
        world.Settings = world.Settings with { BackupKey = newKey };
        await world.RestoreAsync(state, "a rotated backup needs only the new key");
    }

    private static async Task RefuseDamageAsync(BackupWorld world)
    {
        const string NamesTime = "damage is an error that names the last usable time";
        var cluster = await world.DeployAsync();
        var state = await world.WriteAsync(cluster, interval: 2);
        await world.StopAsync(cluster, crashes: false);
        var logs = world.Store.Objects.Keys.Select(static name => (Name: name, Log: LogObjectName.Parse(name, 0))).Where(static item => item.Log is not null).ToList();
        world.SetRestoreFrom(MainUrl);
        world.ExpectsFailedGroup = true;
        world.Store.Objects[logs[1].Name][^9] ^= 1;
        await world.ExpectRefusalAsync("is damaged; the last usable time is", NamesTime);
        world.Store.Objects.Remove(logs[1].Name);
        var usable = BackupLocation.FormatTime(logs[2].Log?.LastTime ?? 0);
        await world.ExpectRefusalAsync($"is missing; the last usable time is {usable}", NamesTime);
        world.SetRestoreFrom($"{MainUrl}@{usable}");
        await world.RestoreAsync(state[..^2], NamesTime);
    }

    private static async Task JoinLostQuorumAsync(BackupWorld world)
    {
        world.HasVolumes = false;
        var cluster = await world.DeployAsync();
        await world.WriteAsync(cluster);
        await world.ExpectBackedUpAsync(cluster);
        world.Store.IsDown = static name => name.Contains("/log/f", StringComparison.Ordinal);
        var state = await world.WriteAsync(cluster);
        await world.PassAsync(1);
        var survivor = cluster.Where(static pod => !pod.Status.IsLeader).OrderBy(static pod => pod.Node.Local.Id).Last();
        await world.StopAsync(cluster.FindAll(pod => pod != survivor), crashes: true);
        world.Store.IsDown = static _ => false;
        cluster.RemoveAll(pod => pod != survivor);
        world.SetRestoreFrom(MainUrl);
        await world.PassAsync(1);
        await world.StartPodAsync(cluster);
        await world.StartPodAsync(cluster);
        await world.PassAsync(45);
        world.Require(!cluster.Exists(static pod => pod.IsReady), ActsOnce, "the backup has replaced the survivor's data");
        world.Require(await survivor.Driver.RecoverAsync() is null, ActsOnce, "the recovery is refused");
        await world.ExpectReadyAsync(cluster);
        await world.ExpectBackedUpAsync(cluster);
        await world.StopAsync(cluster, crashes: true);
        await world.RestoreAsync(state, "the backup follows a recovery");
    }

    private static async Task ExpireAndStayIdleAsync(BackupWorld world)
    {
        const string Expires = "retention deletes only expired points";
        (world.Retention, world.Settings) = (TimeSpan.FromSeconds(40), world.Settings with { Replicas = 1 });
        var cluster = await world.DeployAsync();
        await world.WriteAsync(cluster);
        var (expired, oldData) = (world.Time.GetUtcNow(), world.Store.Objects.Keys.Where(static name => name.StartsWith("data", StringComparison.Ordinal)).ToList());
        var state = await world.WriteAsync(cluster, count: 20, interval: 3);
        var retained = world.Time.GetUtcNow();
        await world.WriteAsync(cluster, count: 12, interval: 3);
        await world.StopAsync(cluster, crashes: false);
        world.Require(!oldData.Exists(world.Store.Objects.ContainsKey), Expires, "expired objects remain");
        world.Retention = TimeSpan.FromDays(7);
        world.SetRestoreFrom(MainUrl, expired);
        await world.ExpectRefusalAsync("the oldest restore point is", Expires);
        world.SetRestoreFrom(MainUrl, retained);
        cluster = await world.RestoreAsync(state, Expires);
        var queue = cluster[0].Node.Jobs.WorkQueue<int>("jobs");
        _ = queue.ProcessAsync(static (_, _) => Task.CompletedTask);
        await queue.EnqueueAsync(1);
        await world.PassAsync(5);
        var writes = world.Store.Writes;
        await world.PassAsync(300);
        world.Require(world.Store.Writes == writes, "an idle cluster uploads nothing", $"{world.Store.Writes - writes} objects were uploaded");
    }

    private static async Task LoseClusterDuringMigrationAsync(BackupWorld world)
    {
        const string Whole = "a migrated collection is never restored in part";
        (world.Kind, world.Limits, world.Store.MaxLatencyMs) = (ServiceKind.Map, new BackupLimits(), 0);
        var cluster = await world.DeployAsync();
        var state = await world.WriteAsync(cluster, count: 6);
        await world.ExpectBackedUpAsync(cluster);
        var targets = cluster.ConvertAll(Migrate);
        var copied = world.Random.Pick(4, 4, 6);
        await world.UntilAsync(() => targets.Exists(map => map.SharedInstance.State.Items.Count >= copied), 60, Whole, "the copy starts", TimeSpan.FromMilliseconds(1));
        await world.PassAsync(copied == 6 ? world.Random.NextDouble() : 0);
        await world.StopAsync(cluster, crashes: true);
        world.SetRestoreFrom(MainUrl);
        world.Settings = world.Settings with { Backup = null, Replicas = 1 };
        var undeclared = (await world.DeployAsync())[0].Node.Collections.Map<uint, string>("texts");
        await undeclared.When.Online();
        world.Require(undeclared.Count is 0 or 6, Whole, $"a release without the migration finds {undeclared.Count} items");
        var target = Migrate((await world.StartClusterAsync())[0]);
        await world.EventuallyAsync(() => target.When.Online().IsMet, Whole, "the migration completes");
        world.Require(target.Keys.Order().SequenceEqual(state), Whole, $"the target has {target.Count} items");

        static Map<uint, string> Migrate(BackupPod pod) => pod.Node.Collections.Map<uint, string>(
            "texts", new CollectionOptions { Migration = CollectionMigration.FromMap<uint, uint, string>("numbers", static _ => new string('x', 400_000)) });
    }

    private static async Task KeepTermsAndReadersAsync(BackupWorld world)
    {
        const string Follows = "other services follow a restore";
        world.Kind = ServiceKind.Map;
        var cluster = await world.DeployAsync();
        var elections = cluster.ConvertAll(JoinElection);
        var service = await world.StartNodeAsync("reader", new NetworkOptions { Replicas = 3 }, []);
        var reader = service.Collections.MapReader<uint, uint>("numbers", new CollectionOptions { Role = GroupRole.Learner });
        await world.SyncAsync(service, cluster[0].Node);
        await elections[0].When.Online();
        var (state, term) = (await world.WriteAsync(cluster), elections[0].When.Status.Current.Core.Term);
        world.SetRestoreFrom(MainUrl, world.Time.GetUtcNow());
        await world.WriteAsync(cluster);
        await world.StopAsync(cluster, crashes: true);
        await world.PassAsync(5);
        cluster = await world.StartClusterAsync(count: 1);
        await world.SyncAsync(service, cluster[0].Node);
        await world.StartPodAsync(cluster);
        await world.StartPodAsync(cluster);
        elections = cluster.ConvertAll(JoinElection);
        await world.EventuallyAsync(() => elections[0].IsOnline && reader.When.Online().IsMet && reader.Keys.Order().SequenceEqual(state), Follows, "the reader has the restored state");
        world.Require(elections[0].When.Status.Current.Core.History?.RecoveryTerm > term, Follows, "the terms of a leader election start again");

        static Group<Unit, Unit, Unit> JoinElection(BackupPod pod) => pod.Node.Groups.Join(GroupKey.FromSecret(UniqueId.From("election")));
    }

    private static async Task RollBackVolumeAsync(BackupWorld world)
    {
        (world.HasVolumes, world.Settings) = (true, world.Settings with { Replicas = 1 });
        var (cluster, outdated) = (await world.DeployAsync(), new NodeDisk(world, 0, 3));
        await world.WriteAsync(cluster);
        await world.PassAsync(2);
        Copy(cluster[0].Disk!.Disk.Root, outdated.Disk.Root); // the pod has a volume
        var state = await world.WriteAsync(cluster);
        await world.StopAsync(cluster, crashes: false);
        await world.StartPodAsync(cluster = [], outdated);
        await world.ExpectReadyAsync(cluster);
        await world.WriteAsync(cluster, count: 30);
        world.Require(cluster[0].Reports("backup-conflict"), NeverMixed, "the outdated volume is not reported");
        await world.StopAsync(cluster, crashes: false);
        world.SetRestoreFrom(MainUrl);
        await world.RestoreAsync(state, NeverMixed);

        static void Copy(IDisk from, IDisk to)
        {
            foreach (var name in from.ListFiles())
            {
                using IDiskFile source = from.OpenFile(name), target = to.CreateFile(name);
                var bytes = new byte[source.Length];
                source.Read(0, bytes);
                target.Write(0, bytes);
            }

            foreach (var folder in from.ListDirectories())
                Copy(from.OpenDirectory(folder), to.OpenDirectory(folder));
        }
    }

    private static async Task<List<uint>> CreateBackupAsync(BackupWorld world)
    {
        var cluster = await world.DeployAsync();
        var state = await world.WriteAsync(cluster, interval: world.Random.Pick(0, 0.4));
        await world.StopAsync(cluster, crashes: false);
        return state;
    }
}
