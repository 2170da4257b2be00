namespace Mosaik.Quic.Congestion;

/// <summary>The congestion window of one path and the bytes in flight against it (RFC 9002 §7).</summary>
/// <remarks>
/// Method order: <see cref="OnPacketSent"/>; per settled packet <see cref="OnPacketRemoved"/>, and per ACK frame first
/// <see cref="OnLost"/>, then <see cref="OnAcknowledged"/> with the bytes of packets for which <see cref="MayGrow"/>
/// held.
/// </remarks>
internal abstract class CongestionController
{
    /// <summary>Every path carries datagrams of this size (RFC 9000 §14).</summary>
    public const int SmallestDatagramSize = 1200;

    /// <summary>The first window is this many bytes unless ten datagrams are fewer (RFC 9002 §7.2).</summary>
    private const long InitialWindowBytes = 14_720;

    /// <summary>Datagrams a window may lack and still count as used; the pacer sends in small bursts.</summary>
    private const int UnusedDatagramsAllowed = 3;

    /// <summary>A controller in slow start with the initial window: 12,000 bytes for datagrams of 1200.</summary>
    protected CongestionController(int maxDatagramSize = 1200)
    {
        MaxDatagramSize = maxDatagramSize;
        Window = Math.Min(10L * maxDatagramSize, Math.Max(InitialWindowBytes, 2L * maxDatagramSize));
    }

    /// <summary>Whether packets of this path are marked, so that the network can tell of congestion without dropping them.</summary>
    public EcnMarking Ecn { get; } = new();

    /// <summary>Bytes a datagram may have on this path.</summary>
    public int MaxDatagramSize { get; set; }

    /// <summary>The smallest window: two datagrams.</summary>
    public long MinimumWindow => 2L * MaxDatagramSize;

    /// <summary>Bytes that may be in flight.</summary>
    public long Window { get; protected set; }

    /// <summary>Slow start ends at this window; <see cref="long.MaxValue"/> before the first loss.</summary>
    public long SlowStartThreshold { get; protected set; } = long.MaxValue;

    /// <summary>Bytes of packets that count as in flight and are neither acknowledged nor lost.</summary>
    public long BytesInFlight { get; private set; }

    /// <summary>Bytes of all packets so far that counted as in flight when they were sent.</summary>
    public long BytesSent { get; private set; }

    /// <summary>Bytes that may be sent now.</summary>
    public long Available => Math.Max(0, Window - BytesInFlight);

    /// <summary>Whether the window still doubles per round trip.</summary>
    public bool IsSlowStart => Window < SlowStartThreshold;

    /// <summary>How often the window was reduced.</summary>
    public ulong CongestionEvents { get; protected set; }

    /// <summary>How often a reduction was taken back.</summary>
    public ulong UndoneReductions { get; protected set; }

    /// <summary>Bytes per tick at which packets are to leave; 0 = as window and round-trip time say.</summary>
    public double PacingRate { get; protected set; }

    /// <summary>The measurements of a controller that goes by the rate of the path, not by losses and marks.</summary>
    public DeliveryRate? Rate { get; protected init; }

    /// <summary>When the window was last reduced.</summary>
    protected TimeSpan? RecoveryStart { get; set; }

    /// <summary>When the newest packet was sent.</summary>
    protected TimeSpan LastSent { get; private set; }

    /// <summary>Whether the window was used since this was last reset.</summary>
    protected bool WasUsed { get; set; }

    /// <summary>A packet that counts as in flight was sent.</summary>
    public void OnPacketSent(TimeSpan now, int size)
    {
        if (BytesInFlight == 0)
            OnUnusedWindow(now);
        Rate?.OnSent(now, BytesInFlight);
        BytesInFlight += size;
        BytesSent += size;
        LastSent = now;
        WasUsed |= IsSlowStart
            ? BytesInFlight >= Window / 2
            : BytesInFlight + (long)UnusedDatagramsAllowed * MaxDatagramSize >= Window;
    }

    /// <summary>A packet that counted as in flight was acknowledged, lost or forgotten.</summary>
    public void OnPacketRemoved(int size)
    {
        BytesInFlight -= size;
        if (BytesInFlight < 0)
            throw new InvalidOperationException("More bytes were removed than were in flight.");
    }

    /// <summary>
    /// Whether a packet sent at that time opens the window when it is acknowledged: not before the last reduction.
    /// </summary>
    public bool MayGrow(TimeSpan timeSent) => RecoveryStart is null || timeSent > RecoveryStart;

    /// <summary>
    /// Packets were acknowledged; <paramref name="bytes"/> counts those for which <see cref="MayGrow"/> held.
    /// </summary>
    /// <param name="now">The time.</param>
    /// <param name="newestTimeSent">When the newest of them was sent.</param>
    /// <param name="bytes">Their bytes.</param>
    /// <param name="smoothedRtt">The path's smoothed round-trip time, with this acknowledgement's sample.</param>
    /// <param name="sample">That sample, if there is one.</param>
    public abstract void OnAcknowledged(
        TimeSpan now, TimeSpan newestTimeSent, long bytes, TimeSpan smoothedRtt, TimeSpan? sample = null);

    /// <summary>
    /// Packets were lost, or marked by a router whose queue is long, the newest of them sent at that time; true when this
    /// reduced the window.
    /// </summary>
    public abstract bool OnLost(TimeSpan now, TimeSpan newestTimeSent, long bytes);

    /// <summary>The last reduction was for nothing: what counted as lost has arrived (RFC 9438 §4.9).</summary>
    public virtual void UndoReduction()
    {
    }

    /// <summary>The last reduction stays, whatever arrives later.</summary>
    public virtual void KeepReduction()
    {
    }

    /// <summary>Everything was lost for three probe timeouts: start again from the minimum (RFC 9002 §7.6.2).</summary>
    public abstract void OnPersistentCongestion();

    /// <summary>The application did not use the window since the last acknowledgement that opened it.</summary>
    protected virtual void OnUnusedWindow(TimeSpan now)
    {
    }
}
