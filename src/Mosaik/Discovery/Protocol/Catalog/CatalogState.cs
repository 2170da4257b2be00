using System.Collections.Immutable;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Catalog;

/// <summary>
/// An immutable snapshot of all known peers. The discovery event loop publishes it with a volatile write, and any thread can read it
/// without a lock. This node's own entry is stored separately, in <c>LocalEntry</c>.
/// </summary>
/// <remarks>
/// A peer has either a signed or an unsigned entry. An entry is "fresh" up to and including its expiry time. Queries ignore expired
/// entries. A tombstone keeps old entries of a departed peer from being added again. Times are in Unix milliseconds.
/// </remarks>
internal sealed record CatalogState
{
    public required NetworkId Network { get; init; }

    public required PeerId LocalId { get; init; }

    public required DiscoveryOptions Options { get; init; }

    public ImmutableSortedDictionary<PeerId, SignedPeerEntry> SignedEntries { get; init; } =
        ImmutableSortedDictionary<PeerId, SignedPeerEntry>.Empty;

    public ImmutableSortedDictionary<PeerId, UnsignedPeer> UnsignedEntries { get; init; } =
        ImmutableSortedDictionary<PeerId, UnsignedPeer>.Empty;

    public ImmutableSortedDictionary<PeerId, Tombstone> Tombstones { get; init; } =
        ImmutableSortedDictionary<PeerId, Tombstone>.Empty;

    public ImmutableSortedDictionary<PeerId, RttEstimate> Rtts { get; init; } =
        ImmutableSortedDictionary<PeerId, RttEstimate>.Empty;

    public ImmutableSortedDictionary<StreamId, ImmutableSortedSet<PeerId>> ProducersByStream { get; init; } =
        ImmutableSortedDictionary<StreamId, ImmutableSortedSet<PeerId>>.Empty;

    public ImmutableSortedDictionary<GroupId, ImmutableSortedSet<PeerId>> MembersByGroup { get; init; } =
        ImmutableSortedDictionary<GroupId, ImmutableSortedSet<PeerId>>.Empty;

    public ImmutableSortedDictionary<UniqueId, ImmutableSortedSet<PeerId>> HandlersByFunction { get; init; } =
        ImmutableSortedDictionary<UniqueId, ImmutableSortedSet<PeerId>>.Empty;

    /// <summary>Nonstandard expiry times. Any other signed entry expires <c>PurgeAfter</c> after its timestamp (<c>Version.Update</c>).</summary>
    public ImmutableSortedDictionary<PeerId, long> ExpiryOverrides { get; init; } = ImmutableSortedDictionary<PeerId, long>.Empty;

    /// <summary>The peers whose clocks are known to be behind, and by how much. Their entries live that much longer.</summary>
    public ImmutableSortedDictionary<PeerId, long> ClockLags { get; init; } = ImmutableSortedDictionary<PeerId, long>.Empty;

    /// <summary>The number of known peers whose round-trip time exceeds <see cref="DiscoveryOptions.MaxRtt"/>.</summary>
    public int SlowPeerCount { get; init; }

    /// <summary>A lower bound for the expiry times of all entries.</summary>
    public long EarliestExpiryMs { get; init; } = long.MaxValue;

    /// <summary>Returns the limits for an entry's timestamp. Rust peers announce less often, so their entries may be older.</summary>
    public CatalogTimes GetTimeLimits(long nowMs, bool isRustPeer = false, long clockLagMs = 0) =>
        new(nowMs, PeerExpiryPolicy.GetMaxAgeMs(Options, isRustPeer) + clockLagMs, Options.MaxTimeDriftMs);

    public long GetClockLagMs(PeerId id) => ClockLags.GetValueOrDefault(id);

    public long GetExpiryMs(SignedPeerEntry entry) =>
        ExpiryOverrides.TryGetValue(entry.Id, out var expiry) ? expiry : Saturating.Add(entry.Version.Update, Options.PurgeAfterMs);

    /// <summary>
    /// Whether an entry's timestamp was in the future when it was received. Such an entry expires earlier than its timestamp implies.
    /// </summary>
    public bool WasFutureDated(SignedPeerEntry entry) => GetExpiryMs(entry) < Saturating.Add(entry.Version.Update, Options.PurgeAfterMs);

    public long GetExpiryMs(UnsignedPeer peer) => Saturating.Add(peer.InsertedMs, Options.PurgeAfterMs);

    public bool IsFresh(SignedPeerEntry entry, long nowMs) => nowMs <= GetExpiryMs(entry);

    public bool IsFresh(UnsignedPeer peer, long nowMs) => nowMs <= GetExpiryMs(peer);

    public SignedPeerEntry? GetSigned(PeerId id, long nowMs) =>
        SignedEntries.TryGetValue(id, out var entry) && IsFresh(entry, nowMs) ? entry : null;

    public PeerEntry? GetUnsigned(PeerId id, long nowMs) =>
        UnsignedEntries.TryGetValue(id, out var peer) && IsFresh(peer, nowMs) ? peer.Entry : null;

    /// <summary>The fresh entry of a peer, signed or not.</summary>
    public PeerEntry? GetEntry(PeerId id, long nowMs) => GetSigned(id, nowMs)?.Entry ?? GetUnsigned(id, nowMs);

    public TimeSpan? GetRtt(PeerId id) => Rtts.TryGetValue(id, out var estimate) ? estimate.Smoothed : null;

    /// <summary>Whether the peer's round-trip time is unknown or within the limit.</summary>
    public bool IsWithinMaxRtt(PeerId id) => Options.MaxRtt is not { } max || GetRtt(id) is not { } rtt || rtt <= max;

    /// <summary>Counts the fresh peers within the RTT limit. Takes constant time unless an entry may have expired.</summary>
    public int CountPeers(long nowMs)
    {
        if (nowMs <= EarliestExpiryMs)
            return SignedEntries.Count + UnsignedEntries.Count - SlowPeerCount;
        return SignedEntries.Count(p => IsFresh(p.Value, nowMs) && IsWithinMaxRtt(p.Key))
            + UnsignedEntries.Count(p => IsFresh(p.Value, nowMs) && IsWithinMaxRtt(p.Key));
    }

    /// <summary>
    /// Checks whether the catalog would accept an entry, without verifying its signature. Returns the reason for rejection, or null.
    /// </summary>
    public UpsertResult? Precheck(in ParsedPeerEntry entry, long nowMs) => UpsertRules.Precheck(
        entry.NetworkId == Network,
        entry.Id == LocalId,
        entry.Version,
        SignedEntries.TryGetValue(entry.Id, out var storedEntry) ? storedEntry.Version : null,
        Tombstones.TryGetValue(entry.Id, out var tombstone) && tombstone.IsUnexpired(nowMs) ? tombstone : null,
        GetTimeLimits(nowMs, entry.IsRustPeer, GetClockLagMs(entry.Id)));
}

/// <summary>An unsigned entry that the local application inserted. Its expiry time is calculated from the insertion time.</summary>
internal sealed record UnsignedPeer(PeerEntry Entry, long InsertedMs);
