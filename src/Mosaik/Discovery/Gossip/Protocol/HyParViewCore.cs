using System.Diagnostics;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>The membership layer of one topic: HyParView (Leitão, Pereira, Rodrigues 2007), as implemented by iroh-gossip.</summary>
/// <remarks>
/// <para>Every node has a small, symmetric <em>active view</em> of connected neighbors and a larger <em>passive view</em> of standby peers.
/// A joining node sends Join to one node, which accepts it and starts random walks (ForwardJoin). The last node of each walk sends a
/// Neighbor request to the joining node. A lost neighbor is replaced from the passive view. Every minute, a shuffle refreshes the passive
/// view.</para>
/// <para>Unlike in the paper, the last node of a walk adds the joining node only after receiving a reply, which proves reachability. This
/// request and its reply are the <em>handshake</em>. Both use the same Neighbor message, so a node must infer which of the two it has
/// received. A peer is <em>pending</em> after any Neighbor message was sent to it, and a Neighbor message from a pending peer counts as a
/// reply.</para>
/// <para>This class improves on iroh-gossip (Rust) as follows. Simulations turn these rules off with <c>emulatesIrohGossip</c>.</para>
/// <list type="bullet">
/// <item>The local id is never added to a view.</item>
/// <item>A peer that is both active and pending uses only one active view slot.</item>
/// <item>A neighbor that sends Join again during the handshake gets a new reply.</item>
/// <item>A peer that has refused a request is not asked again before the next shuffle.</item>
/// <item>A late reply from an evicted neighbor is rejected. Accepting it would create a link that only one side knows about.</item>
/// <item>A peer that wrongly treats this node as a neighbor is sent Disconnect, once per shuffle interval.</item>
/// </list>
/// <para>The class does no I/O. After each call, perform the requested actions (effects) in order. Pass timers to <see cref="OnTimer"/>,
/// and report failed connections to <see cref="OnPeerDisconnected"/>.</para>
/// </remarks>
internal sealed partial class HyParViewCore(
    PeerId localId, PeerData? localPeerData, GossipOptions options, RandomSource random, bool emulatesIrohGossip, TopicEffects effects)
{
    /// <summary>The size limit of the peer sets that are cleared at each shuffle.</summary>
    private const int MaxTrackedPeers = 4096;

    private readonly int _maxPeerDataLength = PeerData.GetMaxLength(options.MaxMessageSize);
    private readonly List<PeerId> _activeView = [];
    private readonly List<PeerId> _passiveView = [];
    private readonly HashSet<PeerId> _pendingPeers = []; // were sent a Neighbor message (request or reply) and have not sent one since
    private readonly HashSet<PeerId> _livePassivePeers = []; // known to be alive, so they stay passive when their connection closes
    private readonly HashSet<PeerId> _refusingPeers = []; // refused a neighbor request since the last shuffle
    private readonly HashSet<PeerId> _repliedTo = []; // the subset of the pending peers that was sent a reply, not a request

    // A peer in _repliedTo may repeat its request. It gets only one more reply per shuffle interval, and is then recorded here.
    // Otherwise, two nodes that mistake replies for requests would reply to each other indefinitely.
    private readonly HashSet<PeerId> _repliedTwiceTo = [];
    private readonly HashSet<PeerId> _lateReplyExpected = []; // evicted from the active view while their reply was outstanding
    private readonly HashSet<PeerId> _disconnectSentTo = []; // were told since the last shuffle that they are not neighbors
    private readonly Dictionary<PeerId, PeerData> _peerData = []; // the encoded address that each peer advertises
    private readonly List<PeerId> _cleanupCandidates = [];
    private PeerData? _localPeerData = localPeerData;
    private bool _shuffleScheduled;

    /// <summary>Provides the measured round-trip times, which are added to the protocol timeouts.</summary>
    public RttProvider RttProvider { get; init; } = RttProvider.None;

    /// <summary>The active view (the neighbors), oldest first.</summary>
    public IReadOnlyList<PeerId> ActiveView => _activeView;

    public IReadOnlyList<PeerId> PassiveView => _passiveView;

    public IReadOnlyCollection<PeerId> PendingPeers => _pendingPeers;

    public IReadOnlyCollection<PeerId> LivePassivePeers => _livePassivePeers;

    public IReadOnlyCollection<PeerId> PeersWithData => _peerData.Keys;

    public bool IsNeighbor(PeerId peer) => _activeView.Contains(peer);

    public void Join(IEnumerable<PeerId> peers)
    {
        foreach (var peer in peers)
        {
            if (peer != localId || emulatesIrohGossip)
                effects.Send(peer, new JoinMessage(_localPeerData));
        }

        CompleteStep();
    }

    /// <summary>Handles a membership message.</summary>
    public void Receive(PeerId sender, GossipMessage message)
    {
        switch (message)
        {
            case JoinMessage join:
                OnJoin(sender, join);
                break;
            case ForwardJoinMessage forwardJoin:
                OnForwardJoin(sender, forwardJoin);
                break;
            case NeighborMessage neighbor:
                OnNeighbor(sender, neighbor);
                break;
            case ShuffleMessage shuffle:
                OnShuffle(sender, shuffle);
                break;
            case ShuffleReplyMessage reply:
                OnShuffleReply(sender, reply);
                break;
            case DisconnectMessage disconnect:
                OnDisconnect(sender, disconnect);
                CompleteStep();
                return;
            default:
                throw new ArgumentException($"{message.Kind} is not a membership message.", nameof(message));
        }

        if (message is ForwardJoinMessage or ShuffleMessage)
            DisconnectIfNotNeighbor(sender); // only neighbors may send these messages, so any other sender gets a Disconnect message
        if (!_activeView.Contains(sender))
            effects.DisconnectPeer(sender); // releases the transport connection
        CompleteStep();
    }

    /// <summary>Called for each broadcast message, which only neighbors may send.</summary>
    public void OnBroadcastFrom(PeerId sender) => DisconnectIfNotNeighbor(sender);

    public void OnTimer(GossipTimer timer)
    {
        switch (timer)
        {
            case GossipTimer.DoShuffle:
                StartShuffle();
                break;
            case GossipTimer.NeighborRequestTimeout { Peer: var peer }:
                if (_pendingPeers.Remove(peer))
                {
                    _repliedTo.Remove(peer);
                    MarkForCleanup(peer);
                    _passiveView.Remove(peer);
                    RefillActiveView(excludedPeer: null);
                }

                break;
        }

        CompleteStep();
    }

    /// <summary>Handles a lost connection or a failed dial.</summary>
    public void OnPeerDisconnected(PeerId peer)
    {
        MarkForCleanup(peer);
        ClearHandshakeState(peer);
        if (_activeView.Contains(peer))
            RemoveActiveAndRefill(peer, RemovalReason.ConnectionClosed);
        else if (!_livePassivePeers.Remove(peer))
            _passiveView.Remove(peer);
        CompleteStep();
    }

    /// <summary>
    /// Handles the expected close of the last connection to a peer that is no longer needed. The peer stays in the passive view, but its
    /// handshake state is cleared.
    /// </summary>
    public void OnLastConnectionClosed(PeerId peer)
    {
        MarkForCleanup(peer);
        ClearHandshakeState(peer);
        _livePassivePeers.Remove(peer);
        if (_activeView.Contains(peer))
            RemoveActiveAndRefill(peer, RemovalReason.ConnectionClosed);
        CompleteStep();
    }

    public void UpdateLocalPeerData(PeerData data) => _localPeerData = data;

    /// <summary>
    /// Leaves the topic without raising NeighborDown events. Each neighbor is sent a list of possible replacements. This must be the last
    /// call.
    /// </summary>
    public void Leave()
    {
        foreach (var peer in _activeView.ToArray())
        {
            _activeView.Remove(peer);
            SendDisconnect(peer, isAlive: false);
        }
    }

    private enum RemovalReason
    {
        /// <summary>Chosen at random to free a slot.</summary>
        Evicted,

        /// <summary>The peer sent Disconnect and stays in the topic.</summary>
        Disconnected,

        /// <summary>The peer sent Disconnect and has left the topic.</summary>
        LeftTopic,

        ConnectionClosed,
    }

    private void ClearHandshakeState(PeerId peer)
    {
        _pendingPeers.Remove(peer);
        _repliedTo.Remove(peer);
        _repliedTwiceTo.Remove(peer);
        _lateReplyExpected.Remove(peer);
        _disconnectSentTo.Remove(peer);
    }

    private void CompleteStep()
    {
        if (!_shuffleScheduled)
        {
            _shuffleScheduled = true;
            effects.Schedule(options.ShuffleInterval, new GossipTimer.DoShuffle());
        }

        // Discard the state of peers that are no longer active, passive or pending.
        foreach (var peer in _cleanupCandidates)
        {
            if (_passiveView.Contains(peer))
                continue;
            _livePassivePeers.Remove(peer);
            _refusingPeers.Remove(peer);
            if (!_activeView.Contains(peer) && !_pendingPeers.Contains(peer))
                _peerData.Remove(peer);
        }

        _cleanupCandidates.Clear();
        CheckInvariants();
    }

    [Conditional("CHECKED")]
    private void CheckInvariants()
    {
        Invariant.Holds(_activeView.Count <= options.ActiveViewCapacity && _passiveView.Count <= options.PassiveViewCapacity);
        Invariant.Holds(!_activeView.Contains(localId) && !_passiveView.Contains(localId));
        var knownPeerCount = _activeView.Count + _passiveView.Count + _pendingPeers.Count;
        Invariant.Holds(_peerData.Count <= knownPeerCount, "peer data is kept only for active, passive and pending peers");
        Invariant.Holds(_lateReplyExpected.Count <= MaxTrackedPeers && _disconnectSentTo.Count <= MaxTrackedPeers);
        for (var i = 0; i < _activeView.Count; i++)
            Invariant.Holds(!_passiveView.Contains(_activeView[i]));
    }

    private void MarkForCleanup(PeerId peer) => _cleanupCandidates.Add(peer);
}
