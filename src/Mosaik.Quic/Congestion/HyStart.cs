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
    public const int MinSamples = 8;

    public const int ConservativeRounds = 5;

    private const int ConservativeDivisor = 4;
    private const int RttDivisor = 8;
    private static readonly TimeSpan MinRise = TimeSpan.FromMilliseconds(4);
    private static readonly TimeSpan MaxRise = TimeSpan.FromMilliseconds(16);

    private TimeSpan _lastRoundMinRtt = TimeSpan.MaxValue;
    private TimeSpan _currentRoundMinRtt = TimeSpan.MaxValue;
    private TimeSpan? _baseline;                        // minimum RTT when conservative slow start began
    private int _samples;
    private int _rounds;

    /// <summary>Whether the window grows more slowly, because a queue seems to build up.</summary>
    public bool IsConservative => _baseline is not null;

    /// <summary>Whether slow start should end.</summary>
    public bool IsComplete => _rounds >= ConservativeRounds;

    public long GrowthFor(long bytes) => IsConservative ? Math.Max(1, bytes / ConservativeDivisor) : bytes;

    /// <summary>Starts a new round. Called once per round trip.</summary>
    public void OnRound()
    {
        if (IsConservative)
            _rounds++;
        (_lastRoundMinRtt, _currentRoundMinRtt, _samples) = (_currentRoundMinRtt, TimeSpan.MaxValue, 0);
    }

    public void OnSample(TimeSpan rtt)
    {
        if (rtt < _currentRoundMinRtt)
            _currentRoundMinRtt = rtt;
        if (++_samples < MinSamples)
            return;
        if (_baseline is { } baseline)
        {
            if (_currentRoundMinRtt < baseline)
                (_baseline, _rounds) = (null, 0);
        }
        else if (_lastRoundMinRtt != TimeSpan.MaxValue
            && _currentRoundMinRtt - _lastRoundMinRtt >= TimeSpan.FromTicks(Math.Clamp(_lastRoundMinRtt.Ticks / RttDivisor, MinRise.Ticks, MaxRise.Ticks)))
        {
            _baseline = _currentRoundMinRtt;
        }
    }
}
