using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Protocol;

// Moves peers between HyParView's active view (the connected neighbors) and passive view (possible replacements).
//
// Two nodes become neighbors in a handshake, whose request and reply are both Neighbor messages. A peer is in _pendingPeers from when this
// node sends it a Neighbor message until the peer sends one back. If this node's message was a reply, the peer is also in _repliedTo.
//
// After each input, the core checks the peers passed to MarkForCleanup, and discards their state if it is no longer needed.
// Simulations set emulatesIrohGossip to behave exactly like the Rust library iroh-gossip.
internal sealed partial class HyParViewCore
{
    /// <summary>The number of peers that are suggested to a dropped neighbor, so that it can find a replacement.</summary>
    private const int ReplacementPeerCount = 7;

    /// <summary>The reply to send to a new neighbor.</summary>
    private enum ReplyKind
    {
        /// <summary>No reply, because the peer's message was itself a reply.</summary>
        None,

        /// <summary>A reply to a Join message. The peer confirms it with its own Neighbor message.</summary>
        ToJoin,

        /// <summary>A reply to a neighbor request, which normally completes the handshake.</summary>
        ToRequest,
    }

    private bool TryAddActive(PeerId peer, PeerData? data, NeighborPriority priority, ReplyKind reply)
    {
        if (peer == localId)
            return false;
        StorePeerData(peer, data);
        if (!_activeView.Contains(peer))
        {
            if (_activeView.Count >= options.ActiveViewCapacity)
            {
                if (priority == NeighborPriority.Low || _activeView.PickRandom(random) is not { } evictedPeer)
                    return false;
                RemoveActiveWithoutRefill(evictedPeer, RemovalReason.Evicted);
            }

            MarkForCleanup(peer);
            _passiveView.Remove(peer);
            _livePassivePeers.Remove(peer);
            _lateReplyExpected.Remove(peer);
            _disconnectSentTo.Remove(peer);
            _activeView.Add(peer);
            effects.Emit(new GossipEvent.NeighborUp(peer));
        }

        if (reply == ReplyKind.None)
            return true;
        SendNeighbor(peer, priority);
        if (reply == ReplyKind.ToRequest)
            _repliedTo.Add(peer);
        return true;
    }

    private void SendNeighbor(PeerId peer, NeighborPriority priority)
    {
        if (peer == localId && !emulatesIrohGossip)
            return;
        MarkForCleanup(peer);
        // A pending peer has already been sent a Neighbor message.
        if (_pendingPeers.Add(peer))
            effects.Send(peer, new NeighborMessage(priority, _localPeerData));
    }

    private void AddPassive(PeerId peer, PeerData? data)
    {
        if (peer == localId)
            return;
        StorePeerData(peer, data);
        if (_activeView.Contains(peer) || _passiveView.Contains(peer))
            return;
        if (_passiveView.Count >= options.PassiveViewCapacity && _passiveView.PickRandom(random) is { } evictedPeer)
        {
            _passiveView.Remove(evictedPeer);
            MarkForCleanup(evictedPeer);
        }

        _passiveView.Add(peer);
    }

    private void StorePeerData(PeerId peer, PeerData? data)
    {
        if (peer == localId)
            return; // ignore data about this node
        MarkForCleanup(peer);
        if (data is null)
            return;
        var isSame = _peerData.TryGetValue(peer, out var storedData) && storedData.Equals(data);
        if (!isSame && data.Length > 0)
            effects.RecordPeerData(peer, data);
        _peerData[peer] = data;
    }

    private void RemoveActiveAndRefill(PeerId peer, RemovalReason reason)
    {
        RemoveActiveWithoutRefill(peer, reason);
        RefillActiveView(peer);
    }

    private void RemoveActiveWithoutRefill(PeerId peer, RemovalReason reason)
    {
        MarkForCleanup(peer);
        _activeView.Remove(peer);
        effects.Emit(new GossipEvent.NeighborDown(peer));
        if (!emulatesIrohGossip)
            EndHandshake(peer, reason);
        if (reason == RemovalReason.Evicted)
            SendDisconnect(peer, isAlive: true);
        else
            effects.DisconnectPeer(peer);

        // Keep the peer as a replacement if it is known to be alive. After a deliberate disconnect, the peer is alive although its
        // connection will close. _livePassivePeers remembers this, so that the next close is not mistaken for a failure.
        if (reason is RemovalReason.Evicted or RemovalReason.Disconnected)
        {
            AddPassive(peer, _peerData.GetValueOrDefault(peer));
            _livePassivePeers.Add(peer);
        }
        else if (reason == RemovalReason.ConnectionClosed && _livePassivePeers.Remove(peer))
        {
            AddPassive(peer, _peerData.GetValueOrDefault(peer));
        }
    }

    /// <summary>
    /// Clears the handshake state of a removed neighbor, so that the peer's next Neighbor message is treated as a new request. If the peer
    /// was evicted while its reply was outstanding, records that the next message is a late reply instead.
    /// </summary>
    private void EndHandshake(PeerId peer, RemovalReason reason)
    {
        var isReplyOutstanding = _pendingPeers.Remove(peer) && !_repliedTo.Contains(peer);
        _repliedTo.Remove(peer);
        if (isReplyOutstanding && reason == RemovalReason.Evicted)
            AddBounded(_lateReplyExpected, peer);
    }

    private void SendDisconnect(PeerId peer, bool isAlive)
    {
        AddBounded(_disconnectSentTo, peer); // further messages from the peer then trigger no second Disconnect
        SendShuffleReply(peer, ReplacementPeerCount);
        effects.Send(peer, new DisconnectMessage(isAlive));
        effects.DisconnectPeer(peer);
    }

    /// <summary>Sends a neighbor request to one passive peer if the active view has a free slot.</summary>
    private void RefillActiveView(PeerId? excludedPeer)
    {
        // A pending request reserves a slot. iroh-gossip counts a peer twice if it is both pending and active.
        var usedSlots = _activeView.Count + (emulatesIrohGossip ? _pendingPeers.Count : _pendingPeers.Count(p => !_activeView.Contains(p)));
        if (usedSlots >= options.ActiveViewCapacity)
            return;
        if (_passiveView.PickRandom(random, p => p != excludedPeer && !_pendingPeers.Contains(p) && !HasRefused(p)) is not { } candidate)
            return;
        SendNeighbor(candidate, _activeView.Count == 0 ? NeighborPriority.High : NeighborPriority.Low);

        // Allow three round trips: handshake, reply and margin. The candidate's RTT is assumed to be similar to the neighbors'.
        effects.Schedule(options.NeighborRequestTimeout + (3 * RttProvider.GetMaxRtt(_activeView)), new GossipTimer.NeighborRequestTimeout(candidate));
    }

    /// <summary>
    /// Whether the peer has refused a neighbor request since the last shuffle, and should not be asked again. Each refusal comes with a
    /// ShuffleReply, which triggers another request, so asking the same peers again would cause a message loop. Always false if this node
    /// has no neighbors, because its requests then have high priority and cannot be refused.
    /// </summary>
    private bool HasRefused(PeerId peer) => !emulatesIrohGossip && _activeView.Count > 0 && _refusingPeers.Contains(peer);
}
