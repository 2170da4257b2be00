namespace Mosaik.Discovery.Protocol.Catalog;

/// <summary>Computes when a peer's entry expires and when its keep-alive is overdue.</summary>
/// <remarks>
/// <para>.NET peers are expected to refresh their entries at this node's announce interval, and Rust peers every 22.5 s to 67.5 s. If a
/// peer takes longer twice in a row, its timeout becomes three times the shorter of those intervals, which covers the jitter range.</para>
/// <para>An entry expires <see cref="DiscoveryOptions.PurgeAfter"/> after its update, but a Rust peer's entry lasts at least until its
/// keep-alive is overdue. A future-dated entry expires relative to its receipt. Otherwise a dead peer with a fast clock would stay listed
/// until that future time.</para>
/// </remarks>
internal sealed class Lifetimes(DiscoveryOptions options)
{
    /// <summary>The longest announce interval of a Rust peer, plus 10%.</summary>
    public const long PlainPatienceMs = 74_250;

    private const int LongestToShortest = 3;

    private readonly long _longestMs = (long)(1.1 * LongestInterval(options));
    private readonly long _patienceMs = (long)Math.Max(
        1.1 * LongestInterval(options), Math.Min(2 * LongestInterval(options), 0.75 * options.PurgeAfterMs));

    /// <summary>The lower bound of all keep-alive timeouts.</summary>
    public long ShortestPatienceMs => _patienceMs;

    /// <summary>Returns the maximum age at which a received entry is accepted.</summary>
    public static long MaxAgeMs(DiscoveryOptions options, bool isPlain) =>
        isPlain ? Math.Max(options.PurgeAfterMs, PlainPatienceMs) : options.PurgeAfterMs;

    /// <summary>Returns how long a peer may go without a keep-alive before it is considered missing.</summary>
    public long PatienceWith(CatalogPlace place)
    {
        var isPlain = place.Signed is { Entry.IsPlain: true };
        var longest = isPlain ? PlainPatienceMs : _longestMs;
        var patience = isPlain ? Math.Max(_patienceMs, PlainPatienceMs) : _patienceMs;
        return place.PaceMs > longest ? Math.Max(patience, LongestToShortest * place.PaceMs) : patience;
    }

    /// <summary>Returns the expiry time of a slot's signed entry.</summary>
    public long ExpiryOf(CatalogPlace place, SignedPeerEntry entry)
    {
        var life = entry.Entry.IsPlain ? Math.Max(options.PurgeAfterMs, PatienceWith(place)) : options.PurgeAfterMs;
        return Saturating.Add(IsAhead(place, entry) ? place.ReceivedMs : entry.Version.Update, life);
    }

    /// <summary>Whether an entry's timestamp is later than its receipt by more than the tolerated clock skew.</summary>
    public bool IsAhead(CatalogPlace place, SignedPeerEntry entry) =>
        entry.Version.Update > Saturating.Add(place.ReceivedMs, options.MaxTimeDriftMs);

    private static double LongestInterval(DiscoveryOptions options) =>
        options.AnnounceInterval.TotalMilliseconds * (1 + options.AnnounceJitter);
}
