using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Primitives;
using Mosaik.Simulation.Disks;
using Mosaik.Storage.Protocol;
using Mosaik.Testing;
using Mosaik.Tests.Groups.Restarts;
using Host = Mosaik.Tests.Groups.Restarts.StoredWorld.Host;
using LinesGroup = Mosaik.Groups.Group<string, Mosaik.Groups.Unit, string>;

namespace Mosaik.Tests.Groups.Histories;

/// <summary>
/// Full nodes whose group was bootstrapped twice, and so has two histories. Blue is the older one, and is stopped while green bootstraps. A
/// history yields when its members discard it and join the other.
/// </summary>
public sealed partial class HistoryTests : IDisposable
{
    private readonly StoredWorld _stored = new();
    private readonly Dictionary<Host, LinesGroup> _groups = [];
    private GroupOptions _options = GroupOptions.Replicas(3);

    private GroupWorld World => _stored.World;

    public void Dispose() => _stored.Dispose();

    [Theory, Slow]
    [InlineData(3, true)]
    [InlineData(3, false)]
    [InlineData(1, true)]
    [InlineData(1, false)]
    public void The_younger_history_is_fenced_until_an_operator_keeps_one(int voters, bool keepsBlue) => _stored.Run(async () =>
    {
        _options = GroupOptions.Replicas(voters);
        var (blue, green) = await StartTwoHistoriesAsync(voters, ["blue"], ["green 1", "green 2"]);
        await AssertFencedAsync(green);
        await AssertLinesAsync(["blue"], blue);
        Assert.All(blue, static host => Assert.True(host.Node.CheckReadiness().IsReady));
        Assert.All([.. blue, .. green], (Host host) => Assert.Contains(host.Log.Lines, static line => line.Id is 4300 or 4301));

        // The fence is on the disks, so it outlives both sides' processes.
        await World.DelayAsync(1);
        await _stored.CutPowerAsync([.. blue, .. green]);
        await RestartAsync(green);
        await World.DelayAsync(10);
        await AssertFencedAsync(green);
        await RestartAsync(blue);
        await AssertLinesAsync(["blue"], blue);

        var (kept, discarded) = keepsBlue ? (blue, green) : (green, blue);
        Assert.Null(await DriverOf(kept[0]).KeepHistoryAsync([HistoryOf(discarded[0]).Id]));
        await AssertOneHistoryAsync(keepsBlue ? ["blue"] : ["green 1", "green 2"], [.. blue, .. green]);
        Assert.All(discarded, host => Assert.True(HasReplacedFiles(host)));
        Assert.All(kept, host => Assert.False(HasReplacedFiles(host)));
    });

    [Theory]
    [InlineData(true, false)]
    [InlineData(false, true)]
    [InlineData(false, false)]
    public void A_history_without_writes_yields(bool blueWrites, bool greenWrites) => _stored.Run(async () =>
    {
        var (blue, green) = await StartTwoHistoriesAsync(3, blueWrites ? ["line"] : [], greenWrites ? ["line"] : []);
        await AssertOneHistoryAsync(blueWrites || greenWrites ? ["line"] : [], [.. blue, .. green]);
        Assert.DoesNotContain(blue.Concat(green).SelectMany(static host => host.Log.Lines), static line => line.Id is 4300 or 4301 or 4302);
    });

    [Fact]
    public void A_recovery_needs_a_lost_quorum_and_the_old_disks_yield_to_it() => _stored.Run(async () =>
    {
        var hosts = await ClusterAsync(3, ["before"]);
        Assert.Equal("a quorum of its voters is reachable", await DriverOf(hosts[0]).RecoverAsync());
        var before = HistoryOf(hosts[0]);
        await _stored.CutPowerAsync(hosts[1..]);
        await World.UntilAsync(() => _groups[hosts[0]].MissingVoters is not null, 30, "the quorum is lost");
        Assert.Null(await DriverOf(hosts[0]).RecoverAsync());
        await _groups[hosts[0]].When.Online();
        await _groups[hosts[0]].ExecuteAsync("after");

        await _stored.CutPowerAsync(hosts[0]);
        await RestartAsync([hosts[1], hosts[2], hosts[0]]);
        await AssertOneHistoryAsync(["before", "after"], hosts);
        Assert.Equal(before.Origin, HistoryOf(hosts[1]).Origin);
        Assert.Equal(before.Id, Assert.Single(HistoryOf(hosts[1]).SupersededIds));
        Assert.Equal([false, true, true], hosts.Select(HasReplacedFiles));
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_restore_beside_a_serving_cluster_is_fenced_until_an_operator_keeps_one(bool keepsRestore) => _stored.Run(async () =>
    {
        var hosts = await ClusterAsync(3, ["backed up"]);
        var restored = await RestoreAsync(hosts[0]);
        await _groups[hosts[0]].ExecuteAsync("later");
        await RestartAsync([restored]);
        await AssertFencedAsync([restored]);
        await AssertLinesAsync(["backed up", "later"], hosts);

        var (kept, discarded) = keepsRestore ? (restored, hosts[0]) : (hosts[0], restored);
        Assert.Null(await DriverOf(kept).KeepHistoryAsync([HistoryOf(discarded).Id]));
        await AssertOneHistoryAsync(keepsRestore ? ["backed up"] : ["backed up", "later"], [.. hosts, restored]);
    });

    [Fact]
    public void Disks_that_return_after_a_restore_yield_although_they_have_a_quorum() => _stored.Run(async () =>
    {
        var hosts = await ClusterAsync(3, ["backed up"]);
        var restored = await RestoreAsync(hosts[0]);
        await _groups[hosts[0]].ExecuteAsync("later");
        await _stored.CutPowerAsync(hosts);
        await RestartAsync(hosts);
        await AssertLinesAsync(["backed up", "later"], hosts);
        await RestartAsync([restored]);
        await AssertOneHistoryAsync(["backed up"], [.. hosts, restored]);
    });

    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    public void Directories_without_an_id_gain_one_in_place(int unnamed) => _stored.Run(async () =>
    {
        var hosts = await ClusterAsync(3, ["line"]);
        var before = HistoryOf(hosts[0]).Id;
        await _stored.CutPowerAsync(hosts);
        foreach (var folder in hosts[..unnamed].Select(host => host.FolderOf(_groups[host].Id)))
            (Assert.IsType<GroupFile>(GroupFile.Read(folder)) with { History = null }).Write(folder);
        await RestartAsync(hosts);
        await AssertOneHistoryAsync(["line"], hosts);
        Assert.Equal(unnamed < 3, HistoryOf(hosts[0]).Id == before);
        await World.DelayAsync(1);
        Assert.All(hosts, host => Assert.Equal(HistoryOf(host).Id, GroupFile.Read(host.FolderOf(_groups[host].Id))?.History?.Id));
        Assert.DoesNotContain(hosts, HasReplacedFiles);
    });

    private static GroupDriver DriverOf(Host host) => Assert.Single(host.Node.Groups.Drivers);

    private static GroupHistory HistoryOf(Host host) => Assert.IsType<GroupHistory>(DriverOf(host).Status.Current.Core.History);

    private bool HasReplacedFiles(Host host) => host.FolderOf(_groups[host].Id).ListFiles().Any(static name => name.Contains(".log.replaced-", StringComparison.Ordinal));

    /// <summary>A stopped host with a new identity and a restored copy of the source's directory.</summary>
    private async Task<Host> RestoreAsync(Host source)
    {
        var (host, id, random) = ((await _stored.StartAsync(1))[0], _groups[source].Id, new SimulationRandom(3));
        await _stored.StopAsync(host);
        var (disk, key) = (_stored.Copy(Assert.IsType<FakeDisk>(source.Disk)), SecretKey.Random(random));
        disk.Root.Delete("node");
        (host.Disk, host.Key) = (disk, key);
        var folder = new GroupDirectory(host.FolderOf(id), id, Assert.IsType<GroupFile>(GroupFile.Read(host.FolderOf(id))), initialVoterCount: 3);
        var journal = folder.Open(new InMemoryLogStore(), mayQuarantine: false, random, new SegmentSizes());
        using var files = journal.Files;
        folder.StartHistory(journal, isRestore: true, random, World.Time.GetUtcNow());
        GroupDirectory.Recover(journal, key.PeerId);
        return host;
    }

    private async Task<(Host[] Blue, Host[] Green)> StartTwoHistoriesAsync(int count, string[] blueLines, string[] greenLines)
    {
        var blue = await ClusterAsync(count, blueLines);
        await _stored.CutPowerAsync(blue);
        var green = await ClusterAsync(count, greenLines);
        await RestartAsync(blue);
        return (blue, green);
    }

    private async Task<Host[]> ClusterAsync(int count, string[] lines)
    {
        var hosts = await _stored.StartAsync(count);
        await JoinAsync(hosts);
        await AssertLinesAsync([], hosts);
        foreach (var line in lines)
            await _groups[hosts[0]].ExecuteAsync(line);
        await World.DelayAsync(2);
        return hosts;
    }

    private async Task RestartAsync(Host[] hosts)
    {
        foreach (var host in hosts)
            await _stored.StartAsync(host);
        await JoinAsync(hosts);
    }

    private async Task JoinAsync(Host[] hosts)
    {
        foreach (var (host, group) in hosts.Zip(await _stored.JoinAsync(hosts, _options, usesSnapshots: true)))
            _groups[host] = group;
    }

    private Task AssertLinesAsync(string[] lines, Host[] hosts) => _stored.AssertLinesAsync(lines, [.. hosts.Select(host => _groups[host])]);

    private async Task AssertFencedAsync(Host[] hosts)
    {
        await World.UntilAsync(() => hosts.All(static host => DriverOf(host).Status.Current.Core.Conflict is { IsFenced: true }), 30, "the history is fenced");
        Assert.All(hosts, static host => Assert.Contains("mosaik cluster resolve", host.Node.CheckReadiness().ToString(), StringComparison.Ordinal));
        var refused = await Assert.ThrowsAsync<GroupOfflineException<string>>(async () => await _groups[hosts[0]].ExecuteAsync("refused"));
        Assert.Equal(OfflineOutcome.NotSubmitted, refused.Outcome);
        await Assert.ThrowsAnyAsync<MosaikException>(async () => await _groups[hosts[0]].QueryAsync(default, Consistency.Weak));
    }

    private async Task AssertOneHistoryAsync(string[] lines, Host[] hosts)
    {
        await World.UntilAsync(
            () => hosts.All(static host => host.Node.CheckReadiness().IsReady && DriverOf(host).Status.Current.Core is { Conflict: null, History: not null })
                && hosts.DistinctBy(static host => HistoryOf(host).Id).Count() == 1,
            60,
            "all nodes serve one history");
        await AssertLinesAsync(lines, hosts);
        foreach (var host in hosts)
            Assert.Equal(string.Join('\n', lines), (await _groups[host].QueryAsync(default, Consistency.Weak)).Result);
    }
}
