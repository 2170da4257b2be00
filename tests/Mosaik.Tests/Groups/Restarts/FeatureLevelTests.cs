using Mosaik.Groups;
using Mosaik.Jobs.Protocol;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Storage.Protocol;
using Mosaik.Tables.Protocol;
using Host = Mosaik.Tests.Groups.Restarts.StoredWorld.Host;
using LinesGroup = Mosaik.Groups.Group<string, Mosaik.Groups.Unit, string>;

namespace Mosaik.Tests.Groups.Restarts;

/// <summary>Whole nodes run two releases of a state machine. Only the second one knows the command "new".</summary>
public sealed class FeatureLevelTests : IDisposable
{
    private static readonly GroupOptions Three = GroupOptions.Replicas(3);

    private readonly StoredWorld _stored = new();
    private bool _usesSnapshots = true;

    public void Dispose() => _stored.Dispose();

    [Fact]
    public void An_upgrade_is_reversible_until_a_level_is_activated() => _stored.Run(async () =>
    {
        var (hosts, groups) = await StartAsync();
        await groups[0].ExecuteAsync("a");
        await AssertPendingAsync(groups[0].ExecuteAsync("new", new CallOptions { Timeout = Timeout.InfiniteTimeSpan }).AsTask(), "level is not active");

        groups[2] = await RestartAsync(hosts[2], release: 1);
        await _stored.AssertLinesAsync(["a@1"], groups);
        foreach (var group in groups[..2])
            await AssertPendingAsync(group.ActivateFeatureLevelAsync(2).AsTask(), $"{hosts[2].Node.Local.Id:N} does not support feature level 2");
        await _stored.StopAsync(hosts[2]);
        await AssertPendingAsync(groups[0].ActivateFeatureLevelAsync(2).AsTask(), "is not connected");

        groups[2] = await RestartAsync(hosts[2], release: 2);
        await _stored.UntilCompleteAsync(groups);
        var follower = groups.First(static group => !group.IsLeader);
        await follower.ActivateFeatureLevelAsync(2);
        await follower.ExecuteAsync("new");
        await _stored.AssertLinesAsync(["a@1", "new@2"], groups);
    });

    [Fact]
    public void The_level_of_a_voter_is_stored_in_a_line_that_earlier_releases_skip()
    {
        var (disk, id) = (_stored.NewDisk().Root, $"{SecretKey.FromText("voter").PeerId}{new string('1', 32)}");
        var sample = $"{id} disk node-1\n{id} level 3\n";
        TextFile.WriteText(disk, VotersFile.FileName, sample);
        var voter = Assert.Single(VotersFile.Read(disk));
        Assert.Equal(("node-1", true, 3), (voter.Name, voter.HasDisk, voter.MaxLevel));
        Assert.Equal(sample, VotersFile.Format([voter]));

        TextFile.WriteText(disk, VotersFile.FileName, $"{id} disk node-1\n");
        Assert.Equal(1, Assert.Single(VotersFile.Read(disk)).MaxLevel);
    }

    [Theory]
    [InlineData(true, 0), InlineData(true, 70), InlineData(false, 70)]
    public void The_level_survives_compaction_restarts_recovery_and_new_voters(bool usesSnapshots, int writes) => _stored.Run(async () =>
    {
        _usesSnapshots = usesSnapshots;
        var (hosts, groups) = await StartAsync();
        await groups[0].ExecuteAsync("a");
        await groups[0].ActivateFeatureLevelAsync(2);
        for (var i = 0; i < writes; i++)
            await groups[0].ExecuteAsync("new");
        await _stored.World.DelayAsync(1);
        var (id, survivor) = (groups[0].Id, hosts[0].Node.Local.Id);
        await _stored.CutPowerAsync(hosts);
        var folder = hosts[0].FolderOf(id);
        Assert.Equal(writes > 0, folder.ListFiles().Any(JournalFiles.IsSnapshot));

        var failure = await _stored.FailureAsync(await RestartAsync(hosts[0], release: 1));
        Assert.Equal(StorageProblem.NewerFormat, failure.Problem);
        Assert.Contains("feature level 2", failure.Message, StringComparison.Ordinal);
        await _stored.StopAsync(hosts[0]);

        var opened = new GroupDirectory(folder, id, GroupFile.Read(folder)!, 3) // the group has written that file
            .Open(new InMemoryLogStore(), mayQuarantine: false, Mosaik.Quic.RandomSource.Cryptographic, new SegmentSizes());
        using (opened.Files)
            GroupDirectory.Recover(opened, survivor);
        (hosts[1].Disk, hosts[2].Disk) = (_stored.NewDisk(), _stored.NewDisk());
        for (var i = 0; i < hosts.Length; i++)
            groups[i] = await RestartAsync(hosts[i], release: 2);
        await _stored.UntilCompleteAsync(groups);
        await groups[2].ExecuteAsync("new");
        await _stored.AssertLinesAsync(["a@1", .. Enumerable.Repeat("new@2", writes + 1)], groups);
    });

    [Fact]
    public void An_old_learner_blocks_the_activation_and_is_refused_when_it_returns_after_it() => _stored.Run(async () =>
    {
        var (hosts, groups) = await StartAsync();
        var late = (await _stored.StartAsync(1))[0];
        var learner = await RestartAsync(late, release: 1, GroupRole.Learner);
        await learner.ExecuteAsync("a", new CallOptions());
        await AssertPendingAsync(groups[0].ActivateFeatureLevelAsync(2).AsTask(), "does not support feature level 2");
        await _stored.StopAsync(late);
        await _stored.World.DelayAsync(1);
        await groups[0].ActivateFeatureLevelAsync(2);
        await groups[0].ExecuteAsync("new");

        learner = await RestartAsync(late, release: 1, GroupRole.Learner);
        var refused = await Assert.ThrowsAsync<GroupOfflineException<string>>(async () => await learner.ExecuteAsync("b", new CallOptions()));
        Assert.Contains("activated feature level 2, and this release supports only level 1", refused.Message, StringComparison.Ordinal);
        Assert.Single(late.Log.Lines, static line => line.Id == 4322);
        Assert.Contains(hosts.SelectMany(static host => host.Log.Lines), static line => line.Id == 4321);

        learner = await RestartAsync(late, release: 2, GroupRole.Learner);
        await learner.ActivateFeatureLevelAsync(2);
        await _stored.AssertLinesAsync(["a@1", "new@2"], learner);
    });

    [Fact]
    public void An_old_learner_that_the_leader_cannot_see_loses_its_bonds_at_the_activation() => _stored.Run(async () =>
    {
        var (hosts, groups) = await StartAsync();
        var old = (await _stored.StartAsync(1))[0];
        var learner = await RestartAsync(old, release: 1, GroupRole.Learner);
        await learner.When.Online();
        var leader = Array.FindIndex(groups, static group => group.IsLeader);
        _stored.World.Partition([old.Node], [hosts[leader].Node]);
        await _stored.World.DelayAsync(60);
        Assert.Equal(2, learner.Bonds.Count);
        await groups[leader].ActivateFeatureLevelAsync(2);
        await _stored.World.UntilAsync(() => learner.Bonds.Count == 0 && old.Log.Lines.Exists(static line => line.Id == 4322), 30, "the learner is refused");
    });

    [Fact]
    public void The_recovery_of_a_running_member_keeps_the_level() => _stored.Run(async () =>
    {
        var (hosts, groups) = await StartAsync();
        await groups[0].ActivateFeatureLevelAsync(2);
        await RecoverAsync(hosts[0], groups[0], hosts[1..]);
        await groups[0].ExecuteAsync("new", new CallOptions());
        Assert.Equal("new@2", (await groups[0].QueryAsync(default)).Result);
    });

    [Fact]
    public void Members_with_a_higher_level_yield_to_a_recovered_history_of_an_older_release() => _stored.Run(async () =>
    {
        var (hosts, groups) = await StartAsync();
        await groups[0].ExecuteAsync("a");
        await _stored.World.DelayAsync(1);
        await _stored.StopAsync(hosts[0]);
        var backup = _stored.Copy(hosts[0].Disk!); // every host has a disk
        groups[0] = await RestartAsync(hosts[0], release: 2);
        await groups[0].ActivateFeatureLevelAsync(2);
        await groups[0].ExecuteAsync("new");
        await _stored.World.DelayAsync(1);
        await _stored.CutPowerAsync(hosts);
        hosts[0].Disk = backup;
        await RecoverAsync(hosts[0], groups[0] = await RestartAsync(hosts[0], release: 1), []);
        for (var i = 1; i < hosts.Length; i++)
            groups[i] = await RestartAsync(hosts[i], release: 2);
        await _stored.AssertLinesAsync(["a@1"], groups);
    });

    [Fact]
    public void A_group_without_a_quorum_stays_at_level_1() => _stored.Run(async () =>
    {
        var group = (await _stored.StartAsync(1))[0].Node.Groups.Join(StoredWorld.Key, new Release(2, _usesSnapshots) { BaselineFeatureLevel = 2 });
        await group.When.Online();
        await group.ActivateFeatureLevelAsync(1);
        await Assert.ThrowsAsync<NotSupportedException>(async () => await group.ActivateFeatureLevelAsync(2));
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(async () => await group.ActivateFeatureLevelAsync(3));
        await AssertPendingAsync(group.ExecuteAsync("new").AsTask(), "level is not active");
    });

    [Fact]
    public void A_committed_command_with_an_appended_field_is_not_applied() => _stored.Run(async () =>
    {
        var group = (await _stored.StartAsync(1))[0].Node.Groups.Join(StoredWorld.Key, new Release(1, _usesSnapshots));
        await group.When.Online();
        await group.ExecuteEncodedAsync("a", (byte[])[1, 97], default, CancellationToken.None);
        await Assert.ThrowsAsync<GroupTerminatedException>(async () => await group.ExecuteEncodedAsync("a", (byte[])[1, 97, 0], default, CancellationToken.None));
    });

    [Fact]
    public void Tables_and_queues_reject_appended_fields()
    {
        var clear = new TableCommand.Clear().Encode();
        Assert.NotNull(TableCommand.Decode(clear));
        Assert.Null(TableCommand.Decode([.. clear, 0]));
        var job = PostcardSerializer.Default.Encode(new JobCommand(default, new WorkerHeartbeat("", 0, 1, []), new AdmissionSettings(1, 0, []), [], [], [], []));
        Assert.True(JobCommandCodec.Instance.TryDecode(job, out _));
        Assert.False(JobCommandCodec.Instance.TryDecode([.. job, 0], out _));

        var pieces = new QueueReplicaCore().Save().ToArray();
        foreach (var changed in Enumerable.Range(0, pieces.Length))
            Assert.Throws<PostcardDecodeException>(() => new QueueReplicaCore().Load(new(pieces.Select((piece, i) => i == changed ? (byte[])[.. piece.Span, 0] : piece))));
    }

    private static async Task AssertPendingAsync(Task call, string text)
    {
        var error = await Assert.ThrowsAsync<GroupOfflineException<string>>(() => call);
        Assert.Equal((OfflineOutcome.NotSubmitted, OfflineReason.UpgradePending), (error.Outcome, error.Reason));
        Assert.Contains(text, error.Message, StringComparison.Ordinal);
    }

    private async Task<(Host[] Hosts, LinesGroup[] Groups)> StartAsync()
    {
        var hosts = await _stored.StartAsync(3);
        var groups = Array.ConvertAll(hosts, host => host.Node.Groups.Join(StoredWorld.Key, new Release(2, _usesSnapshots), Three));
        await _stored.DiscoverAllAsync();
        await _stored.UntilCompleteAsync(groups);
        return (hosts, groups);
    }

    private async Task RecoverAsync(Host survivor, LinesGroup group, Host[] lost)
    {
        await _stored.CutPowerAsync(lost);
        await _stored.World.DelayAsync(30);
        Assert.Null(await survivor.Node.Groups.Find(group.Id)!.RecoverAsync()); // the node has joined the group
    }

    private async Task<LinesGroup> RestartAsync(Host host, int release, GroupRole role = GroupRole.Voter)
    {
        if (host.Running is not null)
            await _stored.StopAsync(host);
        await _stored.StartAsync(host);
        var group = host.Node.Groups.Join(StoredWorld.Key, new Release(release, _usesSnapshots), Three with { Role = role });
        await _stored.DiscoverAllAsync();
        return group;
    }

    /// <summary>Records each command with the level at which it was applied.</summary>
    private sealed class Release(int level, bool usesSnapshots) : IStateMachine<string, Unit, string>, ISnapshotable, IResettable, IFeatureLevels<string>
    {
        private readonly Lines _lines = new(usesSnapshots);

        public UniqueId Signature => _lines.Signature;

        public IStateSync StateSync => _lines.StateSync;

        public int MaxFeatureLevel => level;

        public int BaselineFeatureLevel { get; init; } = 1;

        public int GetFeatureLevel(string command) => command == "new" ? 2 : 1;

        public void Apply(string command, in ApplyContext context) => _lines.Apply($"{command}@{context.FeatureLevel}", context);

        public string Query(Unit query) => _lines.Query(query);

        public IEnumerable<ReadOnlyMemory<byte>> Save() => _lines.Save();

        public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => _lines.Load(pieces);

        public void Reset() => _lines.Reset();
    }
}
