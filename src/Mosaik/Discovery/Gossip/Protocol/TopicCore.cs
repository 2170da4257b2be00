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
    private readonly bool _emulatesIrohGossip; // set only by the simulator, to behave exactly like the Rust library iroh-gossip

    public TopicCore(
        TopicId id,
        PeerId localId,
        PeerData? localPeerData,
        GossipOptions options,
        RandomSource random,
        bool emulatesIrohGossip,
        RttProvider rttProvider,
        List<GossipEffect> effects)
    {
        _effects = effects;
        _emulatesIrohGossip = emulatesIrohGossip;
        var topicEffects = new TopicEffects(id, effects);
        Membership = new HyParViewCore(localId, localPeerData, options, random, emulatesIrohGossip, topicEffects) { RttProvider = rttProvider };
        Broadcasts = new PlumTreeCore(options, Membership.IsNeighbor, emulatesIrohGossip, topicEffects) { RttProvider = rttProvider };
    }

    public HyParViewCore Membership { get; }

    public PlumTreeCore Broadcasts { get; }

    public void Join(IEnumerable<PeerId> peers) => RunMembershipStep(m => m.Join(peers));

    public void Receive(PeerId sender, GossipMessage message, TimeSpan now)
    {
        if (message.IsBroadcastLayer)
        {
            Broadcasts.Receive(sender, message, now);
            Membership.OnBroadcastFrom(sender);
        }
        else
        {
            ReceiveMembership(sender, message);
        }
    }

    public void OnTimer(GossipTimer timer, TimeSpan now)
    {
        if (timer is GossipTimer.DoShuffle or GossipTimer.NeighborRequestTimeout)
            RunMembershipStep(m => m.OnTimer(timer));
        else
            Broadcasts.OnTimer(timer, now);
    }

    public void OnPeerDisconnected(PeerId peer)
    {
        RunMembershipStep(m => m.OnPeerDisconnected(peer));
        Broadcasts.OnNeighborDown(peer);
    }

    public void OnLastConnectionClosed(PeerId peer) => RunMembershipStep(m => m.OnLastConnectionClosed(peer));

    // A separate method, so that Receive does not allocate the closure for every payload.
    private void ReceiveMembership(PeerId sender, GossipMessage message) => RunMembershipStep(m => m.Receive(sender, message));

    private void RunMembershipStep(Action<HyParViewCore> step)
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
            _emulatesIrohGossip || Broadcasts.EagerPeers.Count + Broadcasts.LazyPeers.Count == Membership.ActiveView.Count, "every neighbor is eager or lazy");
    }
}
