using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Jobs;
using Mosaik.Simulation.Disks;
using Host = Mosaik.Tests.Groups.Restarts.StoredWorld.Host;

namespace Mosaik.Tests.Groups.Histories;

// The revisions, checkpoints and fencing tokens of writes that a restore or recovery has discarded.
public sealed partial class HistoryTests
{
    [Fact, Slow]
    public void Restoring_one_backup_repeatedly_repeats_no_number_and_a_running_learner_follows() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(4);
        var (owners, shop) = (hosts[..3], new Shop(hosts[3], GroupRole.Learner));
        await OpenAsync(owners, static host => new Shop(host));
        List<long> tokens = [];
        _ = shop.Queue.ProcessAsync((job, _) =>
        {
            tokens.Add(job.FencingToken);
            return Task.CompletedTask;
        });
        var (kept, mapRevision) = (await shop.Table.SetAsync("a", 100), await shop.Map.SetAsync("a", 100));
        var (revision, early, late) = (kept, shop.Table.Snapshot().Checkpoint, default(TableCheckpoint));
        await World.DelayAsync(2);
        var (backup, peer) = (_stored.Copy(Assert.IsType<FakeDisk>(owners[0].Disk)), owners[0].Node.Local.Id);

        for (var round = 1; round <= 3; round++)
        {
            Assert.True(await IsResetAsync(shop.Table, late));
            var (next, nextInMap) = (await shop.Table.SetAsync("a", round), await shop.Map.SetAsync("a", round));
            Assert.True(next > revision && nextInMap > mapRevision);
            Assert.Null(await shop.Table.CompareAndSetAsync("a", revision, -1));
            Assert.Equal((false, true), (await IsResetAsync(shop.Table, early), await IsResetAsync(shop.Table, late)));
            (revision, mapRevision, late) = (next, nextInMap, shop.Table.Snapshot().Checkpoint);
            await shop.Queue.EnqueueAsync(round);
            await World.UntilAsync(() => tokens.Count == round, 60, "the job runs");

            await _stored.CutPowerAsync(owners);
            (owners[0].Disk, owners[1].Disk, owners[2].Disk) = (_stored.Copy(backup), _stored.NewDisk(), _stored.NewDisk());
            _stored.Restore(owners[0], peer, hosts[3].Node.Groups.Drivers.Select(static driver => driver.GroupId));
            await OpenAsync(owners, static host => new Shop(host));
            await World.UntilAsync(() => hosts.All(static host => host.Node.CheckReadiness().IsReady) && shop.Map["a"] == 100 && shop.Table.Revision > revision, 90, "the learner follows");
            Assert.Equal((100, kept), (shop.Table.Find("a")?.Value, shop.Table.Find("a")?.Revision));
        }

        Assert.Equal(tokens.Distinct().Order(), tokens);
    });

    [Theory, InlineData(true), InlineData(false)]
    public void A_recovery_skips_the_revisions_that_the_survivor_never_saw(bool hasDisk) => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(3);
        await _stored.StopAsync(hosts[2]);
        hosts[2].Disk = hasDisk ? hosts[2].Disk : null;
        var table = await OpenAsync(hosts, TableOf);
        await table.SetAsync("a", 1);
        await World.DelayAsync(2);
        if (hasDisk)
            await _stored.CutPowerAsync(hosts[2]);
        var lost = await table.SetAsync("a", 2);
        await _stored.CutPowerAsync(hosts[..2]);
        table = await OpenAsync(hosts[2..], TableOf);
        await World.UntilAsync(() => table.SharedInstance.Group.MissingVoters is not null && table.Count > 0, 30, "the quorum is lost");

        Assert.Null(await DriverOf(hosts[2]).RecoverAsync());
        var revision = await table.SetAsync("a", 3);

        Assert.True(revision.Value > lost.Value + 1_000_000);
        if (hasDisk)
            await _stored.CutPowerAsync(hosts[2]);
        table = await OpenAsync(hosts, TableOf);
        await World.UntilAsync(() => hosts[0].Node.CheckReadiness().IsReady && table.Revision == revision, 60, "the old voter follows");
        Assert.Null(await table.CompareAndSetAsync("a", lost, 4));
        Assert.True(HistoryOf(hosts[0]).HasSkipped(lost.Value + 1));
    });

    [Fact]
    public void A_power_loss_at_any_time_after_a_restore_does_not_undo_the_skip() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(3);
        var table = await OpenAsync(hosts, TableOf);
        await table.SetAsync("a", 1);
        await World.DelayAsync(1);
        var peer = hosts[0].Node.Local.Id;
        await _stored.CutPowerAsync(hosts);
        _stored.Restore(hosts[0], peer, [table.GroupId]);
        for (var uptime = 0.001; uptime < 0.03; uptime += 0.002)
        {
            await _stored.StartAsync(hosts[0]);
            TableOf(hosts[0]);
            await World.DelayAsync(uptime);
            await _stored.CutPowerAsync(hosts[0]);
        }

        var revision = await (await OpenAsync(hosts[..1], TableOf)).SetAsync("b", 2);
        Assert.Equal((1UL, revision.Value - 1), Assert.Single(HistoryOf(hosts[0]).SkippedRanges));
    });

    [Fact]
    public void A_counter_that_is_ahead_of_the_clock_still_skips() =>
        Assert.True(new NumberSkip(default, 1_700_000_000_000).AdvanceCounter(1UL << 52) > (1UL << 52) + 1_000_000_000_000);

    private static async Task<bool> IsResetAsync(Table<string, int> table, TableCheckpoint after)
    {
        await using var feed = table.WatchAsync(after).GetAsyncEnumerator();
        return await feed.MoveNextAsync() && feed.Current.Kind == TableChangeKind.Reset;
    }

    private sealed class Shop(Host host, GroupRole role = GroupRole.Voter)
    {
        private static readonly CollectionOptions Options = new() { Safety = Safety.Majority(3), WriteTimeout = TimeSpan.FromMinutes(1) };

        public Table<string, int> Table { get; } = host.Node.Collections.Table<string, int>("table", Options with { Role = role });

        public Map<string, int> Map { get; } = host.Node.Collections.Map<string, int>("map", Options with { Role = role });

        public WorkQueue<int> Queue { get; } = host.Node.Jobs.WorkQueue<int>("jobs", new() { Safety = Safety.Majority(3), ConsumerGroups = ["default"], Role = role });
    }
}
