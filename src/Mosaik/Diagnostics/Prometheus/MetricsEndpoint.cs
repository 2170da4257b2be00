using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Mosaik.Diagnostics.Http;
using Mosaik.Primitives;

namespace Mosaik.Diagnostics.Prometheus;

/// <summary>
/// What collectors of metrics read: every <c>GET</c> is answered with all series of the networks that name this address. They share it.
/// </summary>
/// <remarks>
/// Gauges are recorded when they change, so it listens before the first network begins to record. Networks are told apart by their label.
/// </remarks>
internal sealed class MetricsEndpoint : IAsyncDisposable
{
    private const string Label = "network", GroupLabel = "group";

    private static readonly Lock Sharing = new();
    private static readonly Dictionary<IPEndPoint, MetricsEndpoint> Shared = [];

    private readonly ConcurrentDictionary<string, Family> _families = new(StringComparer.Ordinal);
    private readonly Dictionary<string, int> _networks = []; // how many nodes of each; under the lock
    private readonly Dictionary<(string Network, string Group), int> _groups = []; // how many members of each; under the lock
    private readonly MeterListener _listener;
    private readonly HttpResponder _responder;
    private readonly bool _isOnLoopback;

    private MetricsEndpoint(IPEndPoint endPoint, bool waitsForPort)
    {
        _listener = new MeterListener
        {
            InstrumentPublished = (instrument, listener) =>
            {
                // Networks with meters of their own make the same instruments again: they are one family.
                if (instrument.Meter.Name == MosaikDiagnostics.Name)
                    listener.EnableMeasurementEvents(instrument, _families.GetOrAdd(instrument.Name, static (_, i) => new Family(i), instrument));
            },
        };
        _listener.SetMeasurementEventCallback<long>(static (_, value, labels, family) => ((Family)family!).Record(value, labels)); // given above
        _listener.SetMeasurementEventCallback<double>(static (_, value, labels, family) => ((Family)family!).Record(value, labels)); // as well
        _isOnLoopback = IPAddress.IsLoopback(endPoint.Address);
        _responder = new HttpResponder(endPoint, AnswerAsync, waitsForPort);
        _listener.Start();
    }

    /// <summary>Begins to offer the metrics of a network.</summary>
    /// <returns>What ends it.</returns>
    /// <exception cref="MetricsEndpointException">The address cannot be opened.</exception>
    public static Share Open(IPEndPoint endPoint, NetworkId network, bool waitsForPort = false)
    {
        var label = network.ToString("S", null);
        lock (Sharing)
        {
            if (!Shared.TryGetValue(endPoint, out var endpoint))
            {
                try
                {
                    endpoint = new MetricsEndpoint(endPoint, waitsForPort);
                }
                catch (SocketException error)
                {
                    throw new MetricsEndpointException(endPoint, error);
                }

                Shared.Add(endpoint._responder.LocalEndPoint, endpoint);
            }

            endpoint._networks[label] = endpoint._networks.GetValueOrDefault(label) + 1;
            return new Share(endpoint, label);
        }
    }

    /// <summary>
    /// A node has joined a group or left it. One without a member here is not shown any more: its last figures would look like those of a
    /// member that does not follow.
    /// </summary>
    public static void OnMembership(string network, string group, bool isMember)
    {
        lock (Sharing)
        {
            foreach (var endpoint in Shared.Values.Where(e => e._networks.ContainsKey(network)))
            {
                var members = endpoint._groups.GetValueOrDefault((network, group)) + (isMember ? 1 : -1);
                endpoint._groups[(network, group)] = members;
                if (members > 0)
                    continue;
                endpoint._groups.Remove((network, group));
                foreach (var family in endpoint._families.Values)
                    family.Remove(series => series.Has(Label, network) && series.Has(GroupLabel, group));
            }
        }
    }

    /// <summary>No network is left.</summary>
    public ValueTask DisposeAsync()
    {
        _listener.Dispose();
        return _responder.DisposeAsync();
    }

    private async ValueTask ReleaseAsync(string network)
    {
        lock (Sharing)
        {
            if (--_networks[network] > 0)
                return;
            _networks.Remove(network);
            foreach (var family in _families.Values)
                family.Remove(series => series.Has(Label, network));
            if (_networks.Count > 0)
                return;
            Shared.Remove(_responder.LocalEndPoint);
            _responder.StopListening(); // who opens it from now on finds it free
        }

        await DisposeAsync().ConfigureAwait(false);
    }

    /// <summary>
    /// Whether a name is one that no stranger controls. A web page could have its own name lead to loopback, and so read what was
    /// offered to this machine alone; collectors in containers use names such as <c>host.docker.internal</c>.
    /// </summary>
    private static bool IsOwnName(string host)
    {
        if (IPEndPoint.TryParse(host, out _))
            return true;
        var name = host.Split(':')[0];
        return !name.Contains('.', StringComparison.Ordinal)
            || name.EndsWith(".localhost", StringComparison.OrdinalIgnoreCase) || name.EndsWith(".internal", StringComparison.OrdinalIgnoreCase);
    }

    private async Task AnswerAsync(HttpExchange exchange, CancellationToken cancellationToken)
    {
        var (status, type, text) = _isOnLoopback && !IsOwnName(exchange.Host)
            ? ("421 Misdirected Request", "text/plain", "This endpoint serves local clients only. "
                + "Use localhost or an IP address in the URL.\n")
            : ("200 OK", "text/plain; version=0.0.4; charset=utf-8", Text());
        await exchange.AnswerAsync(status, type, Encoding.UTF8.GetBytes(text), "", cancellationToken).ConfigureAwait(false);
    }

    private string Text()
    {
        HashSet<string> networks;
        lock (Sharing)
            networks = [.. _networks.Keys];
        var text = new StringBuilder();
        foreach (var family in _families.Values.OrderBy(static f => f.Name, StringComparer.Ordinal))
            family.WriteTo(text, series => series.Labels.Any(l => l.Key == Label && l.Value is string network && networks.Contains(network)));
        return text.ToString();
    }

    /// <summary>A network's part in an endpoint.</summary>
    internal sealed class Share(MetricsEndpoint endpoint, string network) : IAsyncDisposable
    {
        /// <summary>The address with its port.</summary>
        public IPEndPoint At => endpoint._responder.LocalEndPoint;

        /// <summary>False while another program has the port.</summary>
        public bool IsListening => endpoint._responder.IsListening;

        /// <summary>The network is not shown any more. Once.</summary>
        public ValueTask DisposeAsync() => endpoint.ReleaseAsync(network);
    }
}
