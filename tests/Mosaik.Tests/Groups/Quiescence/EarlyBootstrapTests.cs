using Mosaik.Groups;
using Mosaik.Tests.Discovery;
using Mosaik.Tests.Groups.Restarts;

namespace Mosaik.Tests.Groups.Quiescence;

/// <summary>When a new group bootstraps. The simulation <c>groups/calm</c> covers more nodes and startup faults.</summary>
public sealed class EarlyBootstrapTests : IDisposable
{
    private readonly GroupWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void A_lone_node_with_a_random_identity_leads_immediately(int voters) => _world.Run(async () =>
    {
        var options = voters == 0 ? null : GroupOptions.Replicas(voters);
        Assert.InRange(await SecondsUntilOnlineAsync(await StartWithRandomKeyAsync(), options), 0, 0.2);
    });

    [Fact]
    public void A_node_with_a_fixed_identity_waits_for_peers_once() => _world.Run(async () =>
    {
        var node = await _world.StartAsync();
        Assert.InRange(await SecondsUntilOnlineAsync(node), 5, 5.5);
        Assert.InRange(await SecondsUntilOnlineAsync(node), 0, 0.2);
    });

    [Fact]
    public void An_explicit_delay_is_respected() => _world.Run(async () =>
    {
        var node = await StartWithRandomKeyAsync();
        Assert.InRange(await SecondsUntilOnlineAsync(node, new() { Consensus = new() { BootstrapDelay = TimeSpan.FromSeconds(3) } }), 5, 5.6);
        Assert.InRange(await SecondsUntilOnlineAsync(node, new() { Consensus = new() { ElectionTimeout = TimeSpan.FromSeconds(4) } }), 7, 7.6);
        Assert.InRange(await SecondsUntilOnlineAsync(node, machine: new Counter { Preference = LeadershipPreference.Reluctant(2) }), 10, 11.1);
    });

    [Fact]
    public void Bootstrap_waits_for_a_peer_that_is_dialled_right_after_joining() => _world.Run(async () =>
    {
        var (nodes, groups) = await _world.ClusterAsync(1);
        await groups[0].ExecuteAsync(GroupWorld.Increment(7));
        var latency = TimeSpan.FromMilliseconds(300);
        _world.Transports.Links.Default = new() { MinLatency = latency, MaxLatency = latency };
        var node = await StartWithRandomKeyAsync();
        var group = GroupWorld.Join(node);
        await node.Discovery.DialAsync([nodes[0].Local.Address]);
        Assert.Equal(7, (await group.QueryAsync(default)).Result);
        Assert.False(group.IsLeader);
    });

    [Fact]
    public void Bootstrap_waits_for_an_unreachable_member_in_the_catalog() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(3);
        GroupWorld.Join(nodes[2]);
        _world.Partition(nodes[..1], nodes[2..]);
        await nodes[2].SyncWithAsync(nodes[1].Local.Address);
        await nodes[0].SyncWithAsync(nodes[1].Local.Address);

        // The member is awaited at least until a dial has timed out, and at most for the discovery timeout and one election timeout.
        Assert.InRange(await SecondsUntilOnlineAsync(nodes[0]), 10, 32.6);
    });

    [Theory]
    [InlineData(0, 5, 5.6)]
    [InlineData(1, 0, 0.2)]
    public void Rust_nodes_are_waited_for_where_they_can_be_members(int voters, double least, double most) => _world.Run(async () =>
    {
        var quiet = DiscoveryWorld.Quiet;
        var rust = await _world.Discovery.StartAsync(quiet with { Gossip = quiet.Gossip with { EmulatesRust = true } });
        var node = await StartWithRandomKeyAsync();
        await node.SyncWithAsync(rust.Local.Address);
        Assert.InRange(await SecondsUntilOnlineAsync(node, voters == 0 ? null : GroupOptions.Replicas(voters)), least, most);
    });

    [Fact]
    public void Voters_bootstrap_as_soon_as_the_last_one_joins() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(3);
        await _world.DiscoverAsync(nodes);
        var groups = nodes[..2].Select(static node => GroupWorld.Join(node, options: GroupOptions.Replicas(3))).ToArray();
        await _world.DelayAsync(1);
        Assert.DoesNotContain(groups, static g => g.IsOnline);
        Assert.InRange(await SecondsUntilOnlineAsync(nodes[2], GroupOptions.Replicas(3)), 0, 0.5);
    });

    // The two old members have lost their leader, so only their handshakes show that the group exists.
    [Fact]
    public void New_voters_do_not_bootstrap_early_if_another_member_has_seen_a_term() => _world.Run(async () =>
    {
        var longTimeout = GroupOptions.Replicas(3) with { Consensus = new() { ElectionTimeout = TimeSpan.FromSeconds(20) } };
        var old = await _world.StartManyAsync(3);
        await _world.DiscoverAsync(old);
        var groups = old.Select((node, i) => GroupWorld.Join(node, options: i == 0 ? GroupOptions.Replicas(3) : longTimeout)).ToArray();
        await groups[0].When.RosterComplete();
        await groups[0].ExecuteAsync(GroupWorld.Increment(7));
        _world.Transports.Crash(GroupWorld.HostOf(old[0]));
        old[0].Abort();
        Network[] fresh = [await _world.StartAsync(old[0].Local.SecretKey), .. await _world.StartManyAsync(2)];
        await _world.DiscoverAsync([.. fresh, .. old[1..]]);
        var joiners = fresh.Select(static node => GroupWorld.Join(node, options: GroupOptions.Replicas(3))).ToArray();
        await _world.DelayAsync(4);
        Assert.All(joiners, static g => Assert.Equal((4, null), (g.Bonds.Count, g.Leader)));
    });

    [Fact]
    public void A_persistent_member_starts_early_only_if_it_has_no_known_members()
    {
        using var stored = new StoredWorld();
        stored.Run(async () =>
        {
            var hosts = await stored.StartAsync(2);
            Assert.InRange(await RestartAsync(hosts[..1]), 0, 0.2);
            Assert.InRange(await RestartAsync(hosts), 30, 33);

            // The members write and leave. The first one then rejoins, on a node whose discovery is complete.
            async Task<double> RestartAsync(StoredWorld.Host[] members)
            {
                var groups = await stored.JoinAsync(members, new GroupOptions());
                await stored.UntilCompleteAsync(groups);
                await groups[0].ExecuteAsync("line");
                await stored.World.DelayAsync(1);
                foreach (var group in groups)
                    await group.DisposeAsync();
                await stored.World.DelayAsync(1);
                var begun = stored.World.Now;
                await using var again = hosts[0].Node.Groups.Join(StoredWorld.Key, new Lines(usesSnapshots: false));
                await again.When.Online();
                return (stored.World.Now - begun).TotalSeconds;
            }
        });
    }

    private Task<Network> StartWithRandomKeyAsync() => _world.Discovery.StartAsync(configure: static o => o with { SecretKey = null });

    private async Task<double> SecondsUntilOnlineAsync(Network node, GroupOptions? options = null, Counter? machine = null)
    {
        var begun = _world.Now;
        await using var group = GroupWorld.Join(node, machine, options);
        await group.When.Online();
        return (_world.Now - begun).TotalSeconds;
    }
}
