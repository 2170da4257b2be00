using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Protocol;

// Handles Neighbor and Disconnect.
internal sealed partial class HyParViewCore
{
    private void OnNeighbor(PeerId from, NeighborMessage message)
    {
        Touch(from);
        var isReply = _pending.Remove(from) && !AsksAgain(from);
        _answered.Remove(from);
        // A late reply crossed our Disconnect. The peer will process that next and drop us, so it must not become a neighbor.
        var isLate = _late.Remove(from) && !isReply && !_active.Contains(from);
        var data = Accept(from, message.Data);
        if (isLate || !AddActive(from, data, message.Priority, isReply ? Reply.None : Reply.ToRequest))
            SendDisconnect(from, isAlive: true);
    }

    private void OnDisconnect(PeerId from, DisconnectMessage message)
    {
        Touch(from);
        var isRefusal = _pending.Remove(from);
        _answered.Remove(from);
        _late.Remove(from);
        if (_active.Contains(from))
        {
            RemoveActive(from, message.IsAlive ? Leaving.SaidAlive : Leaving.SaidGone);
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
    private void SetRight(PeerId peer)
    {
        if (_upstreamExact || _active.Contains(peer) || _pending.Contains(peer) || _parted.Contains(peer))
            return;
        Remember(_parted, peer);
        _effects.Send(peer, new DisconnectMessage(true));
        _effects.DisconnectPeer(peer);
    }

    /// <summary>
    /// Decides whether a second Neighbor from a peer that we have answered is a new request. The peer may have dropped us unnoticed, and
    /// then needs a reply. Only one repeat per shuffle interval is answered, because two nodes that mistake replies for requests would
    /// loop.
    /// </summary>
    private bool AsksAgain(PeerId peer) =>
        !_upstreamExact && _answered.Contains(peer) && _askedAgain.Count < MaxRemembered && _askedAgain.Add(peer);

    private static void Remember(HashSet<PeerId> peers, PeerId peer)
    {
        if (peers.Count < MaxRemembered)
            peers.Add(peer);
    }
}
