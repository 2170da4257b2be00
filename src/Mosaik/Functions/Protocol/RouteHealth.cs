using Mosaik.Primitives;

namespace Mosaik.Functions.Protocol;

/// <summary>How a handler compares with the other handlers of its function, from best to worst.</summary>
internal enum RouteRank
{
    Healthy,

    /// <summary>The handler gets only the calls for which no healthy handler is free.</summary>
    Slow,

    /// <summary>The handler fails some calls, or has stopped replying. It gets only calls that have waited long for a better handler.</summary>
    Unreliable,

    /// <summary>The handler gets calls only if no better handler is available.</summary>
    Failing,
}

/// <summary>
/// The recent outcomes and durations of one caller's calls to one handler, and the schedule of its probes. <see cref="OutlierDetector"/>
/// compares these records (docs/protocol/functions.md#outliers).
/// </summary>
internal sealed class RouteHealth
{
    /// <summary>Older samples fade only while this many remain, so that a caller with few calls learns too.</summary>
    private const double MinSamples = 8;

    /// <summary>The numbers of calls between two probes of a handler. The smaller number applies after <see cref="LongProbeDelay"/>.</summary>
    private const int CallsPerProbe = 100, MinCallsPerProbe = 20;

    private const int FailingStreak = 3;

    private static readonly TimeSpan HalfLife = TimeSpan.FromSeconds(1), Resolution = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan FirstProbeDelay = TimeSpan.FromSeconds(1), MaxProbeDelay = TimeSpan.FromSeconds(8);
    private static readonly TimeSpan LongProbeDelay = TimeSpan.FromMinutes(1);

    private double _levelSum, _levelSquares;
    private TimeSpan _fadedAt, _unansweredSince, _demotedAt, _recoveredAt, _probedAt, _probeDelay = FirstProbeDelay;
    private long _attemptsAtProbe;
    private long? _skippedUntilAttempt; // null unless the handler fails more calls than the others
    private int _unansweredCount, _failureStreak;
    private bool _isStalled, _isProbeDue, _isFailureConfirmed;

    public double Calls { get; private set; }

    public double Failures { get; private set; }

    /// <summary>The number of durations from which <see cref="Level"/> is computed.</summary>
    public double Samples { get; private set; }

    public double FailureRate => Failures / Calls;

    /// <summary>The mean of <see cref="ToLevel"/> over the calls that returned a response.</summary>
    public double Level => _levelSum / Samples;

    public double LevelVariance => Math.Max(0, (_levelSquares / Samples) - (Level * Level));

    /// <summary>Whether the handler fails significantly more calls than the others.</summary>
    public bool IsEjected { get; private set; }

    public bool IsSlow { get; private set; }

    public bool IsStalled => _isStalled;

    private bool IsDemoted => IsEjected || IsSlow || _isStalled;

    /// <summary>Returns the logarithm of a duration, so that a few long calls do not dominate. Differences of a few milliseconds hardly count.</summary>
    public static double ToLevel(TimeSpan duration) => Math.Log((duration + Resolution).Ticks);

    /// <summary>A handler whose probe is due competes like a healthy handler for one call.</summary>
    public RouteRank GetRank(long attempts) => _isProbeDue ? RouteRank.Healthy
        : IsEjected || attempts < _skippedUntilAttempt ? (_failureStreak >= FailingStreak ? RouteRank.Failing : RouteRank.Unreliable)
        : _isStalled || (_skippedUntilAttempt is not null && _unansweredCount > 0) ? RouteRank.Unreliable // a trial must not risk a whole burst
        : IsSlow ? RouteRank.Slow
        : RouteRank.Healthy;

    public void OnSent(TimeSpan now, long attempts)
    {
        if (_unansweredCount++ == 0)
            _unansweredSince = now;
        if (!_isProbeDue)
            return;
        (_isProbeDue, _probedAt, _attemptsAtProbe) = (false, now, attempts);
        _probeDelay = TimeMath.Min(_probeDelay * 2, MaxProbeDelay);
    }

    /// <summary>Records that the handler has replied, or that no call remains for which it owes a reply. A refusal answers only its own call.</summary>
    public void OnAnswered(bool isRefusal) => (_unansweredCount, _isStalled) = isRefusal ? (Math.Max(0, _unansweredCount - 1), _isStalled) : (0, false);

    /// <summary>Ignores a call from before the handler's recovery, because the calls of a hang time out long after the hang.</summary>
    public void OnFailed(TimeSpan sentAt, long attempts)
    {
        if (sentAt < _recoveredAt)
            return;
        Calls++;
        Failures++;
        _isFailureConfirmed = _isStalled || attempts > _skippedUntilAttempt || (_recoveredAt > TimeSpan.Zero && sentAt - _recoveredAt < LongProbeDelay);
        _failureStreak = Math.Min(_failureStreak + 1, FailingStreak);
    }

    /// <summary>Records a response or a typed error. A good result of a call that was sent after the demotion clears the handler's record.</summary>
    public void OnSucceeded(TimeSpan sentAt, bool isTypedError, double slowLevel, TimeSpan now)
    {
        if ((IsEjected || _isStalled) && sentAt > _demotedAt)
            (IsEjected, Calls, Failures, _recoveredAt, _skippedUntilAttempt) = (false, 0, 0, sentAt, null);
        _failureStreak = 0;
        Calls++;
        if (isTypedError)
            return; // a handler that rejects every request at once must not make the others appear slow
        var level = ToLevel(now - sentAt);
        if (IsSlow && sentAt > _demotedAt && level < slowLevel)
            ForgetDurations();
        Samples++;
        _levelSum += level;
        _levelSquares += level * level;
    }

    public void ForgetDurations() => (IsSlow, Samples, _levelSum, _levelSquares) = (false, 0, 0, 0);

    /// <summary>Whether several calls in a row have had no reply. A single call may simply be long.</summary>
    public bool HasBeenSilent(TimeSpan duration, TimeSpan now) => _unansweredCount > 1 && now - _unansweredSince > duration;

    /// <summary>Lets old samples fade. The evidence against a demoted handler is kept, because that handler gets almost no new samples.</summary>
    public void Fade(TimeSpan now, long attempts)
    {
        var factor = Math.Pow(0.5, (now - _fadedAt) / HalfLife);
        _fadedAt = now;
        if (!IsEjected && attempts >= _skippedUntilAttempt.GetValueOrDefault() && Calls > MinSamples)
        {
            var weight = Math.Max(factor, MinSamples / Calls);
            (Calls, Failures) = (Calls * weight, Failures * weight);
        }

        if (!IsSlow && Samples > MinSamples)
        {
            var weight = Math.Max(factor, MinSamples / Samples);
            (Samples, _levelSum, _levelSquares) = (Samples * weight, _levelSum * weight, _levelSquares * weight);
        }
    }

    /// <summary>Applies the result of a comparison. <paramref name="attempts"/> counts the caller's attempts on all routes.</summary>
    public void Judge(bool failsMore, bool isSlow, bool isStalled, int routeCount, TimeSpan now, long attempts)
    {
        // Repeated invalid requests all reach the least loaded handler. Before an ejection, the others get two rounds of calls to fail too.
        var isEjected = failsMore && (IsEjected || _isFailureConfirmed);
        _skippedUntilAttempt = failsMore ? _skippedUntilAttempt ?? (attempts + (2 * routeCount)) : null;
        _isFailureConfirmed &= failsMore;
        if (!IsDemoted && now - _probedAt > LongProbeDelay)
            _probeDelay = FirstProbeDelay;
        if ((isEjected && !IsEjected) || (!IsDemoted && (isSlow || isStalled)))
            (_demotedAt, _probedAt, _attemptsAtProbe) = (now, now, attempts);
        (IsEjected, IsSlow, _isStalled) = (isEjected, isSlow, isStalled);
    }

    /// <summary>Probes are real calls, so they are limited to a small share of the calls, unless calls wait long for the other handlers anyway.</summary>
    public void ScheduleProbe(bool lacksCapacity, TimeSpan now, long attempts) => _isProbeDue = IsDemoted && now - _probedAt >= _probeDelay
        && (lacksCapacity || attempts - _attemptsAtProbe >= (now - _probedAt >= LongProbeDelay ? MinCallsPerProbe : CallsPerProbe));
}
