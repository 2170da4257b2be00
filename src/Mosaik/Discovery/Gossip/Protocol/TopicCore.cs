using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>Combines the membership and broadcast layers of one topic.</summary>
/// <remarks>
/// After each call to the membership layer (HyParView), the resulting neighbor changes are passed to the broadcast layer (PlumTree) in
/// order. A disconnected peer is reported to the broadcast layer even if it was not a neighbor. The broadcast layer can also ask the
/// membership layer whether a peer is a neighbor.
/// </remarks>
internal sealed class TopicCore
{
    private readonly List<GossipEffect> _effects;
    private readonly bool _emulatesIrohGossip;

    public TopicCore(
        TopicId id,
        PeerId me,
        PeerData? myData,
        GossipOptions options,
        RandomSource random,
        bool emulatesIrohGossip,
        RoundTrips roundTrips,
        List<GossipEffect> effects)
    {
        _effects = effects;
        _emulatesIrohGossip = emulatesIrohGossip;
        var topicEffects = new TopicEffects(id, effects);
        Membership = new HyParViewCore(me, myData, options, random, emulatesIrohGossip, topicEffects) { RoundTrips = roundTrips };
        Broadcasts = new PlumTreeCore(options, Membership.IsActive, emulatesIrohGossip, topicEffects) { RoundTrips = roundTrips };
    }

    public HyParViewCore Membership { get; }

    public PlumTreeCore Broadcasts { get; }

    public void Join(IEnumerable<PeerId> peers) => Run(m => m.Join(peers));

    public void Broadcast(ReadOnlyMemory<byte> content, GossipScope scope, TimeSpan now) =>
        Broadcasts.Broadcast(content, scope, now);

    public void Receive(PeerId from, GossipMessage message, TimeSpan now)
    {
        if (message.IsBroadcastLayer)
        {
            Broadcasts.Receive(from, message, now);
            Membership.OnBroadcastFrom(from);
        }
        else
        {
            ReceiveMembership(from, message);
        }
    }

    public void OnTimer(GossipTimer timer, TimeSpan now)
    {
        if (timer is GossipTimer.DoShuffle or GossipTimer.PendingNeighbor)
            Run(m => m.OnTimer(timer));
        else
            Broadcasts.OnTimer(timer, now);
    }

    public void OnPeerDisconnected(PeerId peer)
    {
        Run(m => m.OnPeerDisconnected(peer));
        Broadcasts.OnNeighborDown(peer);
    }

    public void OnConnectionsEnded(PeerId peer) => Run(m => m.OnConnectionsEnded(peer));

    public void UpdateMyData(PeerData data) => Membership.UpdateMyData(data);

    public void Quit() => Membership.Quit();

    // A separate method, so that Receive does not allocate the closure for every payload.
    private void ReceiveMembership(PeerId from, GossipMessage message) => Run(m => m.Receive(from, message));

    private void Run(Action<HyParViewCore> step)
    {
        var start = _effects.Count;
        step(Membership);
        var end = _effects.Count;
        for (var i = start; i < end; i++)
        {
            if (_effects[i] is GossipEffect.Emit { Event: GossipEvent.NeighborUp up })
                Broadcasts.OnNeighborUp(up.Peer);
            else if (_effects[i] is GossipEffect.Emit { Event: GossipEvent.NeighborDown down })
                Broadcasts.OnNeighborDown(down.Peer);
        }

        Invariant.Holds(
            _emulatesIrohGossip || Broadcasts.Eager.Count + Broadcasts.Lazy.Count == Membership.Active.Count, "every neighbor is eager or lazy");
    }
}
