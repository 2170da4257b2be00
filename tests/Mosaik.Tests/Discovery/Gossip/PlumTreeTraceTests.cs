using Mosaik.Discovery.Gossip;
using Mosaik.Discovery.Gossip.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Tests.Discovery.Gossip;

/// <summary>Tests PlumTree broadcast by checking the effects of each input event, and its memory limits.</summary>
public sealed class PlumTreeTraceTests
{
    private readonly List<GossipEffect> _effects = [];
    private readonly HashSet<PeerId> _neighbors = [];
    private readonly PlumTreeCore _core;
    private TimeSpan _now = TimeSpan.FromSeconds(1);
    private int _payloads;

    public PlumTreeTraceTests() => _core = new PlumTreeCore(
        new GossipOptions(), _neighbors.Contains, false, new TopicEffects(Peers.Topic, _effects));

    [Fact]
    public void A_much_shorter_path_replaces_the_tree()
    {
        Neighbors("BC");
        MakeLazy('B');
        var first = Payload(6);
        Receive('B', IHave(first, 2));
        Expect("Schedule(80 ms, graft)");
        Receive('C', first);
        Expect("Schedule(5 ms, dispatch)", "Received(from C, swarm, round 6)");

        var second = Payload(9);
        Receive('B', IHave(second, 2));
        Expect("Schedule(80 ms, graft)");
        Receive('C', second);
        Expect("Send(B, Graft{none, 2})", "Send(C, Prune)", "Received(from C, swarm, round 9)");
        Assert.Equal(["B"], Peers.Text(_core.EagerPeers));
        Assert.Equal(["C"], Peers.Text(_core.LazyPeers));
    }

    [Fact]
    public void A_payload_with_a_wrong_id_is_rejected()
    {
        Neighbors("B");
        var good = Payload(0);
        Receive('B', good);
        Expect("Schedule(5 ms, dispatch)", "Received(from B, swarm, round 0)");
        Receive('B', Payload(0) with { Id = MessageId.FromContent([9]) });
        Expect("Refuse(B, BadId)");
        Assert.Equal(1, _core.RecentIdCount);
    }

    [Fact]
    public void Payloads_are_kept_for_thirty_seconds()
    {
        Neighbors("B");
        Receive('B', Payload(0));
        Assert.Equal(1, _core.CachedPayloadCount);
        SweepAt(1);
        Assert.Equal(1, _core.CachedPayloadCount);
        SweepAt(31);
        Assert.Equal(0, _core.CachedPayloadCount);
        Assert.Equal(1, _core.RecentIdCount);
        SweepAt(91);
        Assert.Equal(0, _core.RecentIdCount);
    }

    [Fact]
    public void A_peer_that_sends_a_duplicate_becomes_lazy()
    {
        Neighbors("B");
        var payload = Payload(0);
        Receive('B', payload);
        _effects.Clear();
        Receive('B', payload);
        Expect("Send(B, Prune)");
        Assert.Equal(["B"], Peers.Text(_core.LazyPeers));
        Assert.Empty(_core.EagerPeers);
    }

    [Fact]
    public void Among_concurrent_payloads_only_the_smallest_id_triggers_a_prune()
    {
        Neighbors("BC");
        BroadcastMessage[] payloads = [.. Enumerable.Range(0, 3).Select(_ => Payload(0)).OrderBy(static p => p.Id.Value)];
        foreach (var i in (int[])[1, 0, 2])
            Receive('B', payloads[i]);
        _effects.Clear();
        Receive('C', payloads[1]);
        Receive('C', payloads[2]);
        Expect();
        Receive('C', payloads[0]);
        Expect("Send(C, Prune)");

        // The earlier payloads have reached all nodes, so the next duplicate triggers a prune regardless of its id.
        _now += TimeSpan.FromSeconds(1);
        var next = Payload(0);
        Receive('C', next);
        _effects.Clear();
        Receive('B', next);
        Expect("Send(B, Prune)");
    }

    [Fact]
    public void A_missing_payload_is_requested_from_each_announcer_in_turn()
    {
        Neighbors("BC");
        var payload = Payload(0);
        Receive('B', IHave(payload, 1));
        Receive('C', IHave(payload, 4));
        Expect("Schedule(80 ms, graft)");
        Timer(new GossipTimer.SendGraft(payload.Id));
        Expect("Send(B, Graft{id, 1})", "Schedule(40 ms, graft)");
        Timer(new GossipTimer.SendGraft(payload.Id));
        Expect("Send(C, Graft{id, 4})", "Schedule(40 ms, graft)");
        Timer(new GossipTimer.SendGraft(payload.Id));
        Expect();
        Assert.Equal(0, _core.MissingPayloadCount);
    }

    [Fact]
    public void Announcements_are_batched()
    {
        Neighbors("BC");
        MakeLazy('B');
        for (var i = 0; i < 117; i++)
            _core.Broadcast(new byte[] { (byte)i, 1 }, GossipScope.Swarm, _now);
        Assert.Equal(1, _effects.OfType<GossipEffect.Schedule>().Count(static s => s.Timer is GossipTimer.Dispatch));
        _effects.Clear();
        Timer(new GossipTimer.Dispatch());
        Expect("Send(B, IHave 116)", "Send(B, IHave 1)");
        Timer(new GossipTimer.Dispatch());
        Expect();
    }

    [Fact]
    public void Announcements_of_many_payloads_leave_together()
    {
        Neighbors("BC");
        MakeLazy('B');
        _now += TimeSpan.FromSeconds(1);
        _effects.Clear();
        Announce(1, "Schedule(5 ms, dispatch)");
        _now += TimeSpan.FromMilliseconds(5);
        Timer(new GossipTimer.Dispatch());
        Expect("Send(B, IHave 1)");

        _now += TimeSpan.FromMilliseconds(30);
        Announce(2, "Schedule(70 ms, dispatch)");
        Announce(3);
        _now += TimeSpan.FromMilliseconds(70);
        Timer(new GossipTimer.Dispatch());
        Expect("Send(B, IHave 2)");

        _now += TimeSpan.FromMilliseconds(95); // the dispatch interval now ends within the normal 5 ms delay
        Announce(4, "Schedule(5 ms, dispatch)");

        void Announce(byte content, params string[] scheduled)
        {
            _core.Broadcast(new[] { content }, GossipScope.Swarm, _now);
            Expect([.. scheduled, "Send(C, Gossip swarm, round 0)"]);
        }
    }

    [Fact]
    public void A_graft_gets_the_payload_with_the_next_round()
    {
        Neighbors("BCD");
        MakeLazy('D');
        var payload = Payload(3);
        Receive('B', payload);
        Expect("Send(C, Gossip swarm, round 4)", "Schedule(5 ms, dispatch)", "Received(from B, swarm, round 3)");
        Receive('D', new GraftMessage(payload.Id, 4));
        Expect("Send(D, Gossip swarm, round 4)");
        Assert.Contains(Peers.Of('D'), _core.EagerPeers);
        Receive('D', new GraftMessage(MessageId.FromContent([1, 2, 3]), 4));
        Expect();
    }

    [Fact]
    public void A_non_neighbor_cannot_change_the_tree()
    {
        Neighbors("BC");
        var payload = Payload(0);
        Receive('B', payload);
        _effects.Clear();
        Receive('X', PruneMessage.Instance);
        Receive('X', new GraftMessage(payload.Id, 1));
        Receive('X', new GraftMessage(null, 1));
        Receive('X', IHave(Payload(0), 1));
        Receive('X', payload);
        Expect();
        Assert.Equal(["B", "C"], Peers.Text(_core.EagerPeers));
        Assert.Empty(_core.LazyPeers);
        Assert.Equal(0, _core.MissingPayloadCount);

        // A peer that is no longer a neighbor when the timer fires gets no Graft.
        var missing = Payload(0);
        Receive('B', IHave(missing, 0));
        _neighbors.Remove(Peers.Of('B'));
        _effects.Clear();
        Timer(new GossipTimer.SendGraft(missing.Id));
        Expect();
    }

    [Fact]
    public void A_payload_from_a_non_neighbor_is_delivered()
    {
        Neighbors("B");
        Receive('X', Payload(2));
        Expect("Send(B, Gossip swarm, round 3)", "Schedule(5 ms, dispatch)", "Received(from X, swarm, round 2)");
        Assert.Equal(["B"], Peers.Text(_core.EagerPeers));
    }

    [Fact]
    public void A_broadcast_to_neighbors_goes_no_further()
    {
        Neighbors("BC");
        MakeLazy('C');
        _core.Broadcast(new byte[] { 1 }, GossipScope.Neighbors, _now);
        Expect("Send(B, Gossip neighbors)");
        var payload = Payload(0) with { Scope = GossipScope.Neighbors };
        Receive('B', payload);
        Receive('B', payload);
        Expect("Received(from B, neighbors)", "Received(from B, neighbors)");
        Assert.Equal(0, _core.RecentIdCount);
    }

    [Fact]
    public void The_last_round_is_delivered_and_not_passed_on()
    {
        Neighbors("BC");
        Receive('B', Payload(ushort.MaxValue));
        Expect("Received(from B, swarm, round 65535)");
        Receive('B', Payload(ushort.MaxValue - 1));
        Expect("Send(C, Gossip swarm, round 65535)", "Schedule(5 ms, dispatch)", "Received(from B, swarm, round 65534)");
    }

    [Fact]
    public void Announcements_of_a_lost_neighbor_are_discarded()
    {
        Neighbors("BC");
        MakeLazy('B');
        BroadcastMessage one = Payload(0), both = Payload(0);
        Receive('B', IHave(one, 0));
        Receive('B', IHave(both, 0));
        Receive('C', IHave(both, 0));
        _core.Broadcast(new byte[] { 1 }, GossipScope.Swarm, _now);
        _neighbors.Remove(Peers.Of('B'));
        _core.OnNeighborDown(Peers.Of('B'));
        Assert.Equal(1, _core.MissingPayloadCount);
        Assert.Empty(_core.LazyPeers);
        _effects.Clear();
        Timer(new GossipTimer.Dispatch());
        Expect();
    }

    [Fact]
    public void Announcements_of_nonexistent_payloads_stay_bounded()
    {
        Neighbors("BCDEFGHIJKL");
        for (var i = 0; i < 6000; i++)
            Receive('B', new IHaveMessage([new AdvertisedPayload(MessageId.FromContent(BitConverter.GetBytes(i)), 0)]));
        Assert.Equal(PlumTreeCore.MaxMissingPayloads, _core.MissingPayloadCount);
        Assert.Equal(PlumTreeCore.MaxMissingPayloads, _effects.Count(static e => e is GossipEffect.Schedule { Timer: GossipTimer.SendGraft }));
        var id = MessageId.FromContent(BitConverter.GetBytes(5999));
        foreach (var peer in "CDEFGHIJKL")
            Receive(peer, new IHaveMessage([new AdvertisedPayload(id, 0)]));
        var asked = 0;
        for (; asked < 20; asked++)
        {
            _effects.Clear();
            Timer(new GossipTimer.SendGraft(id));
            if (_effects.Count == 0)
                break;
        }

        Assert.Equal(PlumTreeCore.MaxSourcesPerPayload, asked);
        SweepAt(91);
        Assert.Equal(0, _core.MissingPayloadCount);
    }

    [Fact]
    public void Cached_ids_and_payloads_stay_bounded()
    {
        Neighbors("B");
        var content = new byte[4000];
        for (var i = 0; i < PlumTreeCore.MaxRecentIds + 100; i++)
        {
            BitConverter.TryWriteBytes(content, i);
            var bytes = i < 5000 ? content.ToArray() : content[..4];
            Receive('B', new BroadcastMessage(MessageId.FromContent(bytes), bytes, GossipScope.Swarm));
            _effects.Clear();
            if (i == 4999)
                Assert.Equal(PlumTreeCore.MaxCachedBytes / content.Length, _core.CachedPayloadCount);
        }

        Assert.Equal(PlumTreeCore.MaxRecentIds, _core.RecentIdCount);
    }

    private static IHaveMessage IHave(BroadcastMessage payload, ushort round) => new([new AdvertisedPayload(payload.Id, round)]);

    private BroadcastMessage Payload(ushort round)
    {
        var content = BitConverter.GetBytes(++_payloads);
        return new BroadcastMessage(MessageId.FromContent(content), content, GossipScope.FromSwarmRound(round));
    }

    private void Neighbors(string peers)
    {
        foreach (var peer in peers)
        {
            _neighbors.Add(Peers.Of(peer));
            _core.OnNeighborUp(Peers.Of(peer));
        }

        _effects.Clear();
    }

    private void MakeLazy(char peer) => Receive(peer, PruneMessage.Instance);

    private void Receive(char from, GossipMessage message) => _core.Receive(Peers.Of(from), message, _now);

    private void Timer(GossipTimer timer) => _core.OnTimer(timer, _now);

    private void SweepAt(int seconds)
    {
        _now = TimeSpan.FromSeconds(1 + seconds);
        Timer(new GossipTimer.Sweep());
        _effects.Clear();
    }

    private void Expect(params string[] effects) => Assert.Equal(effects, Peers.Text(_effects));
}
