using Mosaik.Diagnostics;
using Mosaik.Discovery.Protocol;
using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

/// <summary>
/// Measures and logs the clock skew of peers whose entries have implausible timestamps. Nodes ignore each other's announcements if the skew
/// exceeds <see cref="DiscoveryOptions.MaxTimeDrift"/>.
/// </summary>
/// <remarks>
/// An old timestamp does not prove clock skew, because the entry may have been signed long ago. The peer is therefore pinged, which returns
/// a newly signed entry. Background checks run at most once a minute for each peer, and at most four run concurrently. Thread-safe.
/// </remarks>
internal sealed class ClockSkewDetector(DiscoveryDriver driver, TimeSpan tolerance)
{
    private const int MaxConcurrentChecks = 4;
    private static readonly TimeSpan MinCheckInterval = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private readonly PeerLogLimiter _checkLimiter = new(MinCheckInterval, CatalogStore.MaxEntries);
    private readonly PeerLogLimiter _logLimiter = new(MinCheckInterval, CatalogStore.MaxEntries);
    private int _runningCheckCount;

    public TimeSpan Tolerance => tolerance;

    /// <summary>Called when a background check finds excessive skew. Must not throw.</summary>
    public Func<PeerId, CancellationToken, Task>? SkewDetected { get; set; }

    /// <summary>
    /// Whether a peer entry's update time (<see cref="PeerVersion.Update"/>) differs from the local time by more than
    /// <see cref="Tolerance"/>. The version must come from an entry that was just received directly from its author.
    /// </summary>
    public bool ExceedsTolerance(PeerVersion version) =>
        !Saturating.IsWithin(version.Update, driver.WallMs, (long)tolerance.TotalMilliseconds);

    public void CheckInBackground(PeerId peer)
    {
        lock (_lock)
        {
            if (_runningCheckCount >= MaxConcurrentChecks || !_checkLimiter.TryPass(peer, driver.Now.Monotonic, out _))
                return;
            _runningCheckCount++;
        }
        driver.StartBackgroundTask(async () =>
        {
            try
            {
                if (await MeasureAsync(peer, driver.Node.Termination).ConfigureAwait(false) is not null && SkewDetected is { } skewDetected)
                    await skewDetected(peer, driver.Node.Termination).ConfigureAwait(false);
            }
            finally
            {
                lock (_lock)
                    _runningCheckCount--;
            }
        });
    }

    /// <summary>Measures the skew with a ping.</summary>
    /// <returns>How far the peer's clock is ahead (negative if behind), or null if the skew is tolerable or the ping fails.</returns>
    public async ValueTask<TimeSpan?> MeasureAsync(PeerId peer, CancellationToken cancellationToken)
    {
        if (await Ping.TryRunAsync(driver, peer, cancellationToken).ConfigureAwait(false) is not { } response || !ExceedsTolerance(response.Entry.Version))
            return null;
        var skew = response.Entry.Version.UpdatedAt - driver.TimeProvider.GetUtcNow();
        lock (_lock)
        {
            if (!_logLimiter.TryPass(peer, driver.Now.Monotonic, out _))
                return skew;
        }
        DiscoveryLog.ClocksDiffer(driver.Logger, peer, FormatSkew(skew), TimeText.Format(tolerance));
        driver.Node.RecordEvent(new NodeEvent(NodeEventKind.ClocksDiffer, peer) { Text = FormatSkew(skew) });
        return skew;
    }

    /// <summary>Formats a skew, for example as <c>3 min ahead of</c>.</summary>
    public static string FormatSkew(TimeSpan skew) =>
        TimeText.Format(skew.Duration()) + (skew > TimeSpan.Zero ? " ahead of" : " behind");
}
