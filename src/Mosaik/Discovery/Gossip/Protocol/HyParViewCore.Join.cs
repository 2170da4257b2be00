using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Protocol;

// Handles Join and ForwardJoin.
internal sealed partial class HyParViewCore
{
    private void OnJoin(PeerId newcomer, JoinMessage message)
    {
        if (newcomer == _me && !_upstreamExact)
            return;
        // A neighbor that joins again has restarted and expects a reply, even if a request to its previous run is still pending.
        if (_active.Contains(newcomer) && !_upstreamExact)
        {
            _pending.Remove(newcomer);
            _answered.Remove(newcomer);
        }

        var data = Accept(newcomer, message.Data);
        AddActive(newcomer, data, NeighborPriority.High, Reply.ToJoin);
        var news = new ForwardJoinMessage(new GossipPeerInfo(newcomer, data), (ushort)_options.ActiveRandomWalkLength);
        foreach (var peer in _active.Items)
        {
            if (peer != newcomer)
                _effects.Send(peer, news);
        }
    }

    private void OnForwardJoin(PeerId from, ForwardJoinMessage message)
    {
        var newcomer = message.Peer.Id;
        if (newcomer == _me && !_upstreamExact)
            return;
        var data = Accept(from, message.Peer.Data);
        var ttl = Math.Min(message.Ttl, _options.ActiveRandomWalkLength);
        if (_active.Contains(newcomer) || ttl == 0 || _active.Count <= 1)
        {
            // The peer becomes a neighbor only when it replies, which proves that it is reachable.
            StoreData(newcomer, data);
            SendNeighbor(newcomer, NeighborPriority.High);
            return;
        }

        if (ttl == _options.PassiveRandomWalkLength)
            AddPassive(newcomer, data);
        if (_pending.Contains(newcomer))
            return;
        if (_active.Pick(_random, peer => peer != from) is { } next)
            _effects.Send(next, new ForwardJoinMessage(new GossipPeerInfo(newcomer, data), (ushort)(ttl - 1)));
    }
}
