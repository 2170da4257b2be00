namespace Mosaik.Quic.Congestion;

/// <summary>Ends the first slow start before the bottleneck queue overflows (HyStart++, RFC 9406).</summary>
/// <remarks>
/// A queue is assumed to be building up when the minimum RTT rises by one eighth (clamped to 4–16 ms) from one round trip to the next. The
/// sender then enters conservative slow start, which grows the window at a quarter of the normal rate and ends slow start after five
/// rounds. If the RTT drops again, the increase is treated as jitter and normal slow start resumes. Packets are paced, so the growth per
/// ACK does not need to be limited (§4.3).
/// </remarks>
internal sealed class HyStart
{
    public const int MinSamplesPerRound = 8;

    public const int ConservativeRounds = 5;

    private const int ConservativeDivisor = 4;
    private const int RttDivisor = 8;
    private static readonly TimeSpan MinRttThreshold = TimeSpan.FromMilliseconds(4);
    private static readonly TimeSpan MaxRttThreshold = TimeSpan.FromMilliseconds(16);

    private TimeSpan _lastRoundMinRtt = TimeSpan.MaxValue;
    private TimeSpan _currentRoundMinRtt = TimeSpan.MaxValue;
    private TimeSpan? _baselineRtt;                        // minimum RTT when conservative slow start began
    private int _sampleCount;
    private int _conservativeRoundCount;

    /// <summary>Whether the window grows more slowly, because a queue seems to build up.</summary>
    public bool IsConservative => _baselineRtt is not null;

    /// <summary>Whether slow start should end.</summary>
    public bool IsComplete => _conservativeRoundCount >= ConservativeRounds;

    public long GetWindowIncrease(long bytes) => IsConservative ? Math.Max(1, bytes / ConservativeDivisor) : bytes;

    /// <summary>Starts a new round. Called once per round trip.</summary>
    public void OnRound()
    {
        if (IsConservative)
            _conservativeRoundCount++;
        (_lastRoundMinRtt, _currentRoundMinRtt, _sampleCount) = (_currentRoundMinRtt, TimeSpan.MaxValue, 0);
    }

    public void OnSample(TimeSpan rtt)
    {
        if (rtt < _currentRoundMinRtt)
            _currentRoundMinRtt = rtt;
        if (++_sampleCount < MinSamplesPerRound)
            return;
        if (_baselineRtt is { } baseline)
        {
            if (_currentRoundMinRtt < baseline)
                (_baselineRtt, _conservativeRoundCount) = (null, 0);
        }
        else if (_lastRoundMinRtt != TimeSpan.MaxValue) // the previous round had a sample
        {
            var thresholdTicks = Math.Clamp(_lastRoundMinRtt.Ticks / RttDivisor, MinRttThreshold.Ticks, MaxRttThreshold.Ticks);
            if (_currentRoundMinRtt - _lastRoundMinRtt >= TimeSpan.FromTicks(thresholdTicks))
                _baselineRtt = _currentRoundMinRtt;
        }
    }
}
