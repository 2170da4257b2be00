using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Protocol;

// Handles shuffles, in which two nodes exchange samples of known peers to refresh their passive views (their standby peers).
internal sealed partial class HyParViewCore
{
    private void DoShuffle()
    {
        _refused.Clear(); // peers that refused a neighbor request may have capacity by now
        _repeatedRequests.Clear();
        _lateReplyExpected.Clear();
        _disconnectSent.Clear();
        if (_active.Pick(_random) is { } target)
        {
            List<GossipPeerInfo> nodes =
            [
                .. _active.Sample(_random, _options.ShuffleActiveCount, target).Select(InfoOf),
                .. _passive.Sample(_random, _options.ShufflePassiveCount, target).Select(InfoOf),
                new GossipPeerInfo(_me, _myData),
            ];
            SendShuffle(target, _me, nodes, _options.ShuffleRandomWalkLength);
        }

        _effects.Schedule(_options.ShuffleInterval, new GossipTimer.DoShuffle());
    }

    private void OnShuffle(PeerId from, ShuffleMessage message)
    {
        if (message.Origin == _me && !_emulatesIrohGossip)
            return; // correct peers never forward a shuffle to its origin
        var nodes = LimitPeerData(from, message.Nodes);
        var ttl = Math.Min(message.Ttl, _options.ShuffleRandomWalkLength);
        if (ttl == 0 || _active.Count <= 1)
        {
            foreach (var node in nodes)
                AddPassive(node.Id, node.Data);
            SendShuffleReply(message.Origin, nodes.Count);
        }
        else if (_active.Pick(_random, peer => peer != from && peer != message.Origin) is { } next)
        {
            SendShuffle(next, message.Origin, nodes, ttl - 1);
        }
    }

    private void OnShuffleReply(PeerId from, ShuffleReplyMessage message)
    {
        foreach (var node in LimitPeerData(from, message.Nodes))
            AddPassive(node.Id, node.Data);
        Refill(null);
    }

    private void SendShuffle(PeerId to, PeerId origin, List<GossipPeerInfo> nodes, int ttl) =>
        _effects.Send(to, new ShuffleMessage(origin, TrimToFrame(nodes, fixedSize: 2 + PeerId.Length + 3), (ushort)ttl));

    private void SendShuffleReply(PeerId to, int count)
    {
        List<PeerId> peers = [.. _passive.Sample(_random, count)];
        if (peers.Count < count)
            peers.AddRange(_active.Sample(_random, count - peers.Count));
        _effects.Send(to, new ShuffleReplyMessage(TrimToFrame([.. peers.Select(InfoOf)], fixedSize: 2)));
    }

    /// <summary>
    /// Trims a peer list to fit in one frame. Peer data (addresses) is dropped before whole peers are. Trimming starts at the front of the
    /// list, because the last item of a shuffle describes its originator.
    /// </summary>
    private List<GossipPeerInfo> TrimToFrame(List<GossipPeerInfo> nodes, int fixedSize)
    {
        var available = _options.MaxMessageSize - 1 - fixedSize - 1; // the last 1 is the list's one-byte count prefix
        var fitting = Math.Min(nodes.Count, available / GossipPeerInfo.MinimumSize);
        if (fitting < nodes.Count)
            nodes.RemoveRange(0, nodes.Count - fitting);
        available -= fitting * GossipPeerInfo.MinimumSize;
        for (var i = fitting - 1; i >= 0; i--)
        {
            if (nodes[i].Data is not { } data)
                continue;
            available -= data.Length + 2; // the length prefix needs at most two bytes, because peer data is limited to 1024 bytes
            if (available < 0)
            {
                available += data.Length + 2;
                nodes[i] = nodes[i] with { Data = null };
            }
        }

        return nodes;
    }

    private List<GossipPeerInfo> LimitPeerData(PeerId from, IReadOnlyList<GossipPeerInfo> nodes) =>
        [.. nodes.Take(GossipPeerInfo.MaxPerMessage).Select(n => n with { Data = LimitPeerData(from, n.Data) })];

    /// <summary>Returns the peer data, or null if it exceeds the size limit.</summary>
    private PeerData? LimitPeerData(PeerId from, PeerData? data)
    {
        if (data is null || data.Length <= _maxPeerData)
            return data;
        _effects.Refuse(from, GossipFault.BadPeerData);
        return null;
    }

    private GossipPeerInfo InfoOf(PeerId peer) => new(peer, _peerData.GetValueOrDefault(peer));
}
