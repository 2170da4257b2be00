using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Storage.Protocol;
using Mosaik.Tests.Groups.Restarts;

namespace Mosaik.Tests.Groups.Histories;

// Discarded histories and recoveries with failing disks, calls in flight, learners and directories of earlier releases.
public sealed partial class HistoryTests
{
    [Fact]
    public void A_state_machine_that_cannot_be_reset_yields_with_a_restart() => _stored.Run(async () =>
    {
        _options = GroupOptions.Replicas(1);
        var (blue, green) = await StartTwoHistoriesAsync(1, ["blue"], ["green"]);
        var discarded = HistoryOf(green[0]).Id;
        await _stored.CutPowerAsync(green);
        await _stored.StartAsync(green[0]);
        var group = green[0].Node.Groups.Join(StoredWorld.Key, new LinesWithoutReset(), _options);
        await _stored.DiscoverAllAsync();
        Assert.Null(await DriverOf(blue[0]).KeepHistoryAsync([discarded]));
        await World.UntilAsync(() => group.Completion.IsFaulted, 30, "the group stops");
        Assert.Contains("cannot be reset without a restart", green[0].Node.CheckReadiness().ToString(), StringComparison.Ordinal);
        Assert.True(HasReplacedFiles(green[0]));

        await _stored.CutPowerAsync(green);
        await RestartAsync(green);
        await AssertOneHistoryAsync(["blue"], [.. blue, .. green]);
    });

    [Fact]
    public void A_learner_follows_the_voters_that_remain_and_does_not_fence_them() => _stored.Run(async () =>
    {
        var blue = await ClusterAsync(3, ["blue"]);
        var (voter, learner) = (_options, _options with { Role = GroupRole.Learner });
        _options = learner;
        var reader = await _stored.StartAsync(1);
        await JoinAsync(reader);
        await AssertLinesAsync(["blue"], reader);
        await World.DelayAsync(2);
        await _stored.CutPowerAsync([.. blue, .. reader]);

        _options = voter;
        var green = await ClusterAsync(3, ["green"]);
        _options = learner;
        await RestartAsync(reader);
        await AssertOneHistoryAsync(["green"], [.. green, .. reader]);
        Assert.DoesNotContain(green.SelectMany(static host => host.Log.Lines), static line => line.Id is 4300 or 4301);
    });

    [Fact]
    public void A_call_in_doubt_ends_when_its_history_is_replaced_by_one_with_a_lower_term() => _stored.Run(async () =>
    {
        var blue = await ClusterAsync(3, ["blue"]);
        await _stored.CutPowerAsync(blue);
        var green = await ClusterAsync(3, ["green"]);
        while (DriverOf(green[0]).Status.Current.Core.Term.Value < 5)
        {
            await _stored.CutPowerAsync(green);
            await RestartAsync(green);
            await AssertLinesAsync(["green"], green);
        }

        var endless = new CallOptions { Timeout = Timeout.InfiniteTimeSpan };
        await _stored.CutPowerAsync(green[1..]);
        var call = _groups[green[0]].ExecuteAsync("in doubt", endless);
        await RestartAsync(blue);
        await AssertLinesAsync(["blue"], blue);
        Assert.Null(await DriverOf(blue[0]).KeepHistoryAsync([HistoryOf(green[0]).Id]));
        var error = await Assert.ThrowsAsync<GroupOfflineException<string>>(() => World.WithinAsync(call, 60));
        Assert.Equal(OfflineOutcome.Unknown, error.Outcome);
        await World.WithinAsync(_groups[green[0]].ExecuteAsync("next", endless), 60);
        await AssertLinesAsync(["blue", "next"], blue);
    });

    [Fact]
    public void A_full_disk_does_not_bring_a_discarded_history_back() => _stored.Run(async () =>
    {
        _options = GroupOptions.Replicas(1);
        var (blue, green) = await StartTwoHistoriesAsync(1, ["blue"], ["green"]);
        await AssertFencedAsync(green);
        await AssertLinesAsync(["blue"], blue);
        blue[0].Disk?.Capacity = 0;
        Assert.Null(await DriverOf(green[0]).KeepHistoryAsync([HistoryOf(blue[0]).Id]));
        await World.UntilAsync(() => blue[0].Log.Lines.Any(static line => line.Id == 4302), 30, "blue yields");
        await World.DelayAsync(5);

        await _stored.CutPowerAsync(green);
        blue[0].Disk?.Capacity = long.MaxValue;
        await World.DelayAsync(30);
        Assert.False(blue[0].Node.CheckReadiness().IsReady);
        await RestartAsync(green);
        await AssertOneHistoryAsync(["green"], [.. blue, .. green]);
        Assert.True(HasReplacedFiles(blue[0]));
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_recovery_acknowledges_nothing_until_its_id_is_stored(bool stops) => _stored.Run(async () =>
    {
        var hosts = await ClusterAsync(3, ["before"]);
        await _stored.CutPowerAsync(hosts[1..]);
        await World.DelayAsync(30);
        hosts[0].Disk?.FileInUse = GroupFile.FileName;
        Assert.Null(await DriverOf(hosts[0]).RecoverAsync());
        var call = _groups[hosts[0]].ExecuteAsync("after", new CallOptions { Timeout = Timeout.InfiniteTimeSpan }).AsTask();
        await World.DelayAsync(5);
        Assert.False(call.IsCompleted);
        if (stops)
            await _stored.StopAsync(hosts[0]);
        hosts[0].Disk?.FileInUse = null;
        await World.UntilAsync(() => call.IsCompleted, 30, "the call ends");
        Assert.Equal(stops, call.Exception is not null);
        if (!stops)
            await _stored.CutPowerAsync(hosts[0]);
        await RestartAsync(hosts);
        await AssertOneHistoryAsync(stops ? ["before"] : ["before", "after"], hosts);
    });

    [Fact]
    public void A_member_that_reaches_only_the_leader_refuses_a_recovery() => _stored.Run(async () =>
    {
        _options = GroupOptions.Replicas(5);
        var hosts = await ClusterAsync(5, ["line"]);
        var followers = Array.FindAll(hosts, host => !_groups[host].IsLeader);
        World.Partition([followers[0].Node], followers[1..].Select(static host => host.Node));
        await World.UntilAsync(() => DriverOf(followers[0]).Status.Current.Core.QuorumStatus.LacksQuorum, 60, "its other bonds have closed");
        Assert.Equal("a quorum of its voters is reachable", await DriverOf(followers[0]).RecoverAsync());
    });

    [Fact]
    public void A_voter_without_an_id_refuses_a_foreign_snapshot_and_keeps_its_directory() => _stored.Run(async () =>
    {
        _options = GroupOptions.Replicas(2);
        var green = await ClusterAsync(2, ["green 1", "green 2"]);
        await _stored.CutPowerAsync(green);
        var blue = await ClusterAsync(2, []);
        await _stored.CutPowerAsync(blue);
        foreach (var folder in blue.Concat(green).Select(host => host.FolderOf(_groups[host].Id)))
            (Assert.IsType<GroupFile>(GroupFile.Read(folder)) with { History = null }).Write(folder);
        await RestartAsync(blue);
        await AssertLinesAsync([], blue);
        for (var i = 0; i < 30; i++)
            await _groups[blue[0]].ExecuteAsync("blue");

        await RestartAsync(green[..1]);
        var group = _groups[green[0]];
        var error = await Assert.ThrowsAsync<GroupTerminatedException>(() => group.Completion.WaitAsync(TimeSpan.FromSeconds(60), World.Time));
        Assert.Contains("lacks committed entries", error.InnerException?.Message, StringComparison.Ordinal);
        await _stored.CutPowerAsync([.. blue, green[0]]);
        Assert.Null(Assert.IsType<GroupFile>(GroupFile.Read(green[0].FolderOf(group.Id))).History);
        await RestartAsync(green);
        await AssertOneHistoryAsync(["green 1", "green 2"], green);
    });

    [WireName("lines")]
    private sealed class LinesWithoutReset : IStateMachine<string, Unit, string>, ISnapshotable
    {
        private readonly Lines _lines = new(usesSnapshots: true);

        public UniqueId Signature => _lines.Signature;

        public IStateSync StateSync => _lines.StateSync;

        public void Apply(string command, in ApplyContext context) => _lines.Apply(command, context);

        public string Query(Unit query) => _lines.Query(query);

        public IEnumerable<ReadOnlyMemory<byte>> Save() => _lines.Save();

        public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => _lines.Load(pieces);
    }
}
