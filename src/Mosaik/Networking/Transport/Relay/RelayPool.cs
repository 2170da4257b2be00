using Mosaik.Primitives;

namespace Mosaik.Networking.Transport.Relay;

/// <summary>
/// A node's relay connections. Connections to the home relays, through which peers reach this node, stay open. Other connections are opened
/// on demand and closed after a minute without use.
/// </summary>
/// <remarks>The caller passes the time. Not thread-safe: the owner must lock.</remarks>
internal sealed class RelayPool(IRelayNetwork network, SecretKey identity, Func<string, IRelayListener> createListener)
{
    /// <summary>
    /// The maximum number of connections to non-home relays. A limit is needed because peers can publish any number of relays.
    /// </summary>
    internal const int MaxNonHomeRelays = 32;

    /// <summary>The idle timeout of a connection to a non-home relay.</summary>
    internal static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(60);

    /// <summary>The idle time after which a full pool may evict a connection. Active QUIC connections send at least every 5 s.</summary>
    internal static readonly TimeSpan MinIdleForEviction = TimeSpan.FromSeconds(15);

    private readonly Dictionary<string, Entry> _entries = new(StringComparer.Ordinal);
    private readonly List<IRelayConnection> _evictedConnections = [];
    private IReadOnlyList<string> _homeUrls = [];

    /// <summary>The earliest time at which a connection can reach its idle timeout, or null if none can.</summary>
    public TimeSpan? NextExpiry => NonHomeEntries.Select(static e => (TimeSpan?)(e.Value.LastUsedAt + IdleTimeout)).Min();

    private IEnumerable<KeyValuePair<string, Entry>> NonHomeEntries => _entries.Where(e => !_homeUrls.Contains(e.Key, StringComparer.Ordinal));

    public IReadOnlyList<IRelayConnection> Connections => [.. _entries.Values.Select(static e => e.Connection)];

    /// <summary>Gets or opens the connection to a relay. Returns null if the pool is full.</summary>
    public IRelayConnection? GetOrConnect(string url, TimeSpan now)
    {
        if (_entries.TryGetValue(url, out var entry))
        {
            entry.LastUsedAt = now;
            return entry.Connection;
        }

        if (NonHomeEntries.Count() >= MaxNonHomeRelays)
        {
            var (oldestUrl, oldestEntry) = NonHomeEntries.MinBy(static e => e.Value.LastUsedAt);
            if (now - oldestEntry.LastUsedAt < MinIdleForEviction)
                return null;
            Evict(oldestUrl);
        }

        return Add(url, now).Connection;
    }

    /// <summary>Resets a relay's idle time, for example after data was received from it.</summary>
    public void OnUsed(string url, TimeSpan now)
    {
        if (_entries.TryGetValue(url, out var entry))
            entry.LastUsedAt = now;
    }

    public IRelayConnection? Find(string url) => _entries.GetValueOrDefault(url)?.Connection;

    /// <summary>Sets the home relays. A former home relay stays connected while it is in use.</summary>
    public void SetHomeRelays(IReadOnlyList<string> urls, TimeSpan now)
    {
        foreach (var formerHome in _homeUrls.Except(urls, StringComparer.Ordinal))
            OnUsed(formerHome, now);
        _homeUrls = urls;
        foreach (var url in urls)
        {
            if (!_entries.ContainsKey(url))
                Add(url, now);
        }
    }

    /// <summary>Removes and returns the idle and evicted connections, which the owner closes outside its lock.</summary>
    public IReadOnlyList<IRelayConnection> TakeEvicted(TimeSpan now)
    {
        foreach (var (url, _) in NonHomeEntries.Where(e => now - e.Value.LastUsedAt >= IdleTimeout).ToArray())
            Evict(url);
        IRelayConnection[] evicted = [.. _evictedConnections];
        _evictedConnections.Clear();
        return evicted;
    }

    public IReadOnlyList<IRelayConnection> TakeAll()
    {
        foreach (var url in _entries.Keys.ToArray())
            Evict(url);
        return TakeEvicted(TimeSpan.Zero);
    }

    private Entry Add(string url, TimeSpan now) =>
        _entries[url] = new Entry(network.Connect(url, identity, createListener(url))) { LastUsedAt = now };

    private void Evict(string url)
    {
        if (_entries.Remove(url, out var entry))
            _evictedConnections.Add(entry.Connection);
    }

    private sealed class Entry(IRelayConnection connection)
    {
        public IRelayConnection Connection => connection;

        public TimeSpan LastUsedAt { get; set; }
    }
}
