namespace Mosaik.Quic.Congestion;

/// <summary>Base class for controllers that treat every loss as congestion (RFC 9002 §7.3, appendix B).</summary>
/// <remarks>
/// <para>This class implements slow start, the recovery period, and the reset to <see cref="CongestionController.MinimumWindow"/> on
/// persistent congestion. The first slow start uses <see cref="HyStart"/>. Packets sent before a recovery period began neither grow nor
/// reduce the window. The subclass defines the growth in congestion avoidance and the size of a reduction.</para> <para>The window grows
/// only if it was fully used during the current or the previous round trip. In slow start, this means that the bytes in flight reached half
/// the window. Afterwards, it means that at most three datagrams of the window were left. With this rule, callers do not have to report
/// that they ran out of data, and a run of ACKs between two sends does not make the application look idle.</para>
/// </remarks>
internal abstract class LossBasedController(int maxDatagramSize) : CongestionController(maxDatagramSize)
{
    private readonly HyStart _hyStart = new();
    private (long Window, long Threshold, TimeSpan? RecoveryStart)? _beforeReduction; // restored if the loss turns out to be spurious
    private TimeSpan _roundStart;
    private bool _wasFullyUsedLastRound;

    public override void OnAcknowledged(
        TimeSpan now, TimeSpan newestTimeSent, long bytes, TimeSpan smoothedRtt, TimeSpan? sample = null)
    {
        if (newestTimeSent > _roundStart)
        {
            // A packet sent after the round began is acknowledged: a round trip has passed.
            _roundStart = LastSentAt;
            _wasFullyUsedLastRound = WasWindowFullyUsed;
            WasWindowFullyUsed = false; // the base class sets this flag when it records a sent packet
            _hyStart.OnRound();
        }
        var isFirstSlowStart = SlowStartThreshold == long.MaxValue;
        if (isFirstSlowStart && sample is { } rtt)
            _hyStart.OnSample(rtt);
        if (!WasWindowFullyUsed && !_wasFullyUsedLastRound)
        {
            OnUnusedWindow(now);
            return;
        }
        if (isFirstSlowStart)
        {
            Window += _hyStart.GetWindowIncrease(bytes);
            if (_hyStart.IsComplete)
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

    public override bool OnLost(TimeSpan now, TimeSpan newestTimeSent, long bytes)
    {
        if (!IsSentAfterReduction(newestTimeSent))
            return false;
        _beforeReduction = (Window, SlowStartThreshold, RecoveryStart);
        RecoveryStart = now;
        CongestionEvents++;
        Reduce(now);
        Window = Math.Max(Window, MinimumWindow);
        return true;
    }

    public sealed override void UndoReduction()
    {
        if (_beforeReduction is not { } savedState)
            return;
        _beforeReduction = null;
        Window = Math.Max(Window, savedState.Window);
        SlowStartThreshold = savedState.Threshold;
        RecoveryStart = savedState.RecoveryStart;
        UndoneReductions++;
        RestoreStateBeforeReduction();
    }

    public sealed override void ConfirmReduction() => _beforeReduction = null;

    public override void OnPersistentCongestion()
    {
        Window = MinimumWindow;
        RecoveryStart = null;
        _beforeReduction = null;
        ResetAfterPersistentCongestion();
    }

    /// <summary>Grows the window in congestion avoidance.</summary>
    protected abstract void Grow(TimeSpan now, long bytes, TimeSpan smoothedRtt);

    /// <summary>
    /// Reduces <see cref="CongestionController.Window"/> and sets <see cref="CongestionController.SlowStartThreshold"/>; the minimum is applied afterwards.
    /// </summary>
    protected abstract void Reduce(TimeSpan now);

    protected abstract void RestoreStateBeforeReduction();

    protected abstract void ResetAfterPersistentCongestion();
}
