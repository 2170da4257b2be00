using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Protocol;

// Handles Join and ForwardJoin.
internal sealed partial class HyParViewCore
{
    private void OnJoin(PeerId joiner, JoinMessage message)
    {
        if (joiner == _me && !_emulatesIrohGossip)
            return;
        // A Join from an existing neighbor means that the neighbor has restarted. Clear any request that is still pending from before the
        // restart, because a pending request would suppress the reply.
        if (_active.Contains(joiner) && !_emulatesIrohGossip)
        {
            _pending.Remove(joiner);
            _repliedTo.Remove(joiner);
        }

        var data = LimitPeerData(joiner, message.Data);
        AddActive(joiner, data, NeighborPriority.High, Reply.ToJoin);
        var forwardJoin = new ForwardJoinMessage(new GossipPeerInfo(joiner, data), (ushort)_options.ActiveRandomWalkLength);
        foreach (var peer in _active.Items)
        {
            if (peer != joiner)
                _effects.Send(peer, forwardJoin);
        }
    }

    private void OnForwardJoin(PeerId from, ForwardJoinMessage message)
    {
        var joiner = message.Peer.Id;
        if (joiner == _me && !_emulatesIrohGossip)
            return;
        var data = LimitPeerData(from, message.Peer.Data);
        var ttl = Math.Min(message.Ttl, _options.ActiveRandomWalkLength);
        if (_active.Contains(joiner) || ttl == 0 || _active.Count <= 1)
        {
            // The peer becomes a neighbor only when it replies, which proves that it is reachable.
            StoreData(joiner, data);
            SendNeighbor(joiner, NeighborPriority.High);
            return;
        }

        if (ttl == _options.PassiveRandomWalkLength)
            AddPassive(joiner, data);
        if (_pending.Contains(joiner))
            return;
        if (_active.Pick(_random, peer => peer != from) is { } next)
            _effects.Send(next, new ForwardJoinMessage(new GossipPeerInfo(joiner, data), (ushort)(ttl - 1)));
    }
}
