using Mosaik.Groups;

namespace Mosaik.Tests.Groups.Restarts;

/// <summary>What a readiness check must wait for before a rolling restart continues.</summary>
public sealed class SettlingTests : IDisposable
{
    private readonly StoredWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void Each_member_may_lose_its_disk_once_the_previous_one_has_settled() => _world.Run(async () =>
    {
        var options = new GroupOptions { Safety = Safety.Majority(3) };
        var hosts = await _world.StartAsync(3);
        var groups = await _world.JoinAsync(hosts, options);
        await _world.UntilCompleteAsync(groups);
        await groups[0].ExecuteAsync("kept");

        _world.Latency = 0.2; // slows down each voter set change
        for (var i = 0; i < hosts.Length; i++)
        {
            await _world.CutPowerAsync(hosts[i]);
            hosts[i].Disk = _world.NewDisk();
            await _world.StartAsync(hosts[i]);
            var group = groups[i] = (await _world.JoinAsync([hosts[i]], options))[0];
            await _world.World.UntilAsync(() => group.IsOnline, 60, "the new process is online");
            Assert.False(group.HasSettled);
            Assert.Equal(2, groups.Count(static g => g.HasSettled));
            await _world.World.UntilAsync(() => group.HasSettled, 60, "it has taken the place of the old one");
        }

        await _world.AssertLinesAsync(["kept"], groups);
    });

    [Fact]
    public void After_a_cluster_power_cut_a_member_settles_only_with_the_last_acknowledged_write() => _world.Run(async () =>
    {
        var options = new GroupOptions { Safety = Safety.Majority(3) };
        var hosts = await _world.StartAsync(3);
        var groups = await _world.JoinAsync(hosts, options);
        await _world.UntilCompleteAsync(groups);
        await groups[0].ExecuteAsync("kept");
        await _world.CutPowerAsync(hosts);

        _world.Latency = 0.2; // the new leader is online for one flush before it commits
        foreach (var host in hosts)
            await _world.StartAsync(host);
        groups = await _world.JoinAsync(hosts, options);
        await _world.World.UntilAsync(() => groups.Any(static g => g.HasSettled), 60, "a member has settled");
        Assert.All(groups.Where(static g => g.HasSettled), static g => Assert.Equal(g.LogPosition.Index, g.Committed));
        Assert.Equal("kept", (await groups.First(static g => g.HasSettled).QueryAsync(default)).Result);
    });

    [Theory, InlineData(3), InlineData(5)]
    public void After_a_cluster_power_cut_the_next_commit_takes_one_election(int voters) => _world.Run(async () =>
    {
        var options = new GroupOptions { Safety = Safety.Majority(voters) };
        var election = options.Consensus.ElectionTimeout + options.Consensus.ElectionTimeoutJitter;
        var hosts = await _world.StartAsync(voters);
        var groups = await _world.JoinAsync(hosts, options);
        await _world.UntilCompleteAsync(groups);
        for (var round = 0; round < 5; round++)
        {
            await groups[0].ExecuteAsync("before");
            await _world.CutPowerAsync(hosts);
            foreach (var host in hosts)
                await _world.StartAsync(host);
            var started = _world.World.Time.GetTimestamp();
            groups = await _world.JoinAsync(hosts, options);
            await groups[0].When.Online();
            await groups[0].ExecuteAsync("after");
            Assert.InRange(_world.World.Time.GetElapsedTime(started), TimeSpan.Zero, election + TimeSpan.FromSeconds(0.2)); // allows for a few flushes
        }
    });

    [Fact]
    public void A_new_group_whose_members_are_online_survives_its_leader() => _world.Run(async () =>
    {
        _world.Latency = 0.2; // slows down the bootstrap
        var hosts = await _world.StartAsync(3);
        var groups = await _world.JoinAsync(hosts, new GroupOptions { Safety = Safety.Majority(3) });
        foreach (var group in groups)
            await group.When.Online();

        var leader = Array.FindIndex(groups, static g => g.IsLeader);
        await _world.CutPowerAsync(hosts[leader]);
        await _world.World.UntilAsync(() => groups.Where((_, i) => i != leader).Any(static g => g.IsLeader), 60, "another one leads");
    });
}
