using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>
/// The gossip protocol as a state machine without I/O. The caller (the driver) supplies inputs and the current time, and performs the
/// actions listed in <see cref="Effects"/>.
/// </summary>
/// <remarks>
/// <para>All topics share the node's connections, so a peer is disconnected only when no topic needs it. Only <see cref="Join"/> creates a
/// topic. Inputs for unknown topics are dropped, so a node never responds in a topic that it has not joined.</para>
/// <para>After each call, the driver must perform the effects in order and clear the list. The driver must pass every scheduled timer to
/// <see cref="OnTimer"/>, no earlier than its due time.</para>
/// </remarks>
/// <param name="localId">This node.</param>
/// <param name="localPeerData">The addresses that this node advertises to its peers, or null for none.</param>
/// <param name="options">Settings.</param>
/// <param name="random">The random source that seeds each topic's random number generator.</param>
/// <param name="emulatesIrohGossip">Whether to behave exactly like the Rust library iroh-gossip. Only the simulator sets this.</param>
internal sealed class GossipCore(PeerId localId, PeerData? localPeerData, GossipOptions options, RandomSource random, bool emulatesIrohGossip = false)
{
    private readonly OrderedDictionary<TopicId, TopicCore> _topics = [];
    private readonly Dictionary<PeerId, HashSet<TopicId>> _topicsByPeer = [];
    private PeerData? _localPeerData = localPeerData;

    /// <summary>Provides the measured round-trip times, which are added to the protocol timeouts.</summary>
    public RttProvider RttProvider { get; init; } = RttProvider.None;

    /// <summary>The actions that the driver must perform, in order.</summary>
    public List<GossipEffect> Effects { get; } = [];

    /// <summary>The number of connected peers that have sent a message in any topic.</summary>
    public int TrackedPeerCount => _topicsByPeer.Count;

    /// <summary>Returns a topic for inspection, or null if it has not been joined.</summary>
    public TopicCore? FindTopic(TopicId topic) => _topics.GetValueOrDefault(topic);

    /// <summary>Returns the neighbors in a topic, sorted by id.</summary>
    public PeerId[] GetNeighbors(TopicId topic) => FindTopic(topic) is { } t ? [.. t.Membership.ActiveView.Order()] : [];

    /// <summary>Whether the peer is a neighbor in any topic.</summary>
    public bool IsNeighbor(PeerId peer) => _topics.Values.Any(t => t.Membership.IsNeighbor(peer));

    /// <summary>Creates the topic if needed, and sends Join to the peers.</summary>
    public void Join(TopicId topic, IEnumerable<PeerId> peers)
    {
        if (!_topics.TryGetValue(topic, out var core))
        {
            core = new TopicCore(topic, localId, _localPeerData, options, Xoshiro256.Fork(random), emulatesIrohGossip, RttProvider, Effects);
            _topics.Add(topic, core);
        }

        var firstEffect = Effects.Count;
        core.Join(peers);
        FilterDisconnects(topic, firstEffect);
    }

    public void Broadcast(TopicId topic, ReadOnlyMemory<byte> content, GossipScope scope, TimeSpan now) =>
        FindTopic(topic)?.Broadcasts.Broadcast(content, scope, now);

    /// <summary>Leaves a topic and discards its state.</summary>
    public void Leave(TopicId topic)
    {
        if (!_topics.TryGetValue(topic, out var core))
            return;
        var firstEffect = Effects.Count;
        core.Membership.Leave();
        FilterDisconnects(topic, firstEffect);
        _topics.Remove(topic);
        foreach (var peer in _topicsByPeer.Keys.ToArray())
            ReleaseAndCheckUnused(topic, peer);
    }

    public void Receive(PeerId sender, TopicId topic, GossipMessage message, TimeSpan now)
    {
        if (!_topics.TryGetValue(topic, out var core))
            return;
        if (!_topicsByPeer.TryGetValue(sender, out var topics))
            _topicsByPeer[sender] = topics = [];
        topics.Add(topic);
        var firstEffect = Effects.Count;
        core.Receive(sender, message, now);
        FilterDisconnects(topic, firstEffect);
    }

    public void OnTimer(TopicId topic, GossipTimer timer, TimeSpan now)
    {
        if (!_topics.TryGetValue(topic, out var core))
            return;
        var firstEffect = Effects.Count;
        core.OnTimer(timer, now);
        FilterDisconnects(topic, firstEffect);
    }

    /// <summary>Handles a lost connection or a failed dial.</summary>
    public void OnPeerDisconnected(PeerId peer) => RemoveFromAllTopics(peer, core => core.OnPeerDisconnected(peer));

    /// <summary>Handles the expected close of the last connection to a peer, after the core has requested the disconnect.</summary>
    public void OnLastConnectionClosed(PeerId peer) => RemoveFromAllTopics(peer, core => core.OnLastConnectionClosed(peer));

    public void UpdatePeerData(PeerData data)
    {
        _localPeerData = data;
        foreach (var core in _topics.Values)
            core.Membership.UpdateLocalPeerData(data);
    }

    private void RemoveFromAllTopics(PeerId peer, Action<TopicCore> notify)
    {
        foreach (var (topic, core) in _topics)
        {
            var firstEffect = Effects.Count;
            notify(core);
            FilterDisconnects(topic, firstEffect);
        }

        _topicsByPeer.Remove(peer);
    }

    /// <summary>
    /// Filters the DisconnectPeer effects that a topic has added from index <paramref name="firstEffect"/> onward. An effect is kept only if no
    /// other topic still uses the peer.
    /// </summary>
    private void FilterDisconnects(TopicId topic, int firstEffect)
    {
        for (var i = firstEffect; i < Effects.Count; i++)
        {
            if (Effects[i] is GossipEffect.DisconnectPeer { Peer: var peer } && !ReleaseAndCheckUnused(topic, peer))
                Effects.RemoveAt(i--);
        }
    }

    /// <summary>Records that a topic no longer uses a peer. Returns true if it was the last topic that did.</summary>
    private bool ReleaseAndCheckUnused(TopicId topic, PeerId peer)
    {
        if (!_topicsByPeer.TryGetValue(peer, out var topics))
            return false;
        topics.Remove(topic);
        if (topics.Count > 0)
            return false;
        _topicsByPeer.Remove(peer);
        return true;
    }
}
