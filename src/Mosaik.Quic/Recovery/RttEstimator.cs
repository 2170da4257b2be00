namespace Mosaik.Quic.Recovery;

/// <summary>Estimates the round-trip time (RTT) of one path (RFC 9002 §5).</summary>
/// <remarks>
/// Tracks exponentially weighted averages of the RTT (weight 1/8) and its deviation (weight 1/4). The peer's ACK delay is subtracted from a
/// sample unless the result would be below the minimum RTT. The initial estimate is 333 ms ± 166.5 ms. The caller must pass an ACK delay of
/// zero for Initial and Handshake packets, and must cap the delay at max_ack_delay once the handshake is confirmed.
/// </remarks>
internal sealed class RttEstimator
{
    /// <summary>The estimate before the first sample (RFC 9002 §6.2.2).</summary>
    public static readonly TimeSpan InitialRtt = TimeSpan.FromMilliseconds(333);

    /// <summary>The assumed precision of timers (RFC 9002 §6.1.2).</summary>
    public static readonly TimeSpan Granularity = TimeSpan.FromMilliseconds(1);

    /// <summary>Creates an estimator with no samples.</summary>
    /// <param name="initialRtt">The round-trip time assumed until the first sample; <see cref="InitialRtt"/> if not
    /// given.</param>
    public RttEstimator(TimeSpan? initialRtt = null)
    {
        Smoothed = initialRtt ?? InitialRtt;
        Variation = Smoothed / 2;
    }

    public bool HasSample { get; private set; }

    /// <summary>The last sample, or zero.</summary>
    public TimeSpan Latest { get; private set; }

    /// <summary>
    /// The smallest sample since the path was created or <see cref="ResetMinimum"/> was called. Zero before the first sample.
    /// </summary>
    public TimeSpan Min { get; private set; }

    public TimeSpan Smoothed { get; private set; }

    /// <summary>The mean deviation.</summary>
    public TimeSpan Variation { get; private set; }

    /// <summary>The probe timeout, excluding the peer's max_ack_delay and backoff: smoothed RTT + max(4 × deviation, granularity).</summary>
    public TimeSpan ProbeTimeoutBase => Smoothed + Max(TimeSpan.FromTicks(Variation.Ticks * 4), Granularity);

    /// <summary>
    /// The time threshold for declaring a packet lost: 9/8 × max(smoothed RTT, latest RTT), but at least the timer granularity.
    /// </summary>
    public TimeSpan LossDelay
    {
        get
        {
            var rtt = Max(Smoothed, Latest).Ticks;
            return Max(TimeSpan.FromTicks(rtt + rtt / 8), Granularity);
        }
    }

    /// <summary>Adds a sample. A negative sample counts as zero.</summary>
    public void Update(TimeSpan sample, TimeSpan ackDelay)
    {
        Latest = Max(sample, TimeSpan.Zero);
        if (!HasSample)
        {
            HasSample = true;
            Min = Latest;
            Smoothed = Latest;
            Variation = Latest / 2;
            return;
        }
        if (Latest < Min)
            Min = Latest;
        var adjustedRtt = Latest - Min >= ackDelay ? Latest - ackDelay : Latest;
        var deviation = (Smoothed - adjustedRtt).Duration();
        Variation = TimeSpan.FromTicks((Variation.Ticks * 3 + deviation.Ticks) / 4);
        Smoothed = TimeSpan.FromTicks((Smoothed.Ticks * 7 + adjustedRtt.Ticks) / 8);
    }

    /// <summary>Resets the minimum, which may be outdated after persistent congestion (RFC 9002 §5.2).</summary>
    public void ResetMinimum() => Min = Latest;

    private static TimeSpan Max(TimeSpan a, TimeSpan b) => a > b ? a : b;
}
