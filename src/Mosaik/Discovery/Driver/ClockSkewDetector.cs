using Mosaik.Diagnostics;
using Mosaik.Discovery.Protocol;
using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

/// <summary>
/// Measures and logs the clock skew of peers whose entries have implausible timestamps. Nodes ignore each other's announcements if the skew
/// exceeds <see cref="DiscoveryOptions.MaxTimeDrift"/>. A smaller skew would still make entries expire early if
/// <see cref="DiscoveryOptions.PurgeAfter"/> is short, so the catalog is told to compensate for it.
/// </summary>
/// <remarks>
/// An old timestamp does not prove clock skew, because the entry may have been signed long ago. The peer is therefore pinged, which returns
/// a newly signed entry. Background checks run at most once a minute (or per PurgeAfter) for each peer, and at most four run
/// concurrently. Thread-safe.
/// </remarks>
internal sealed class ClockSkewDetector(DiscoveryDriver driver, DiscoveryOptions options)
{
    private const int MaxConcurrentChecks = 4;
    private static readonly TimeSpan MinCheckInterval = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan MaxSkewAge = TimeSpan.FromMinutes(10);

    private readonly Lock _lock = new();
    private readonly PeerLogLimiter _checkLimiter = new(TimeMath.Min(MinCheckInterval, options.PurgeAfter), CatalogStore.MaxEntries);
    private readonly PeerLogLimiter _logLimiter = new(MinCheckInterval, CatalogStore.MaxEntries);
    private int _runningCheckCount;
    private (PeerId Peer, TimeSpan Skew, TimeSpan MeasuredAt)? _lastExcessiveSkew;

    public TimeSpan Tolerance => options.MaxTimeDrift;

    /// <summary>Called when a background check finds excessive skew. Must not throw.</summary>
    public Func<PeerId, CancellationToken, Task>? SkewDetected { get; set; }

    /// <summary>
    /// Whether a peer entry's update time (<see cref="PeerVersion.Update"/>) differs from the local time by more than
    /// <see cref="Tolerance"/>. The version must come from an entry that was just received directly from its author.
    /// </summary>
    public bool ExceedsTolerance(PeerVersion version) =>
        !Saturating.IsWithin(version.Update, driver.WallMs, options.MaxTimeDriftMs);

    /// <summary>Whether an entry that was just signed is within <see cref="Tolerance"/>, but so old that it might expire before the next one.</summary>
    public bool ExpiresEarly(PeerId peer, PeerVersion version) =>
        !ExceedsTolerance(version) && GetExcessAgeMs(peer, version) > PeerExpiryPolicy.GetSuspectAgeMs(options);

    /// <summary>Whether a sender's own entry in a sync calls for a measurement. That entry may be as old as an announce interval.</summary>
    public bool IsSuspect(PeerId peer, PeerVersion version) =>
        ExceedsTolerance(version) || GetExcessAgeMs(peer, version) > options.PurgeAfterMs - PeerExpiryPolicy.GetSuspectAgeMs(options);

    /// <summary>Returns sentences that name a peer whose clock has recently exceeded <see cref="Tolerance"/>, or null if there is none.</summary>
    public string? DescribeRecentSkew()
    {
        lock (_lock)
        {
            if (_lastExcessiveSkew is not var (peer, skew, measuredAt) || driver.Now.Monotonic - measuredAt > MaxSkewAge)
                return null;
            var isCorrected = driver.State.GetSigned(peer, driver.WallMs) is { } entry && !ExceedsTolerance(entry.Version);
            return isCorrected ? null : DiscoveryException.ClocksDiffer(peer, skew, Tolerance).Message;
        }
    }

    /// <summary>Measures a peer's clock, unless the rate limits forbid it.</summary>
    /// <param name="peer">The peer.</param>
    /// <param name="announcement">The peer's entry, whose addresses are needed if the catalog has rejected it.</param>
    public void CheckInBackground(PeerId peer, ParsedPeerEntry? announcement = null)
    {
        lock (_lock)
        {
            if (_runningCheckCount >= MaxConcurrentChecks || !_checkLimiter.TryPass(peer, driver.Now.Monotonic, out _))
                return;
            _runningCheckCount++;
        }
        SignedPeerEntry? entry = null;
        var address = announcement?.Verify(driver.EntryVerifier.Verifier, out entry) == EntryFault.None ? entry?.Entry.Address : null;
        driver.StartBackgroundTask(async () =>
        {
            try
            {
                if (await MeasureAsync(address ?? peer, driver.Node.Termination).ConfigureAwait(false) is not null && SkewDetected is { } skewDetected)
                    await skewDetected(peer, driver.Node.Termination).ConfigureAwait(false);
            }
            finally
            {
                lock (_lock)
                    _runningCheckCount--;
            }
        });
    }

    /// <summary>Measures the skew with a ping, and lets the catalog compensate for a tolerable skew.</summary>
    /// <returns>How far the peer's clock is ahead (negative if behind), or null if the skew is tolerable or the ping fails.</returns>
    public async ValueTask<TimeSpan?> MeasureAsync(EndpointAddress address, CancellationToken cancellationToken)
    {
        var (peer, startedMs) = (address.Id, driver.WallMs);
        if (await Ping.TryRunAsync(driver, address, cancellationToken).ConfigureAwait(false) is not { } response)
            return null;
        if (!ExceedsTolerance(response.Entry.Version))
        {
            // The response was signed after the ping started, so network delays cannot inflate this lag.
            var lagMs = startedMs - response.Entry.Version.Update;
            if (lagMs > PeerExpiryPolicy.GetSuspectAgeMs(options) / 2)
                driver.OnClockLagMeasured(response.Entry, lagMs);
            return null;
        }

        var skew = response.Entry.Version.UpdatedAt - driver.TimeProvider.GetUtcNow();
        lock (_lock)
        {
            _lastExcessiveSkew = (peer, skew, driver.Now.Monotonic);
            if (!_logLimiter.TryPass(peer, driver.Now.Monotonic, out _))
                return skew;
        }
        DiscoveryLog.ClocksDiffer(driver.Logger, peer, FormatSkew(skew), TimeText.Format(Tolerance));
        driver.Node.RecordEvent(new NodeEvent(NodeEventKind.ClocksDiffer, peer) { Text = FormatSkew(skew) });
        return skew;
    }

    /// <summary>Formats a skew, for example as <c>3 min ahead of</c>.</summary>
    public static string FormatSkew(TimeSpan skew) =>
        TimeText.Format(skew.Duration()) + (skew > TimeSpan.Zero ? " ahead of" : " behind");

    private long GetExcessAgeMs(PeerId peer, PeerVersion version) => driver.WallMs - version.Update - driver.State.GetClockLagMs(peer);
}
