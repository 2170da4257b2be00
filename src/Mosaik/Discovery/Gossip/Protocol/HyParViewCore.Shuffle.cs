using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Protocol;

// Handles shuffles, in which two nodes exchange samples of known peers to refresh their passive views (their standby peers).
internal sealed partial class HyParViewCore
{
    private void StartShuffle()
    {
        // The shuffle timer also expires these records of recent Neighbor and Disconnect exchanges.
        _refusingPeers.Clear(); // peers that refused a neighbor request may have capacity by now
        _repliedTwiceTo.Clear();
        _lateReplyExpected.Clear();
        _disconnectSentTo.Clear();
        if (_activeView.PickRandom(random) is { } target)
        {
            List<GossipPeerInfo> nodes =
            [
                .. _activeView.Sample(random, options.ShuffleActiveCount, target).Select(GetPeerInfo),
                .. _passiveView.Sample(random, options.ShufflePassiveCount, target).Select(GetPeerInfo),
                new GossipPeerInfo(localId, _localPeerData),
            ];
            SendShuffle(target, localId, nodes, options.ShuffleRandomWalkLength);
        }

        effects.Schedule(options.ShuffleInterval, new GossipTimer.DoShuffle());
    }

    private void OnShuffle(PeerId sender, ShuffleMessage message)
    {
        if (message.Origin == localId && !emulatesIrohGossip)
            return; // correct peers never forward a shuffle to its origin; only the simulator emulates Rust's iroh-gossip
        var nodes = DropOversizedPeerData(sender, message.Nodes);
        var ttl = Math.Min(message.Ttl, options.ShuffleRandomWalkLength);
        if (ttl == 0 || _activeView.Count <= 1)
        {
            foreach (var node in nodes)
                AddPassive(node.Id, node.Data);
            SendShuffleReply(message.Origin, nodes.Count);
        }
        else if (_activeView.PickRandom(random, peer => peer != sender && peer != message.Origin) is { } nextHop)
        {
            SendShuffle(nextHop, message.Origin, nodes, ttl - 1);
        }
    }

    private void OnShuffleReply(PeerId sender, ShuffleReplyMessage message)
    {
        foreach (var node in DropOversizedPeerData(sender, message.Nodes))
            AddPassive(node.Id, node.Data);
        RefillActiveView(null);
    }

    private void SendShuffle(PeerId recipient, PeerId origin, List<GossipPeerInfo> nodes, int ttl) =>
        effects.Send(recipient, new ShuffleMessage(origin, TrimToFrame(nodes, fixedSize: 2 + PeerId.Length + 3), (ushort)ttl));

    private void SendShuffleReply(PeerId recipient, int count)
    {
        List<PeerId> peers = [.. _passiveView.Sample(random, count)];
        if (peers.Count < count)
            peers.AddRange(_activeView.Sample(random, count - peers.Count));
        effects.Send(recipient, new ShuffleReplyMessage(TrimToFrame([.. peers.Select(GetPeerInfo)], fixedSize: 2)));
    }

    /// <summary>
    /// Trims a peer list to fit in one frame. Peer data (addresses) is dropped before whole peers are. Trimming starts at the front of the
    /// list, because the last item of a shuffle describes its originator. <paramref name="fixedSize"/> is the size of the other fields: two
    /// tag bytes and, in a Shuffle, the origin's id and up to three bytes of TTL.
    /// </summary>
    private List<GossipPeerInfo> TrimToFrame(List<GossipPeerInfo> nodes, int fixedSize)
    {
        var availableBytes = options.MaxMessageSize - 1 - fixedSize - 1; // the last 1 is the list's one-byte count prefix
        var nodeCount = Math.Min(nodes.Count, availableBytes / GossipPeerInfo.MinimumSize);
        if (nodeCount < nodes.Count)
            nodes.RemoveRange(0, nodes.Count - nodeCount);
        availableBytes -= nodeCount * GossipPeerInfo.MinimumSize;
        for (var i = nodeCount - 1; i >= 0; i--)
        {
            if (nodes[i].Data is not { } data)
                continue;
            availableBytes -= data.Length + 2; // the length prefix needs at most two bytes, because peer data is limited to 1024 bytes
            if (availableBytes < 0)
            {
                availableBytes += data.Length + 2;
                nodes[i] = nodes[i] with { Data = null };
            }
        }

        return nodes;
    }

    private List<GossipPeerInfo> DropOversizedPeerData(PeerId sender, IReadOnlyList<GossipPeerInfo> nodes) =>
        [.. nodes.Take(GossipPeerInfo.MaxPerMessage).Select(n => n with { Data = DropOversizedPeerData(sender, n.Data) })];

    /// <summary>Returns the peer data, or null if it exceeds the size limit.</summary>
    private PeerData? DropOversizedPeerData(PeerId sender, PeerData? data)
    {
        if (data is null || data.Length <= _maxPeerDataLength)
            return data;
        effects.ReportRejection(sender, GossipFault.BadPeerData);
        return null;
    }

    private GossipPeerInfo GetPeerInfo(PeerId peer) => new(peer, _peerData.GetValueOrDefault(peer));
}
