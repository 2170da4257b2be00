using Mosaik.Discovery.Gossip;
using Mosaik.Discovery.Gossip.Protocol;

namespace Mosaik.Tests.Discovery.Gossip;

/// <summary>Tests HyParView membership by checking the effects of each input event.</summary>
public sealed class HyParViewTraceTests
{
    private const char Me = 'M';

    private readonly List<GossipEffect> _effects = [];
    private readonly HyParViewCore _core;

    public HyParViewTraceTests() => _core = Make();

    [Fact]
    public void A_join_is_sent_to_the_given_peer()
    {
        _core.Join([Peers.Of('A')]);
        Expect("Send(A, Join)");
    }

    [Fact]
    public void A_join_is_answered()
    {
        Receive('J', new JoinMessage(null));
        Expect("NeighborUp(J)", "Send(J, Neighbor High)");
    }

    [Fact]
    public void A_join_is_forwarded_to_the_other_neighbors()
    {
        Activate("J");
        Receive('K', new JoinMessage(null));
        Expect("NeighborUp(K)", "Send(K, Neighbor High)", "Send(J, ForwardJoin{K, 6})");
    }

    [Fact]
    public void A_joining_peer_becomes_a_neighbor_when_it_replies()
    {
        Activate("S");
        Receive('S', new ForwardJoinMessage(Peers.Info('P'), 6));
        Expect("Send(P, Neighbor High)");
        Assert.Contains(Peers.Of('P'), _core.PendingPeers);
        Receive('P', new NeighborMessage(NeighborPriority.High, null));
        Expect("NeighborUp(P)");
    }

    [Fact]
    public void A_joining_peer_enters_the_passive_view_halfway_through_the_walk()
    {
        Activate("ST");
        Receive('S', new ForwardJoinMessage(Peers.Info('P'), 3));
        Expect("Send(T, ForwardJoin{P, 2})");
        Assert.Equal(["P"], Peers.Text(_core.PassiveView));
    }

    [Fact]
    public void The_last_node_of_a_walk_sends_a_neighbor_request()
    {
        Activate("STU");
        Receive('S', new ForwardJoinMessage(Peers.Info('P'), 0));
        Expect("Send(P, Neighbor High)");
    }

    [Fact]
    public void A_low_priority_request_is_rejected_when_the_active_view_is_full()
    {
        Activate("ABCDE");
        Receive('F', new NeighborMessage(NeighborPriority.Low, null));
        Expect("Send(F, ShuffleReply 5)", "Send(F, Disconnect alive)", "DisconnectPeer(F)", "DisconnectPeer(F)");
    }

    [Fact]
    public void A_high_priority_request_evicts_a_neighbor()
    {
        Activate("ABCDE");
        Receive('F', new NeighborMessage(NeighborPriority.High, null));
        var victim = Assert.Single(_core.PassiveView);
        var v = Peers.Name(victim);
        Expect(
            $"NeighborDown({v})", $"Send({v}, ShuffleReply 4)", $"Send({v}, Disconnect alive)", $"DisconnectPeer({v})",
            "NeighborUp(F)", "Send(F, Neighbor High)");
        Assert.Contains(victim, _core.LivePassivePeers);
    }

    [Fact]
    public void A_neighbor_that_disconnects_alive_moves_to_the_passive_view()
    {
        Activate("AC");
        AddPassive("B", from: 'A');
        Receive('A', new DisconnectMessage(true));
        Expect("NeighborDown(A)", "DisconnectPeer(A)", "Send(B, Neighbor Low)", "Schedule(500 ms, B)");
        Assert.Contains(Peers.Of('A'), _core.PassiveView);
        Assert.Contains(Peers.Of('A'), _core.LivePassivePeers);

        _core.OnPeerDisconnected(Peers.Of('A'));
        Expect();
        Assert.Contains(Peers.Of('A'), _core.PassiveView);
        Assert.Empty(_core.LivePassivePeers);
        _core.OnPeerDisconnected(Peers.Of('A'));
        Expect();
        Assert.DoesNotContain(Peers.Of('A'), _core.PassiveView);
    }

    [Fact]
    public void A_neighbor_that_quits_is_removed()
    {
        Activate("A");
        AddPassive("B", from: 'A');
        Receive('A', new DisconnectMessage(false));
        Expect("NeighborDown(A)", "DisconnectPeer(A)", "Send(B, Neighbor High)", "Schedule(500 ms, B)");
        Assert.Equal(["B"], Peers.Text(_core.PassiveView));
        Assert.DoesNotContain(Peers.Of('A'), _core.LivePassivePeers);
    }

    [Fact]
    public void After_a_request_times_out_the_next_passive_peer_is_tried()
    {
        Activate("A");
        AddPassive("BD", from: 'A');
        Receive('A', new ShuffleReplyMessage([]));
        var first = Assert.Single(Peers.Text([.. _core.PassiveView.Where(_core.PendingPeers.Contains)]));
        Expect($"Send({first}, Neighbor Low)", $"Schedule(500 ms, {first})");
        _core.OnTimer(new GossipTimer.NeighborRequestTimeout(Peers.Of(first[0])));
        var second = first == "B" ? "D" : "B";
        Expect($"Send({second}, Neighbor Low)", $"Schedule(500 ms, {second})");
        Assert.Equal([second], Peers.Text(_core.PassiveView));
    }

    [Theory]
    [InlineData("F"), InlineData("FX"), InlineData("ABCDF")]
    public void A_shuffle_reply_lists_as_many_peers_as_the_request(string active)
    {
        Activate(active);
        List<GossipPeerInfo> nodes = [.. "GHIJKNOP".Select(c => Peers.Info(c))];
        Receive('F', new ShuffleMessage(Peers.Of('Z'), nodes, 0));
        Expect("Send(Z, ShuffleReply 8)");
        Assert.Equal(["G", "H", "I", "J", "K", "N", "O", "P"], Peers.Text(_core.PassiveView));
    }

    [Fact]
    public void A_shuffle_is_never_forwarded_to_its_sender_or_origin()
    {
        Activate("FX");
        Receive('F', new ShuffleMessage(Peers.Of('O'), [Peers.Info('O')], 6));
        Expect("Send(X, Shuffle{O, 1, 5})");

        var other = Make();
        Activate(other, "FO");
        other.Receive(Peers.Of('F'), new ShuffleMessage(Peers.Of('O'), [Peers.Info('O')], 6));
        Expect();
    }

    [Fact]
    public void A_shuffle_reply_from_a_non_neighbor_is_used_and_the_sender_disconnected()
    {
        Receive('S', new ShuffleReplyMessage([Peers.Info('B')]));
        Expect("Send(B, Neighbor High)", "Schedule(500 ms, B)", "DisconnectPeer(S)");
        Assert.Equal(["B"], Peers.Text(_core.PassiveView));
    }

    [Fact]
    public void Quitting_sends_ShuffleReply_and_Disconnect_to_each_neighbor()
    {
        Activate("AB");
        _core.Leave();
        Expect(
            "Send(A, ShuffleReply 1)", "Send(A, Disconnect gone)", "DisconnectPeer(A)",
            "Send(B, ShuffleReply 0)", "Send(B, Disconnect gone)", "DisconnectPeer(B)");
        Assert.Empty(_core.ActiveView);
    }

    [Fact]
    public void A_walk_that_comes_back_ends()
    {
        Activate("ST");
        Receive('S', new ForwardJoinMessage(Peers.Info(Me), 6));
        Expect();
    }

    [Fact]
    public void A_neighbor_with_a_pending_reply_is_counted_once()
    {
        // Having answered four requests, each of the four is active and pending.
        Activate("ABCD");
        Assert.Equal(4, _core.PendingPeers.Count);
        AddPassive("P", from: 'A');
        Receive('A', new ShuffleReplyMessage([]));
        Expect("Send(P, Neighbor Low)", "Schedule(500 ms, P)");

        var exact = Make(upstreamExact: true);
        Activate(exact, "ABCD");
        exact.Receive(Peers.Of('A'), new ShuffleMessage(Peers.Of('A'), [Peers.Info('P')], 0));
        _effects.Clear();
        exact.Receive(Peers.Of('A'), new ShuffleReplyMessage([]));
        Expect();
    }

    [Fact]
    public void Peer_data_is_removed_when_the_peer_leaves_its_last_view()
    {
        var data = new PeerData([0, 0]);
        Activate("AC");
        Receive('A', new ShuffleMessage(Peers.Of('A'), [.. "BDEFGH".Select(c => Peers.Info(c, data))], 0));
        Assert.Equal(["B", "D", "E", "F", "G", "H"], Peers.Text(_core.PeersWithData));
        foreach (var peer in "BDEFGH")
            _core.OnPeerDisconnected(Peers.Of(peer));
        Assert.Empty(_core.PeersWithData);
        Assert.Empty(_core.PassiveView);

        // No data is retained for a rejected peer, or for peers evicted from a full passive view.
        Activate("JKN");
        Receive('O', new NeighborMessage(NeighborPriority.Low, data));
        Assert.Empty(_core.PeersWithData);
        for (var i = 0; i < 3; i++)
        {
            GossipPeerInfo[] nodes = [.. Enumerable.Range(30 + (30 * i), 30).Select(n => new GossipPeerInfo(Peers.Of(n), data))];
            Receive('A', new ShuffleMessage(Peers.Of('A'), nodes, 0));
        }

        Assert.Equal(30, _core.PassiveView.Count);
        Assert.Equal(Peers.Text(_core.PassiveView), Peers.Text(_core.PeersWithData));
    }

    [Fact]
    public void A_node_never_sends_to_itself()
    {
        Activate("ST");
        _core.Join([Peers.Of(Me), Peers.Of('A')]);
        Expect("Send(A, Join)");
        foreach (var ttl in (ushort[])[0, 3, 6, ushort.MaxValue])
        {
            Receive('S', new ForwardJoinMessage(Peers.Info(Me, new PeerData([1])), ttl));
            Receive('S', new ShuffleMessage(Peers.Of(Me), [Peers.Info(Me, new PeerData([1]))], ttl));
        }

        Expect();
        Receive('S', new ShuffleMessage(Peers.Of('O'), [Peers.Info(Me, new PeerData([1]))], 0));
        Expect("Send(O, ShuffleReply 1)");
        Assert.DoesNotContain(Peers.Of(Me), _core.PassiveView);
        Assert.Empty(_core.PeersWithData);

        var exact = Make(upstreamExact: true);
        exact.Join([Peers.Of(Me)]);
        Expect($"Send({Me}, Join)");
    }

    [Fact]
    public void A_restarted_neighbor_is_answered()
    {
        Activate("JK"); // their replies are pending
        Receive('J', new JoinMessage(null));
        Expect("Send(J, Neighbor High)", "Send(K, ForwardJoin{J, 6})");
        Receive('J', new NeighborMessage(NeighborPriority.High, null));
        Expect();
    }

    [Fact]
    public void Pending_state_is_cleared_when_the_last_connection_closes()
    {
        Activate("ABCDE"); // all five replies are pending
        Receive('F', new JoinMessage(null));
        var victim = Assert.Single(_core.PassiveView);
        _core.OnLastConnectionClosed(victim);
        Assert.Equal([victim], _core.PassiveView);
        Assert.Empty(_core.LivePassivePeers);
        Assert.DoesNotContain(victim, _core.PendingPeers);
        _effects.Clear();
        _core.OnLastConnectionClosed(Peers.Of('F')); // a neighbor without connections is dropped
        Expect("NeighborDown(F)", "DisconnectPeer(F)", $"Send({Peers.Name(victim)}, Neighbor Low)", $"Schedule(500 ms, {Peers.Name(victim)})");
    }

    [Fact]
    public void A_peer_that_rejected_a_request_is_retried_only_after_the_next_shuffle()
    {
        Activate("A");
        AddPassive("BCD", from: 'A');
        Receive('A', new ShuffleReplyMessage([]));
        var asked = 0;
        while (_effects.OfType<GossipEffect.Send>().FirstOrDefault(IsRequest) is { } request)
        {
            Assert.True(++asked <= 3, "somebody who has refused is asked again");
            _effects.Clear();
            _core.Receive(request.Peer, new ShuffleReplyMessage([Peers.Info('B'), Peers.Info('C'), Peers.Info('D')]));
            List<GossipEffect> next = [.. _effects];
            _core.Receive(request.Peer, new DisconnectMessage(IsAlive: true));
            _effects.AddRange(next);
        }

        Assert.Equal(3, asked);
        _core.OnTimer(new GossipTimer.DoShuffle());
        _effects.Clear();
        Receive('A', new ShuffleReplyMessage([]));
        Assert.Contains(_effects.OfType<GossipEffect.Send>(), IsRequest);
        Receive('A', new DisconnectMessage(IsAlive: false)); // without neighbors, requests have high priority and cannot be rejected
        Assert.Contains(_effects.OfType<GossipEffect.Send>(), e => e.Message is NeighborMessage { Priority: NeighborPriority.High });

        static bool IsRequest(GossipEffect.Send send) => send.Message is NeighborMessage { Priority: NeighborPriority.Low };
    }

    [Fact]
    public void A_reply_that_crosses_a_Disconnect_adds_no_neighbor()
    {
        var core = Make(capacity: 1);
        core.Receive(Peers.Of('J'), new JoinMessage(null));
        core.Receive(Peers.Of('K'), new JoinMessage(null)); // evicts J
        _effects.Clear();
        core.Receive(Peers.Of('J'), new NeighborMessage(NeighborPriority.High, null)); // J's reply, sent before J received the Disconnect
        Expect("Send(J, ShuffleReply 2)", "Send(J, Disconnect alive)", "DisconnectPeer(J)", "DisconnectPeer(J)");
        Assert.Equal(["K"], Peers.Text(core.ActiveView));

        core.Receive(Peers.Of('J'), new NeighborMessage(NeighborPriority.High, null)); // this is a request
        Assert.Equal(["J"], Peers.Text(core.ActiveView));
        Assert.Contains(_effects.OfType<GossipEffect.Send>(), e => e.Peer == Peers.Of('J') && e.Message is NeighborMessage);
    }

    [Fact]
    public void A_former_neighbor_that_asks_is_answered()
    {
        var core = Make(capacity: 1);
        core.Receive(Peers.Of('F'), new NeighborMessage(NeighborPriority.Low, null));
        Expect("NeighborUp(F)", "Send(F, Neighbor Low)"); // F need not reply
        core.Receive(Peers.Of('K'), new JoinMessage(null)); // evicts F
        Assert.Equal(["K"], Peers.Text(core.ActiveView));
        _effects.Clear();
        core.Receive(Peers.Of('F'), new NeighborMessage(NeighborPriority.High, null));
        Assert.Contains("Send(F, Neighbor High)", Peers.Text(_effects));
    }

    [Fact]
    public void A_one_sided_neighbor_gets_one_Disconnect_per_shuffle()
    {
        Activate("A");
        Receive('F', new ForwardJoinMessage(Peers.Info('P'), 6));
        Expect("Send(P, Neighbor High)", "Send(F, Disconnect alive)", "DisconnectPeer(F)", "DisconnectPeer(F)");
        _core.OnBroadcastFrom(Peers.Of('F'));
        _core.OnBroadcastFrom(Peers.Of('A'));
        _core.OnBroadcastFrom(Peers.Of('P')); // P's reply is pending
        Expect();
        _core.OnTimer(new GossipTimer.DoShuffle());
        _effects.Clear();
        _core.OnBroadcastFrom(Peers.Of('F'));
        Expect("Send(F, Disconnect alive)", "DisconnectPeer(F)");
        Receive('F', new NeighborMessage(NeighborPriority.Low, null));
        Expect("NeighborUp(F)", "Send(F, Neighbor Low)");
        _core.OnBroadcastFrom(Peers.Of('F'));
        Expect();
    }

    [Fact]
    public void A_walk_is_capped_at_the_local_walk_length()
    {
        Activate("ST");
        Receive('S', new ForwardJoinMessage(Peers.Info('P'), ushort.MaxValue));
        Expect("Send(T, ForwardJoin{P, 5})");
        Receive('S', new ShuffleMessage(Peers.Of('O'), [], ushort.MaxValue));
        Expect("Send(T, Shuffle{O, 0, 5})");
    }

    [Fact]
    public void Peer_data_is_reported_once_and_oversized_data_is_rejected()
    {
        var data = new PeerData([0, 1, 0, 10, 0, 0, 1, 5]);
        Receive('J', new JoinMessage(data));
        Expect("PeerDataSeen(J, 0001000a00000105)", "NeighborUp(J)", "Send(J, Neighbor High)");
        Receive('J', new NeighborMessage(NeighborPriority.High, data));
        Receive('J', new NeighborMessage(NeighborPriority.High, new PeerData([])));
        Expect("Send(J, Neighbor High)"); // the first Neighbor message was only a reply
        Receive('K', new JoinMessage(new PeerData(new byte[PeerData.MaxStoredLength + 1])));
        Expect("Refuse(K, BadPeerData)", "NeighborUp(K)", "Send(K, Neighbor High)", "Send(J, ForwardJoin{K, 6})");
    }

    [Theory]
    [InlineData(512), InlineData(4096)]
    public void Every_message_fits_a_frame_with_maximum_peer_data(int maxMessageSize)
    {
        var options = new GossipOptions { MaxMessageSize = maxMessageSize };
        var data = new PeerData(new byte[PeerData.GetMaxLength(maxMessageSize)]);
        var own = new PeerData(new byte[150]);
        var core = new HyParViewCore(Peers.Of(Me), own, options, new SeededRandom(1), false, new TopicEffects(Peers.Topic, _effects));
        for (var i = 0; i < 5; i++)
            core.Receive(Peers.Of(i), new JoinMessage(data));
        GossipPeerInfo[] nodes = [.. Enumerable.Range(30, 40).Select(n => new GossipPeerInfo(Peers.Of(n), data))];
        core.Receive(Peers.Of(0), new ShuffleMessage(Peers.Of(0), nodes, 0));
        core.Receive(Peers.Of(0), new ShuffleMessage(Peers.Of(90), nodes, 6));
        core.Receive(Peers.Of(0), new ForwardJoinMessage(new GossipPeerInfo(Peers.Of(91), data), 6));
        core.OnTimer(new GossipTimer.DoShuffle());
        core.Join([Peers.Of(92)]);
        core.Receive(Peers.Of(93), new NeighborMessage(NeighborPriority.High, data));
        core.Leave();
        var shuffles = 0;
        foreach (var send in _effects.OfType<GossipEffect.Send>())
        {
            var length = GossipCodec.Encode(send.Message).Length - GossipCodec.PrefixLength;
            Assert.True(GossipCodec.IsWithinSendLimit(length, maxMessageSize), $"{send.Message.Kind} has {length} bytes");
            if (send.Message is ShuffleMessage { Nodes: var told } shuffle && shuffle.Origin == Peers.Of(Me))
            {
                Assert.Equal(own, told[^1].Data); // the local peer data is trimmed last
                Assert.Equal(Peers.Of(Me), told[^1].Id);
                shuffles++;
            }
        }

        Assert.Equal(1, shuffles);
    }

    private static HyParViewCore Make(List<GossipEffect> effects, bool upstreamExact, int capacity = 5) => new(
        Peers.Of(Me), null, new GossipOptions { ActiveViewCapacity = capacity }, new SeededRandom(7), upstreamExact,
        new TopicEffects(Peers.Topic, effects));

    private HyParViewCore Make(bool upstreamExact = false, int capacity = 5) => Make(_effects, upstreamExact, capacity);

    private void Receive(char from, GossipMessage message) => _core.Receive(Peers.Of(from), message);

    private void Expect(params string[] effects) => Assert.Equal(effects, Peers.Text(_effects));

    private void Activate(string peers) => Activate(_core, peers);

    private void Activate(HyParViewCore core, string peers)
    {
        foreach (var peer in peers)
            core.Receive(Peers.Of(peer), new NeighborMessage(NeighborPriority.High, null));
        Assert.Superset(peers.Select(Peers.Of).ToHashSet(), core.ActiveView.ToHashSet());
        _effects.Clear();
    }

    /// <summary>Adds peers to the passive view without sending them requests.</summary>
    private void AddPassive(string peers, char from)
    {
        Receive(from, new ShuffleMessage(Peers.Of(from), [.. peers.Select(c => Peers.Info(c))], 0));
        _effects.Clear();
    }
}
