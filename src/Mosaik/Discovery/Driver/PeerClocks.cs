using Mosaik.Diagnostics;
using Mosaik.Discovery.Protocol;
using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

/// <summary>
/// Finds out by how much the clock of a peer differs whose entry seems to come from the wrong time, and tells a person:
/// beyond <see cref="DiscoveryOptions.MaxTimeDrift"/> the two do not hear each other.
/// </summary>
/// <remarks>
/// An entry may just be old, so the peer is pinged: the answer is signed at that moment. At most once a minute per peer
/// without being asked, and four at a time. Thread-safe.
/// </remarks>
internal sealed class PeerClocks(DiscoveryDriver driver, TimeSpan tolerance)
{
    private const int MaxRunning = 4;
    private static readonly TimeSpan Interval = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private readonly PeerLogLimiter _asked = new(Interval, CatalogStore.MaxEntries);
    private readonly PeerLogLimiter _told = new(Interval, CatalogStore.MaxEntries);
    private int _running;

    /// <summary>What is tolerated.</summary>
    public TimeSpan Tolerance => tolerance;

    /// <summary>Called when a comparison that nobody has asked for finds a difference. Must not throw.</summary>
    public Func<PeerId, CancellationToken, Task>? Differs { get; set; }

    /// <summary>Whether the time of an entry that its own node has just sent is one that is not tolerated.</summary>
    public bool IsSuspicious(PeerVersion version) =>
        !Saturating.IsWithin(version.Update, driver.WallMs, (long)tolerance.TotalMilliseconds);

    /// <summary>Compares the clocks beside everything else.</summary>
    public void Compare(PeerId peer)
    {
        lock (_lock)
        {
            if (_running >= MaxRunning || !_asked.TryPass(peer, driver.Now.Monotonic, out _))
                return;
            _running++;
        }
        driver.Start(async () =>
        {
            try
            {
                if (await MeasureAsync(peer, driver.Node.Termination).ConfigureAwait(false) is not null && Differs is { } differs)
                    await differs(peer, driver.Node.Termination).ConfigureAwait(false);
            }
            finally
            {
                lock (_lock)
                    _running--;
            }
        });
    }

    /// <summary>Compares the clocks now.</summary>
    /// <returns>
    /// By how much that of the peer is ahead, or below zero behind; null if that is tolerated, or it does not answer.
    /// </returns>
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
            if (!_told.TryPass(peer, driver.Now.Monotonic, out _))
                return ahead;
        }
        DiscoveryLog.ClocksDiffer(driver.Logger, peer, Describe(ahead), TimeText.Of(tolerance));
        driver.Node.Note(new NodeEvent(NodeEventKind.ClocksDiffer, peer) { Text = Describe(ahead) });
        return ahead;
    }

    /// <summary>Such as <c>3 min ahead of</c>.</summary>
    public static string Describe(TimeSpan ahead) =>
        TimeText.Of(ahead.Duration()) + (ahead > TimeSpan.Zero ? " ahead of" : " behind");
}
