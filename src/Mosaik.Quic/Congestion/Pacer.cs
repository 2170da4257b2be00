namespace Mosaik.Quic.Congestion;

/// <summary>Spreads packets over the round trip (RFC 9002 §7.7).</summary>
/// <remarks>
/// <para>The pacer is a token bucket, with one token per byte. It fills at 1.25 × window / smoothed RTT, holds 2 ms of tokens (10 to 64
/// datagrams), and starts full. Pacing is disabled below a smoothed RTT of 1 ms, where the timer overhead would outweigh the benefit.</para>
/// <para>Call <see cref="GetBudget"/> before a batch of datagrams and <see cref="OnSent"/> after it. If the budget is zero, wait until
/// <see cref="NextSendTime"/>.</para>
/// <para>When the tokens no longer cover one datagram, sending pauses until they reach <see cref="ResumeThreshold"/> (2 ms of tokens, 1 to 10
/// datagrams). A fast path therefore sends a few large batches instead of many small batches.</para>
/// <para>ACK-only packets are not paced, because the ACKs for a fast download would exceed the receiver's pacing rate. Probe packets are sent
/// regardless of the budget, but they consume tokens, so the token count can become negative.</para>
/// </remarks>
internal sealed class Pacer
{
    /// <summary>The rate relative to window / RTT.</summary>
    public const double Gain = 1.25;

    public const int MinBurstDatagrams = 10;

    public const int MaxBurstDatagrams = 64;

    /// <summary>The bucket capacity, as time at the pacing rate.</summary>
    public static readonly TimeSpan BurstTime = TimeSpan.FromMilliseconds(2);

    /// <summary>
    /// Replaces <see cref="BurstTime"/> when the congestion controller sets the pacing rate. <see cref="Gain"/> is not applied to such a
    /// rate, so a larger bucket is needed to catch up after a late timer.
    /// </summary>
    public static readonly TimeSpan ExplicitRateBurstTime = TimeSpan.FromMilliseconds(8);

    /// <summary>The smoothed RTT below which nothing is paced.</summary>
    public static readonly TimeSpan MinPacedRtt = TimeSpan.FromMilliseconds(1);

    private double _tokens;
    private double _bytesPerTick;
    private double _capacity;
    private int _maxDatagramSize;
    private TimeSpan _filledAt;
    private bool _isPaused;
    private bool _isPaced;

    public long Capacity => (long)_capacity;

    /// <summary>
    /// Returns the byte limit of the next batch, rounded down to whole datagrams. Returns 0 if the sender must wait, or
    /// <see cref="long.MaxValue"/> if pacing is disabled.
    /// </summary>
    /// <param name="now">The current time.</param>
    /// <param name="smoothedRtt">The path's smoothed RTT.</param>
    /// <param name="window">The path's congestion window.</param>
    /// <param name="maxDatagramSize">The datagram size in bytes.</param>
    /// <param name="explicitRate">The controller's rate in bytes per tick, or 0 to derive it from the window and the RTT.</param>
    public long GetBudget(TimeSpan now, TimeSpan smoothedRtt, long window, int maxDatagramSize, double explicitRate = 0)
    {
        Refill(now, smoothedRtt, window, maxDatagramSize, explicitRate);
        if (!_isPaced)
            return long.MaxValue;
        if (_isPaused && _tokens < ResumeThreshold)
            return 0;
        _isPaused = _tokens < maxDatagramSize;
        return _isPaused ? 0 : (long)_tokens / maxDatagramSize * maxDatagramSize;
    }

    /// <summary>Deducts the in-flight bytes of a sent batch.</summary>
    public void OnSent(long bytes)
    {
        if (!_isPaced)
            return;
        _tokens -= bytes;
        if (_tokens < _maxDatagramSize)
            _isPaused = true;
    }

    /// <summary>When the budget becomes nonzero. Valid after a call to <see cref="GetBudget"/>.</summary>
    public TimeSpan NextSendTime
    {
        get
        {
            if (!_isPaced || !_isPaused)
                return _filledAt;
            var missingTokens = ResumeThreshold - _tokens;
            return missingTokens <= 0 ? _filledAt : _filledAt + TimeSpan.FromTicks((long)Math.Ceiling(missingTokens / _bytesPerTick));
        }
    }

    private double ResumeThreshold =>
        Math.Clamp(_bytesPerTick * BurstTime.Ticks, _maxDatagramSize, (double)MinBurstDatagrams * _maxDatagramSize);

    private void Refill(TimeSpan now, TimeSpan smoothedRtt, long window, int maxDatagramSize, double explicitRate)
    {
        _maxDatagramSize = maxDatagramSize;
        var wasPaced = _isPaced;
        _isPaced = smoothedRtt >= MinPacedRtt;
        if (!_isPaced)
        {
            _filledAt = now;
            return;
        }
        _bytesPerTick = explicitRate > 0 ? explicitRate : Gain * window / smoothedRtt.Ticks;
        _capacity = Math.Clamp(
            _bytesPerTick * (explicitRate > 0 ? ExplicitRateBurstTime : BurstTime).Ticks,
            (double)MinBurstDatagrams * maxDatagramSize, (double)MaxBurstDatagrams * maxDatagramSize);
        if (!wasPaced)
        {
            _isPaused = false;
            _tokens = _capacity;
        }
        else if (now > _filledAt)
        {
            _tokens += (now - _filledAt).Ticks * _bytesPerTick;
        }
        _tokens = Math.Min(_tokens, _capacity);
        if (now > _filledAt)
            _filledAt = now;
    }
}
