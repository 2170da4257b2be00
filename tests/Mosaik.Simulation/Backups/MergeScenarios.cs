using Mosaik.Backups.Driver;
using Mosaik.Backups.Protocol;

namespace Mosaik.Simulation.Backups;

/// <summary>The leader merges log objects that a reader still needs, or the store damages the result.</summary>
internal static class MergeScenarios
{
    private const string Keeps = "merging keeps every restore point";

    public static async Task MergeDuringRestoreAsync(BackupWorld world)
    {
        var cluster = await DeployAsync(world);
        var reader = new BackupReader(new BackupClient(world.Store, new ObjectCodec(world.Settings.BackupKey, null), world.Time, world.Scheduler, world.Random));
        var point = await reader.FindRestorePointAsync((await reader.ListAsync(default)).Single().GroupDirectory, time: null, default)
            ?? throw new InvalidOperationException("A listed group was not found.");
        var expected = await ReadAsync();
        await world.WriteAsync(cluster, count: 50, interval: 3);
        world.Require(point.Logs.Any(log => !world.Store.Objects.ContainsKey(log.Format(point.Epoch.Name))), "small objects are merged", "no source was deleted");
        world.Require(await ReadAsync() == expected, Keeps, "the planned point has changed");

        async Task<string> ReadAsync()
        {
            try
            {
                var batches = await reader.ReadEntriesAsync(point, default).ToListAsync();
                return string.Join(' ', batches.SelectMany(static batch => batch).Select(static entry => Convert.ToHexString(entry.Bytes.Span)));
            }
            catch (BackupException error)
            {
                world.Require(false, Keeps, error.Message);
                throw;
            }
        }
    }

    public static async Task DamageMergedObjectAsync(BackupWorld world)
    {
        var cluster = await DeployAsync(world);
        await world.PassAsync(45);
        var names = world.Store.Objects.Keys.ToList();
        var merged = names.First(static name => LogObjectName.Parse(name, 0) is { } log && log.LastTime - log.FirstTime > 2000);
        var sources = names.FindAll(name => (LogObjectName.Parse(merged, 0), LogObjectName.Parse(name, 0)) is ({ } outer, { } inner) && MergeRules.Covers(outer, inner));
        world.Store.Objects[merged][^1] ^= 1;
        var state = await world.WriteAsync(cluster, interval: 15);
        world.Require(sources.Count > 1 && sources.TrueForAll(world.Store.Objects.ContainsKey), Keeps, "the sources of a damaged object were deleted");
        await world.StopAsync(cluster, crashes: false);
        world.ExpectsFailedGroup = true; // lets the check below report the failure
        world.SetRestoreFrom(BackupWorld.MainUrl);
        await world.RestoreAsync(state, "a snapshot follows a damaged log object");
    }

    private static async Task<List<BackupPod>> DeployAsync(BackupWorld world)
    {
        world.Limits = world.Limits with { MergePeriod = TimeSpan.FromSeconds(10) };
        var cluster = await BackupIncidentScenarios.DeployAndBackUpAsync(world, replicas: 1);
        await world.WriteAsync(cluster, count: 25, interval: 1);
        return cluster;
    }
}
