using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Protocol;

// Handles Neighbor and Disconnect.
internal sealed partial class HyParViewCore
{
    private void OnNeighbor(PeerId from, NeighborMessage message)
    {
        Touch(from);
        var isReply = _pending.Remove(from) && !TryAcceptRepeatedRequest(from);
        _answered.Remove(from);
        // A late reply crossed our Disconnect. The peer will process that next and drop us, so it must not become a neighbor.
        var isLate = _lateReplyExpected.Remove(from) && !isReply && !_active.Contains(from);
        var data = LimitPeerData(from, message.Data);
        if (isLate || !AddActive(from, data, message.Priority, isReply ? Reply.None : Reply.ToRequest))
            SendDisconnect(from, isAlive: true);
    }

    private void OnDisconnect(PeerId from, DisconnectMessage message)
    {
        Touch(from);
        var isRefusal = _pending.Remove(from);
        _answered.Remove(from);
        _lateReplyExpected.Remove(from);
        if (_active.Contains(from))
        {
            RemoveActive(from, message.IsAlive ? RemovalReason.Disconnected : RemovalReason.LeftTopic);
        }
        else if (message.IsAlive && _passive.Contains(from))
        {
            _aliveMarks.Add(from);
            if (isRefusal)
                _refused.Add(from);
        }
    }

    /// <summary>
    /// Sends Disconnect, once per shuffle interval, to a peer that wrongly treats us as a neighbor. It has either missed our Disconnect or
    /// mistaken a late reply for acceptance.
    /// </summary>
    private void DisconnectIfNotNeighbor(PeerId peer)
    {
        if (_upstreamExact || _active.Contains(peer) || _pending.Contains(peer) || _disconnectSent.Contains(peer))
            return;
        AddBounded(_disconnectSent, peer);
        _effects.Send(peer, new DisconnectMessage(true));
        _effects.DisconnectPeer(peer);
    }

    /// <summary>
    /// Decides whether a second Neighbor from a peer that we have answered is a new request. The peer may have dropped us unnoticed, and
    /// then needs a reply. Only one repeat per shuffle interval is answered, because two nodes that mistake replies for requests would
    /// loop.
    /// </summary>
    private bool TryAcceptRepeatedRequest(PeerId peer) =>
        !_upstreamExact && _answered.Contains(peer) && _repeatedRequests.Count < MaxRemembered && _repeatedRequests.Add(peer);

    private static void AddBounded(HashSet<PeerId> peers, PeerId peer)
    {
        if (peers.Count < MaxRemembered)
            peers.Add(peer);
    }
}
