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
/// entries.
/// </remarks>
internal sealed record CatalogState
{
    public required NetworkId Network { get; init; }

    public required PeerId Self { get; init; }

    public required DiscoveryOptions Options { get; init; }

    public ImmutableSortedDictionary<PeerId, SignedPeerEntry> Signed { get; init; } =
        ImmutableSortedDictionary<PeerId, SignedPeerEntry>.Empty;

    public ImmutableSortedDictionary<PeerId, UnsignedPeer> Unsigned { get; init; } =
        ImmutableSortedDictionary<PeerId, UnsignedPeer>.Empty;

    public ImmutableSortedDictionary<PeerId, Tombstone> Tombstones { get; init; } =
        ImmutableSortedDictionary<PeerId, Tombstone>.Empty;

    public ImmutableSortedDictionary<PeerId, RttEstimate> Rtts { get; init; } =
        ImmutableSortedDictionary<PeerId, RttEstimate>.Empty;

    public ImmutableSortedDictionary<StreamId, ImmutableSortedSet<PeerId>> ByStream { get; init; } =
        ImmutableSortedDictionary<StreamId, ImmutableSortedSet<PeerId>>.Empty;

    public ImmutableSortedDictionary<GroupId, ImmutableSortedSet<PeerId>> ByGroup { get; init; } =
        ImmutableSortedDictionary<GroupId, ImmutableSortedSet<PeerId>>.Empty;

    /// <summary>Nonstandard expiry times. All entries that are not listed here expire <c>PurgeAfter</c> after their update time.</summary>
    public ImmutableSortedDictionary<PeerId, long> ExpiryOverrides { get; init; } = ImmutableSortedDictionary<PeerId, long>.Empty;

    /// <summary>The number of known peers whose round-trip time exceeds <see cref="DiscoveryOptions.MaxRtt"/>.</summary>
    public int HiddenCount { get; init; }

    /// <summary>A lower bound for the expiry times of all entries.</summary>
    public long EarliestExpiryMs { get; init; } = long.MaxValue;

    /// <param name="nowMs">The current time, in Unix milliseconds.</param>
    /// <param name="isRustPeer">
    /// Whether the limits are for a Rust peer's entry. Rust peers announce less often, so their maximum entry age may be higher.
    /// </param>
    public CatalogTimes TimesAt(long nowMs, bool isRustPeer = false) =>
        new(nowMs, Lifetimes.MaxAgeMs(Options, isRustPeer), Options.MaxTimeDriftMs);

    public long ExpiryOf(SignedPeerEntry entry) =>
        ExpiryOverrides.TryGetValue(entry.Id, out var expiry) ? expiry : Saturating.Add(entry.Version.Update, Options.PurgeAfterMs);

    /// <summary>
    /// Whether an entry's timestamp was in the future when it was received. Such an entry expires earlier than its timestamp implies.
    /// </summary>
    public bool WasFutureDated(SignedPeerEntry entry) => ExpiryOf(entry) < Saturating.Add(entry.Version.Update, Options.PurgeAfterMs);

    public long ExpiryOf(UnsignedPeer peer) => Saturating.Add(peer.InsertedMs, Options.PurgeAfterMs);

    public bool IsFresh(SignedPeerEntry entry, long nowMs) => nowMs <= ExpiryOf(entry);

    public bool IsFresh(UnsignedPeer peer, long nowMs) => nowMs <= ExpiryOf(peer);

    public SignedPeerEntry? GetSigned(PeerId id, long nowMs) =>
        Signed.TryGetValue(id, out var entry) && IsFresh(entry, nowMs) ? entry : null;

    public PeerEntry? GetUnsigned(PeerId id, long nowMs) =>
        Unsigned.TryGetValue(id, out var peer) && IsFresh(peer, nowMs) ? peer.Entry : null;

    /// <summary>The fresh entry of a peer, signed or not.</summary>
    public PeerEntry? GetKnown(PeerId id, long nowMs) => GetSigned(id, nowMs)?.Entry ?? GetUnsigned(id, nowMs);

    public TimeSpan? RttOf(PeerId id) => Rtts.TryGetValue(id, out var estimate) ? estimate.Smoothed : null;

    /// <summary>Whether the peer's round-trip time is unknown or within the limit.</summary>
    public bool PassesMaxRtt(PeerId id) => Options.MaxRtt is not { } max || RttOf(id) is not { } rtt || rtt <= max;

    /// <summary>Counts the fresh peers within the RTT limit. Takes constant time unless an entry may have expired.</summary>
    public int PeersCountAt(long nowMs)
    {
        if (nowMs <= EarliestExpiryMs)
            return Signed.Count + Unsigned.Count - HiddenCount;
        return Signed.Count(p => IsFresh(p.Value, nowMs) && PassesMaxRtt(p.Key))
            + Unsigned.Count(p => IsFresh(p.Value, nowMs) && PassesMaxRtt(p.Key));
    }

    /// <summary>
    /// Checks whether the catalog would accept an entry, without verifying its signature. Returns the reason for rejection, or null.
    /// </summary>
    public UpsertResult? Precheck(in ParsedPeerEntry entry, long nowMs) =>
        Precheck(entry.Id, entry.NetworkId, entry.Version, entry.IsRustPeer, nowMs);

    private UpsertResult? Precheck(PeerId id, NetworkId network, PeerVersion offered, bool isRustPeer, long nowMs) => UpsertRules.Precheck(
        network == Network,
        id == Self,
        offered,
        Signed.TryGetValue(id, out var known) ? known.Version : null,
        Tombstones.TryGetValue(id, out var tombstone) && tombstone.IsAlive(nowMs) ? tombstone : null,
        TimesAt(nowMs, isRustPeer));
}

/// <summary>An unsigned entry that the local application inserted.</summary>
/// <param name="Entry">The entry.</param>
/// <param name="InsertedMs">The insertion time, from which the entry's expiry time is calculated.</param>
internal sealed record UnsignedPeer(PeerEntry Entry, long InsertedMs);
