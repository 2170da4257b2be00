namespace Mosaik.Discovery.Protocol.Catalog;

/// <summary>
/// Computes two deadlines for a peer in the catalog (this node's list of peers). Each peer periodically republishes its signed entry with a
/// new timestamp (<c>Version.Update</c>) as a keep-alive. The peer counts as missing when that is overdue, and is removed when its entry expires.
/// </summary>
/// <remarks>
/// <para>.NET peers are expected to send keep-alives at this node's announce interval, and Rust peers every 22.5 s to 67.5 s.
/// <see cref="CatalogSlot.RefreshIntervalMs"/> is the observed interval: the shorter of the last two gaps between keep-alives. If it is longer
/// than expected, the timeout is at least three observed intervals, which allows for jitter.</para>
/// <para>An entry normally expires <see cref="DiscoveryOptions.PurgeAfter"/> after its timestamp. A Rust peer's entry never expires before
/// its keep-alive is overdue. If the timestamp is in the future, the lifetime is counted from the receive time instead. Otherwise a dead
/// peer whose clock was ahead would stay in the catalog too long. If a ping has shown that the peer's clock is behind, that lag is added to
/// the lifetime. An old timestamp alone proves nothing, because the entry may have been delayed.</para>
/// </remarks>
internal sealed class PeerExpiryPolicy(DiscoveryOptions options)
{
    /// <summary>The longest announce interval of a Rust peer, plus 10%.</summary>
    public const long RustKeepAliveTimeoutMs = 74_250;

    private const int ObservedIntervalMultiplier = 3;
    private const double IntervalTolerance = 1.1;

    private readonly long _maxIntervalMs = (long)(IntervalTolerance * GetMaxAnnounceIntervalMs(options));

    /// <summary>
    /// The base keep-alive timeout: twice the longest announce interval, capped at 75% of an entry's lifetime, but at least that interval
    /// plus 10%.
    /// </summary>
    public long MinKeepAliveTimeoutMs { get; } = (long)Math.Max(
        IntervalTolerance * GetMaxAnnounceIntervalMs(options), Math.Min(2 * GetMaxAnnounceIntervalMs(options), 0.75 * options.PurgeAfterMs));

    /// <summary>Returns the maximum age at which a received entry is accepted.</summary>
    public static long GetMaxAgeMs(DiscoveryOptions options, bool isRustPeer) =>
        isRustPeer ? Math.Max(options.PurgeAfterMs, RustKeepAliveTimeoutMs) : options.PurgeAfterMs;

    /// <summary>Returns the age above which an announcement has lost half of the time that it has to spare before the next one is due.</summary>
    public static long GetSuspectAgeMs(DiscoveryOptions options) => (long)(options.PurgeAfterMs - GetMaxAnnounceIntervalMs(options)) / 2;

    /// <summary>Returns how long a peer may go without a keep-alive before it is considered missing.</summary>
    public long GetKeepAliveTimeoutMs(CatalogSlot slot)
    {
        var isRustPeer = slot.Signed is { Entry.IsRustPeer: true };
        var maxInterval = isRustPeer ? RustKeepAliveTimeoutMs : _maxIntervalMs;
        var timeout = isRustPeer ? Math.Max(MinKeepAliveTimeoutMs, RustKeepAliveTimeoutMs) : MinKeepAliveTimeoutMs;
        return slot.RefreshIntervalMs > maxInterval ? Math.Max(timeout, ObservedIntervalMultiplier * slot.RefreshIntervalMs) : timeout;
    }

    public long GetExpiryMs(CatalogSlot slot, SignedPeerEntry entry, long clockLagMs)
    {
        var lifetime = entry.Entry.IsRustPeer ? Math.Max(options.PurgeAfterMs, GetKeepAliveTimeoutMs(slot)) : options.PurgeAfterMs;
        return Saturating.Add(IsFutureDated(slot, entry) ? slot.ReceivedMs : entry.Version.Update, lifetime + clockLagMs);
    }

    /// <summary>Whether an entry's timestamp is ahead of its receive time by more than the tolerated clock skew.</summary>
    public bool IsFutureDated(CatalogSlot slot, SignedPeerEntry entry) =>
        entry.Version.Update > Saturating.Add(slot.ReceivedMs, options.MaxTimeDriftMs);

    private static double GetMaxAnnounceIntervalMs(DiscoveryOptions options) =>
        options.AnnounceInterval.TotalMilliseconds * (1 + options.AnnounceJitter);
}
