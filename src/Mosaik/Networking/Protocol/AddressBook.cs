using System.Collections.Immutable;
using System.Net;
using Mosaik.Primitives;
using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Networking.Protocol;

/// <summary>
/// What a node knows about where its peers are: addresses with source and expiry. Feeds dialling
/// and nothing else: addresses of other peers are never published.
/// </summary>
/// <remarks>
/// <para>Pure: the time is passed in, the owner locks. Addresses of one peer and source are merged; each has its own
/// expiry. Hints (gossip, DHT, mDNS) are bounded per peer and source, and so are the peers that are known from hints
/// or past connections alone: the least recently updated one goes first.</para>
/// <para>What the catalog holds is asked for when a peer is resolved, and not kept a second time: that would be most of
/// the book.</para>
/// <para>Resolving: a path that works or worked lately, then by source. Expired addresses are invisible at once and
/// removed when their peer is touched or by a sweep, at the first change 30 s after the last one, and every
/// <see cref="SweepEvery"/> changes.</para>
/// </remarks>
internal sealed class AddressBook
{
    /// <summary>UDP addresses kept per peer and source for hints; a relay beside them.</summary>
    internal const int MaxHintAddresses = 16;

    /// <summary>UDP addresses kept per peer and source otherwise: more cannot be tried.</summary>
    internal const int MaxAddresses = 32;

    /// <summary>Addresses tried per peer.</summary>
    internal const int MaxResolved = 32;

    /// <summary>Peers known from hints and past connections alone.</summary>
    internal const int MaxHintPeers = 10_000;

    /// <summary>Changes between two sweeps.</summary>
    internal const int SweepEvery = 4096;

    private const int Path = -1;

    private static readonly TimeSpan SweepInterval = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan Never = TimeSpan.MaxValue;
    private static readonly TimeSpan AfterCatalog = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan AfterConnection = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan AfterRelayedConnection = TimeSpan.FromSeconds(50);
    private static readonly TimeSpan GossipLifetime = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan LongestMdns = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan DhtLifetime = TimeSpan.FromSeconds(600);

    private readonly Dictionary<PeerId, Peer> _peers = [];
    private readonly LinkedList<PeerId> _hintPeers = [];
    private TimeSpan _sweptAt;
    private int _changes;

    /// <summary>Where a peer is by the entry that the catalog holds; nowhere if it holds none.</summary>
    public Func<PeerId, ImmutableArray<TransportAddress>> Catalog { get; set; } = static _ => [];

    /// <summary>
    /// Peers with at least one address beside the catalog's, expired ones that were not swept yet included.
    /// </summary>
    public int Count => _peers.Count;

    /// <summary>
    /// Merges addresses from a source; what a peer announces on the local network replaces what it announced there before.
    /// Custom ones cannot be dialled and are left out.
    /// </summary>
    /// <param name="peer">The peer.</param>
    /// <param name="source">Not <see cref="AddressSource.Signed"/> or <see cref="AddressSource.Inbound"/>.</param>
    /// <param name="addresses">The addresses.</param>
    /// <param name="now">The monotonic time.</param>
    /// <param name="announced">For mDNS: the lifetime that was announced.</param>
    public void Add(
        PeerId peer,
        AddressSource source,
        IEnumerable<TransportAddress> addresses,
        TimeSpan now,
        TimeSpan? announced = null)
    {
        var expiry = source switch
        {
            AddressSource.Explicit => Never,
            AddressSource.Mdns => now + Min(announced ?? LongestMdns, LongestMdns),
            AddressSource.Gossip => now + GossipLifetime,
            AddressSource.Dht => now + DhtLifetime,
            _ => throw new ArgumentOutOfRangeException(nameof(source)),
        };
        if (source == AddressSource.Mdns && _peers.TryGetValue(peer, out var known))
            known.Items.RemoveAll(static i => i.Source == (int)AddressSource.Mdns);
        Merge(peer, (int)source, addresses, expiry, now);
    }

    /// <summary>
    /// Where a peer was by an entry that the catalog no longer holds, or need not hold: for another five minutes it may
    /// still be there.
    /// </summary>
    public void Recall(PeerId peer, IEnumerable<TransportAddress> addresses, TimeSpan now) =>
        Merge(peer, (int)AddressSource.Signed, addresses, now + AfterCatalog, now);

    /// <summary>A connection with the peer exists over this address.</summary>
    public void OnConnected(PeerId peer, TransportAddress address, bool isDialler, TimeSpan now)
    {
        var entry = GetOrAdd(peer);
        var item = Put(entry, SourceOf(isDialler), address, now + LifetimeOf(address, isDialler), now);
        item.Open++;
        OnChanged(peer, entry, now);
    }

    /// <summary>The connection has ended.</summary>
    public void OnDisconnected(PeerId peer, TransportAddress address, bool isDialler, TimeSpan now)
    {
        if (!_peers.TryGetValue(peer, out var entry))
            return;
        var item = entry.Items.Find(i => i.Source == SourceOf(isDialler) && i.Address == address);
        if (item is null || item.Open == 0)
            return;
        item.Open--;
        item.Expiry = now + LifetimeOf(address, isDialler);
        OnChanged(peer, entry, now);
    }

    /// <summary>The path that connected this node with the peer last, if it still counts; open ones first.</summary>
    public TransportAddress? LastPath(PeerId peer, TimeSpan now) => !_peers.TryGetValue(peer, out var entry) ? null : entry.Items
        .Where(i => i.Source is Path or (int)AddressSource.Inbound && i.IsAlive(now))
        .OrderByDescending(static i => i.Open > 0).ThenByDescending(static i => i.Updated)
        .FirstOrDefault()?.Address;

    /// <summary>Where the peer may be, the best address first, at most <see cref="MaxResolved"/>.</summary>
    public IReadOnlyList<TransportAddress> Resolve(PeerId peer, TimeSpan now)
    {
        var held = Catalog(peer).Where(IsUsable).Select(static a => (Source: (int)AddressSource.Signed, Updated: Never, Address: a));
        var kept = !_peers.TryGetValue(peer, out var entry) ? [] : entry.Items
            .Where(i => i.IsAlive(now))
            .Select(static i => (Source: i.Source == Path || i.Open > 0 ? Path : i.Source, i.Updated, i.Address));
        return [.. held.Concat(kept)
            .OrderBy(static i => i.Source)
            .ThenByDescending(static i => i.Updated)
            .Select(static i => i.Address)
            .Distinct()
            .Take(MaxResolved)];
    }

    /// <summary>A peer that dialled through a relay that is not its own leaves that a minute after.</summary>
    private static TimeSpan LifetimeOf(TransportAddress address, bool isDialler) =>
        address is TransportAddress.Relay && !isDialler ? AfterRelayedConnection : AfterConnection;

    private static int SourceOf(bool isDialler) => isDialler ? Path : (int)AddressSource.Inbound;

    private static bool IsHint(int source) =>
        source is (int)AddressSource.Mdns or (int)AddressSource.Gossip or (int)AddressSource.Dht;

    private static bool IsUsable(TransportAddress address) => address switch
    {
        TransportAddress.Ip ip => ip.Port != 0 && !ip.Address.Equals(IPAddress.Any) && !ip.Address.Equals(IPAddress.IPv6Any),
        TransportAddress.Relay => true,
        _ => false,
    };

    private static Item Put(Peer entry, int source, TransportAddress address, TimeSpan expiry, TimeSpan now)
    {
        var item = entry.Items.Find(i => i.Source == source && i.Address == address);
        if (item is null)
        {
            item = new Item(source, address);
            entry.Items.Add(item);
            Trim(entry, source, address is TransportAddress.Relay);
        }

        item.Expiry = expiry;
        item.Updated = now;
        return item;
    }

    /// <summary>Drops the oldest of a source above its limit; of relays only the newest is kept.</summary>
    private static void Trim(Peer entry, int source, bool relays)
    {
        var limit = relays ? 1 : IsHint(source) ? MaxHintAddresses : MaxAddresses;
        if (relays && !IsHint(source))
            limit = MaxAddresses;
        while (true)
        {
            Item? oldest = null;
            var count = 0;
            for (var i = 0; i < entry.Items.Count - 1; i++) // the last one is the new one
            {
                var item = entry.Items[i];
                if (item.Source != source || item.Address is TransportAddress.Relay != relays)
                    continue;
                count++;
                if (item.Open == 0 && (oldest is null || item.Updated < oldest.Updated))
                    oldest = item;
            }

            if (count < limit || oldest is null)
                return;
            entry.Items.Remove(oldest);
        }
    }

    private void Merge(PeerId peer, int source, IEnumerable<TransportAddress> addresses, TimeSpan expiry, TimeSpan now)
    {
        Peer? entry = null;
        foreach (var address in addresses)
        {
            if (!IsUsable(address))
                continue;
            entry ??= GetOrAdd(peer);
            Put(entry, source, address, expiry, now);
        }

        if (entry is not null)
            OnChanged(peer, entry, now);
    }

    private Peer GetOrAdd(PeerId peer)
    {
        if (_peers.TryGetValue(peer, out var entry))
            return entry;
        return _peers[peer] = new Peer();
    }

    /// <summary>Keeps the order of the peers that may be dropped, and drops what is too much or expired.</summary>
    private void OnChanged(PeerId peer, Peer entry, TimeSpan now)
    {
        if (!Settle(peer, entry, now))
            return;
        if (entry.Hint is not null)
        {
            _hintPeers.Remove(entry.Hint);
            _hintPeers.AddLast(entry.Hint);
        }

        while (_hintPeers.Count > MaxHintPeers)
            Remove(_hintPeers.First!.Value); // not empty
        if (++_changes < SweepEvery && now - _sweptAt < SweepInterval)
            return;
        _changes = 0;
        _sweptAt = now;
        foreach (var (other, its) in _peers.ToArray())
            Settle(other, its, now);
    }

    /// <summary>Removes expired addresses; false if nothing is left of the peer.</summary>
    private bool Settle(PeerId peer, Peer entry, TimeSpan now)
    {
        entry.Items.RemoveAll(i => !i.IsAlive(now));
        if (entry.Items.Count == 0)
        {
            Remove(peer);
            return false;
        }

        var isHint = entry.Items.TrueForAll(static i => i.Open == 0 && i.Expiry != Never);
        if (isHint && entry.Hint is null)
            entry.Hint = _hintPeers.AddLast(peer);
        else if (!isHint && entry.Hint is not null)
        {
            _hintPeers.Remove(entry.Hint);
            entry.Hint = null;
        }

        return true;
    }

    private void Remove(PeerId peer)
    {
        if (_peers.Remove(peer, out var entry) && entry.Hint is not null)
            _hintPeers.Remove(entry.Hint);
    }

    private sealed class Peer
    {
        public List<Item> Items { get; } = [];

        /// <summary>The place among peers that may be dropped; null for others.</summary>
        public LinkedListNode<PeerId>? Hint { get; set; }
    }

    private sealed class Item(int source, TransportAddress address)
    {
        public int Source { get; } = source;

        public TransportAddress Address { get; } = address;

        public TimeSpan Expiry { get; set; }

        public TimeSpan Updated { get; set; }

        /// <summary>Connections that use it now.</summary>
        public int Open { get; set; }

        public bool IsAlive(TimeSpan now) => Open > 0 || now < Expiry;
    }
}
