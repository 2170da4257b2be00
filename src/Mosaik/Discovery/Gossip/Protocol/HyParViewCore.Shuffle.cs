using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Protocol;

// Handles HyParView shuffles, which refresh the passive view (the known peers that can replace a neighbor in the active view). A node
// periodically sends a sample of its peers on a random walk. The last node of the walk stores the sample and replies with its own sample.
internal sealed partial class HyParViewCore
{
    private const int MessageTagBytes = 2, MaxTtlBytes = 3, ListCountBytes = 1;

    private void StartShuffle()
    {
        // The shuffle timer also expires these records of recent Neighbor and Disconnect exchanges.
        _refusingPeers.Clear(); // peers that refused a neighbor request may have capacity by now
        _repliedTwiceTo.Clear(); // a peer that repeats its neighbor request gets one extra reply per interval
        _lateReplyExpected.Clear(); // stop expecting replies from peers that were evicted before they replied
        _disconnectSentTo.Clear(); // a peer may be told again that it is not a neighbor
        if (_activeView.PickRandom(random) is { } target)
        {
            List<GossipPeerInfo> nodes =
            [
                .. _activeView.Sample(random, options.ShuffleActiveCount, except: target).Select(GetPeerInfo),
                .. _passiveView.Sample(random, options.ShufflePassiveCount, except: target).Select(GetPeerInfo),
                new GossipPeerInfo(localId, _localPeerData),
            ];
            SendShuffle(target, localId, nodes, options.ShuffleRandomWalkLength);
        }

        effects.Schedule(options.ShuffleInterval, new GossipTimer.DoShuffle());
    }

    private void OnShuffle(PeerId sender, ShuffleMessage message)
    {
        if (message.Origin == localId && !emulatesIrohGossip)
            return; // correct peers never forward a shuffle to its origin (simulations of the Rust library skip this check)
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
        RefillActiveView(excludedPeer: null);
    }

    private void SendShuffle(PeerId recipient, PeerId origin, List<GossipPeerInfo> nodes, int ttl) =>
        effects.Send(recipient, new ShuffleMessage(origin, TrimToFrame(nodes, MessageTagBytes + PeerId.Length + MaxTtlBytes), (ushort)ttl));

    private void SendShuffleReply(PeerId recipient, int count)
    {
        List<PeerId> peers = [.. _passiveView.Sample(random, count)];
        if (peers.Count < count)
            peers.AddRange(_activeView.Sample(random, count - peers.Count));
        effects.Send(recipient, new ShuffleReplyMessage(TrimToFrame([.. peers.Select(GetPeerInfo)], MessageTagBytes)));
    }

    /// <summary>
    /// Trims a peer list to fit in one frame. Peer data (addresses) is dropped before whole peers are. Trimming starts at the front of the
    /// list, because the last item of a shuffle describes its originator.
    /// </summary>
    private List<GossipPeerInfo> TrimToFrame(List<GossipPeerInfo> nodes, int otherFieldBytes)
    {
        var availableBytes = options.MaxMessageSize - 1 - otherFieldBytes - ListCountBytes; // a message must be smaller than the limit
        var nodeCount = Math.Min(nodes.Count, availableBytes / GossipPeerInfo.MinimumSize);
        if (nodeCount < nodes.Count)
            nodes.RemoveRange(0, nodes.Count - nodeCount);
        availableBytes -= nodeCount * GossipPeerInfo.MinimumSize;
        for (var i = nodeCount - 1; i >= 0; i--)
        {
            if (nodes[i].Data is not { } data)
                continue;
            var dataBytes = data.Length + 2; // the length prefix needs at most two bytes, because peer data is limited to 1024 bytes
            if (dataBytes <= availableBytes)
                availableBytes -= dataBytes;
            else
                nodes[i] = nodes[i] with { Data = null };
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
