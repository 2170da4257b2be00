using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Protocol;

// Handles the Neighbor and Disconnect messages. A Neighbor message serves both as a request to become neighbors and as the reply that
// accepts. The two look the same, so the meaning is inferred. When this node sends a Neighbor message, it adds the peer to _pendingPeers,
// and treats that peer's next Neighbor message as a reply. If this node's message was itself a reply, the peer is also in _repliedTo.
// emulatesIrohGossip disables the corrections that the Rust library iroh-gossip lacks.
internal sealed partial class HyParViewCore
{
    private void OnNeighbor(PeerId sender, NeighborMessage message)
    {
        MarkForCleanup(sender); // its stored state may no longer be needed after this message
        var wasPending = _pendingPeers.Remove(sender);
        var isReply = wasPending && !TryAcceptRepeatedRequest(sender);
        _repliedTo.Remove(sender);
        // A reply is late if this node sent Disconnect while the reply was in flight. The peer will drop this node when the Disconnect
        // arrives, so do not add the peer as a neighbor.
        var isLate = _lateReplyExpected.Remove(sender) && !isReply && !_activeView.Contains(sender);
        var data = DropOversizedPeerData(sender, message.Data);
        if (isLate || !TryAddActive(sender, data, message.Priority, isReply ? ReplyKind.None : ReplyKind.ToRequest))
            SendDisconnect(sender, isAlive: true);
    }

    private void OnDisconnect(PeerId sender, DisconnectMessage message)
    {
        MarkForCleanup(sender);
        var isRefusal = _pendingPeers.Remove(sender);
        _repliedTo.Remove(sender);
        _lateReplyExpected.Remove(sender);
        if (_activeView.Contains(sender))
        {
            RemoveActiveAndRefill(sender, message.IsAlive ? RemovalReason.Disconnected : RemovalReason.LeftTopic);
        }
        else if (message.IsAlive && _passiveView.Contains(sender))
        {
            _livePassivePeers.Add(sender); // keeps the peer in the passive view when its connection closes
            if (isRefusal)
                _refusingPeers.Add(sender);
        }
    }

    /// <summary>
    /// Sends Disconnect to a peer that wrongly treats this node as a neighbor, at most once per shuffle interval. Such a peer has either
    /// missed an earlier Disconnect or mistaken a late reply for an acceptance.
    /// </summary>
    private void DisconnectIfNotNeighbor(PeerId peer)
    {
        if (emulatesIrohGossip || _activeView.Contains(peer) || _pendingPeers.Contains(peer) || _disconnectSentTo.Contains(peer))
            return;
        AddBounded(_disconnectSentTo, peer);
        effects.Send(peer, new DisconnectMessage(IsAlive: true));
        effects.DisconnectPeer(peer);
    }

    /// <summary>
    /// Decides whether to treat a Neighbor message as a new request, although this node has already replied to the sender. The sender may
    /// have dropped this node without notice, and then needs a second reply. <c>_repliedTwiceTo</c> limits each peer to one second reply
    /// per shuffle interval. Otherwise two nodes that mistake replies for requests would reply to each other indefinitely.
    /// </summary>
    private bool TryAcceptRepeatedRequest(PeerId peer) =>
        !emulatesIrohGossip && _repliedTo.Contains(peer) && _repliedTwiceTo.Count < MaxTrackedPeers && _repliedTwiceTo.Add(peer);

    private static void AddBounded(HashSet<PeerId> peers, PeerId peer)
    {
        if (peers.Count < MaxTrackedPeers)
            peers.Add(peer);
    }
}
