using Mosaik.Groups;
using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Tests.Discovery;

namespace Mosaik.Tests.Groups.Quiescence;

/// <summary>Idle (quiescent) groups, which share one heartbeat (pulse) per connection. The simulation <c>groups/calm</c> adds faults.</summary>
public sealed class IdleGroupTests : IDisposable
{
    private readonly GroupWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void Two_hundred_maps_send_as_little_as_one_and_their_loops_sleep() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(2);
        await _world.DiscoverAsync(nodes);
        var maps = nodes.SelectMany(static node => Enumerable.Range(0, 200).Select(i => node.Collections.Map<int, int>($"map {i}"))).ToArray();
        await Task.WhenAll(maps.Select(static map => map.SetAsync(1, 2).AsTask()));
        await _world.DelayAsync(20);
        var (messages, steps) = (_world.Transports.SentMessages, _world.Discovery.Scheduler.Steps);
        await _world.DelayAsync(10);
        Assert.Equal(2 * 20, _world.Transports.SentMessages - messages);
        Assert.InRange(_world.Discovery.Scheduler.Steps - steps, 0, 400);
        Assert.All(maps, static map => Assert.True(map.When.Online().IsMet));
    });

    [Fact]
    public void A_peer_without_pulses_gets_pings_and_heartbeats() => _world.Run(async () =>
    {
        var (nodes, groups) = await _world.ClusterAsync(2);
        await _world.DelayAsync(3);
        var peer = new RawBondPeer(_world);
        await peer.IntroduceAsync(nodes[0]);
        var connection = await peer.ConnectAsync(nodes[0], WireProtocol.SharedGroups);
        var stream = await connection.OpenStreamAsync(TransportStreamDirection.Bidirectional);
        await stream.WriteAsync(RawPeer.Frame(peer.Start(connection, groups[0].Id, stream: stream)));
        await RawPeer.ReadFrameAsync(stream);
        List<byte[]> frames = [];
        for (var end = _world.Now + TimeSpan.FromSeconds(3); _world.Now < end;)
            frames.Add(await RawPeer.ReadFrameAsync(stream));
        Assert.InRange(frames.Count(static f => f is [BondMessage.Raft, 0, ..]), 6, 9);
        Assert.InRange(frames.Count(static f => f is [BondMessage.Ping]), 5, 10);
        Assert.DoesNotContain(frames, static f => f is [BondMessage.Pong, _]);
    });

    [Fact]
    public void An_idle_leader_that_steps_down_is_replaced_immediately() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(3);
        await _world.DiscoverAsync(nodes);
        var groups = nodes.Select(static node => GroupWorld.Join(node, options: GroupOptions.Replicas(3))).ToArray();
        await _world.DelayAsync(5);
        var leader = groups.Single(static g => g.IsLeader);
        Assert.True(await _world.WithinAsync(leader.StepDownAsync(), 0.1));
        await _world.UntilAsync(() => groups.All(static g => g.IsOnline), 0.1, "all follow the successor");
    });

    [Fact]
    public void A_reader_that_becomes_a_writer_while_idle_counts_toward_the_next_quorum() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(2);
        await _world.DiscoverAsync(nodes);
        var map = nodes[0].Collections.Map<int, int>("map");
        await nodes[1].Collections.MapReader<int, int>("map").When.Reaches(await map.SetAsync(1, 1));
        await _world.DelayAsync(5);
        nodes[1].Collections.Map<int, int>("map");
        await _world.DelayAsync(0.1);
        _world.Partition(nodes[..1], nodes[1..]);
        var write = map.SetAsync(2, 2).AsTask();
        await _world.DelayAsync(1);
        Assert.False(write.IsCompleted);
        _world.Transports.Links.Heal();
        await write;
    });

    [Fact]
    public void Groups_with_different_heartbeat_intervals_use_separate_pulses() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(2);
        await _world.DiscoverAsync(nodes);
        var quick = new GroupOptions { Consensus = new() { HeartbeatInterval = TimeSpan.FromMilliseconds(100), HeartbeatJitter = TimeSpan.FromMilliseconds(20) } };
        var (slow, fast) = (nodes.Select(static n => GroupWorld.Join(n)).ToArray(), nodes.Select(n => GroupWorld.Join(n, options: quick)).ToArray());
        await _world.DelayAsync(10);
        var (slowBond, fastBond) = (slow[0].Bonds.Single(), fast[0].Bonds.Single());
        _world.Partition(nodes[..1], nodes[1..]);
        await _world.DelayAsync(1.2);
        Assert.Equal((false, true), (slowBond.IsTerminated, fastBond.IsTerminated));
        await _world.WithinAsync(new ValueTask(slowBond.Terminated), 4.6);
    });
}
