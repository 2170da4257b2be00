using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Protocol;

// Updates the active view (the connected neighbors) and the passive view (the standby peers).
internal sealed partial class HyParViewCore
{
    /// <summary>The number of peers that are suggested to a dropped neighbor, so that it can find a replacement.</summary>
    private const int ReplacementPeerCount = 7;

    /// <summary>The reply to send to a new neighbor.</summary>
    private enum Reply
    {
        /// <summary>No reply, because the peer's message was itself a reply.</summary>
        None,

        /// <summary>A reply to a Join message. The peer confirms it with its own Neighbor message.</summary>
        ToJoin,

        /// <summary>A reply to a neighbor request. The peer sends nothing further, unless its request is no longer pending.</summary>
        ToRequest,
    }

    private bool AddActive(PeerId peer, PeerData? data, NeighborPriority priority, Reply reply)
    {
        if (peer == _me)
            return false;
        StoreData(peer, data);
        if (!_active.Contains(peer))
        {
            if (_active.Count >= _options.ActiveViewCapacity)
            {
                if (priority == NeighborPriority.Low || _active.Pick(_random) is not { } victim)
                    return false;
                RemoveCore(victim, RemovalReason.Evicted);
            }

            MarkForCleanup(peer);
            _passive.Remove(peer);
            _knownAlive.Remove(peer);
            _lateReplyExpected.Remove(peer);
            _disconnectSent.Remove(peer);
            _active.Add(peer);
            _effects.Emit(new GossipEvent.NeighborUp(peer));
        }

        if (reply == Reply.None)
            return true;
        SendNeighbor(peer, priority);
        if (reply == Reply.ToRequest)
            _repliedTo.Add(peer);
        return true;
    }

    private void SendNeighbor(PeerId peer, NeighborPriority priority)
    {
        if (peer == _me && !_emulatesIrohGossip)
            return;
        MarkForCleanup(peer);
        if (_pending.Add(peer))
            _effects.Send(peer, new NeighborMessage(priority, _myData));
    }

    private void AddPassive(PeerId peer, PeerData? data)
    {
        if (peer == _me)
            return;
        StoreData(peer, data);
        if (_active.Contains(peer) || _passive.Contains(peer))
            return;
        if (_passive.Count >= _options.PassiveViewCapacity && _passive.Pick(_random) is { } evicted)
        {
            _passive.Remove(evicted);
            MarkForCleanup(evicted);
        }

        _passive.Add(peer);
    }

    private void StoreData(PeerId peer, PeerData? data)
    {
        if (peer == _me)
            return; // ignore data about this node
        MarkForCleanup(peer);
        if (data is null)
            return;
        var isSame = _peerData.TryGetValue(peer, out var known) && known.Equals(data);
        if (!isSame && data.Length > 0)
            _effects.PeerDataSeen(peer, data);
        _peerData[peer] = data;
    }

    private void RemoveActive(PeerId peer, RemovalReason reason)
    {
        RemoveCore(peer, reason);
        Refill(peer);
    }

    private void RemoveCore(PeerId peer, RemovalReason reason)
    {
        MarkForCleanup(peer);
        _active.Remove(peer);
        _effects.Emit(new GossipEvent.NeighborDown(peer));
        if (!_emulatesIrohGossip)
            CloseExchange(peer, reason);
        if (reason == RemovalReason.Evicted)
            SendDisconnect(peer, isAlive: true);
        else
            _effects.DisconnectPeer(peer);
        var isKept = reason is RemovalReason.Evicted or RemovalReason.Disconnected
            || (reason == RemovalReason.ConnectionClosed && _knownAlive.Remove(peer));
        if (!isKept)
            return;
        AddPassive(peer, _peerData.GetValueOrDefault(peer));
        if (reason != RemovalReason.ConnectionClosed)
            _knownAlive.Add(peer); // keep the peer in the passive view when its connection closes
    }

    /// <summary>
    /// Clears the handshake state of a removed neighbor, so that the peer's next Neighbor message is treated as a new request. If the peer
    /// was evicted while its reply was outstanding, records that the next message is a late reply instead.
    /// </summary>
    private void CloseExchange(PeerId peer, RemovalReason reason)
    {
        var owesAnswer = _pending.Remove(peer) && !_repliedTo.Contains(peer);
        _repliedTo.Remove(peer);
        if (owesAnswer && reason == RemovalReason.Evicted)
            AddBounded(_lateReplyExpected, peer);
    }

    private void SendDisconnect(PeerId peer, bool isAlive)
    {
        AddBounded(_disconnectSent, peer);
        SendShuffleReply(peer, ReplacementPeerCount);
        _effects.Send(peer, new DisconnectMessage(isAlive));
        _effects.DisconnectPeer(peer);
    }

    /// <summary>Sends a neighbor request to one passive peer if the active view has a free slot.</summary>
    private void Refill(PeerId? skip)
    {
        var load = _active.Count + (_emulatesIrohGossip ? _pending.Count : _pending.Count(p => !_active.Contains(p)));
        if (load >= _options.ActiveViewCapacity)
            return;
        if (_passive.Pick(_random, p => p != skip && !_pending.Contains(p) && !HasRefused(p)) is not { } candidate)
            return;
        SendNeighbor(candidate, _active.Count == 0 ? NeighborPriority.High : NeighborPriority.Low);

        // Allow three round trips: handshake, reply and margin. The candidate's RTT is assumed to be similar to the neighbors'.
        _effects.Schedule(_options.NeighborRequestTimeout + (3 * RoundTrips.Largest(_active.Items)), new GossipTimer.PendingNeighbor(candidate));
    }

    /// <summary>
    /// Whether the peer has refused a neighbor request since the last shuffle, and should not be asked again. Each refusal comes with a
    /// ShuffleReply, which triggers another request, so asking the same peers again would cause a message loop. Always false if this node
    /// has no neighbors, because its requests then have high priority and cannot be refused.
    /// </summary>
    private bool HasRefused(PeerId peer) => !_emulatesIrohGossip && _active.Count > 0 && _refused.Contains(peer);
}
