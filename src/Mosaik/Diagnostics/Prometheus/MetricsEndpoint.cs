using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Mosaik.Diagnostics.Http;
using Mosaik.Primitives;

namespace Mosaik.Diagnostics.Prometheus;

/// <summary>
/// A Prometheus scrape endpoint, shared by all nodes in the process that are configured with the same address. Every <c>GET</c> request
/// returns the metrics of all these nodes.
/// </summary>
/// <remarks>
/// Gauges are recorded only when they change, so the endpoint must open before the node starts. A label distinguishes the networks.
/// </remarks>
internal sealed class MetricsEndpoint : IAsyncDisposable
{
    private const string NetworkLabel = "network", GroupLabel = "group";

    private static readonly Lock SharedLock = new();
    private static readonly Dictionary<IPEndPoint, MetricsEndpoint> SharedEndpoints = [];

    private readonly ConcurrentDictionary<string, MetricFamily> _families = new(StringComparer.Ordinal);
    private readonly Dictionary<string, int> _nodeCounts = [with(StringComparer.Ordinal)]; // nodes per network; guarded by SharedLock
    private readonly Dictionary<(string Network, string Group), int> _memberCounts = []; // local members; guarded by SharedLock
    private readonly MeterListener _listener;
    private readonly HttpResponder _responder;
    private readonly bool _isOnLoopback;

    private MetricsEndpoint(IPEndPoint address, bool waitsForPort)
    {
        _listener = new MeterListener
        {
            InstrumentPublished = (instrument, listener) =>
            {
                // Nodes with separate meters create instruments of the same name, which share one family.
                if (instrument.Meter.Name == MosaikDiagnostics.Name)
                    listener.EnableMeasurementEvents(instrument, _families.GetOrAdd(instrument.Name, static (_, i) => new MetricFamily(i), instrument));
            },
        };

        // The callbacks receive the family that was passed to EnableMeasurementEvents.
        _listener.SetMeasurementEventCallback<long>(static (_, value, labels, family) => ((MetricFamily)family!).Record(value, labels)); // never null
        _listener.SetMeasurementEventCallback<double>(static (_, value, labels, family) => ((MetricFamily)family!).Record(value, labels)); // never null
        _isOnLoopback = IPAddress.IsLoopback(address.Address);
        _responder = new HttpResponder(address, HandleAsync, waitsForPort);
        _listener.Start();
    }

    /// <summary>Serves a network's metrics. With <paramref name="waitsForPort"/>, a port that is in use is retried in the background.</summary>
    /// <returns>A registration to dispose when the node stops.</returns>
    /// <exception cref="MetricsEndpointException">The address cannot be opened.</exception>
    public static Registration Open(IPEndPoint address, NetworkId network, bool waitsForPort = false)
    {
        var label = network.ToString("S", null); // the short form of the id
        lock (SharedLock)
        {
            if (!SharedEndpoints.TryGetValue(address, out var endpoint))
            {
                try
                {
                    endpoint = new MetricsEndpoint(address, waitsForPort);
                }
                catch (SocketException error)
                {
                    throw new MetricsEndpointException(address, error);
                }

                SharedEndpoints.Add(endpoint._responder.LocalEndPoint, endpoint);
            }

            endpoint._nodeCounts[label] = endpoint._nodeCounts.GetValueOrDefault(label) + 1;
            return new Registration(endpoint, label);
        }
    }

    /// <summary>
    /// Records that a local node has joined or left a group. When the last local member leaves, the group's series are removed, because
    /// values that no longer change would look like a lagging member.
    /// </summary>
    public static void OnMembershipChanged(string network, string group, bool isMember)
    {
        lock (SharedLock)
        {
            foreach (var endpoint in SharedEndpoints.Values.Where(e => e._nodeCounts.ContainsKey(network)))
            {
                var memberCount = endpoint._memberCounts.GetValueOrDefault((network, group)) + (isMember ? 1 : -1);
                endpoint._memberCounts[(network, group)] = memberCount;
                if (memberCount > 0)
                    continue;
                endpoint._memberCounts.Remove((network, group));
                foreach (var family in endpoint._families.Values)
                    family.Remove(series => series.HasLabels(NetworkLabel, network) && series.HasLabels(GroupLabel, group));
            }
        }
    }

    /// <summary>Closes the endpoint after its last registration is released.</summary>
    public ValueTask DisposeAsync()
    {
        _listener.Dispose();
        return _responder.DisposeAsync();
    }

    private async ValueTask ReleaseAsync(string network)
    {
        lock (SharedLock)
        {
            if (--_nodeCounts[network] > 0)
                return;
            _nodeCounts.Remove(network);
            foreach (var family in _families.Values)
                family.Remove(series => series.HasLabels(NetworkLabel, network));
            if (_nodeCounts.Count > 0)
                return;
            SharedEndpoints.Remove(_responder.LocalEndPoint);
            _responder.StopListening(); // free the port before another Open can run
        }

        await DisposeAsync().ConfigureAwait(false);
    }

    /// <summary>
    /// Whether a Host header is allowed. The check prevents DNS rebinding attacks, in which a web page reads a loopback endpoint. Names
    /// such as <c>host.docker.internal</c> are allowed for collectors that run in containers.
    /// </summary>
    private static bool IsTrustedHost(string host)
    {
        if (IPEndPoint.TryParse(host, out _))
            return true;
        var name = host.Split(':')[0];
        return !name.Contains('.', StringComparison.Ordinal)
            || name.EndsWith(".localhost", StringComparison.OrdinalIgnoreCase) || name.EndsWith(".internal", StringComparison.OrdinalIgnoreCase);
    }

    private async Task HandleAsync(HttpExchange exchange, CancellationToken cancellationToken)
    {
        var (status, type, text) = _isOnLoopback && !IsTrustedHost(exchange.Host)
            ? ("421 Misdirected Request", "text/plain", "This endpoint serves local clients only. "
                + "Use localhost or an IP address in the URL.\n")
            : ("200 OK", "text/plain; version=0.0.4; charset=utf-8", RenderMetrics());
        await exchange.RespondAsync(status, type, Encoding.UTF8.GetBytes(text), "", cancellationToken).ConfigureAwait(false);
    }

    private string RenderMetrics()
    {
        HashSet<string> networks;
        lock (SharedLock)
            networks = [with(StringComparer.Ordinal), .. _nodeCounts.Keys];
        var text = new StringBuilder();
        foreach (var family in _families.Values.OrderBy(static f => f.Name, StringComparer.Ordinal))
            family.WriteTo(text, series => series.Labels.Any(l => l.Key == NetworkLabel && l.Value is string network && networks.Contains(network)));
        return text.ToString();
    }

    /// <summary>One node's registration with a shared endpoint.</summary>
    internal sealed class Registration(MetricsEndpoint endpoint, string network) : IAsyncDisposable
    {
        public IPEndPoint LocalEndPoint => endpoint._responder.LocalEndPoint;

        /// <summary>False while another process is using the port.</summary>
        public bool IsListening => endpoint._responder.IsListening;

        /// <summary>Releases the registration. Call it only once.</summary>
        public ValueTask DisposeAsync() => endpoint.ReleaseAsync(network);
    }
}
