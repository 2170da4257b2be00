namespace Mosaik.Streams.Protocol.Broadcasting;

/// <summary>
/// Determines one connected peer's health from the bytes that it has sent and acknowledged (docs/protocol/streams.md#failure-detection).
/// </summary>
internal sealed class PeerHealthCore
{
    /// <summary>A peer is suspected to have failed if it ignores probes for this long plus four round-trip times.</summary>
    public static readonly TimeSpan SuspicionTimeout = TimeSpan.FromSeconds(2);

    private const int BulkThresholdBytes = 16 * 1024;

    private static readonly TimeSpan ProbeInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan BulkWindow = TimeSpan.FromSeconds(2);

    /// <summary>
    /// The maximum silence that one sampling interval can contribute. A longer interval may mean that this node was paused, not the peer.
    /// </summary>
    private static readonly TimeSpan MaxSilencePerSample = TimeSpan.FromSeconds(1);

    private TimeSpan? _sampledAt;
    private TimeSpan _silenceDuration, _nextProbeAt, _windowEndsAt, _bulkUntil;
    private long _windowBytes;

    /// <summary>
    /// Records a traffic sample and returns the peer's health. A peer with bulk traffic (<see cref="BulkThresholdBytes"/> within
    /// <see cref="BulkWindow"/>) is reported as transferring, because its responses may be queued behind that data.
    /// </summary>
    /// <param name="bytes">The bytes that the peer has sent or acknowledged since the previous sample.</param>
    /// <param name="rtt">The round-trip time to the peer.</param>
    /// <param name="now">The time.</param>
    /// <param name="shouldProbe">Whether the caller must send a probe, which the peer's transport will acknowledge.</param>
    public PeerHealth OnSample(long bytes, TimeSpan rtt, TimeSpan now, out bool shouldProbe)
    {
        var elapsed = now - _sampledAt;
        _sampledAt = now;
        if (bytes > 0)
        {
            _silenceDuration = TimeSpan.Zero;
            _nextProbeAt = now + ProbeInterval;
        }
        else if (elapsed is { } step) // null for the first sample
        {
            _silenceDuration += step < MaxSilencePerSample ? step : MaxSilencePerSample;
        }

        shouldProbe = now >= _nextProbeAt;
        if (shouldProbe)
            _nextProbeAt = now + ProbeInterval;

        DetectBulkTraffic(bytes, elapsed, now);
        if (_silenceDuration >= SuspicionTimeout + (4 * rtt))
            return PeerHealth.Suspected;
        return now < _bulkUntil ? PeerHealth.Transferring : PeerHealth.Responsive;
    }

    private void DetectBulkTraffic(long bytes, TimeSpan? elapsed, TimeSpan now)
    {
        if (now >= _windowEndsAt)
        {
            _windowBytes = 0;
            _windowEndsAt = now + BulkWindow;
        }

        // The bytes of the first sample, or of a sample that spans more than one window, say nothing about the current rate.
        if (elapsed is null || elapsed > BulkWindow || bytes <= 0)
            return;
        _windowBytes += bytes;
        if (_windowBytes >= BulkThresholdBytes)
            _bulkUntil = now + BulkWindow;
    }
}
