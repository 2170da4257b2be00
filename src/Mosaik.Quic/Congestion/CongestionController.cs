namespace Mosaik.Quic.Congestion;

/// <summary>Tracks the congestion window and the bytes in flight of one path (RFC 9002 §7).</summary>
/// <remarks>
/// For each packet, call <see cref="OnPacketSent"/>, and then <see cref="OnPacketRemoved"/> when the packet is no longer in flight. For
/// each ACK frame, call <see cref="OnLost"/> before <see cref="OnAcknowledged"/>.
/// </remarks>
internal abstract class CongestionController(int maxDatagramSize = 1200)
{
    /// <summary>The datagram size that every path must support (RFC 9000 §14).</summary>
    public const int MinDatagramSize = 1200;

    /// <summary>Caps the initial window of ten datagrams (RFC 9002 §7.2).</summary>
    private const long MaxInitialWindowBytes = 14_720;

    /// <summary>The window counts as fully used with up to this many datagrams free, because the pacer sends in small bursts.</summary>
    private const int MaxUnusedDatagrams = 3;

    public EcnMarking Ecn { get; } = new();

    public int MaxDatagramSize { get; set; } = maxDatagramSize;

    public long MinimumWindow => 2L * MaxDatagramSize;

    /// <summary>Bytes that may be in flight.</summary>
    public long Window { get; protected set; } = Math.Min(10L * maxDatagramSize, Math.Max(MaxInitialWindowBytes, 2L * maxDatagramSize));

    /// <summary>The window size at which slow start ends; <see cref="long.MaxValue"/> until the first slow start has ended.</summary>
    public long SlowStartThreshold { get; protected set; } = long.MaxValue;

    /// <summary>Bytes of packets that count as in flight and are neither acknowledged nor lost.</summary>
    public long BytesInFlight { get; private set; }

    /// <summary>Total bytes of sent packets that counted as in flight.</summary>
    public long BytesSent { get; private set; }

    public long AvailableBytes => Math.Max(0, Window - BytesInFlight);

    public bool IsSlowStart => Window < SlowStartThreshold;

    /// <summary>The number of window reductions.</summary>
    public ulong CongestionEvents { get; protected set; }

    /// <summary>The number of reductions that were undone because the loss was spurious.</summary>
    public ulong UndoneReductions { get; protected set; }

    /// <summary>The pacing rate in bytes per tick, or 0 to derive it from the window and the RTT.</summary>
    public double PacingRate { get; protected set; }

    /// <summary>The delivery rate estimator of a rate-based controller; null for a loss-based controller.</summary>
    public DeliveryRateEstimator? RateEstimator { get; protected set; }

    /// <summary>When the window was last reduced.</summary>
    protected TimeSpan? RecoveryStart { get; set; }

    protected TimeSpan LastSentAt { get; private set; }

    /// <summary>Whether the window has been fully used since this flag was last cleared.</summary>
    protected bool WasWindowFullyUsed { get; set; }

    /// <summary>Records a sent packet that counts toward the bytes in flight.</summary>
    public void OnPacketSent(TimeSpan now, int size)
    {
        if (BytesInFlight == 0)
            OnUnusedWindow(now);
        RateEstimator?.OnSent(now, BytesInFlight);
        BytesInFlight += size;
        BytesSent += size;
        LastSentAt = now;

        // Slow start doubles the window in each round trip, so half of the window counts as full use.
        WasWindowFullyUsed |= IsSlowStart
            ? BytesInFlight >= Window / 2
            : BytesInFlight + (long)MaxUnusedDatagrams * MaxDatagramSize >= Window;
    }

    /// <summary>Subtracts an acknowledged, lost or discarded packet from the bytes in flight.</summary>
    public void OnPacketRemoved(int size)
    {
        BytesInFlight -= size;
        if (BytesInFlight < 0)
            throw new InvalidOperationException("More bytes were removed than were in flight.");
    }

    /// <summary>Whether a packet was sent after the last window reduction. Only ACKs for such packets may grow the window.</summary>
    public bool IsSentAfterReduction(TimeSpan timeSent) => RecoveryStart is null || timeSent > RecoveryStart;

    /// <summary>Handles newly acknowledged packets.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="newestTimeSent">When the newest acknowledged packet was sent.</param>
    /// <param name="bytes">The total size of the acknowledged packets for which <see cref="IsSentAfterReduction"/> is true.</param>
    /// <param name="smoothedRtt">The path's smoothed RTT, including <paramref name="sample"/>.</param>
    /// <param name="sample">The RTT sample from this ACK, if any.</param>
    public abstract void OnAcknowledged(
        TimeSpan now, TimeSpan newestTimeSent, long bytes, TimeSpan smoothedRtt, TimeSpan? sample = null);

    /// <summary>Handles lost or ECN-CE marked packets. Returns true if the window was reduced.</summary>
    public abstract bool OnLost(TimeSpan now, TimeSpan newestTimeSent, long bytes);

    /// <summary>Undoes the last reduction because the loss was spurious (RFC 9438 §4.9).</summary>
    public virtual void UndoReduction()
    {
    }

    /// <summary>Makes the last reduction final, so that it can no longer be undone.</summary>
    public virtual void ConfirmReduction()
    {
    }

    /// <summary>Resets the window to its minimum after all packets sent during three probe timeouts were lost (RFC 9002 §7.6.2).</summary>
    public abstract void OnPersistentCongestion();

    /// <summary>Copies the state of a path to a controller that decides for it, but is not told about individual packets.</summary>
    protected void CopyPathStateTo(CongestionController other) =>
        (other.MaxDatagramSize, other.BytesInFlight, other.Window) = (MaxDatagramSize, BytesInFlight, Window);

    /// <summary>Called when the application sends too little data to fill the window.</summary>
    protected virtual void OnUnusedWindow(TimeSpan now)
    {
    }
}
