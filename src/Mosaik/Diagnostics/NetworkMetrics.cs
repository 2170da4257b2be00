using System.Diagnostics;
using System.Diagnostics.Metrics;
using Mosaik.Primitives;

namespace Mosaik.Diagnostics;

/// <summary>The <c>mosaik.network.*</c> metrics of one network. The labels are cached.</summary>
internal sealed class NetworkMetrics
{
    private readonly GuardedCounter _opened;
    private readonly GuardedCounter _egress;
    private readonly GuardedCounter _ingress;
    private readonly GuardedCounter _refused;
    private readonly string _network;
    private readonly TagList _tags;

    public NetworkMetrics(Meter meter, NetworkId network)
    {
        _network = network.ToString("S", null);
        _tags = new TagList { { "network", _network } };
        _opened = meter.CreateCounter<long>(
            "mosaik.network.connections.opened", null, "Links that this node opened or accepted.");
        _egress = meter.CreateCounter<long>(
            "mosaik.network.egress.bytes", "By", "Payload bytes sent, excluding frame headers.");
        _ingress = meter.CreateCounter<long>(
            "mosaik.network.ingress.bytes", "By", "Payload bytes received, excluding frame headers.");
        _refused = meter.CreateCounter<long>(
            "mosaik.network.connections.refused", null, "Connections refused or closed because of a limit or "
                + "a protocol violation.");
        GuardedCounter.Initialize(_tags, _opened, _egress, _ingress);
        _refused.Initialize(
            _tags, "reason", "too many connections", "no place in time", "unexpected protocol", "unexpected stream", "oversized frame",
            "undecodable message");
    }

    /// <summary>A link was opened or accepted.</summary>
    public void OnOpened()
    {
        if (_opened.Enabled)
            _opened.Add(1, _tags);
    }

    /// <summary>Frames were handed to the transport.</summary>
    public void OnSent(long payloadBytes)
    {
        if (_egress.Enabled)
            _egress.Add(payloadBytes, _tags);
    }

    public void OnReceived(long payloadBytes)
    {
        if (_ingress.Enabled)
            _ingress.Add(payloadBytes, _tags);
    }

    /// <summary>
    /// A connection was refused or closed because of a limit or a protocol violation. This is rare, so the tags are not cached.
    /// </summary>
    public void OnRefused(string reason)
    {
        if (_refused.Enabled)
            _refused.Add(1, new TagList { { "network", _network }, { "reason", reason } });
    }
}
