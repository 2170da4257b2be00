using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.Text.Json;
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
    private readonly GuardedCounter _drops;
    private readonly GuardedCounter _dials;
    private readonly TagList _networkTags;
    private readonly Dictionary<GossipMessageKind, TagList> _receivedTags = [];
    private readonly Dictionary<GossipMessageKind, TagList> _sentTags = [];
    private readonly string _networkLabel;

    public GossipMetrics(Meter meter, NetworkId network)
    {
        _networkLabel = network.ToString("S", null);
        _networkTags = new TagList { { "network", _networkLabel } };
        foreach (var kind in Enum.GetValues<GossipMessageKind>())
        {
            var name = GetKindLabel(kind);
            _receivedTags[kind] = new TagList { { "network", _networkLabel }, { "direction", "in" }, { "kind", name } };
            _sentTags[kind] = new TagList { { "network", _networkLabel }, { "direction", "out" }, { "kind", name } };
        }

        _neighbors = meter.CreateGauge<long>("mosaik.discovery.gossip.neighbors", null, "Active gossip neighbors.");
        _connections = meter.CreateGauge<long>("mosaik.discovery.gossip.connections", null, "Gossip connections.");
        _messages = meter.CreateCounter<long>("mosaik.discovery.gossip.messages", null, "Gossip messages.");
        _drops = meter.CreateCounter<long>("mosaik.discovery.gossip.dropped", null, "Gossip messages or data that were dropped.");
        _dials = meter.CreateCounter<long>("mosaik.discovery.gossip.connection.attempts", null, "Outgoing connection attempts for gossip.");
        foreach (var labels in _receivedTags.Values.Concat(_sentTags.Values))
            GuardedCounter.Initialize(labels, _messages);
        _drops.Initialize(_networkTags, "reason", "queue-full", "oversized", "bad-id", "bad-peer-data", "undecodable");
        _dials.Initialize(_networkTags, "result", "success", "failure", "cancelled");
        SetNeighbors(0);
        SetConnections(0);
    }

    public void SetNeighbors(int count) => _neighbors.Record(count, _networkTags);

    public void SetConnections(int count) => _connections.Record(count, _networkTags);

    public void OnReceived(GossipMessageKind kind)
    {
        if (_messages.Enabled)
            _messages.Add(1, _receivedTags[kind]);
    }

    /// <summary>Counts a message when it is added to a connection's send queue.</summary>
    public void OnSent(GossipMessageKind kind)
    {
        if (_messages.Enabled)
            _messages.Add(1, _sentTags[kind]);
    }

    /// <param name="reason"><c>queue-full</c>, <c>oversized</c>, <c>bad-id</c>, <c>bad-peer-data</c> or
    /// <c>undecodable</c>.</param>
    public void OnDropped(string reason)
    {
        if (_drops.Enabled)
            _drops.Add(1, new TagList { { "network", _networkLabel }, { "reason", reason } });
    }

    /// <param name="result"><c>success</c>, <c>failure</c> or <c>cancelled</c>.</param>
    public void OnDial(string result)
    {
        if (_dials.Enabled)
            _dials.Add(1, new TagList { { "network", _networkLabel }, { "result", result } });
    }

    private static string GetKindLabel(GossipMessageKind kind) =>
        kind == GossipMessageKind.IHave ? "ihave" : JsonNamingPolicy.KebabCaseLower.ConvertName(kind.ToString());
}
