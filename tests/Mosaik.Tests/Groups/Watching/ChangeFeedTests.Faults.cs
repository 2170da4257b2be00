using Mosaik.Groups;
using Mosaik.Simulation.Disks;
using Mosaik.Testing;
using Mosaik.Tests.Groups.Restarts;
using Change = Mosaik.Groups.GroupChange<string, int>;
using LedgerGroup = Mosaik.Groups.Group<string, Mosaik.Groups.Unit, int, int>;

namespace Mosaik.Tests.Groups.Watching;

// Failovers, restarts, snapshots, rollbacks and restores.
public sealed partial class ChangeFeedTests
{
    [Theory, Slow]
    [InlineData(true, true), InlineData(true, false), InlineData(false, true), InlineData(false, false)]
    public void The_next_leader_continues_where_the_killed_one_stopped(bool hasQuorum, bool usesSnapshots) => _stored.Run(async () =>
    {
        (_options, _usesSnapshots) = (_options with { Safety = hasQuorum ? Safety.Majority(5) : Safety.Available }, usesSnapshots);
        var hosts = await _stored.StartAsync(5);
        var groups = await JoinAsync(hosts);
        List<Change> published = [];
        foreach (var group in groups)
            _ = PublishWhileLeaderAsync(group);

        for (var round = 0; round < 2; round++)
        {
            var leader = Array.FindIndex(groups, static group => group.IsLeader);
            await ExecuteAsync(groups[leader], (30 * round) + 1, 30 * (round + 1));
            await World.DelayAsync(1);
            await _stored.CutPowerAsync(hosts[leader]);
            Assert.InRange(published.Count, 1, (30 * (round + 1)) - 1); // the successor must publish commands that it applied as a follower
            await World.UntilAsync(() => groups.Any(static group => group.IsLeader), 60, "another member leads");
        }

        await World.DelayAsync(30);
        Assert.Equal(Describe(1, 60), Describe(published));

        async Task PublishWhileLeaderAsync(LedgerGroup group)
        {
            while (true)
            {
                await group.When.IsLeader();
                var leadership = group.LeadershipToken;
                try
                {
                    await foreach (var change in group.WatchAsync(published.LastOrDefault()?.Checkpoint ?? default, leadership))
                    {
                        published.Add(change);
                        await World.DelayAsync(0.2);
                    }
                }
                catch (OperationCanceledException) when (leadership.IsCancellationRequested)
                {
                    // The next leader continues.
                }
            }
        }
    });

    [Theory, InlineData(1), InlineData(2), InlineData(3), InlineData(4), InlineData(5), InlineData(6)]
    public void The_guides_publisher_delivers_every_reply_to_a_stream_across_a_crash(ulong seed)
    {
        using var world = new SimulatedWorld(seed);
        world.Run(async () =>
        {
            List<(Network Node, LedgerGroup Group, Task Publisher)> members = [];
            for (var i = 0; i < 3; i++)
            {
                var node = await world.StartAsync("shop", new() { Replicas = 3 });
                var group = node.Groups.Join(StoredWorld.Key, () => new Ledger(usesSnapshots: true), _options);
                members.Add((node, group, PublishAsync(node, group)));
            }

            var consumer = (await world.StartAsync("shop")).Streams.Consume<int>("totals");
            await world.DelayAsync(TimeSpan.FromSeconds(20));
            var leader = members.Single(static member => member.Group.IsLeader);
            members.Remove(leader);
            await members[0].Group.ExecuteManyAsync(Enumerable.Repeat("order", 100));
            for (var last = 0; last < 100;)
            {
                var total = await consumer.ReadAsync();
                Assert.InRange(total, Math.Max(last, 1), last + 1); // only the reply in flight can repeat
                if (total == 50 && last == 49)
                    world.Crash(leader.Node);
                last = total;
            }

            Assert.All(members, static member => Assert.False(member.Publisher.IsCompleted));
        }, TimeSpan.FromMinutes(5));

        static async Task PublishAsync(Network node, LedgerGroup group)
        {
            var (published, totals) = (node.Collections.Register<string>("published"), node.Streams.Produce<int>("totals"));
            while (true)
            {
                await group.When.IsLeader();
                var leadership = group.LeadershipToken;
                try
                {
                    _ = GroupCheckpoint.TryParse((await published.GetAsync(leadership)).Value, out var checkpoint);
                    await foreach (var change in group.WatchAsync(checkpoint, leadership))
                    {
                        await totals.WriteAsync(change.Reply, leadership);
                        await totals.FlushAsync(leadership);
                        await published.WriteAsync(change.Checkpoint.Token, leadership);
                    }
                }
                catch (OperationCanceledException) when (leadership.IsCancellationRequested)
                {
                    // The next leader continues.
                }
            }
        }
    }

    [Theory]
    [InlineData(true, true), InlineData(true, false), InlineData(false, true), InlineData(false, false)]
    public void A_restart_replays_the_commands_after_the_last_snapshot(bool hasQuorum, bool isGraceful) => _stored.Run(async () =>
    {
        foreach (var usesSnapshots in (bool[])[false, true])
        {
            (_options, _usesSnapshots) = (_options with { Safety = hasQuorum ? Safety.Majority(1) : Safety.Available }, usesSnapshots);
            var host = (await _stored.StartAsync(1))[0];
            var group = (await JoinAsync(host))[0];
            for (var i = 1; i <= 70; i++) // each command gets its own block, so that the journal is compacted
            {
                await ExecuteAsync(group, i, i);
                await World.DelayAsync(0.3);
            }

            var before = await ReadAsync(group);
            Assert.Equal(Describe(1, 70), Describe(before));
            await (isGraceful ? _stored.StopAsync(host) : _stored.CutPowerAsync(host));
            await _stored.StartAsync(host);
            group = (await JoinAsync(host))[0];
            await ExecuteAsync(group, 71, 71);

            var start = (await ReadAsync(group))[0];
            Assert.Equal(usesSnapshots, start.IsGap);
            await AssertResumesAsync(group, before, snapshotIndex: start.IsGap ? start.Index : default, last: 71);
            await _stored.StopAsync(host);
        }
    });

    [Theory, InlineData(true), InlineData(false)]
    public void A_member_that_joins_from_a_snapshot_has_a_gap_only_before_it(bool hasQuorum) => _stored.Run(async () =>
    {
        (_options, _usesSnapshots) = (_options with { Safety = hasQuorum ? Safety.Majority(1) : Safety.Available }, true);
        var hosts = await _stored.StartAsync(2);
        var first = (await JoinAsync(hosts[0]))[0];
        await ExecuteAsync(first, 1, 30);
        var late = (await JoinAsync(hosts[1]))[0];
        await ExecuteAsync(late, 31, 32);

        var changes = await ReadAsync(late);
        Assert.Equal("gap 31=31 32=32", Describe(changes));
        Assert.Equal("31=31 32=32", Describe(await ReadAsync(first, changes[0].Checkpoint)));
        await AssertResumesAsync(late, await ReadAsync(first), changes[0].Index, last: 32);
    });

    [Theory]
    [InlineData(false, 1), InlineData(false, 5), InlineData(true, 1), InlineData(true, 5)]
    public void A_rollback_is_a_gap_for_readers_of_the_lost_commands(bool usesSnapshots, int lostCount) => _stored.Run(async () =>
    {
        _usesSnapshots = usesSnapshots;
        var hosts = await _stored.StartAsync(3);
        var groups = await JoinAsync(hosts);
        var loser = Array.FindIndex(groups, static group => !group.IsLeader);
        var winner = groups.Single(static group => group.IsLeader);
        var (onLoser, onWinner) = (Follow(groups[loser]), Follow(winner));
        await ExecuteAsync(winner, 1, 2);
        await World.DelayAsync(10); // until the bonds count toward the size of a partition side
        World.Partition([hosts[loser].Node], hosts.Where(host => host != hosts[loser]).Select(static host => host.Node));
        await World.UntilAsync(() => groups[loser].IsLeader, 90, "both sides have a leader");
        await groups[loser].ExecuteManyAsync(Enumerable.Repeat("lost", lostCount));
        await ExecuteAsync(winner, 3, 5);
        await World.DelayAsync(1);
        var (common, lost) = (onLoser[1].Checkpoint, onLoser[^1].Checkpoint);

        World.Transports.Links.Heal();
        await World.UntilAsync(() => onLoser.Exists(static change => change.IsGap), 120, "the reader learns of the rollback");
        await World.DelayAsync(5);
        await ExecuteAsync(winner, 6, 6);
        await World.DelayAsync(1);

        Assert.Equal(usesSnapshots ? "gap 6=6" : $"gap {Describe(1, 6)}", Describe(onLoser.Skip(2 + lostCount)));
        Assert.Equal(Describe(1, 6), Describe(onWinner));
        Assert.Equal($"gap {Describe(1, 6)}", Describe(await ReadAsync(winner, lost)));
        Assert.Equal(usesSnapshots ? "gap 6=6" : Describe(3, 6), Describe(await ReadAsync(groups[loser], common)));
    });

    [Theory, Slow]
    [InlineData(true, true), InlineData(true, false), InlineData(false, true), InlineData(false, false)]
    public void A_reader_that_moves_between_failing_members_ends_with_the_surviving_commands(bool hasQuorum, bool usesSnapshots) => _stored.Run(async () =>
    {
        (_options, _usesSnapshots) = (_options with { Safety = hasQuorum ? Safety.Majority(3) : Safety.Available }, usesSnapshots);
        var random = new SimulationRandom(80);
        var hosts = await _stored.StartAsync(3);
        var groups = await JoinAsync(hosts);
        List<Change> received = [];
        for (var round = 0; round < 40; round++)
        {
            var victim = random.NextBelow(3);
            World.Partition([hosts[victim].Node], hosts.Where(host => host != hosts[victim]).Select(static host => host.Node));
            for (var i = 0; i < 4; i++)
            {
                _ = groups[random.NextBelow(3)].ExecuteManyAsync(Enumerable.Repeat($"{round}.{i}", 1 + random.NextBelow(6))).AsTask(); // may fail
                await World.DelayAsync(random.NextBelow(3));
                await ReceiveAsync(groups[random.NextBelow(3)]);
            }

            World.Transports.Links.Heal();
            if (random.NextBelow(3) > 0)
                continue;
            await World.DelayAsync(30); // until the nodes have reconnected
            await _stored.CutPowerAsync(hosts[victim]);
            await _stored.StartAsync(hosts[victim]);
            groups[victim] = (await JoinAsync(hosts[victim]))[0];
        }

        await World.DelayAsync(120);
        var last = await groups[0].ExecuteAsync("last");
        await ReceiveAsync(groups[0]);
        Assert.Equal(last.Reply, received[^1].Reply);
        Assert.All(received.Zip(received.Skip(1)), static pair => Assert.True(pair.First.IsGap || pair.Second.IsGap || pair.Second.Reply == pair.First.Reply + 1));
        if (usesSnapshots)
            return;
        Assert.Equal(!hasQuorum, received.Exists(static change => change.IsGap));
        Assert.Equal(Describe(await ReadAsync(groups[1])), Describe(received.Skip(received.FindLastIndex(static change => change.IsGap) + 1)));

        async Task ReceiveAsync(LedgerGroup group) => received.AddRange(await ReadAsync(group, received.LastOrDefault()?.Checkpoint ?? default));
    });

    [Fact]
    public void A_member_that_cannot_roll_back_fails_its_readers() => _stored.Run(async () =>
    {
        var nodes = await World.StartManyAsync(2);
        var groups = Array.ConvertAll(nodes, node => node.Groups.Join(GroupWorld.Key, new Ledger(usesSnapshots: false), _options));
        await World.UntilAsync(() => groups.All(static group => group.IsLeader), 30, "both nodes have bootstrapped");
        await groups[0].ExecuteAsync("lost");
        await ExecuteAsync(groups[1], 1, 5);
        var reading = groups[0].WatchAsync().CountAsync().AsTask();

        await World.DiscoverAsync(nodes);
        await Assert.ThrowsAsync<GroupDivergedException>(() => reading.WaitAsync(TimeSpan.FromMinutes(1), World.Time));
    });

    [Theory, InlineData(true), InlineData(false)]
    public void A_group_that_was_bootstrapped_again_does_not_accept_an_old_checkpoint(bool hasQuorum) => _stored.Run(async () =>
    {
        (_options, _usesSnapshots) = (_options with { Safety = hasQuorum ? Safety.Majority(1) : Safety.Available }, true);
        var host = (await _stored.StartAsync(1))[0];
        var group = (await JoinAsync(host))[0];
        await ExecuteAsync(group, 1, 3);
        var before = await ReadAsync(group);
        await _stored.StopAsync(host);

        // The new log has the same terms, indexes and commands.
        group = (await JoinAsync(await _stored.StartAsync(1)))[0];
        await ExecuteAsync(group, 1, 2);
        foreach (var change in before)
            Assert.Equal("gap 1=1 2=2", Describe(await ReadAsync(group, change.Checkpoint)));
    });

    [Theory, InlineData(true), InlineData(false)]
    public void Each_restore_of_one_disk_is_a_gap_for_readers_of_the_discarded_commands(bool usesSnapshots) => _stored.Run(async () =>
    {
        (_options, _usesSnapshots) = (_options with { Safety = Safety.Majority(3) }, usesSnapshots);
        var hosts = await _stored.StartAsync(4);
        var voters = hosts[..3];
        var groups = await JoinAsync(voters);
        var learner = hosts[3].Node.Groups.Join(StoredWorld.Key, () => new Ledger(usesSnapshots), _options with { Role = GroupRole.Learner });
        var onLearner = Follow(learner);
        await learner.When.Online();
        await ExecuteAsync(groups[0], 1, 2);
        var kept = (await ReadAsync(groups[0]))[^1].Checkpoint;
        var (backup, peer) = (_stored.Copy(Assert.IsType<FakeDisk>(voters[0].Disk)), voters[0].Node.Local.Id);

        for (var round = 1; round <= 2; round++)
        {
            await groups[0].ExecuteManyAsync([$"round {round}", "same", "same"], new CallOptions());
            var discarded = await ReadAsync(groups[0], kept);
            Assert.Equal($"round {round}=3 same=4 same=5", Describe(discarded));
            Assert.Equal(Describe(discarded), Describe(onLearner.TakeLast(3)));
            var delivered = onLearner.Count;
            await _stored.CutPowerAsync(voters);
            (voters[0].Disk, voters[1].Disk, voters[2].Disk) = (_stored.Copy(backup), _stored.NewDisk(), _stored.NewDisk());
            _stored.Restore(voters[0], peer, [learner.Id]);
            foreach (var voter in voters)
                await _stored.StartAsync(voter);
            groups = await JoinAsync(voters);

            await World.UntilAsync(() => onLearner.Count > delivered, 90, "the learner follows the restored group");
            Assert.True(onLearner[delivered].IsGap);
            foreach (var change in discarded)
                Assert.Equal("gap 1=1 2=2", Describe(await ReadAsync(groups[0], change.Checkpoint)));
            Assert.Empty(await ReadAsync(groups[0], kept));
        }
    });

    [Theory, InlineData(true), InlineData(false)]
    public void A_restore_from_a_continuous_backup_keeps_the_commands_after_its_snapshot(bool usesSnapshots)
    {
        var folder = Directory.CreateTempSubdirectory("mosaik-feed-");
        try
        {
            using var world = new SimulatedWorld();
            world.Run(() => RestoreAsync(world, new Uri(folder.FullName).AbsoluteUri), TimeSpan.FromMinutes(10));
        }
        finally
        {
            folder.Delete(recursive: true);
        }

        async Task RestoreAsync(SimulatedWorld world, string url)
        {
            var node = await world.StartAsync("ledger", new() { Replicas = 1, Backup = url });
            var group = node.Groups.Join(StoredWorld.Key, () => new Ledger(usesSnapshots), _options);
            var before = Follow(group);
            var source = "";
            for (var i = 1; i <= 4; i++)
            {
                source = $"{url}@{world.Time.GetUtcNow().AddSeconds(-5).UtcDateTime:s}Z"; // ends up between the last two commands
                await ExecuteAsync(group, i, i);
                await world.DelayAsync(TimeSpan.FromSeconds(10));
            }

            world.Crash(node);
            node = await world.StartAsync("ledger", new NetworkOptions { Replicas = 1, Backup = url }.Restoring(source));
            group = node.Groups.Join(StoredWorld.Key, () => new Ledger(usesSnapshots), _options);
            var (resumed, ahead, fromStart) = (Follow(group, before[1].Checkpoint), Follow(group, before[3].Checkpoint), Follow(group));
            await group.When.Online();
            await group.ExecuteAsync("new", new CallOptions());
            await world.DelayAsync(TimeSpan.FromSeconds(1));

            Assert.Equal("3=3 new=4", Describe(resumed));
            Assert.True(ahead[0].IsGap);
            Assert.Equal(usesSnapshots ? "gap 2=2 3=3 new=4" : "1=1 2=2 3=3 new=4", Describe(fromStart));
        }
    }

    /// <summary>Asserts that each checkpoint resumes with the next command, and with a gap exactly if it is before the snapshot.</summary>
    private async Task AssertResumesAsync(LedgerGroup group, Change[] positions, LogIndex snapshotIndex, int last)
    {
        var commandsInSnapshot = positions.Count(change => change.Index <= snapshotIndex);
        foreach (var position in positions)
        {
            var expected = position.Index < snapshotIndex ? $"gap {Describe(commandsInSnapshot + 1, last)}" : Describe(position.Reply + 1, last);
            Assert.Equal(expected, Describe(await ReadAsync(group, position.Checkpoint)));
        }
    }
}
