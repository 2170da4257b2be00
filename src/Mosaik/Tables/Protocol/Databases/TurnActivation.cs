namespace Mosaik.Tables.Protocol.Databases;

/// <summary>Decides from a database's log whether its nodes take turns on the hot rows, or race (docs/protocol/scheduling.md#turns).</summary>
/// <remarks>
/// Turns save the work of rejected attempts, but let only one node commit at a time. Under moderate contention, the better choice depends on the
/// round trips and the CPUs, so a trial compares the commit rates. Turns prevent the rejections that justify them, so they also expire.
/// </remarks>
internal sealed class TurnActivation
{
    // These constants count batches with retries. The trial starts late, because the nodes need some turns to find the hot rows.
    public const int WindowBatches = 24, ActiveBatches = 1024, TrialStart = 48, TrialEnd = 112, MinBackoff = 1024, MaxBackoff = 16_384;

    private const double MinTrialShare = 0.8;

    private readonly HashSet<ulong> _windowSessions = [];
    private (int Applied, int Rejected) _window;
    private (ulong Revision, TimeSpan Time) _start; // of the window or the trial
    private double? _racingRate; // null if the turns need no trial
    private int _batchCount, _backoff, _remainingBackoff, _rejectedBeforeTrial;

    public bool IsActive { get; private set; }

    /// <summary>Records a batch that has brought the database to <paramref name="revision"/>.</summary>
    public void OnBatch(ulong session, RetryTally tally, ulong revision, TimeSpan now)
    {
        if (tally.Applied + tally.Rejected == 0)
            return;
        if (++_batchCount == (IsActive ? TrialStart : 1))
            _start = (revision, now);
        var rate = now > _start.Time ? ((double)revision - _start.Revision) / (now - _start.Time).TotalSeconds : (double?)null;
        if (IsActive)
        {
            CheckTurns(rate);
            return;
        }

        _windowSessions.Add(session);
        _window = (_window.Applied + tally.Applied, _window.Rejected + tally.Rejected);
        if (_batchCount == WindowBatches)
            CloseWindow(rate);
    }

    private void CheckTurns(double? rate)
    {
        var hasFailedTrial = _batchCount == TrialEnd && rate < MinTrialShare * _racingRate;
        if (_batchCount == TrialEnd)
            _remainingBackoff = _backoff = hasFailedTrial ? Math.Clamp(2 * _backoff, MinBackoff, MaxBackoff) : 0;
        if (hasFailedTrial || _batchCount == ActiveBatches)
            (IsActive, _batchCount) = (false, 0);
    }

    private void CloseWindow(double? rate)
    {
        // N racing nodes send N batches in about the time of one turn. Racing is therefore better as long as 2/N of the retries commit.
        var (retries, nodes) = (_window.Applied + _window.Rejected, Math.Max(3, _windowSessions.Count));
        var isAllowed = _remainingBackoff == 0 || _window.Rejected > 3 * _rejectedBeforeTrial; // a failed trial says nothing about a heavier load
        if (isAllowed && _window.Applied * nodes < 2 * retries)
            (IsActive, _rejectedBeforeTrial, _racingRate) = (true, _window.Rejected, _window.Applied * nodes < retries ? null : rate);
        _remainingBackoff = Math.Max(0, _remainingBackoff - WindowBatches);
        (_window, _batchCount) = (default, 0);
        _windowSessions.Clear();
    }
}
