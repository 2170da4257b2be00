using System.Globalization;
using System.Net;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking;
using Mosaik.Networking.Driver.Sharing;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Testing;
using Mosaik.Tests.Discovery;
using Mosaik.Tests.Groups.Conformance;
using Mosaik.Tests.Networking;
using Plain = Mosaik.Groups.Group<Mosaik.Groups.Unit, Mosaik.Groups.Unit, Mosaik.Groups.Unit>;

namespace Mosaik.Tests.Groups;

/// <summary>The bonds between two nodes share one connection as streams. Also covers peers that need one connection per bond.</summary>
public sealed class SharedConnectionTests : IDisposable
{
    private const int ConnectionLimitEvent = 4029;

    private readonly GroupWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact, Slow]
    public void All_groups_of_two_nodes_share_one_connection() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(2);
        var (ours, theirs) = (Join(nodes[0], 700), Join(nodes[1], 700));
        await _world.DiscoverAsync(nodes);
        await _world.UntilAsync(() => ours.Concat(theirs).All(static g => g.Bonds.Count == 1), 2, "all have met");
        Assert.Equal(ours.Select(static g => g.Bonds.Single().Id), theirs.Select(static g => g.Bonds.Single().Id));
        Assert.Equal(700, ours.Select(static g => g.Bonds.Single().Id).Distinct().Count());
        Assert.Single(ours.Select(g => SharedOf(g)).Distinct());

        // Every group must see the changed 22 KB peer entry, without it being sent once per group.
        await _world.DelayAsync(8);
        var sent = _world.Transports.SentBytes;
        nodes[0].Discovery.AddTags("changed");
        await _world.UntilAsync(() => theirs.All(static g => g.Bonds.Single().Peer.Tags.Count == 1), 1, "all know the entry");
        Assert.InRange(_world.Transports.SentBytes - sent, 22_000, 200_000);
    });

    [Fact]
    public void A_bond_closes_independently_and_the_connection_closes_with_its_last_bond() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(2);
        var (ours, theirs) = await BondAsync(nodes, 2);
        var (closed, kept, connection) = (theirs[0].Bonds.Single(), theirs[1].Bonds.Single(), SharedOf(ours[0]).Connection);
        await ours[0].Bonds.Single().CloseAsync(new CloseCode(4711));
        Assert.Equal(new CloseCode(4711), await closed.Terminated);
        await _world.UntilAsync(() => ours[0].Bonds.Count == 1, 2, "the bond is made anew");
        Assert.False(kept.IsTerminated);
        Assert.NotEqual(closed.Id, ours[0].Bonds.Single().Id);
        Assert.Same(connection, SharedOf(ours[0]).Connection);
        foreach (var group in ours)
            await group.DisposeAsync();
        await _world.WithinAsync(connection.WaitClosedAsync(), 10);
    });

    [Fact]
    public void A_connection_that_has_fallen_silent_is_replaced() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(2);
        var (ours, _) = await BondAsync(nodes, 3);
        var connection = SharedOf(ours[0]).Connection;
        _world.Partition(nodes[..1], nodes[1..]);
        await _world.WithinAsync(connection.WaitClosedAsync(), 6);
        _world.Transports.Links.Heal();
        await _world.UntilAsync(() => ours.All(static g => g.Bonds.Count == 1), 3, "the bonds are made anew");
    });

    [Fact]
    public void Simultaneous_dials_leave_one_connection() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(2);
        var latency = TimeSpan.FromMilliseconds(200);
        _world.Transports.Links.Default = new LinkConditions { MinLatency = latency, MaxLatency = latency };
        var (ours, theirs) = (Join(nodes[0], 20), Join(nodes[1], 20));
        HashSet<SharedConnection> dialled = [];
        foreach (var node in nodes)
            node.Groups.Context.Connections.LinkOpening = link => dialled.Add(((StreamConnection)link).Shared);
        await _world.DiscoverAsync(nodes);
        await _world.DelayAsync(6);
        Assert.All(ours.Concat(theirs), static g => Assert.Single(g.Bonds));
        Assert.Equal((2, 1), (dialled.Count, dialled.Count(static c => c.IsOpen)));
    });

    [Fact]
    public void A_peer_whose_streams_do_not_become_bonds_gets_no_more_of_them() => _world.Run(async () =>
    {
        var node = await _world.StartAsync();
        var peer = new RawBondPeer(_world);
        await peer.IntroduceAsync(node);
        var connection = await peer.ConnectAsync(node, WireProtocol.SharedGroups);
        for (var i = 0; i < 100; i++)
            await (await OpenAsync(connection)).WriteAsync(new byte[1]);
        var more = OpenAsync(connection).AsTask();
        await _world.DelayAsync(1.5);
        Assert.False(more.IsCompleted);
        Assert.Equal(CloseCode.Timeout, (await _world.WithinAsync(connection.WaitClosedAsync(), 1)).RemoteCode);
    });

    [Fact]
    public void A_proof_is_good_for_one_stream() => _world.Run(async () =>
    {
        var node = await _world.StartAsync();
        var group = GroupWorld.Join(node);
        var peer = new RawBondPeer(_world);
        await peer.IntroduceAsync(node);
        var connection = await peer.ConnectAsync(node, WireProtocol.SharedGroups);
        var (first, second) = (await OpenAsync(connection), await OpenAsync(connection));
        var start = RawPeer.Frame(peer.Start(connection, group.Id, stream: first));
        await second.WriteAsync(start);
        Assert.Equal(CloseCode.InvalidProof, (await Assert.ThrowsAsync<TransportException>(() => RawPeer.ReadFrameAsync(second))).StreamCode);
        await first.WriteAsync(start);
        await RawPeer.ReadFrameAsync(first);
        Assert.Equal(peer.Id, group.Bonds.Single().PeerId);

        await (await connection.OpenStreamAsync(TransportStreamDirection.Unidirectional)).WriteAsync(start);
        Assert.Equal(CloseCode.ProtocolViolation, (await connection.WaitClosedAsync()).RemoteCode);
    });

    [Fact, Slow]
    public void A_member_rejected_at_the_connection_limit_logs_it_and_does_not_lead_alone() => _world.Run(async () =>
    {
        const int Count = 520, ConnectionLimit = 512;
        var log = new ListLogger();
        Network[] nodes =
        [
            await _world.StartAsync(log: log),
            await _world.Discovery.StartAsync(configure: static o => o with { Groups = new GroupsOptions { SharesConnections = false } }),
        ];
        var (ours, theirs) = (Join(nodes[0], Count), Join(nodes[1], Count));
        await _world.DiscoverAsync(nodes);
        await _world.DelayAsync(8);
        var alone = Enumerable.Range(0, Count).Where(i => ours[i].Bonds.Count == 0).ToArray();
        Assert.Equal(Count - ConnectionLimit, alone.Length);
        Assert.DoesNotContain(alone, i => ours[i].IsLeader || theirs[i].IsLeader);
        Assert.All(alone, i => Assert.Single(log.Lines, l => l.Id == ConnectionLimitEvent && l.Text.Contains($"{ours[i].Id:S}", StringComparison.Ordinal)));

        // A peer that has left no longer blocks the election.
        foreach (var group in theirs)
            await group.DisposeAsync();
        await _world.DiscoverAsync(nodes);
        await _world.UntilAsync(() => alone.All(i => ours[i].IsLeader), 10, "they lead when the other one has left");
    });

    /// <summary>Uses more streams than QUIC initially allows, with real flow control. Set <c>MOSAIK_GROUPS=2000</c> for more groups.</summary>
    [Fact]
    public async Task A_stalled_bond_does_not_block_others_on_real_QUIC()
    {
        var options = new NetworkOptions
        {
            BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)],
            Groups = UdpGroupEnvironment.LongHandshakeTimeout,
        };
        var network = NetworkId.From(Guid.NewGuid().ToString());
        await using var one = await ProtocolNode.StartAsync(network, options);
        await using var other = await ProtocolNode.StartAsync(network, options);
        var longTimeouts = new GroupOptions
        {
            Consensus = new() { HeartbeatInterval = TimeSpan.FromSeconds(30), ElectionTimeout = TimeSpan.FromMinutes(5) },
            VoterReplacementDelay = TimeSpan.FromMinutes(5),
        };
        var count = int.Parse(Environment.GetEnvironmentVariable("MOSAIK_GROUPS") ?? "150", CultureInfo.InvariantCulture);
        var (ours, theirs) = (Join(one, count, longTimeouts), Join(other, count, longTimeouts));
        await one.SyncWithAsync(other.Local.Address);
        await Task.WhenAll(ours.Concat(theirs).Select(static g => g.Bonds.WhenAny(static b => b.Count == 1).WaitAsync().AsTask())).WaitAsync(BusyMachine.Timeout);

        // Block one group's loop until its inbox and its stream are full.
        using var stall = new ManualResetEventSlim();
        await other.Groups.Find(theirs[0].Id)!.Loop.PostAsync(() => stall.Wait(BusyMachine.Timeout)); // the node has joined the group
        var stalled = ours[0].Bonds.Single().Connection;
        var frame = BondMessage.CreateFrame(BondMessage.Raft, new byte[4000]);
        for (var i = 0; i < 12_000; i++)
            stalled.Send(frame, FrameKind.Message);
        for (var i = 1; i < 20; i++)
        {
            var far = theirs[i].Bonds.Single();
            await ours[i].Bonds.Single().CloseAsync(new CloseCode(4711));
            Assert.Equal(new CloseCode(4711), await far.Terminated.WaitAsync(BusyMachine.Timeout));
        }

        await Task.WhenAll(ours.Select(static g => g.Bonds.WhenAny(static b => b.Count == 1).WaitAsync().AsTask())).WaitAsync(BusyMachine.Timeout);
        Assert.False(stalled.IsSendQueueEmpty || stalled.Handle.IsTerminated);
        stall.Set();
    }

    private static Plain[] Join(Network node, int count, GroupOptions? options = null) =>
        [.. Enumerable.Range(0, count).Select(i => node.Groups.Join(GroupKey.FromSecret($"group {i}"), options))];

    private static SharedConnection SharedOf(Plain group) => Assert.IsType<StreamConnection>(group.Bonds.Single().Connection.Link.Connection).Shared;

    private static ValueTask<ITransportStream> OpenAsync(ITransportConnection connection) =>
        connection.OpenStreamAsync(TransportStreamDirection.Bidirectional);

    private async Task<(Plain[] Ours, Plain[] Theirs)> BondAsync(Network[] nodes, int count)
    {
        var (ours, theirs) = (Join(nodes[0], count), Join(nodes[1], count));
        await _world.DiscoverAsync(nodes);
        await _world.UntilAsync(() => ours.Concat(theirs).All(static g => g.Bonds.Count == 1), 2, "all have met");
        return (ours, theirs);
    }
}
