using System.Collections.Immutable;
using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Primitives;

namespace Mosaik.Discovery;

/// <summary>
/// An immutable snapshot of this node's view of network membership. It contains the signed peer entries that other
/// nodes published, unsigned entries that were inserted locally, and this node's own entry. Reading it never blocks.
/// </summary>
/// <remarks>
/// Every query omits entries that have expired at the time of the query, even if they have not been purged yet. Signed
/// entries come before unsigned ones, and each kind is ordered by peer id.
/// </remarks>
public sealed class Catalog
{
    private readonly TimeProvider _timeProvider;

    internal Catalog(CatalogState state, SignedPeerEntry local, TimeProvider timeProvider)
    {
        State = state;
        Local = local;
        _timeProvider = timeProvider;
    }

    internal CatalogState State { get; }

    /// <summary>The id of the network that this catalog describes.</summary>
    public NetworkId NetworkId => State.Network;

    /// <summary>The id of this node.</summary>
    public PeerId LocalId => State.LocalId;

    /// <summary>This node's own peer entry. It is always present and never expires.</summary>
    public SignedPeerEntry Local { get; }

    /// <summary>
    /// All other nodes, with signed or unsigned entries, except those whose round-trip time exceeds
    /// <see cref="DiscoveryOptions.MaxRtt"/>.
    /// </summary>
    public IEnumerable<PeerInfo> Peers
    {
        get
        {
            var now = NowMs;
            return GetFreshEntries(now).Where(e => State.IsWithinMaxRtt(e.Id)).Select(ToInfo);
        }
    }

    /// <summary>The number of <see cref="Peers"/>. This is usually faster than enumerating them.</summary>
    public int PeersCount => State.CountPeers(NowMs);

    /// <summary>The signed entries of all other nodes, regardless of their round-trip time.</summary>
    public IEnumerable<SignedPeerEntry> SignedPeers => GetFreshSignedEntries(NowMs);

    /// <summary>The number of <see cref="SignedPeers"/>.</summary>
    public int SignedPeersCount
    {
        get
        {
            var now = NowMs;
            return now <= State.EarliestExpiryMs ? State.SignedEntries.Count : GetFreshSignedEntries(now).Count();
        }
    }

    /// <summary>The entries of the nodes that are known only through <see cref="NetworkDiscovery.InsertAsync"/>.</summary>
    public IEnumerable<PeerEntry> UnsignedPeers => GetFreshUnsignedEntries(NowMs);

    /// <summary>All nodes in the catalog, including this node.</summary>
    public IEnumerable<PeerInfo> All
    {
        get
        {
            var now = NowMs;
            return GetSignedEntriesIncludingLocal(now).Select(static e => e.Entry).Concat(GetFreshUnsignedEntries(now)).Select(ToInfo);
        }
    }

    /// <summary>The number of entries in <see cref="All"/>.</summary>
    public int Count
    {
        get
        {
            var now = NowMs;
            return now <= State.EarliestExpiryMs
                ? State.SignedEntries.Count + State.UnsignedEntries.Count + 1
                : GetFreshSignedEntries(now).Count() + GetFreshUnsignedEntries(now).Count() + 1;
        }
    }

    /// <summary>
    /// All signed entries, including this node's entry. This node sends these entries when it synchronizes catalogs with a peer.
    /// </summary>
    public IEnumerable<SignedPeerEntry> AllSigned => GetSignedEntriesIncludingLocal(NowMs);

    private long NowMs => _timeProvider.GetUtcNow().ToUnixTimeMilliseconds();

    /// <summary>
    /// Finds a node by id, unless its round-trip time exceeds <see cref="DiscoveryOptions.MaxRtt"/>. A signed entry
    /// takes precedence over an unsigned one.
    /// </summary>
    /// <param name="id">The id of a peer or of this node.</param>
    /// <returns>The peer, or null if it is unknown or its round-trip time is too long.</returns>
    public PeerInfo? Get(PeerId id) => State.IsWithinMaxRtt(id) ? GetKnown(id) : null;

    /// <summary>Finds a node's signed peer entry by id.</summary>
    /// <param name="id">The id of a peer or of this node.</param>
    /// <returns>The entry, or null if the catalog has no signed entry for the node.</returns>
    public SignedPeerEntry? GetSigned(PeerId id) => id == LocalId ? Local : State.GetSigned(id, NowMs);

    /// <summary>
    /// Finds a node by id, regardless of <see cref="DiscoveryOptions.MaxRtt"/>. Use it to distinguish a slow peer from
    /// an unknown one when accepting connections.
    /// </summary>
    /// <param name="id">The id of a peer or of this node.</param>
    /// <returns>The peer, or null if it is unknown.</returns>
    public PeerInfo? GetKnown(PeerId id) =>
        (id == LocalId ? Local.Entry : State.GetEntry(id, NowMs)) is { } entry ? ToInfo(entry) : null;

    /// <summary>
    /// Returns the peers that produce a stream, except those whose round-trip time exceeds
    /// <see cref="DiscoveryOptions.MaxRtt"/>. The lookup uses an index.
    /// </summary>
    /// <param name="stream">The stream.</param>
    /// <returns>The peers, ordered by id.</returns>
    public IEnumerable<PeerInfo> PeersOf(StreamId stream) =>
        PeersOf(State.ProducersByStream.TryGetValue(stream, out var ids) ? ids : []);

    /// <summary>
    /// Returns the peers that are members of a group, except those whose round-trip time exceeds
    /// <see cref="DiscoveryOptions.MaxRtt"/>. The lookup uses an index.
    /// </summary>
    /// <param name="group">The group.</param>
    /// <returns>The peers, ordered by id.</returns>
    public IEnumerable<PeerInfo> PeersOf(GroupId group) =>
        PeersOf(State.MembersByGroup.TryGetValue(group, out var ids) ? ids : []);

    private IEnumerable<PeerInfo> PeersOf(ImmutableSortedSet<PeerId> ids) => ids.Select(Get).OfType<PeerInfo>();

    private PeerInfo ToInfo(PeerEntry entry) => new(entry, State.GetRtt(entry.Id));

    private IEnumerable<PeerEntry> GetFreshEntries(long nowMs) => GetFreshSignedEntries(nowMs).Select(static e => e.Entry).Concat(GetFreshUnsignedEntries(nowMs));

    private IEnumerable<SignedPeerEntry> GetFreshSignedEntries(long nowMs) => State.SignedEntries.Values.Where(e => State.IsFresh(e, nowMs));

    private IEnumerable<PeerEntry> GetFreshUnsignedEntries(long nowMs) =>
        State.UnsignedEntries.Values.Where(p => State.IsFresh(p, nowMs)).Select(static p => p.Entry);

    private IEnumerable<SignedPeerEntry> GetSignedEntriesIncludingLocal(long nowMs)
    {
        var hasYieldedLocal = false;
        foreach (var entry in GetFreshSignedEntries(nowMs))
        {
            if (!hasYieldedLocal && entry.Id > LocalId)
            {
                hasYieldedLocal = true;
                yield return Local;
            }
            yield return entry;
        }
        if (!hasYieldedLocal)
            yield return Local;
    }
}
