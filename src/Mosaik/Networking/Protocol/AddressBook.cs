using System.Collections.Immutable;
using System.Net;
using Mosaik.Primitives;
using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Networking.Protocol;

/// <summary>
/// Stores the addresses at which this node can try to connect to each peer. The addresses are never published. Each has an expiry and a
/// source:
/// <list type="bullet">
/// <item>Explicit: the configuration or a connect call.</item>
/// <item>Signed: the peer entry, a description of itself that the peer has signed and published.</item>
/// <item>Inbound and <see cref="OutboundPathSource"/>: a <i>path</i>, which is an address that a connection has used.</item>
/// <item>Gossip, Dht and Mdns: a <i>hint</i> from one of these discovery protocols.</item>
/// </list>
/// </summary>
/// <remarks>
/// <para>The class performs no I/O: the caller passes the current monotonic time and must hold a lock.</para>
/// <para>To bound memory, the addresses per peer and source are limited. So is the number of peers without an open connection or an
/// explicit address; the least recently updated one is evicted. Signed entries that are in the catalog (the membership list) are looked up
/// on demand instead of copied. Expired addresses are removed when their peer is updated, and by a sweep of all peers. An update
/// starts a sweep after 30 s or <see cref="MaxChangesBetweenSweeps"/> updates.</para>
/// </remarks>
internal sealed class AddressBook
{
    /// <summary>The limit on UDP addresses per peer and hint source. One relay is kept in addition.</summary>
    internal const int MaxHintAddresses = 16;

    /// <summary>The limit on UDP addresses per peer for each source that is not a hint. More addresses would never be tried.</summary>
    internal const int MaxAddresses = 32;

    internal const int MaxResolvedAddresses = 32;

    /// <summary>The limit on peers that have neither an open connection nor an explicit address.</summary>
    internal const int MaxEvictablePeers = 10_000;

    internal const int MaxChangesBetweenSweeps = 4096;

    // Sources are stored as int, to allow this value besides those of AddressSource. It marks addresses that this node has connected to,
    // and sorts first.
    private const int OutboundPathSource = -1;

    private static readonly TimeSpan SweepInterval = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan Never = TimeSpan.MaxValue;
    private static readonly TimeSpan RetainedSignedLifetime = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan PathLifetime = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan RelayedPathLifetime = TimeSpan.FromSeconds(50);
    private static readonly TimeSpan GossipLifetime = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan MaxMdnsLifetime = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan DhtLifetime = TimeSpan.FromSeconds(600);

    private readonly Dictionary<PeerId, PeerAddressList> _peers = [];
    private readonly LinkedList<PeerId> _evictionOrder = [];
    private TimeSpan _sweptAt;
    private int _changesSinceSweep;

    /// <summary>Returns the addresses in a peer's catalog entry, or an empty array if it has no entry.</summary>
    public Func<PeerId, ImmutableArray<TransportAddress>> CatalogLookup { get; set; } = static _ => [];

    /// <summary>The number of peers with a stored address, including expired addresses not yet swept. Catalog addresses do not count.</summary>
    public int Count => _peers.Count;

    /// <summary>
    /// Merges addresses from any source except Signed and Inbound. An mDNS announcement, which supplies
    /// <paramref name="announcedLifetime"/>, replaces the peer's previous one. Only UDP and relay addresses are kept.
    /// </summary>
    public void Add(
        PeerId peer,
        AddressSource source,
        IEnumerable<TransportAddress> addresses,
        TimeSpan now,
        TimeSpan? announcedLifetime = null)
    {
        var expiresAt = source switch
        {
            AddressSource.Explicit => Never,
            AddressSource.Mdns => now + Min(announcedLifetime ?? MaxMdnsLifetime, MaxMdnsLifetime),
            AddressSource.Gossip => now + GossipLifetime,
            AddressSource.Dht => now + DhtLifetime,
            _ => throw new ArgumentOutOfRangeException(nameof(source)),
        };
        if (source == AddressSource.Mdns && _peers.TryGetValue(peer, out var existingAddresses))
            existingAddresses.Items.RemoveAll(static i => i.Source == (int)AddressSource.Mdns);
        Merge(peer, (int)source, addresses, expiresAt, now);
    }

    /// <summary>
    /// Keeps a signed peer entry's addresses for five minutes, because they may still work. Used for entries that were removed from the
    /// catalog or never added to it.
    /// </summary>
    public void RetainSigned(PeerId peer, IEnumerable<TransportAddress> addresses, TimeSpan now) =>
        Merge(peer, (int)AddressSource.Signed, addresses, now + RetainedSignedLifetime, now);

    /// <summary>Records an open connection to the peer at this address.</summary>
    public void OnConnected(PeerId peer, TransportAddress address, bool isOutbound, TimeSpan now)
    {
        var peerAddresses = GetOrAdd(peer);
        var item = AddOrRefresh(peerAddresses, GetPathSource(isOutbound), address, now + GetPathLifetime(address, isOutbound), now);
        item.OpenConnectionCount++;
        OnChanged(peer, peerAddresses, now);
    }

    /// <summary>Records that the connection closed, and restarts the address's lifetime.</summary>
    public void OnDisconnected(PeerId peer, TransportAddress address, bool isOutbound, TimeSpan now)
    {
        if (!_peers.TryGetValue(peer, out var peerAddresses))
            return;
        var item = peerAddresses.Items.Find(i => i.Source == GetPathSource(isOutbound) && i.Address == address);
        if (item is null || item.OpenConnectionCount == 0)
            return;
        item.OpenConnectionCount--;
        item.ExpiresAt = now + GetPathLifetime(address, isOutbound);
        OnChanged(peer, peerAddresses, now);
    }

    /// <summary>Remembers the round-trip time of a closed connection for as long as the peer has a stored address.</summary>
    public void RecordRtt(PeerId peer, TimeSpan rtt) => _peers.GetValueOrDefault(peer)?.LastRtt = rtt;

    /// <summary>Returns the round-trip time of the connection that has closed last, or zero.</summary>
    public TimeSpan GetLastRtt(PeerId peer) => _peers.GetValueOrDefault(peer)?.LastRtt ?? TimeSpan.Zero;

    /// <summary>Returns the most recent unexpired path to the peer, preferring open connections.</summary>
    public TransportAddress? GetLastPath(PeerId peer, TimeSpan now) => _peers.GetValueOrDefault(peer)?.Items
        .Where(i => (i.Source is OutboundPathSource or (int)AddressSource.Inbound) && i.IsUnexpired(now))
        .OrderByDescending(static i => i.OpenConnectionCount > 0).ThenByDescending(static i => i.Updated)
        .FirstOrDefault()?.Address;

    /// <summary>Returns at most <see cref="MaxResolvedAddresses"/> addresses of the peer, best first.</summary>
    public IReadOnlyList<TransportAddress> Resolve(PeerId peer, TimeSpan now)
    {
        // Outbound paths and open connections come first, then the sources in enum order. Within a source, newer addresses come first,
        // and catalog addresses count as the newest.
        var catalogAddresses = CatalogLookup(peer).Where(IsUsable)
            .Select(static address => (Rank: (int)AddressSource.Signed, Updated: TimeSpan.MaxValue, Address: address));
        var storedAddresses = !_peers.TryGetValue(peer, out var peerAddresses) ? [] : peerAddresses.Items
            .Where(i => i.IsUnexpired(now))
            .Select(static i => (Rank: i.OpenConnectionCount > 0 ? OutboundPathSource : i.Source, i.Updated, i.Address));
        return [.. catalogAddresses.Concat(storedAddresses)
            .OrderBy(static i => i.Rank)
            .ThenByDescending(static i => i.Updated)
            .Select(static i => i.Address)
            .Distinct()
            .Take(MaxResolvedAddresses)];
    }

    /// <summary>
    /// Returns how long a connection's path is remembered. An inbound relayed path expires sooner, because a peer stays connected only to
    /// the relay that it advertises, and disconnects from other relays after a minute.
    /// </summary>
    private static TimeSpan GetPathLifetime(TransportAddress address, bool isOutbound) =>
        address is TransportAddress.Relay && !isOutbound ? RelayedPathLifetime : PathLifetime;

    private static int GetPathSource(bool isOutbound) => isOutbound ? OutboundPathSource : (int)AddressSource.Inbound;

    private static bool IsHint(int source) =>
        source is (int)AddressSource.Mdns or (int)AddressSource.Gossip or (int)AddressSource.Dht;

    private static bool IsUsable(TransportAddress address) => address switch
    {
        TransportAddress.Ip ip => ip.Port != 0 && !ip.Address.Equals(IPAddress.Any) && !ip.Address.Equals(IPAddress.IPv6Any),
        TransportAddress.Relay => true,
        _ => false,
    };

    private static StoredAddress AddOrRefresh(PeerAddressList peerAddresses, int source, TransportAddress address, TimeSpan expiresAt, TimeSpan now)
    {
        var item = peerAddresses.Items.Find(i => i.Source == source && i.Address == address);
        if (item is null)
        {
            item = new StoredAddress(source, address);
            peerAddresses.Items.Add(item);
            EvictExcessAddresses(peerAddresses, source, address is TransportAddress.Relay);
        }

        item.ExpiresAt = expiresAt;
        item.Updated = now;
        return item;
    }

    /// <summary>Evicts the oldest addresses of a source that exceeds its limit. A hint source keeps only its newest relay.</summary>
    private static void EvictExcessAddresses(PeerAddressList peerAddresses, int source, bool isRelay)
    {
        var hintLimit = isRelay ? 1 : MaxHintAddresses;
        var limit = IsHint(source) ? hintLimit : MaxAddresses;
        while (true)
        {
            StoredAddress? oldest = null;
            var count = 0;
            for (var i = 0; i < peerAddresses.Items.Count - 1; i++) // skip the last item, which was just added
            {
                var item = peerAddresses.Items[i];
                if (item.Source != source || (item.Address is TransportAddress.Relay) != isRelay) // relays and UDP addresses count separately
                    continue;
                count++;
                if (item.OpenConnectionCount == 0 && (oldest is null || item.Updated < oldest.Updated))
                    oldest = item;
            }

            if (count < limit || oldest is null)
                return;
            peerAddresses.Items.Remove(oldest);
        }
    }

    private void Merge(PeerId peer, int source, IEnumerable<TransportAddress> addresses, TimeSpan expiresAt, TimeSpan now)
    {
        PeerAddressList? peerAddresses = null;
        foreach (var address in addresses)
        {
            if (!IsUsable(address))
                continue;
            peerAddresses ??= GetOrAdd(peer);
            AddOrRefresh(peerAddresses, source, address, expiresAt, now);
        }

        if (peerAddresses is not null)
            OnChanged(peer, peerAddresses, now);
    }

    private PeerAddressList GetOrAdd(PeerId peer)
    {
        if (_peers.TryGetValue(peer, out var peerAddresses))
            return peerAddresses;
        return _peers[peer] = new PeerAddressList();
    }

    /// <summary>Updates the eviction order, evicts peers above the limit, and sweeps expired addresses if a sweep is due.</summary>
    private void OnChanged(PeerId peer, PeerAddressList peerAddresses, TimeSpan now)
    {
        if (!Prune(peer, peerAddresses, now))
            return;
        if (peerAddresses.EvictionNode is not null)
        {
            _evictionOrder.Remove(peerAddresses.EvictionNode);
            _evictionOrder.AddLast(peerAddresses.EvictionNode);
        }

        while (_evictionOrder.Count > MaxEvictablePeers)
            Remove(_evictionOrder.First!.Value); // the list is not empty
        if (++_changesSinceSweep < MaxChangesBetweenSweeps && now - _sweptAt < SweepInterval)
            return;
        _changesSinceSweep = 0;
        _sweptAt = now;
        foreach (var (other, otherAddresses) in _peers.ToArray())
            Prune(other, otherAddresses, now);
    }

    /// <summary>Removes the peer's expired addresses and updates whether it is evictable. Returns false if the peer was removed.</summary>
    private bool Prune(PeerId peer, PeerAddressList peerAddresses, TimeSpan now)
    {
        peerAddresses.Items.RemoveAll(i => !i.IsUnexpired(now));
        if (peerAddresses.Items.Count == 0)
        {
            Remove(peer);
            return false;
        }

        var isEvictable = peerAddresses.Items.TrueForAll(static i => i.OpenConnectionCount == 0 && i.ExpiresAt != Never);
        if (isEvictable && peerAddresses.EvictionNode is null)
            peerAddresses.EvictionNode = _evictionOrder.AddLast(peer);
        else if (!isEvictable && peerAddresses.EvictionNode is not null)
        {
            _evictionOrder.Remove(peerAddresses.EvictionNode);
            peerAddresses.EvictionNode = null;
        }

        return true;
    }

    private void Remove(PeerId peer)
    {
        if (_peers.Remove(peer, out var peerAddresses) && peerAddresses.EvictionNode is not null)
            _evictionOrder.Remove(peerAddresses.EvictionNode);
    }

    private sealed class PeerAddressList
    {
        public List<StoredAddress> Items { get; } = [];

        public TimeSpan LastRtt { get; set; }

        /// <summary>The peer's node in the eviction list, or null if the peer cannot be evicted.</summary>
        public LinkedListNode<PeerId>? EvictionNode { get; set; }
    }

    private sealed class StoredAddress(int source, TransportAddress address)
    {
        public int Source { get; } = source;

        public TransportAddress Address { get; } = address;

        public TimeSpan ExpiresAt { get; set; }

        public TimeSpan Updated { get; set; }

        public int OpenConnectionCount { get; set; }

        public bool IsUnexpired(TimeSpan now) => OpenConnectionCount > 0 || now < ExpiresAt;
    }
}
