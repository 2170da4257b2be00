using Mosaik.Collections;
using Mosaik.Groups;

namespace Mosaik.Tests.Codecs;

/// <content>When a source is sealed, and what continues in the meantime.</content>
public sealed partial class MigrationTests
{
    [Fact]
    public void A_target_that_is_restored_to_a_time_before_the_copy_is_copied_again() => _stored.Run(async () =>
    {
        var (hosts, _) = await FirstReleaseAsync();
        var empty = Array.ConvertAll(hosts, static host => host.Node.Collections.Map<string, string>("new", Quorum with { AllowEmptyStart = true }));
        await HasAsync(empty, 0);
        await World.DelayAsync(1);
        var (backup, peer) = (_stored.Copy(Assert.IsType<Mosaik.Simulation.Disks.FakeDisk>(hosts[0].Disk)), hosts[0].Node.Local.Id);
        await HasAsync(await DeployAsync(hosts, Declared), 10);
        await _stored.CutPowerAsync(hosts);
        var folder = hosts[0].FolderOf(empty[0].GroupId);
        folder.ListFiles().ToList().ForEach(folder.Delete);
        Groups.Restarts.StoredWorld.Copy(backup.Root.OpenDirectory("groups").OpenDirectory($"{empty[0].GroupId}"), folder);
        _stored.Restore(hosts[0], peer, [empty[0].GroupId]);

        await HasAsync(await DeployAsync(hosts, Declared), 10);
    });

    private static readonly CollectionOptions Alone = new() { Safety = Safety.Majority(1) };
    private static readonly CollectionOptions FromTable = Alone with
    {
        Migration = TableMigration.From<int, int, KeyValuePair<int, int>>("old", static row => [new(row.Key, row.Value)], static _ => Alone),
    };

    [Fact]
    public void A_program_that_ignores_late_writes_can_keep_writing_to_the_source() => _stored.Run(async () =>
    {
        var (hosts, _) = await FirstReleaseAsync();
        for (var start = 0; start < 2; start++)
        {
            await HasAsync(await DeployAsync(hosts, Declared with { IgnoreLateWrites = true }), 10);
            var source = hosts[0].Node.Collections.Map<string, int>("old", Quorum);
            await source.SetAsync("late", start);
            var position = source.SharedInstance.Group.LogPosition;
            await World.DelayAsync(10);
            Assert.Equal(position, source.SharedInstance.Group.LogPosition);
        }
    });

    [Fact]
    public void Ephemeral_rows_of_a_running_process_outlast_the_seal() => _stored.Run(async () =>
    {
        var collections = (await _stored.StartAsync(1))[0].Node.Collections;
        var old = collections.Table<int, int>("old", Alone);
        await old.SetAsync(1, 1, RowLifetime.ThisProcess);
        var revision = old.SharedInstance.State.Revision;
        await using (collections.Table<int, int>("new", FromTable))
            await World.DelayAsync(30);
        Assert.True(old.SharedInstance.Group.IsSealed);

        await World.DelayAsync(15);

        Assert.Equal((false, revision), (old.SharedInstance.Group.IsSealed, old.SharedInstance.State.Revision));
    });

    [Fact]
    public void A_leader_that_has_stopped_for_late_writes_still_expires_rows() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(1);
        var table = hosts[0].Node.Collections.Table<int, int>("new", FromTable);
        await World.WithinAsync(table.When.Online().WaitAsync(), 60);
        await table.SetAsync(1, 1, TimeSpan.FromMinutes(1));
        await RestartAsync(hosts);
        await hosts[0].Node.Collections.Table<int, int>("old", Alone).SetAsync(2, 2);

        table = hosts[0].Node.Collections.Table<int, int>("new", FromTable);

        await World.UntilAsync(() => Mentions(hosts[0], "was written after") && table.SharedInstance.State.Items.Count == 1, 30, "the migration stops");
        await World.UntilAsync(() => table.SharedInstance.State.Items.Count == 0, 70, "the row expires");
    });

    [Fact]
    public void A_source_that_loads_slowly_is_not_reported_as_mistyped() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(1);
        foreach (var name in (string[])["old", "unrelated"])
            await hosts[0].Node.Collections.Table<int, int>(name, Alone).SetAsync(1, 1);
        await RestartAsync(hosts);
        _stored.Latency = 4;

        var table = hosts[0].Node.Collections.Table<int, int>("new", FromTable);
        await World.DelayAsync(15);
        _stored.Latency = 0.002;

        await World.WithinAsync(table.When.Online().WaitAsync(), 90);
        Assert.DoesNotContain(hosts[0].Log.Lines, static line => line.Id == 5032);
    });

    [Fact]
    public void Readiness_reports_a_seal_that_waits_for_a_missing_voter() => _stored.Run(async () =>
    {
        var (hosts, _) = await FirstReleaseAsync();
        await HasAsync(await DeployAsync(hosts, Declared), 10);
        Assert.False(Mentions(hosts[0], "is sealed"));
        await _stored.CutPowerAsync(hosts);

        await RollBackAsync(hosts[..2]);
        await World.DelayAsync(30);

        Assert.Equal((true, true), (hosts[0].Node.CheckReadiness().IsReady, Mentions(hosts[0], "is sealed")));
        hosts[2].Disk = _stored.NewDisk();
        await RollBackAsync(hosts[2..]);
        await World.UntilAsync(() => !Mentions(hosts[0], "is sealed"), 120, "the replacement removes the seal");
    });

    [Fact]
    public void A_rollback_that_replaces_every_voter_unseals_the_source() => _stored.Run(async () =>
    {
        var (hosts, old) = await FirstReleaseAsync(hasDisks: false);
        List<Map<string, string>> maps = [];
        foreach (var host in hosts)
        {
            maps.AddRange(await DeployAsync([host], Declared));
            await ReadyAsync(host);
        }

        await HasAsync(maps, 10);
        foreach (var host in hosts)
            old = await RollBackAsync([host]);
        await old[0].SetAsync("late", 1);
        Assert.Equal(11, old[0].Count);
    });
}
