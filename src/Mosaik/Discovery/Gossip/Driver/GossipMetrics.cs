using System.Diagnostics;
using System.Diagnostics.Metrics;
using Mosaik.Diagnostics;
using Mosaik.Discovery.Gossip.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Driver;

/// <summary>The <c>mosaik.discovery.gossip.*</c> metrics of one network. Frequently used tag lists are precomputed.</summary>
internal sealed class GossipMetrics
{
    private readonly GuardedGauge _neighbors;
    private readonly GuardedGauge _connections;
    private readonly GuardedCounter _messages;
    private readonly GuardedCounter _dropped;
    private readonly GuardedCounter _dials;
    private readonly TagList _network;
    private readonly Dictionary<GossipMessageKind, TagList> _received = [];
    private readonly Dictionary<GossipMessageKind, TagList> _sent = [];
    private readonly string _label;

    public GossipMetrics(Meter meter, NetworkId network)
    {
        _label = network.ToString("S", null);
        _network = new TagList { { "network", _label } };
        foreach (var kind in Enum.GetValues<GossipMessageKind>())
        {
            var name = NameOf(kind);
            _received[kind] = new TagList { { "network", _label }, { "direction", "in" }, { "kind", name } };
            _sent[kind] = new TagList { { "network", _label }, { "direction", "out" }, { "kind", name } };
        }

        _neighbors = meter.CreateGauge<long>("mosaik.discovery.gossip.neighbors", null, "Active gossip neighbors.");
        _connections = meter.CreateGauge<long>("mosaik.discovery.gossip.connections", null, "Gossip connections.");
        _messages = meter.CreateCounter<long>("mosaik.discovery.gossip.messages", null, "Gossip messages.");
        _dropped = meter.CreateCounter<long>("mosaik.discovery.gossip.dropped", null, "Gossip messages or data that were dropped.");
        _dials = meter.CreateCounter<long>("mosaik.discovery.gossip.connection.attempts", null, "Outgoing connection attempts for gossip.");
        foreach (var labels in _received.Values.Concat(_sent.Values))
            GuardedCounter.Initialize(labels, _messages);
        _dropped.Initialize(_network, "reason", "queue-full", "oversized", "bad-id", "bad-peer-data", "undecodable");
        _dials.Initialize(_network, "result", "success", "failure", "cancelled");
        SetNeighbors(0);
        SetConnections(0);
    }

    public void SetNeighbors(int count) => _neighbors.Record(count, _network);

    public void SetConnections(int count) => _connections.Record(count, _network);

    public void OnReceived(GossipMessageKind kind)
    {
        if (_messages.Enabled)
            _messages.Add(1, _received[kind]);
    }

    /// <summary>Counts a message when it is added to a connection's send queue.</summary>
    public void OnSent(GossipMessageKind kind)
    {
        if (_messages.Enabled)
            _messages.Add(1, _sent[kind]);
    }

    /// <param name="reason"><c>queue-full</c>, <c>oversized</c>, <c>bad-id</c>, <c>bad-peer-data</c> or
    /// <c>undecodable</c>.</param>
    public void OnDropped(string reason)
    {
        if (_dropped.Enabled)
            _dropped.Add(1, new TagList { { "network", _label }, { "reason", reason } });
    }

    /// <param name="result"><c>success</c>, <c>failure</c> or <c>cancelled</c>.</param>
    public void OnDial(string result)
    {
        if (_dials.Enabled)
            _dials.Add(1, new TagList { { "network", _label }, { "result", result } });
    }

    private static string NameOf(GossipMessageKind kind) => kind switch
    {
        GossipMessageKind.Join => "join",
        GossipMessageKind.ForwardJoin => "forward-join",
        GossipMessageKind.Shuffle => "shuffle",
        GossipMessageKind.ShuffleReply => "shuffle-reply",
        GossipMessageKind.Neighbor => "neighbor",
        GossipMessageKind.Disconnect => "disconnect",
        GossipMessageKind.Gossip => "gossip",
        GossipMessageKind.Prune => "prune",
        GossipMessageKind.Graft => "graft",
        GossipMessageKind.IHave => "ihave",
        _ => throw new ArgumentOutOfRangeException(nameof(kind)),
    };
}
