namespace Mosaik.Networking.Protocol;

/// <summary>
/// Selects a node's home relays: the nearest relay as primary, whose URL the node publishes, and a standby for immediate failover.
/// </summary>
/// <remarks>
/// <para>The class performs no I/O: the owner reports probe results and connection changes, and must hold a lock.</para> <para>The first
/// relay to respond becomes the primary. Every change must propagate to peers, so selection uses hysteresis. The current relay is replaced
/// only after two consecutive failures, or if another relay's latency is below two thirds of the current relay's latency. Latency is the
/// median of the last three probes.</para>
/// <para>A relay can answer probes but refuse connections. A selected relay that is unconnected after two consecutive rounds therefore
/// is replaced by the relay that has been passed over for the longest time, so that the node tries all relays in turn.</para>
/// </remarks>
internal sealed class HomeRelays(IEnumerable<string> urls)
{
    /// <summary>The number of consecutive failed probes after which a relay is replaced.</summary>
    internal const int MaxFailures = 2;

    private readonly Relay[] _relays = [.. urls.Distinct(StringComparer.Ordinal).Select(static u => new Relay(u))];
    private Relay? _primary;
    private Relay? _standby;
    private Relay? _publishedRelay;
    private long _roundCount;

    /// <summary>The relays to stay connected to: the primary, then the standby, if they exist.</summary>
    public IReadOnlyList<string> SelectedUrls => [.. new[] { _primary, _standby }.OfType<Relay>().Select(static r => r.Url)];

    /// <summary>The relay that the node publishes to peers, or null.</summary>
    public string? PublishedUrl => _publishedRelay?.Url;

    /// <summary>Records the result of a probe. The latency is null if the probe failed.</summary>
    public void OnProbed(string url, TimeSpan? latency)
    {
        var relay = Find(url);
        relay.OnProbed(latency);
        if (latency is null || relay == _primary || relay == _standby)
            return;
        if (_primary is null)
            _primary = relay;
        else
            _standby ??= relay;
    }

    /// <summary>Re-evaluates the selection after all relays have been probed.</summary>
    public void OnRoundEnded()
    {
        _roundCount++;
        foreach (var relay in _relays)
            relay.OnRoundEnded(_roundCount, isSelected: relay == _primary || relay == _standby);
        var primary = SelectRelay(_primary, excludedRelay: null);
        if (primary != _primary)
            (_primary, _standby) = (primary, _primary);
        _standby = SelectRelay(_standby == _primary ? null : _standby, excludedRelay: _primary);
        UpdatePublishedRelay();
    }

    public void OnConnectionChanged(string url, bool isConnected)
    {
        if (Array.Find(_relays, r => r.Url == url) is not { } relay)
            return; // a peer's relay, used only to reach that peer
        relay.OnConnectionChanged(isConnected);
        UpdatePublishedRelay();
    }

    /// <summary>Returns the current relay, unless it has failed, refuses connections, or another relay is much faster.</summary>
    private Relay? SelectRelay(Relay? current, Relay? excludedRelay)
    {
        var best = _relays.Where(r => r != excludedRelay && r.ConsecutiveFailures == 0 && r.Latency is not null)
            .MinBy(static r => (r.RefusedInRound, r.Latency));
        if (current?.Latency is not { } latency || current.ConsecutiveFailures >= MaxFailures || (current.IsRefusing && best is not null))
            return best;
        return best is { RefusedInRound: 0, Latency: { } bestLatency } && bestLatency * 3 < latency * 2 ? best : current;
    }

    /// <summary>
    /// Updates the published relay. The standby is promoted if it is connected and the primary is not. If neither is connected, the
    /// published relay is kept until it has failed <see cref="MaxFailures"/> probes, because it may only be restarting.
    /// </summary>
    private void UpdatePublishedRelay()
    {
        if (_primary is not { IsConnected: true } && _standby is { IsConnected: true })
            (_primary, _standby) = (_standby, _primary);
        if (_primary is { IsConnected: true })
            _publishedRelay = _primary;
        else if (_publishedRelay is { ConsecutiveFailures: >= MaxFailures })
            _publishedRelay = null;
    }

    private Relay Find(string url) => Array.Find(_relays, r => r.Url == url) ?? throw new ArgumentException(
        $"{url} is not a configured relay.", nameof(url));

    private sealed class Relay(string url)
    {
        private const int MaxLatencySamples = 3;

        private readonly Queue<TimeSpan> _latencies = new();
        private int _unconnectedRounds;

        public string Url => url;

        public bool IsConnected { get; private set; }

        /// <summary>Whether the relay is selected and answers probes, but has accepted no connection.</summary>
        public bool IsRefusing => _unconnectedRounds >= MaxFailures;

        /// <summary>The last round in which the relay was refusing, or zero if it has accepted a connection since.</summary>
        public long RefusedInRound { get; private set; }

        public int ConsecutiveFailures { get; private set; }

        /// <summary>The median latency of the recent successful probes, or null if there are none.</summary>
        public TimeSpan? Latency => _latencies.Count == 0 ? null : _latencies.Order().ElementAt((_latencies.Count - 1) / 2);

        public void OnConnectionChanged(bool isConnected)
        {
            IsConnected = isConnected;
            if (isConnected)
                (_unconnectedRounds, RefusedInRound) = (0, 0);
        }

        public void OnRoundEnded(long round, bool isSelected)
        {
            _unconnectedRounds = isSelected && !IsConnected && ConsecutiveFailures == 0 ? _unconnectedRounds + 1 : 0;
            if (IsRefusing)
                RefusedInRound = round;
        }

        public void OnProbed(TimeSpan? latency)
        {
            ConsecutiveFailures = latency is null ? ConsecutiveFailures + 1 : 0;
            if (latency is not { } sample)
                return;
            _latencies.Enqueue(sample);
            if (_latencies.Count > MaxLatencySamples)
                _latencies.Dequeue();
        }
    }
}
