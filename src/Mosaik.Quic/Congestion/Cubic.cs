
namespace Mosaik.Quic.Congestion;

/// <summary>CUBIC (RFC 9438), the default controller.</summary>
/// <remarks>
/// <para>The formulas measure windows in datagrams. After a reduction the window follows W(t) = C·(t − K)³ + W_max, where t is the time
/// since congestion avoidance began, W_max is the window before the reduction, and K is the time to reach W_max again.</para>
/// <para>In each round trip, the window grows toward W(t + RTT), but by at most 50% (§4.2, §4.4, §4.5). If the window that Reno would have
/// (W_est) exceeds W(t), the window is set to W_est instead (§4.3).</para>
/// <para>A reduction multiplies the window by β = 0.7. §4.6 multiplies the bytes in flight instead, but that would count a loss twice here,
/// because lost packets have already been subtracted from them. Using the window is safe, because it never grows while it is unused.</para>
/// <para>After persistent congestion, congestion avoidance restarts with K = 0 and W_max = window (§4.8).</para>
/// </remarks>
internal class Cubic(int maxDatagramSize = 1200) : LossBasedController(maxDatagramSize)
{
    /// <summary>The multiplicative decrease factor (§4.6).</summary>
    public const double Beta = 0.7;

    /// <summary>The steepness of the curve, datagrams per second³ (§5).</summary>
    public const double C = 0.4;

    /// <summary>The additive increase that, with decrease factor β, matches Reno's average throughput (§4.3).</summary>
    private const double RenoAlpha = 3 * (1 - Beta) / (1 + Beta);

    private double _maxWindow;          // W_max, bytes; 0 = unknown
    private double _priorWindow;        // the window before the last reduction, bytes
    private double _renoWindow;         // W_est, bytes
    private double _fractionalGrowth;           // growth of less than one byte, carried over to the next ACK
    private double _secondsToMaxWindow;      // K
    private TimeSpan? _epochStart;      // t = 0: when this congestion avoidance phase (epoch) began, or null outside one
    private TimeSpan _lastAckAt;
    private (double MaxWindow, double PriorWindow, double RenoWindow, double SecondsToMaxWindow, TimeSpan? EpochStart) _beforeReduction;

    /// <summary>W_max in bytes, 0 while unknown.</summary>
    public long MaxWindow => (long)_maxWindow;

    /// <summary>K: seconds from the start of the epoch to W_max.</summary>
    public double SecondsToMaxWindow => _secondsToMaxWindow;

    protected override void Grow(TimeSpan now, long bytes, TimeSpan smoothedRtt)
    {
        if (_epochStart is null)
            StartEpoch(now);
        _lastAckAt = now;

        var seconds = (now - _epochStart!.Value).TotalSeconds;   // set by StartEpoch
        double step;

        // Once W_est has regained the window before the reduction, it grows at Reno's full rate of one datagram per round trip (§4.3).
        var alpha = _renoWindow >= _priorWindow ? 1 : RenoAlpha;
        _renoWindow += alpha * MaxDatagramSize * bytes / Window;
        if (ComputeCubicWindow(seconds) < _renoWindow)
        {
            step = _renoWindow - Window;
        }
        else
        {
            var target = Math.Clamp(ComputeCubicWindow(seconds + smoothedRtt.TotalSeconds), Window, 1.5 * Window);
            step = (target - Window) * bytes / Window;
        }
        if (step <= 0)
            return;
        step += _fractionalGrowth;
        var wholeBytes = (long)step;
        _fractionalGrowth = step - wholeBytes;
        Window += wholeBytes;
    }

    protected override void Reduce(TimeSpan now)
    {
        _beforeReduction = (_maxWindow, _priorWindow, _renoWindow, _secondsToMaxWindow, _epochStart);
        double window = Window;
        _priorWindow = window;
        // Fast convergence (§4.7): if the window has not regained W_max, aim lower, to release bandwidth to other flows.
        _maxWindow = window < _maxWindow ? window * (1 + Beta) / 2 : window;
        Window = Math.Max((long)(window * Beta), MinimumWindow);
        SlowStartThreshold = Window;
        _epochStart = null;
    }

    protected override void RestoreStateBeforeReduction() =>
        (_maxWindow, _priorWindow, _renoWindow, _secondsToMaxWindow, _epochStart) = _beforeReduction;

    protected override void ResetAfterPersistentCongestion()
    {
        _maxWindow = 0;
        _epochStart = null;
    }

    // Shifts the epoch, so that t excludes the time in which the application did not fill the window (§5.8).
    protected override void OnUnusedWindow(TimeSpan now)
    {
        if (_epochStart is null)
            return;
        _epochStart += now - _lastAckAt;
        _lastAckAt = now;
    }

    private void StartEpoch(TimeSpan now)
    {
        _epochStart = now;
        _lastAckAt = now;
        _fractionalGrowth = 0;
        _renoWindow = Window;
        if (_maxWindow <= Window)
        {
            // W_max is unknown, or slow start has already exceeded it. Start at the flat part of the curve (K = 0).
            _maxWindow = Window;
            _secondsToMaxWindow = 0;
        }
        else
        {
            _secondsToMaxWindow = Math.Cbrt((_maxWindow - Window) / MaxDatagramSize / C);
        }
    }

    private double ComputeCubicWindow(double seconds)
    {
        var tMinusK = seconds - _secondsToMaxWindow;
        return C * tMinusK * tMinusK * tMinusK * MaxDatagramSize + _maxWindow;
    }
}
