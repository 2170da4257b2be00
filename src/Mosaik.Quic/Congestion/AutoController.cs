namespace Mosaik.Quic.Congestion;

/// <summary>Runs CUBIC, and delegates to <see cref="Bbr"/> once the path has proved to be both long and lossy.</summary>
/// <remarks>
/// <para>CUBIC's rate is inversely proportional to the RTT and to the square root of the loss rate: 1.7 Mbit/s at 140 ms and 0.5%. All other
/// paths keep CUBIC, because BBR takes more than its fair share in a short queue, and ignores ECN.</para>
/// <para>CUBIC causes losses itself when it fills a queue. Only a run of frequent losses without queuing delay counts.</para>
/// </remarks>
internal sealed class AutoController(int maxDatagramSize = 1200) : Cubic(maxDatagramSize)
{
    private const int MinLossRunLength = 3, MaxDatagramsBetweenLosses = 2500;

    private static readonly TimeSpan LongRtt = TimeSpan.FromMilliseconds(10), ShortRtt = LongRtt / 2;

    // The minimum expires, because a route can become longer without a change of addresses.
    private static readonly TimeSpan MinRttLifetime = TimeSpan.FromSeconds(10);

    private Bbr? _bbr;
    private (TimeSpan Value, TimeSpan ExpiresAt) _minRtt; // of the smoothed RTT, which excludes ACK delay and most jitter
    private bool _isLongWithoutQueue;
    private (int Length, long BytesSent) _lossRun; // the consecutive window reductions, and the bytes sent before the last one

    public override void OnAcknowledged(TimeSpan now, TimeSpan newestTimeSent, long bytes, TimeSpan smoothedRtt, TimeSpan? sample = null)
    {
        if (smoothedRtt <= _minRtt.Value || now >= _minRtt.ExpiresAt)
            _minRtt = (smoothedRtt, now + MinRttLifetime);
        _isLongWithoutQueue = _minRtt.Value >= LongRtt && smoothedRtt.Ticks < _minRtt.Value.Ticks / 4 * 5;
        if (_bbr is not null && smoothedRtt < ShortRtt)
            (_bbr, RateEstimator, PacingRate, SlowStartThreshold, _lossRun) = (null, null, 0, Window, default);
        if (_bbr is null)
        {
            base.OnAcknowledged(now, newestTimeSent, bytes, smoothedRtt, sample);
            return;
        }
        CopyPathStateTo(_bbr);
        _bbr.OnAcknowledged(now, newestTimeSent, bytes, smoothedRtt, sample);
        (Window, PacingRate) = (_bbr.Window, _bbr.PacingRate);
    }

    public override bool OnLost(TimeSpan now, TimeSpan newestTimeSent, long bytes)
    {
        if (_bbr is not null)
            return _bbr.OnLost(now, newestTimeSent, bytes);
        if (!base.OnLost(now, newestTimeSent, bytes))
            return false;

        // An ECN mark has no lost bytes. It proves congestion, to which CUBIC reacts correctly.
        var isRandomLoss = bytes > 0 && _isLongWithoutQueue;
        var continuesRun = BytesSent - _lossRun.BytesSent <= (long)MaxDatagramsBetweenLosses * MaxDatagramSize;
        _lossRun = (isRandomLoss ? 1 + (continuesRun ? _lossRun.Length : 0) : 0, BytesSent);
        if (_lossRun.Length >= MinLossRunLength)
        {
            // The recovery period that has just begun hides the ACKs of earlier packets, which the new estimator does not know.
            ConfirmReduction();
            _bbr = new Bbr(MaxDatagramSize);
            RateEstimator = _bbr.RateEstimator;
        }
        return true;
    }

    public override void OnPersistentCongestion()
    {
        base.OnPersistentCongestion();
        if (_bbr is null)
            return;
        _bbr.OnPersistentCongestion();
        Window = _bbr.Window;
    }
}
