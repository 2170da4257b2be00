using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Protocol;

// Handles Join, which adds the sender to the active view (the neighbors), and ForwardJoin, which introduces a joining node to other nodes
// along a random walk.
// A Neighbor message asks a peer to become a neighbor, and also serves as the reply. _pendingPeers holds the peers that were sent this
// message, and _repliedTo holds those that were sent it as a reply.
// Only the simulator sets emulatesIrohGossip, to behave exactly like the Rust implementation.
internal sealed partial class HyParViewCore
{
    private void OnJoin(PeerId joiningPeer, JoinMessage message)
    {
        if (joiningPeer == localId && !emulatesIrohGossip)
            return;
        // A Join from an existing neighbor means that the neighbor has restarted. Clear any request that is still pending from before the
        // restart, because a pending request would suppress the reply.
        if (_activeView.Contains(joiningPeer) && !emulatesIrohGossip)
        {
            _pendingPeers.Remove(joiningPeer);
            _repliedTo.Remove(joiningPeer);
        }

        var data = DropOversizedPeerData(joiningPeer, message.Data);
        TryAddActive(joiningPeer, data, NeighborPriority.High, ReplyKind.ToJoin);
        var forwardJoin = new ForwardJoinMessage(new GossipPeerInfo(joiningPeer, data), (ushort)options.ActiveRandomWalkLength);
        foreach (var peer in _activeView)
        {
            if (peer != joiningPeer)
                effects.Send(peer, forwardJoin);
        }
    }

    private void OnForwardJoin(PeerId sender, ForwardJoinMessage message)
    {
        var joiningPeer = message.Peer.Id;
        if (joiningPeer == localId && !emulatesIrohGossip)
            return;
        var data = DropOversizedPeerData(sender, message.Peer.Data);
        var ttl = Math.Min(message.Ttl, options.ActiveRandomWalkLength);
        if (_activeView.Contains(joiningPeer) || ttl == 0 || _activeView.Count <= 1)
        {
            // The peer becomes a neighbor only when it replies, which proves that it is reachable.
            StorePeerData(joiningPeer, data);
            SendNeighbor(joiningPeer, NeighborPriority.High);
            return;
        }

        if (ttl == options.PassiveRandomWalkLength)
            AddPassive(joiningPeer, data);
        if (_pendingPeers.Contains(joiningPeer))
            return;
        if (_activeView.PickRandom(random, peer => peer != sender) is { } nextHop)
            effects.Send(nextHop, new ForwardJoinMessage(new GossipPeerInfo(joiningPeer, data), (ushort)(ttl - 1)));
    }
}
