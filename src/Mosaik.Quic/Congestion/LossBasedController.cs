namespace Mosaik.Quic.Congestion;

/// <summary>A controller to which every loss is a sign of congestion (RFC 9002 §7.3, appendix B).</summary>
/// <remarks>
/// <para>
/// This base keeps what all loss-based controllers share: slow start, the first one with a look at the round-trip time
/// (<see cref="HyStart"/>), the recovery period (one reduction per round
/// trip: packets sent before it began neither open nor reduce the window again), the collapse to
/// <see cref="CongestionController.MinimumWindow"/> on persistent congestion, and the rule that the window grows only while it is used. The
/// subclass says how to grow in congestion avoidance and by how much to reduce.
/// </para>
/// <para>
/// The window counts as used when, at some moment of this round trip or the last, the bytes in flight were at least
/// half of it in slow start, all of it but three datagrams later. So no caller has to tell whether it ran out of data,
/// and a drain that processes many ACKs before the next packet is sent does not look like an idle application.
/// </para>
/// </remarks>
internal abstract class LossBasedController(int maxDatagramSize) : CongestionController(maxDatagramSize)
{
    private readonly HyStart _firstSlowStart = new();
    private (long Window, long Threshold, TimeSpan? RecoveryStart)? _beforeReduction;
    private TimeSpan _roundStart;
    private bool _usedLastRound;

    /// <inheritdoc/>
    public sealed override void OnAcknowledged(
        TimeSpan now, TimeSpan newestTimeSent, long bytes, TimeSpan smoothedRtt, TimeSpan? sample = null)
    {
        if (newestTimeSent > _roundStart)
        {
            // A packet sent after the round began is acknowledged: a round trip has passed.
            _roundStart = LastSent;
            _usedLastRound = WasUsed;
            WasUsed = false;
            _firstSlowStart.OnRound();
        }
        var isFirstSlowStart = SlowStartThreshold == long.MaxValue;
        if (isFirstSlowStart && sample is { } rtt)
            _firstSlowStart.OnSample(rtt);
        if (!WasUsed && !_usedLastRound)
        {
            OnUnusedWindow(now);
            return;
        }
        if (isFirstSlowStart)
        {
            Window += _firstSlowStart.GrowthFor(bytes);
            if (_firstSlowStart.IsOver)
                SlowStartThreshold = Window;
            return;
        }
        if (IsSlowStart)
        {
            var step = Math.Min(bytes, SlowStartThreshold - Window);
            Window += step;
            bytes -= step;
        }
        if (bytes > 0)
            Grow(now, bytes, smoothedRtt);
    }

    /// <inheritdoc/>
    public sealed override bool OnLost(TimeSpan now, TimeSpan newestTimeSent, long bytes)
    {
        if (!MayGrow(newestTimeSent))
            return false;
        _beforeReduction = (Window, SlowStartThreshold, RecoveryStart);
        RecoveryStart = now;
        CongestionEvents++;
        Reduce(now);
        Window = Math.Max(Window, MinimumWindow);
        return true;
    }

    /// <inheritdoc/>
    public sealed override void UndoReduction()
    {
        if (_beforeReduction is not { } before)
            return;
        _beforeReduction = null;
        Window = Math.Max(Window, before.Window);
        SlowStartThreshold = before.Threshold;
        RecoveryStart = before.RecoveryStart;
        UndoneReductions++;
        Restore();
    }

    /// <inheritdoc/>
    public sealed override void KeepReduction() => _beforeReduction = null;

    /// <inheritdoc/>
    public sealed override void OnPersistentCongestion()
    {
        Window = MinimumWindow;
        RecoveryStart = null;
        _beforeReduction = null;
        Restart();
    }

    /// <summary>Opens the window in congestion avoidance.</summary>
    protected abstract void Grow(TimeSpan now, long bytes, TimeSpan smoothedRtt);

    /// <summary>
    /// Reduces <see cref="CongestionController.Window"/> and sets <see cref="CongestionController.SlowStartThreshold"/>; the minimum is applied afterwards.
    /// </summary>
    protected abstract void Reduce(TimeSpan now);

    /// <summary>Takes the subclass's part of the last reduction back.</summary>
    protected abstract void Restore();

    /// <summary>Forgets the history of the window after persistent congestion.</summary>
    protected abstract void Restart();
}
