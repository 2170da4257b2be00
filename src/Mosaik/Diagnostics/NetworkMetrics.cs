using System.Diagnostics;
using System.Diagnostics.Metrics;
using Mosaik.Primitives;

namespace Mosaik.Diagnostics;

/// <summary>The <c>mosaik.network.*</c> metrics of one network. The labels are cached.</summary>
internal sealed class NetworkMetrics
{
    private readonly GuardedCounter _openedConnections;
    private readonly GuardedCounter _egressBytes;
    private readonly GuardedCounter _ingressBytes;
    private readonly GuardedCounter _refusedConnections;
    private readonly TagList _tags;

    public NetworkMetrics(Meter meter, NetworkId network)
    {
        _tags = new TagList { { "network", network.ToString("S", null) } };
        _openedConnections = meter.CreateCounter<long>(
            "mosaik.network.connections.opened", null, "Links that this node opened or accepted.");
        _egressBytes = meter.CreateCounter<long>(
            "mosaik.network.egress.bytes", "By", "Payload bytes sent, excluding frame headers.");
        _ingressBytes = meter.CreateCounter<long>(
            "mosaik.network.ingress.bytes", "By", "Payload bytes received, excluding frame headers.");
        _refusedConnections = meter.CreateCounter<long>(
            "mosaik.network.connections.refused", null, "Connections refused or closed because of a limit or "
                + "a protocol violation.");

        // Publish a zero for every series, so that a collector can detect the first increment.
        GuardedCounter.Initialize(_tags, _openedConnections, _egressBytes, _ingressBytes);
        _refusedConnections.Initialize(
            _tags, "reason", "too many connections", "no place in time", "unexpected protocol", "unexpected stream", "oversized frame",
            "undecodable message");
    }

    /// <summary>A link was opened or accepted.</summary>
    public void OnOpened() => _openedConnections.Add(1, _tags);

    /// <summary>Frames were handed to the transport.</summary>
    public void OnSent(long payloadBytes) => _egressBytes.Add(payloadBytes, _tags);

    public void OnReceived(long payloadBytes) => _ingressBytes.Add(payloadBytes, _tags);

    /// <summary>
    /// A connection was refused or closed because of a limit or a protocol violation. This is rare, so the tags are not cached.
    /// </summary>
    public void OnRefused(string reason)
    {
        if (_refusedConnections.Enabled)
            _refusedConnections.Add(1, [.. _tags, new("reason", reason)]);
    }
}
