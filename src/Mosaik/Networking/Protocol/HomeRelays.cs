namespace Mosaik.Networking.Protocol;

/// <summary>
/// Chooses the relays at which a node can always be reached: the nearest one, whose URL it publishes, and another one that takes
/// its place at once when it fails.
/// </summary>
/// <remarks>
/// <para>Pure: told of probes and connections, asked for the choice. The owner locks.</para>
/// <para>Peers have to learn each change, so small differences change nothing: another relay is chosen when its latency, the median
/// of the last three probes, is below two thirds of the present one's, or when that has failed twice in a row. The first choice is
/// whoever answers first.</para>
/// </remarks>
internal sealed class HomeRelays
{
    /// <summary>Probes in a row without an answer after which a relay is given up.</summary>
    internal const int MaxFailures = 2;

    private readonly Relay[] _relays;
    private Relay? _first;
    private Relay? _second;
    private Relay? _published;

    /// <summary>Chooses among these.</summary>
    public HomeRelays(IEnumerable<string> urls) => _relays = [.. urls.Distinct(StringComparer.Ordinal).Select(static u => new Relay(u))];

    /// <summary>The relays to stay connected to, the first choice first; at most two.</summary>
    public IReadOnlyList<string> Chosen => [.. new[] { _first, _second }.OfType<Relay>().Select(static r => r.Url)];

    /// <summary>The relay at which peers find the node; null if there is none.</summary>
    public string? Published => _published?.Url;

    /// <summary>A probe has ended.</summary>
    /// <param name="url">The relay.</param>
    /// <param name="latency">How long the answer took; null if there was none.</param>
    public void OnProbed(string url, TimeSpan? latency)
    {
        var relay = Find(url);
        relay.OnProbed(latency);
        if (latency is null || relay == _first || relay == _second)
            return;
        if (_first is null)
            _first = relay;
        else
            _second ??= relay;
    }

    /// <summary>All relays have been probed once more.</summary>
    public void OnRoundEnded()
    {
        var first = Better(_first, except: null);
        if (first != _first)
            (_first, _second) = (first, _first);
        _second = Better(_second == _first ? null : _second, except: _first);
        Publish();
    }

    /// <summary>A connection was made or lost.</summary>
    public void OnConnection(string url, bool isConnected)
    {
        if (Array.Find(_relays, r => r.Url == url) is not { } relay)
            return; // one of others, to reach them
        relay.IsConnected = isConnected;
        Publish();
    }

    /// <summary>The present choice, unless it has failed or another one is far better.</summary>
    private Relay? Better(Relay? present, Relay? except)
    {
        var best = _relays.Where(r => r != except && r.Failures == 0 && r.Latency is not null).MinBy(static r => r.Latency);
        if (present?.Latency is not { } latency || present.Failures >= MaxFailures)
            return best;
        return best?.Latency * 3 < latency * 2 ? best : present;
    }

    /// <summary>
    /// While the first choice is not connected and the second is, they change places. With neither, the node stays where it was
    /// until that relay has failed for good: it may only be restarting.
    /// </summary>
    private void Publish()
    {
        if (_first is not { IsConnected: true } && _second is { IsConnected: true })
            (_first, _second) = (_second, _first);
        if (_first is { IsConnected: true })
            _published = _first;
        else if (_published is { Failures: >= MaxFailures })
            _published = null;
    }

    private Relay Find(string url) => Array.Find(_relays, r => r.Url == url) ?? throw new ArgumentException(
        $"{url} is not a configured relay.", nameof(url));

    private sealed class Relay(string url)
    {
        private const int Window = 3;

        private readonly Queue<TimeSpan> _latencies = new();

        public string Url => url;

        public bool IsConnected { get; set; }

        /// <summary>Probes in a row without an answer.</summary>
        public int Failures { get; private set; }

        /// <summary>The median of the last probes that were answered; null if none was.</summary>
        public TimeSpan? Latency => _latencies.Count == 0 ? null : _latencies.Order().ElementAt((_latencies.Count - 1) / 2);

        public void OnProbed(TimeSpan? latency)
        {
            Failures = latency is null ? Failures + 1 : 0;
            if (latency is not { } answered)
                return;
            _latencies.Enqueue(answered);
            if (_latencies.Count > Window)
                _latencies.Dequeue();
        }
    }
}
