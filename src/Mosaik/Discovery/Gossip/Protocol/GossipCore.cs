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
internal sealed class GossipCore
{
    private readonly PeerId _me;
    private readonly GossipOptions _options;
    private readonly RandomSource _random;
    private readonly bool _emulatesIrohGossip;
    private readonly List<GossipEffect> _effects = [];
    private readonly Dictionary<TopicId, TopicCore> _topics = [];
    private readonly List<TopicId> _order = [];
    private readonly Dictionary<PeerId, HashSet<TopicId>> _topicsOf = [];
    private PeerData? _myData;

    /// <param name="me">This node.</param>
    /// <param name="myData">The peer data that this node advertises, or null for none.</param>
    /// <param name="options">Settings.</param>
    /// <param name="random">The random source that seeds each topic's random number generator.</param>
    /// <param name="emulatesIrohGossip">Whether to behave exactly like iroh-gossip. Only the simulator sets this.</param>
    public GossipCore(PeerId me, PeerData? myData, GossipOptions options, RandomSource random, bool emulatesIrohGossip = false)
    {
        _me = me;
        _myData = myData;
        _options = options;
        _random = random;
        _emulatesIrohGossip = emulatesIrohGossip;
    }

    /// <summary>Provides the measured round-trip times, which are added to the protocol timeouts.</summary>
    public RoundTrips RoundTrips { get; init; } = RoundTrips.None;

    /// <summary>The actions that the driver must perform, in order.</summary>
    public List<GossipEffect> Effects => _effects;

    /// <summary>The number of connected peers that have sent a message in any topic.</summary>
    public int TrackedPeerCount => _topicsOf.Count;

    /// <summary>Returns a topic for inspection, or null if it has not been joined.</summary>
    public TopicCore? Find(TopicId topic) => _topics.GetValueOrDefault(topic);

    /// <summary>Returns the neighbors in a topic, sorted by id.</summary>
    public PeerId[] NeighborsOf(TopicId topic) => Find(topic) is { } t ? [.. t.Membership.Active.Order()] : [];

    /// <summary>Whether the peer is a neighbor in any topic.</summary>
    public bool IsNeighbor(PeerId peer) => _topics.Values.Any(t => t.Membership.IsActive(peer));

    /// <summary>Creates the topic if needed, and sends Join to the peers.</summary>
    public void Join(TopicId topic, IEnumerable<PeerId> peers)
    {
        if (!_topics.TryGetValue(topic, out var core))
        {
            core = new TopicCore(topic, _me, _myData, _options, Xoshiro256.Fork(_random), _emulatesIrohGossip, RoundTrips, _effects);
            _topics.Add(topic, core);
            _order.Add(topic);
        }

        var start = _effects.Count;
        core.Join(peers);
        FilterDisconnects(topic, start);
    }

    public void Broadcast(TopicId topic, ReadOnlyMemory<byte> content, GossipScope scope, TimeSpan now) =>
        Find(topic)?.Broadcast(content, scope, now);

    /// <summary>Leaves a topic and discards its state.</summary>
    public void Quit(TopicId topic)
    {
        if (!_topics.TryGetValue(topic, out var core))
            return;
        var start = _effects.Count;
        core.Quit();
        FilterDisconnects(topic, start);
        _topics.Remove(topic);
        _order.Remove(topic);
        foreach ((var peer, var topics) in _topicsOf.ToArray())
        {
            topics.Remove(topic);
            if (topics.Count == 0)
                _topicsOf.Remove(peer);
        }
    }

    public void Receive(PeerId from, TopicId topic, GossipMessage message, TimeSpan now)
    {
        if (!_topics.TryGetValue(topic, out var core))
            return;
        if (!_topicsOf.TryGetValue(from, out var topics))
            _topicsOf[from] = topics = [];
        topics.Add(topic);
        var start = _effects.Count;
        core.Receive(from, message, now);
        FilterDisconnects(topic, start);
    }

    public void OnTimer(TopicId topic, GossipTimer timer, TimeSpan now)
    {
        if (!_topics.TryGetValue(topic, out var core))
            return;
        var start = _effects.Count;
        core.OnTimer(timer, now);
        FilterDisconnects(topic, start);
    }

    /// <summary>Handles a lost connection or a failed dial.</summary>
    public void OnPeerDisconnected(PeerId peer)
    {
        foreach (var topic in _order)
        {
            var start = _effects.Count;
            _topics[topic].OnPeerDisconnected(peer);
            FilterDisconnects(topic, start);
        }

        _topicsOf.Remove(peer);
    }

    /// <summary>Handles the expected close of the last connection to a peer, after the core has requested the disconnect.</summary>
    public void OnConnectionsEnded(PeerId peer)
    {
        foreach (var topic in _order)
        {
            var start = _effects.Count;
            _topics[topic].OnConnectionsEnded(peer);
            FilterDisconnects(topic, start);
        }

        _topicsOf.Remove(peer);
    }

    public void UpdatePeerData(PeerData data)
    {
        _myData = data;
        foreach (var topic in _order)
            _topics[topic].UpdateMyData(data);
    }

    /// <summary>
    /// Filters the DisconnectPeer effects that a topic has added from index <paramref name="start"/> onward. An effect is kept only if no
    /// other topic still uses the peer.
    /// </summary>
    private void FilterDisconnects(TopicId topic, int start)
    {
        for (var i = start; i < _effects.Count; i++)
        {
            if (_effects[i] is GossipEffect.DisconnectPeer { Peer: var peer } && !ReleasePeer(topic, peer))
                _effects.RemoveAt(i--);
        }
    }

    private bool ReleasePeer(TopicId topic, PeerId peer)
    {
        if (!_topicsOf.TryGetValue(peer, out var topics))
            return false;
        topics.Remove(topic);
        if (topics.Count > 0)
            return false;
        _topicsOf.Remove(peer);
        return true;
    }
}
