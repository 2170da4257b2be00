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
/// An entry may just be old, so the peer is pinged for a freshly signed one. Background checks are limited to one per peer and minute, and
/// four at a time. Thread-safe.
/// </remarks>
internal sealed class PeerClocks(DiscoveryDriver driver, TimeSpan tolerance)
{
    private const int MaxRunning = 4;
    private static readonly TimeSpan Interval = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private readonly PeerLogLimiter _checkLimiter = new(Interval, CatalogStore.MaxEntries);
    private readonly PeerLogLimiter _logLimiter = new(Interval, CatalogStore.MaxEntries);
    private int _running;

    /// <summary>The maximum tolerated clock skew.</summary>
    public TimeSpan Tolerance => tolerance;

    /// <summary>Called when a background check finds excessive skew. Must not throw.</summary>
    public Func<PeerId, CancellationToken, Task>? SkewDetected { get; set; }

    /// <summary>Whether the timestamp of an entry just received from its owner is outside the tolerance.</summary>
    public bool IsSuspicious(PeerVersion version) =>
        !Saturating.IsWithin(version.Update, driver.WallMs, (long)tolerance.TotalMilliseconds);

    public void CheckInBackground(PeerId peer)
    {
        lock (_lock)
        {
            if (_running >= MaxRunning || !_checkLimiter.TryPass(peer, driver.Now.Monotonic, out _))
                return;
            _running++;
        }
        driver.Start(async () =>
        {
            try
            {
                if (await MeasureAsync(peer, driver.Node.Termination).ConfigureAwait(false) is not null && SkewDetected is { } skewDetected)
                    await skewDetected(peer, driver.Node.Termination).ConfigureAwait(false);
            }
            finally
            {
                lock (_lock)
                    _running--;
            }
        });
    }

    /// <summary>Measures the skew with a ping.</summary>
    /// <returns>How far the peer's clock is ahead (negative if behind), or null if the skew is tolerable or the ping fails.</returns>
    public async ValueTask<TimeSpan?> MeasureAsync(PeerId peer, CancellationToken cancellationToken)
    {
        PingResult answer;
        try
        {
            answer = await Ping.RunAsync(driver, peer, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception e) when (e is MosaikException or OperationCanceledException)
        {
            DiscoveryLog.PingFailed(driver.Logger, peer, e.Message);
            return null;
        }
        if (!IsSuspicious(answer.Entry.Version))
            return null;
        var ahead = answer.Entry.Version.UpdatedAt - driver.TimeProvider.GetUtcNow();
        lock (_lock)
        {
            if (!_logLimiter.TryPass(peer, driver.Now.Monotonic, out _))
                return ahead;
        }
        DiscoveryLog.ClocksDiffer(driver.Logger, peer, Describe(ahead), TimeText.Of(tolerance));
        driver.Node.RecordEvent(new NodeEvent(NodeEventKind.ClocksDiffer, peer) { Text = Describe(ahead) });
        return ahead;
    }

    /// <summary>Formats a skew, for example as <c>3 min ahead of</c>.</summary>
    public static string Describe(TimeSpan ahead) =>
        TimeText.Of(ahead.Duration()) + (ahead > TimeSpan.Zero ? " ahead of" : " behind");
}
