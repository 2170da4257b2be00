using System.Runtime.InteropServices;

namespace Mosaik.Quic.Streams;

/// <summary>
/// Send-side flow control for a connection or a stream (RFC 9000 §4.1). The peer raises <see cref="Limit"/>, and new data raises
/// <see cref="UsedBytes"/>. Retransmissions use no credit.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal struct SendCredit(ulong initialLimit)
{
    private ulong? _reportedBlockedLimit;

    /// <summary>The peer's limit: a stream offset, or for a connection the sum of all stream offsets.</summary>
    public ulong Limit { get; private set; } = initialLimit;

    public ulong UsedBytes { get; private set; }

    public readonly ulong AvailableBytes => Limit - UsedBytes;

    /// <summary>Raises the limit. Returns false if the new limit is not higher, which happens when frames are reordered.</summary>
    public bool TryRaise(ulong limit)
    {
        if (limit <= Limit)
            return false;
        Limit = limit;
        return true;
    }

    public void Use(int count) => UsedBytes += (ulong)count;

    /// <summary>
    /// Returns true if sending is blocked and a DATA_BLOCKED or STREAM_DATA_BLOCKED frame should be sent. Returns true only once per limit
    /// value.
    /// </summary>
    public bool TryReportBlocked()
    {
        if (AvailableBytes > 0 || _reportedBlockedLimit == Limit)
            return false;
        _reportedBlockedLimit = Limit;
        return true;
    }
}

/// <summary>The current time and the path's minimum RTT, which is zero until measured.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct PathTiming(TimeSpan Now, TimeSpan MinRtt);

/// <summary>
/// Receive-side flow control for a connection or a stream. The window slides as the application reads. A new limit is announced each time
/// the application has read one eighth of the window. This keeps seven eighths of the window available without sending a frame for every
/// small read.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal struct ReceiveCredit(ulong window)
{
    private const ulong UpdateFraction = 8;

    /// <summary>
    /// The number of round trips of data that the window should hold. Propagation and queuing delay need one round trip each, and the sum
    /// is doubled to allow for head-of-line blocking after a loss.
    /// </summary>
    private const double RoundTripsPerWindow = 4;

    private TimeSpan? _measurementStart;
    private ulong _consumedAtMeasurementStart;

    public ulong Window { get; set; } = window;

    /// <summary>The limit last announced to the peer.</summary>
    public ulong Limit { get; private set; } = window;

    /// <summary>The highest offset received. For a connection, the sum of the highest offsets of all streams.</summary>
    public ulong ReceivedBytes { get; private set; }

    /// <summary>The bytes that were read by the application or discarded.</summary>
    public ulong ConsumedBytes { get; private set; }

    /// <summary>Records received bytes. Returns false if they exceed the limit (FLOW_CONTROL_ERROR).</summary>
    public bool TryReceive(ulong count)
    {
        if (count > Limit - ReceivedBytes)
            return false;
        ReceivedBytes += count;
        return true;
    }

    public void Consume(ulong count) => ConsumedBytes += count;

    /// <summary>Whether the limit can advance enough to justify a frame.</summary>
    public readonly bool IsUpdateDue => Limit < Wire.VarInt.MaxValue && NextLimit - Limit >= Math.Max(1, Window / UpdateFraction);

    /// <summary>The limit that an update announces.</summary>
    public readonly ulong NextLimit => Math.Max(Limit, Math.Min(ConsumedBytes + Window, Wire.VarInt.MaxValue));

    /// <summary>Advances the limit to <see cref="NextLimit"/> and returns it.</summary>
    public ulong AdvanceLimit() => Limit = NextLimit;

    /// <summary>
    /// Whether the window is too small for the read rate, measured over at least one round trip. Starts the next measurement once that time
    /// has passed. Call before announcing a limit.
    /// </summary>
    public bool ShouldGrow(in PathTiming timing)
    {
        var isFirstCall = _measurementStart is null;
        var elapsed = timing.Now - (_measurementStart ?? timing.Now);
        if (!isFirstCall && elapsed < timing.MinRtt)
            return false;
        var consumed = ConsumedBytes - _consumedAtMeasurementStart;
        _measurementStart = timing.Now;
        _consumedAtMeasurementStart = ConsumedBytes;
        // At the measured rate (consumed / elapsed), would the application read more than a window in RoundTripsPerWindow round trips?
        return !isFirstCall && consumed * RoundTripsPerWindow * timing.MinRtt.Ticks > (double)Window * elapsed.Ticks;
    }
}
