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
            "mosaik.relay.connections", () => server.Read(static (_, a) => a.Count), "{connection}", "Open connections, including those that are not yet authenticated");
        _meter.CreateObservableUpDownCounter(
            "mosaik.relay.nodes", () => server.Read(static (c, _) => c.Nodes), "{node}",
                "Nodes that are connected to the relay");
        _meter.CreateObservableCounter(
            "mosaik.relay.frames", () => server.Read(static (c, _) => c.Counters.Frames), "{frame}", "Frames forwarded, each with one or more datagrams");
        _meter.CreateObservableCounter(
            "mosaik.relay.bytes", () => server.Read(static (c, _) => c.Counters.Bytes), "By", "Bytes in forwarded frames");
        _meter.CreateObservableCounter("mosaik.relay.dropped", () => server.Read(static (c, _) => Dropped(c.Counters)), "{frame}", "Frames dropped instead of forwarded");
        _meter.CreateObservableCounter("mosaik.relay.addresses", () => server.AddressRequestsAnswered, "{request}", "Public address requests answered");
    }

    /// <inheritdoc/>
    public void Dispose() => _meter.Dispose();

    private static Measurement<long>[] Dropped(RelayServerCounters counters) =>
    [
        new(counters.UnknownDestination, new KeyValuePair<string, object?>("reason", "unknown")),
        new(counters.Overflowed, new KeyValuePair<string, object?>("reason", "overflow")),
        new(counters.Malformed, new KeyValuePair<string, object?>("reason", "malformed")),
    ];
}
