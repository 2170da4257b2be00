using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Storage.Protocol;
using LinesGroup = Mosaik.Groups.Group<string, Mosaik.Groups.Unit, string>;

namespace Mosaik.Tests.Groups.Restarts;

/// <summary>Groups of nodes that have a data directory.</summary>
public sealed class StoredGroupTests : IDisposable
{
    private static readonly GroupOptions Three = GroupOptions.Replicas(3);

    private readonly StoredWorld _stored = new();
    private readonly List<string> _written = [];

    private GroupWorld World => _stored.World;

    public void Dispose() => _stored.Dispose();

    [Theory]
    [InlineData(false), InlineData(true)]
    public void Acknowledged_writes_survive_cluster_power_cuts_and_the_log_is_compacted(bool usesSnapshots) => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(3);
        var groups = await _stored.JoinAsync(hosts, Three, usesSnapshots);
        await _stored.UntilCompleteAsync(groups);
        var (voters, id) = (groups[0].Voters, groups[0].Id);
        for (var round = 0; round < 3; round++)
        {
            await WriteAsync(groups[round], 70);
            await _stored.CutPowerAsync(hosts);
            groups = await RestartAsync(hosts, Three, usesSnapshots);
            await _stored.AssertLinesAsync(_written, groups);
        }

        Assert.Equal(voters, groups[0].Voters);
        Assert.All(groups, static group => Assert.True(group.IsDurable));

        // Without compaction, one block per flush would use more than 210 blocks.
        Assert.All(hosts, host => Assert.InRange(host.Disk!.Used, 0, 110 * JournalBlock.Size));
        Assert.Equal(2, hosts[0].FolderOf(id).ListFiles().Count(static name => name.EndsWith(".state", StringComparison.Ordinal)));
    });

    [Fact]
    public void A_write_is_acknowledged_after_the_flush() => _stored.Run(async () =>
    {
        var (_, groups) = await ClusterAsync();
        await WriteAsync(groups[0], 1); // the first write also updates the file 'group'
        await World.DelayAsync(3);
        _stored.Latency = 0.7;
        var start = World.Now;
        await groups[0].ExecuteAsync("slow");
        Assert.InRange((World.Now - start).TotalSeconds, 0.7, 1.0);
    });

    [Fact]
    public void A_term_is_persisted_before_it_is_published() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(1);
        _stored.Latency = 0.7;
        var group = (await _stored.JoinAsync(hosts, GroupOptions.Replicas(1)))[0];
        await group.When.IsLeader();
        await _stored.CutPowerAsync(hosts);
        using var files = JournalFiles.Open(
            hosts[0].FolderOf(group.Id), group.Id, default, Mosaik.Quic.RandomSource.Cryptographic, new InMemoryLogStore(), out var restored);
        Assert.Equal(Term.One, restored.HardState.Term);
    });

    [Fact]
    public void In_Available_nobody_waits_for_members_without_a_disk() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(2);
        LinesGroup[] groups =
            [.. await _stored.JoinAsync(hosts[..1], new GroupOptions()), .. await _stored.JoinAsync(hosts[1..], new GroupOptions { IsStored = false })];
        await _stored.UntilCompleteAsync(groups);
        await WriteAsync(groups[1], 3);
        await World.DelayAsync(1);
        await _stored.CutPowerAsync(hosts);
        var start = World.Now;
        await _stored.AssertLinesAsync(_written, await RestartAsync(hosts[..1], new GroupOptions()));
        Assert.InRange((World.Now - start).TotalSeconds, 0, 6);
    });

    [Fact]
    public void A_call_that_is_retried_after_a_cluster_restart_is_executed_once() => _stored.Run(async () =>
    {
        var options = Three with { RepeatableCalls = true };
        var (hosts, groups) = await ClusterAsync(options, usesSnapshots: true);
        await groups[0].ExecuteOnceAsync("once", UniqueId.From("order 1"));
        _written.Add("once");
        await WriteAsync(groups[0], 60);
        await _stored.CutPowerAsync(hosts);
        groups = await RestartAsync(hosts, options, usesSnapshots: true);
        await _stored.UntilCompleteAsync(groups);
        await groups[1].ExecuteOnceAsync("once", UniqueId.From("order 1"));
        await _stored.AssertLinesAsync(_written, groups);
    });

    [Fact]
    public void A_running_group_becomes_durable_by_a_rolling_restart() => _stored.Run(async () =>
    {
        var (hosts, groups) = await ClusterAsync(Three with { IsStored = false });
        for (var i = 0; i < hosts.Length; i++)
        {
            await WriteAsync(groups[i], 3);
            Assert.False(groups[i].IsDurable);
            await _stored.StopAsync(hosts[i]);
            groups[i] = (await RestartAsync([hosts[i]], Three))[0];
            await _stored.UntilCompleteAsync(groups);
        }

        Assert.All(groups, static group => Assert.True(group.IsDurable));
        await _stored.CutPowerAsync(hosts);
        await _stored.AssertLinesAsync(_written, await RestartAsync(hosts, Three));
    });

    [Fact]
    public void An_immediate_rejoin_restores_the_state_from_disk() => _stored.Run(async () =>
    {
        var (node, machine) = ((await _stored.StartAsync(1))[0].Node, new Lines(usesSnapshots: true));
        var group = node.Groups.Join(StoredWorld.Key, machine, GroupOptions.Replicas(1));
        await _stored.UntilCompleteAsync(group);
        await WriteAsync(group, 50);
        await group.DisposeAsync();
        group = node.Groups.Join(StoredWorld.Key, machine, GroupOptions.Replicas(1));
        await _stored.AssertLinesAsync(_written, group);

        // Join while the previous instance still uses the directory.
        var leaving = group.DisposeAsync();
        await _stored.AssertLinesAsync(_written, node.Groups.Join(StoredWorld.Key, new Lines(usesSnapshots: true), GroupOptions.Replicas(1)));
        await leaving;
    });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_node_with_a_lost_or_corrupt_disk_joins_as_a_new_member(bool isDamaged) => _stored.Run(async () =>
    {
        var (hosts, groups) = await ClusterAsync();
        await WriteAsync(groups[0], 5);
        var (before, folder) = (groups[0].Voters, hosts[2].FolderOf(groups[0].Id));
        await _stored.CutPowerAsync(hosts);
        if (isDamaged)
            Corrupt(folder);
        else
            hosts[2].Disk = _stored.NewDisk();
        groups = await RestartAsync(hosts, Three);
        await _stored.AssertLinesAsync(_written, groups);
        Assert.Equal(2, groups[0].Voters.Intersect(before).Count());
        Assert.Equal(isDamaged, hosts[2].Log.Lines.Exists(static line => line.Id == 4102));
        Assert.Equal(isDamaged, folder.ListFiles().Contains("0000000000000001.log.damaged"));
    });

    [Fact]
    public void A_corrupt_snapshot_is_skipped_with_a_warning() => _stored.Run(async () =>
    {
        var (hosts, one) = (await _stored.StartAsync(1), GroupOptions.Replicas(1));
        var groups = await _stored.JoinAsync(hosts, one, usesSnapshots: true);
        await _stored.UntilCompleteAsync(groups);
        await WriteAsync(groups[0], 60);
        await _stored.StopAsync(hosts[0]);
        var folder = hosts[0].FolderOf(groups[0].Id);
        var newest = folder.ListFiles().Last(static name => name.EndsWith(".state", StringComparison.Ordinal));
        using (var file = folder.OpenFile(newest))
            file.Write(JournalBlock.Size + 20, "corrupt"u8);

        await _stored.StartAsync(hosts[0]);

        await _stored.AssertLinesAsync(_written, await _stored.JoinAsync(hosts, one, usesSnapshots: true));
        Assert.Contains(newest, Assert.Single(hosts[0].Log.Lines, static line => line.Id == 4250).Text, StringComparison.Ordinal);
    });

    [Fact]
    public void Members_with_corrupt_logs_never_bootstrap_again() => _stored.Run(async () =>
    {
        var (hosts, groups) = await ClusterAsync();
        await WriteAsync(groups[0], 5);
        await _stored.CutPowerAsync(hosts);
        foreach (var host in hosts)
            Corrupt(host.FolderOf(groups[0].Id));
        for (var start = 0; start < 2; start++)
        {
            groups = await RestartAsync(hosts, Three);
            await World.DelayAsync(30);
            Assert.All(groups, static group => Assert.Contains("not allowed to bootstrap", group.MissingVoters, StringComparison.Ordinal));
            await _stored.CutPowerAsync(hosts);
        }
    });

    [Theory]
    [InlineData(StorageProblem.Damaged), InlineData(StorageProblem.NewerFormat)]
    public void A_sole_voter_leaves_an_unusable_directory_untouched(StorageProblem problem) => _stored.Run(async () =>
    {
        var (hosts, groups) = await ClusterAsync(GroupOptions.Replicas(1), count: 1);
        await WriteAsync(groups[0], 3);
        await _stored.StopAsync(hosts[0]);
        var folder = hosts[0].FolderOf(groups[0].Id);
        if (problem == StorageProblem.Damaged)
            Corrupt(folder);
        else
            TextFile.WriteText(folder, "group", "format: 2\n");
        var names = folder.ListFiles().Where(static name => !name.EndsWith(".tmp", StringComparison.Ordinal)).ToArray();
        var error = await _stored.FailureAsync((await RestartAsync(hosts, GroupOptions.Replicas(1)))[0]);
        Assert.Equal(problem, error.Problem);
        Assert.Contains(groups[0].Id.ToString(), error.Path, StringComparison.Ordinal);
        Assert.Equal(names, folder.ListFiles().Intersect(names));
    });

    [Fact]
    public void A_missing_last_segment_is_detected() => _stored.Run(async () =>
    {
        var (hosts, groups) = await ClusterAsync(GroupOptions.Replicas(1), count: 1);
        await WriteAsync(groups[0], 10);
        await _stored.StopAsync(hosts[0]);
        hosts[0].FolderOf(groups[0].Id).Delete("0000000000000002.log");
        var error = await _stored.FailureAsync((await RestartAsync(hosts, GroupOptions.Replicas(1)))[0]);
        Assert.Contains("0000000000000002.log is missing", error.Message, StringComparison.Ordinal);
    });

    [Fact]
    public void Two_lost_disks_of_three_are_reported_and_the_survivor_can_be_recovered() => _stored.Run(async () =>
    {
        var (hosts, groups) = await ClusterAsync();
        await WriteAsync(groups[0], 5);
        foreach (var host in hosts)
            host.Key = SecretKey.Parse(TextFile.ReadText(host.Disk!.Root, "key")!.Trim());
        await World.DelayAsync(1);
        await _stored.CutPowerAsync(hosts);
        (hosts[1].Disk, hosts[2].Disk) = (_stored.NewDisk(), _stored.NewDisk());
        groups = await RestartAsync(hosts, Three);
        await World.DelayAsync(20);
        Assert.StartsWith("2 of 3 voters restarted without their state", groups[0].MissingVoters, StringComparison.Ordinal);
        var offline = await Assert.ThrowsAsync<GroupOfflineException<string>>(async () => await groups[0].ExecuteAsync("in vain"));
        Assert.Contains("2 of 3 voters restarted without their state", offline.Message, StringComparison.Ordinal);

        await _stored.StopAsync(hosts[0]);
        var folder = hosts[0].FolderOf(groups[0].Id);
        var opened = new GroupDirectory(folder, groups[0].Id, GroupFile.Read(folder)!, 3)
            .Open(new InMemoryLogStore(), mayQuarantine: false, Mosaik.Quic.RandomSource.Cryptographic, new SegmentSizes());
        GroupDirectory.Recover(opened, hosts[0].Key!.PeerId);
        opened.Files.Dispose();
        groups[0] = (await RestartAsync([hosts[0]], Three))[0];
        await _stored.AssertLinesAsync(_written, groups);
        Assert.Null(groups[0].MissingVoters);
    });

    [Fact]
    public void A_disk_failure_terminates_the_group_only_on_its_node() => _stored.Run(async () =>
    {
        var (hosts, groups) = await ClusterAsync();
        var (victim, leader) = (Array.FindIndex(groups, static g => !g.IsLeader), groups.Single(static g => g.IsLeader));
        var other = hosts[victim].Node.Groups.Join(GroupKey.FromSecret("other"), new GroupOptions { IsStored = false });
        await WriteAsync(leader, 1); // the first write also updates the file 'group', whose failed flush is only retried
        await World.DelayAsync(3);
        hosts[victim].Disk!.FailsNextFlush = true;
        await WriteAsync(leader, 40);
        Assert.Equal(StorageProblem.Failed, (await _stored.FailureAsync(groups[victim])).Problem);
        Assert.Equal(GroupState.Running, other.State);

        var voters = leader.Voters;
        groups[victim] = (await _stored.JoinAsync([hosts[victim]], Three))[0];
        await _stored.AssertLinesAsync(_written, groups);
        Assert.Equal(voters, leader.Voters);
    });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_member_whose_disk_was_full_rejoins_and_loses_nothing(bool usesSnapshots) => _stored.Run(async () =>
    {
        var (hosts, groups) = await ClusterAsync(usesSnapshots: usesSnapshots);
        var (victim, leader) = (Array.FindIndex(groups, static g => !g.IsLeader), groups.Single(static g => g.IsLeader));
        var voters = leader.Voters;
        await World.DelayAsync(3);
        hosts[victim].Disk!.Capacity = 0;
        await WriteAsync(leader, 40);
        await World.DelayAsync(20);
        Assert.Contains("its disk is full", groups[victim].MissingVoters, StringComparison.Ordinal);
        Assert.False(groups[victim].IsOnline);

        hosts[victim].Disk!.Capacity = long.MaxValue;
        await _stored.AssertLinesAsync(_written, groups);
        await WriteAsync(groups[victim], 5);
        Assert.Equal(voters, leader.Voters);
        await _stored.CutPowerAsync(hosts);
        await _stored.AssertLinesAsync(_written, await RestartAsync(hosts, Three, usesSnapshots));
        Assert.DoesNotContain(hosts[victim].Log.Lines, static line => line.Id == 4102);
    });

    [Theory]
    [InlineData(1), InlineData(3)]
    public void Calls_on_a_leader_with_a_full_disk_name_that_cause(int count) => _stored.Run(async () =>
    {
        var (hosts, groups) = await ClusterAsync(GroupOptions.Replicas(count), count: count);
        var leader = groups.Single(static g => g.IsLeader);
        await World.DelayAsync(3);
        foreach (var host in hosts)
            host.Disk!.Capacity = 0;

        var inFlight = await Assert.ThrowsAsync<GroupOfflineException<string>>(async () => await leader.ExecuteAsync(new string('x', 200_000)));
        var later = await Assert.ThrowsAsync<GroupOfflineException<string>>(async () => await leader.ExecuteAsync("later"));
        var query = await Assert.ThrowsAsync<GroupQueryOfflineException<Unit>>(async () => await leader.QueryAsync(default, Consistency.Strong));

        Assert.All([inFlight.Reason, later.Reason, query.Reason], static reason => Assert.Equal(OfflineReason.DiskUnavailable, reason));
        Assert.Equal((OfflineOutcome.Unknown, OfflineOutcome.NotSubmitted), (inFlight.Outcome, later.Outcome));
        Assert.Contains("its disk is full", inFlight.Message, StringComparison.Ordinal);
    });

    [Fact]
    public void A_flush_that_hangs_fails_the_calls_and_the_group_resumes_after_it() => _stored.Run(async () =>
    {
        var (hosts, groups) = await ClusterAsync(GroupOptions.Replicas(1), count: 1);
        await World.DelayAsync(3);
        _stored.Latency = 100;
        var offline = await Assert.ThrowsAsync<GroupOfflineException<string>>(async () => await groups[0].ExecuteAsync("late"));
        Assert.Equal(OfflineOutcome.Unknown, offline.Outcome);
        Assert.Contains("flush", offline.Message, StringComparison.Ordinal);
        Assert.Contains(hosts[0].Log.Lines, static line => line.Id == 4105);
        _stored.Latency = 0.002;
        await World.DelayAsync(50);
        await _stored.AssertLinesAsync(["late"], groups);
    });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_disk_that_hangs_does_not_keep_a_node_from_stopping(bool isOpening) => _stored.Run(async () =>
    {
        var (hosts, groups) = await ClusterAsync(GroupOptions.Replicas(1), count: 1);
        if (isOpening)
            await _stored.StopAsync(hosts[0]);
        _stored.Latency = 1000;
        var write = isOpening ? RestartAsync(hosts, GroupOptions.Replicas(1)) : (Task)groups[0].ExecuteAsync("never").AsTask();
        await World.DelayAsync(1);
        var start = World.Now;
        await _stored.StopAsync(hosts[0]);
        Assert.InRange((World.Now - start).TotalSeconds, 0, 20);
        await (isOpening ? write : Assert.ThrowsAnyAsync<MosaikException>(() => write));
        await World.DelayAsync(1000);
    });

    [Theory, Slow]
    [InlineData(5, null), InlineData(4, null), InlineData(7, 7), InlineData(9, null)]
    public void Identically_configured_members_bootstrap_one_group_and_standbys_replace_voters(int count, int? members) => _stored.Run(async () =>
    {
        var options = new GroupOptions { Safety = members is { } most ? Safety.Majority(3, most) : Safety.Majority(3) };
        var (hosts, groups) = await ClusterAsync(options, count);
        await WriteAsync(groups[^1], 3);
        Assert.All(groups, group => Assert.Equal(groups[0].Voters, group.Voters));
        var lost = Array.FindIndex(hosts, host => host.Node.Local.Id == groups[0].Voters[0].PeerId);
        await _stored.CutPowerAsync(hosts[lost]);
        await World.DelayAsync(45);
        await _stored.AssertLinesAsync(_written, [.. groups.Where((_, i) => i != lost)]);
    });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void Members_that_may_not_bootstrap_wait_for_existing_data(bool isMajority) => _stored.Run(async () =>
    {
        var options = isMajority ? Three : new GroupOptions();
        var hosts = await _stored.StartAsync(3);
        var groups = await _stored.JoinAsync(hosts, options with { AllowBootstrap = false });
        await World.DelayAsync(30);
        Assert.All(groups, static group => Assert.Null(group.Leader));
        Assert.Contains(hosts[0].Log.Lines, static line => line.Id == 4107);
        foreach (var group in groups)
            await group.DisposeAsync();
        groups = await _stored.JoinAsync(hosts, options);
        await _stored.UntilCompleteAsync(groups);
        await WriteAsync(groups[0], 3);
        await World.DelayAsync(1);
        await _stored.CutPowerAsync(hosts);
        await _stored.AssertLinesAsync(_written, await RestartAsync(hosts, options with { AllowBootstrap = false }));
    });

    [Fact]
    public void Strict_has_the_voters_that_it_names_and_no_others() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(4);
        PeerId[] named = [.. hosts[..3].Select(static host => host.Node.Local.Id).Order()];
        var options = new GroupOptions { Safety = Safety.Strict(named) };
        Assert.Throws<MosaikConfigurationException>(() => hosts[0].Node.Groups.Join(StoredWorld.Key, options with { IsStored = false }));
        var groups = await _stored.JoinAsync(hosts[1..], options);
        await World.DelayAsync(20);
        Assert.Equal("2 of the 3 voters needed to bootstrap the group are reachable", groups[0].MissingVoters);
        groups = [.. await _stored.JoinAsync(hosts[..1], options), .. groups];
        await _stored.UntilCompleteAsync(groups);
        await WriteAsync(groups[3], 3);
        await _stored.StopAsync(hosts[0]);
        await World.DelayAsync(60);
        Assert.Equal(named, groups[3].Voters.Select(static voter => voter.PeerId));
        await _stored.CutPowerAsync(hosts[1..]);
        await _stored.AssertLinesAsync(_written, await RestartAsync(hosts, options));
    });

    [Fact]
    public void In_Available_a_stale_member_waits_for_the_others_and_eventually_continues_alone() => _stored.Run(async () =>
    {
        var options = new GroupOptions();
        var (hosts, groups) = await ClusterAsync(options);
        await WriteAsync(groups[0], 3);
        await _stored.StopAsync(hosts[0]);
        await World.DelayAsync(5);
        await WriteAsync(groups[1], 3);
        await _stored.StopAsync(hosts[1]);
        await _stored.StopAsync(hosts[2]);

        var stale = (await RestartAsync(hosts[..1], options))[0];
        await World.DelayAsync(20);
        Assert.False(stale.IsOnline);
        Assert.Contains(hosts[0].Log.Lines, static line => line.Id == 4108);
        groups = [stale, .. await RestartAsync(hosts[1..], options)];
        await _stored.UntilCompleteAsync(groups);
        await WriteAsync(stale, 1);
        await _stored.AssertLinesAsync(_written, groups);

        await World.DelayAsync(2);
        await _stored.CutPowerAsync(hosts);
        var start = World.Now;
        await _stored.AssertLinesAsync(_written, await RestartAsync(hosts[..1], options));
        Assert.InRange((World.Now - start).TotalSeconds, 30, 35);
    });

    [Fact]
    public void A_changed_state_machine_starts_empty_and_logs_where_the_old_data_is() => _stored.Run(async () =>
    {
        var (hosts, groups) = await ClusterAsync(new GroupOptions(), count: 1);
        await _stored.StopAsync(hosts[0]);
        await _stored.UntilCompleteAsync(await RestartAsync(hosts, new GroupOptions(), usesSnapshots: true));
        Assert.Contains(groups[0].Id.ToString(), hosts[0].Log.Lines.Single(static line => line.Id == 4104).Text, StringComparison.Ordinal);
    });

    private static void Corrupt(Mosaik.FileSystem.IDisk folder)
    {
        using var file = folder.OpenFile("0000000000000001.log");
        file.Write(JournalBlock.Size + 32, "x"u8);
        file.Flush();
    }

    private async Task<(StoredWorld.Host[] Hosts, LinesGroup[] Groups)> ClusterAsync(GroupOptions? options = null, int count = 3, bool usesSnapshots = false)
    {
        var hosts = await _stored.StartAsync(count);
        var groups = await _stored.JoinAsync(hosts, options ?? Three, usesSnapshots);
        await _stored.UntilCompleteAsync(groups);
        return (hosts, groups);
    }

    private async Task<LinesGroup[]> RestartAsync(StoredWorld.Host[] hosts, GroupOptions options, bool usesSnapshots = false)
    {
        foreach (var host in hosts)
            await _stored.StartAsync(host);
        return await _stored.JoinAsync(hosts, options, usesSnapshots);
    }

    private async Task WriteAsync(LinesGroup group, int count)
    {
        for (var i = 0; i < count; i++)
        {
            _written.Add($"line {_written.Count}");
            await group.ExecuteAsync(_written[^1]);
        }
    }
}
