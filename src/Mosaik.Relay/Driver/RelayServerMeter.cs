using System.Diagnostics.Metrics;
using Mosaik.Relay.Protocol;

namespace Mosaik.Relay.Driver;

/// <summary>Publishes the relay's counters as observable instruments of the meter <c>Mosaik</c>.</summary>
internal sealed class RelayServerMeter : IDisposable
{
    private readonly Meter _meter = new("Mosaik"); // one per relay, so that disposal removes its instruments

    public RelayServerMeter(RelayServerDriver server)
    {
        _meter.CreateObservableUpDownCounter(
            "mosaik.relay.connections", () => server.ReadUnderLock(static (_, admission) => admission.ConnectionCount),
            "{connection}", "Open connections, including those that are not yet authenticated");
        _meter.CreateObservableUpDownCounter("mosaik.relay.nodes", () => server.ReadUnderLock(static (core, _) => core.NodeCount),
            "{node}", "Nodes that are connected to the relay");
        _meter.CreateObservableCounter("mosaik.relay.frames", () => server.ReadUnderLock(static (core, _) => core.Counters.ForwardedFrames),
            "{frame}", "Frames forwarded, each with one or more datagrams");
        _meter.CreateObservableCounter("mosaik.relay.bytes", () => server.ReadUnderLock(static (core, _) => core.Counters.ForwardedBytes),
            "By", "Bytes in forwarded frames");
        _meter.CreateObservableCounter("mosaik.relay.dropped", () => server.ReadUnderLock(static (core, _) => MeasureDroppedFrames(core.Counters)),
            "{frame}", "Frames dropped instead of forwarded");
        _meter.CreateObservableCounter("mosaik.relay.addresses", () => server.AddressResponseCount, "{request}", "Public address requests answered");
    }

    public void Dispose() => _meter.Dispose();

    private static Measurement<long>[] MeasureDroppedFrames(RelayServerCounters counters) =>
    [
        new(counters.UnknownDestinationDrops, new KeyValuePair<string, object?>("reason", "unknown")),
        new(counters.QueueFullDrops, new KeyValuePair<string, object?>("reason", "overflow")),
        new(counters.MalformedFrames, new KeyValuePair<string, object?>("reason", "malformed")),
    ];
}
