using Mosaik.Discovery.Gossip;
using Mosaik.Discovery.Gossip.Protocol;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Tests.Discovery.Gossip;

/// <summary>Tests multiple topics on shared connections, and arbitrary messages from unknown peers.</summary>
public sealed class GossipCoreTests
{
    private const char Me = 'M';

    private static readonly TopicId Other = TopicId.FromNetworkId("other");

    private readonly GossipCore _core = new(Peers.Of(Me), null, new GossipOptions(), new SeededRandom(3));

    [Fact]
    public void Only_a_join_makes_a_topic()
    {
        Receive('A', Peers.Topic, new JoinMessage(null));
        _core.Broadcast(Peers.Topic, new byte[1], GossipScope.Swarm, default);
        _core.OnTimer(Peers.Topic, new GossipTimer.DoShuffle(), default);
        _core.Leave(Peers.Topic);
        Expect();
        Assert.Equal(0, _core.TrackedPeerCount);
        _core.Join(Peers.Topic, []);
        Receive('A', Peers.Topic, new JoinMessage(null));
        Expect("NeighborUp(A)", "Send(A, Neighbor High)");
        Assert.Equal([Peers.Of('A')], _core.GetNeighbors(Peers.Topic));
    }

    [Fact]
    public void A_peer_is_disconnected_when_its_last_topic_drops_it()
    {
        foreach (var topic in (TopicId[])[Peers.Topic, Other])
        {
            _core.Join(topic, []);
            Receive('A', topic, new NeighborMessage(NeighborPriority.High, null));
        }

        _core.Effects.Clear();
        Receive('A', Peers.Topic, new DisconnectMessage(false));
        Expect("NeighborDown(A)");
        Assert.True(_core.IsNeighbor(Peers.Of('A')));
        Receive('A', Other, new DisconnectMessage(false));
        Expect("NeighborDown(A)", "DisconnectPeer(A)");
        Assert.False(_core.IsNeighbor(Peers.Of('A')));
        Assert.Equal(0, _core.TrackedPeerCount);
    }

    [Fact]
    public void The_end_of_a_connection_concerns_all_topics()
    {
        foreach (var topic in (TopicId[])[Other, Peers.Topic])
        {
            _core.Join(topic, []);
            Receive('A', topic, new NeighborMessage(NeighborPriority.High, null));
        }

        _core.Effects.Clear();
        _core.OnPeerDisconnected(Peers.Of('A'));
        TopicId[] told = [.. _core.Effects.OfType<GossipEffect.Emit>().Select(static e => e.Topic)];
        Assert.Equal([Other, Peers.Topic], told);
        Assert.Equal(0, _core.TrackedPeerCount);
    }

    [Fact]
    public void A_topic_that_was_left_is_forgotten()
    {
        _core.Join(Peers.Topic, []);
        Receive('A', Peers.Topic, new JoinMessage(null));
        Receive('B', Peers.Topic, new ShuffleReplyMessage([]));
        Receive('B', Peers.Topic, PruneMessage.Instance);
        _core.Effects.Clear();
        _core.Leave(Peers.Topic);
        Expect("Send(A, ShuffleReply 0)", "Send(A, Disconnect gone)", "DisconnectPeer(A)");
        Assert.Null(_core.FindTopic(Peers.Topic));
        Assert.Equal(0, _core.TrackedPeerCount);
    }

    [Fact]
    public void Updated_peer_data_applies_to_all_topics()
    {
        var data = new PeerData([0, 0]);
        _core.Join(Peers.Topic, []);
        _core.UpdatePeerData(data);
        _core.Join(Peers.Topic, [Peers.Of('A')]);
        _core.Join(Other, [Peers.Of('A')]);
        PeerData?[] told = [.. _core.Effects.OfType<GossipEffect.Send>().Select(static s => ((JoinMessage)s.Message).Data)];
        Assert.Equal(2, told.Length);
        Assert.All(told, d => Assert.Equal(data, d));
    }

    [Fact]
    [Slow]
    public void Invariants_hold_under_random_input()
    {
        for (ulong seed = 0; seed < 20; seed++)
        {
            RandomSource random = new SeededRandom(seed);
            var options = new GossipOptions { PassiveViewCapacity = 10 };
            var core = new GossipCore(Peers.Of(Me), new PeerData([0, 0]), options, random);
            core.Join(Peers.Topic, []);
            var timers = new List<GossipTimer>();
            TimeSpan now = default;
            for (var i = 0; i < 3_000; i++)
            {
                now += TimeSpan.FromMilliseconds(random.NextBelow(20));
                Step(core, random, timers, now);
                Check(core, options, timers);
            }
        }
    }

    private static void Step(GossipCore core, RandomSource random, List<GossipTimer> timers, TimeSpan now)
    {
        var peer = Peers.Of(random.NextBelow(40));
        if (peer == Peers.Of(Me))
            return; // no peer can authenticate with the local id
        switch (random.NextBelow(12))
        {
            case 0:
                core.OnPeerDisconnected(peer);
                break;
            case 1:
                core.Join(Peers.Topic, [peer, Peers.Of(Me)]);
                break;
            case 2:
                core.Broadcast(Peers.Topic, BitConverter.GetBytes(random.NextUInt64()), GossipScope.Swarm, now);
                break;
            case 3 or 4 when timers.Count > 0:
                var at = random.NextBelow(timers.Count);
                var timer = timers[at];
                timers.RemoveAt(at);
                core.OnTimer(Peers.Topic, timer, now);
                break;
            default:
                core.Receive(peer, Peers.Topic, RandomMessages.Next(random), now);
                break;
        }
    }

    private static void Check(GossipCore core, GossipOptions options, List<GossipTimer> timers)
    {
        var topic = core.FindTopic(Peers.Topic)!; // joined at the start
        var members = topic.Membership;
        Assert.InRange(members.ActiveView.Count, 0, options.ActiveViewCapacity);
        Assert.InRange(members.PassiveView.Count, 0, options.PassiveViewCapacity);
        Assert.Empty(members.ActiveView.Intersect(members.PassiveView));
        PeerId[] roles = [.. members.ActiveView, .. members.PassiveView, .. members.PendingPeers];
        Assert.DoesNotContain(Peers.Of(Me), roles);
        Assert.Empty(members.PeersWithData.Except(roles));
        Assert.Empty(members.LivePassivePeers.Except(members.PassiveView));
        Assert.Equal(members.ActiveView.Order(), topic.Broadcasts.EagerPeers.Concat(topic.Broadcasts.LazyPeers).Order());
        foreach (var effect in core.Effects)
        {
            if (effect is GossipEffect.Schedule schedule)
                timers.Add(schedule.Timer);
            if (effect is not GossipEffect.Send send)
                continue;
            Assert.NotEqual(Peers.Of(Me), send.Peer);
            var length = GossipCodec.Encode(send.Message).Length - GossipCodec.PrefixLength;
            Assert.True(GossipCodec.IsWithinSendLimit(length, options.MaxMessageSize), $"{send.Message.Kind} has {length} bytes");
            if (send.Message.IsBroadcastLayer)
                Assert.Contains(send.Peer, members.ActiveView);
        }

        Assert.Single(timers, static t => t is GossipTimer.DoShuffle);
        core.Effects.Clear();
    }

    private void Receive(char from, TopicId topic, GossipMessage message) => _core.Receive(Peers.Of(from), topic, message, default);

    private void Expect(params string[] effects) => Assert.Equal(effects, Peers.Text(_core.Effects));
}
