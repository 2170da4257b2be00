using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Protocol;

// Handles the Neighbor and Disconnect messages. A Neighbor message serves both as a request to become neighbors and as the reply that
// accepts.
internal sealed partial class HyParViewCore
{
    private void OnNeighbor(PeerId from, NeighborMessage message)
    {
        MarkForCleanup(from);
        var isReply = _pending.Remove(from) && !TryAcceptRepeatedRequest(from);
        _repliedTo.Remove(from);
        // A reply is late if this node sent Disconnect while the reply was in flight. The peer will drop this node when the Disconnect
        // arrives, so do not add the peer as a neighbor.
        var isLate = _lateReplyExpected.Remove(from) && !isReply && !_active.Contains(from);
        var data = LimitPeerData(from, message.Data);
        if (isLate || !AddActive(from, data, message.Priority, isReply ? Reply.None : Reply.ToRequest))
            SendDisconnect(from, isAlive: true);
    }

    private void OnDisconnect(PeerId from, DisconnectMessage message)
    {
        MarkForCleanup(from);
        var isRefusal = _pending.Remove(from);
        _repliedTo.Remove(from);
        _lateReplyExpected.Remove(from);
        if (_active.Contains(from))
        {
            RemoveActive(from, message.IsAlive ? RemovalReason.Disconnected : RemovalReason.LeftTopic);
        }
        else if (message.IsAlive && _passive.Contains(from))
        {
            _knownAlive.Add(from);
            if (isRefusal)
                _refused.Add(from);
        }
    }

    /// <summary>
    /// Sends Disconnect to a peer that wrongly treats this node as a neighbor, at most once per shuffle interval. Such a peer has either
    /// missed an earlier Disconnect or mistaken a late reply for an acceptance.
    /// </summary>
    private void DisconnectIfNotNeighbor(PeerId peer)
    {
        if (_emulatesIrohGossip || _active.Contains(peer) || _pending.Contains(peer) || _disconnectSent.Contains(peer))
            return;
        AddBounded(_disconnectSent, peer);
        _effects.Send(peer, new DisconnectMessage(true));
        _effects.DisconnectPeer(peer);
    }

    /// <summary>
    /// Decides whether to treat a Neighbor message as a new request, although this node has already replied to the sender. The sender may
    /// have dropped this node without notice, and then needs another reply. Each peer gets at most one such reply per shuffle interval.
    /// Otherwise two nodes that mistake replies for requests would reply to each other indefinitely.
    /// </summary>
    private bool TryAcceptRepeatedRequest(PeerId peer) =>
        !_emulatesIrohGossip && _repliedTo.Contains(peer) && _repeatedRequests.Count < MaxRemembered && _repeatedRequests.Add(peer);

    private static void AddBounded(HashSet<PeerId> peers, PeerId peer)
    {
        if (peers.Count < MaxRemembered)
            peers.Add(peer);
    }
}
