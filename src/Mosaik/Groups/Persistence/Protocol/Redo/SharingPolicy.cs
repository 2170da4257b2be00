namespace Mosaik.Groups.Persistence.Protocol.Redo;

/// <summary>
/// Decides when a node uses its <see cref="RedoLog"/>. The log costs extra writes and fences the directory, so it is used only while the
/// batches of several groups overlap frequently. Not thread-safe.
/// </summary>
/// <param name="threshold">The number of overlapping batches per <see cref="Window"/> at which sharing starts.</param>
internal sealed class SharingPolicy(int threshold)
{
    public static readonly TimeSpan Window = TimeSpan.FromSeconds(1);

    // Two groups would take turns in the redo log, and would never share an fsync.
    private const int MinGroups = 3;

    private TimeSpan _windowEnd, _busyUntil, _pausedUntil;
    private int _inFlight, _overlaps;

    public void OnBatchStarted(TimeSpan now)
    {
        if (++_inFlight < MinGroups)
            return;
        if (now >= _windowEnd)
            (_windowEnd, _overlaps) = (now + Window, 0);
        if (++_overlaps >= threshold)
            _busyUntil = now + Window;
    }

    public void OnBatchCompleted() => _inFlight--;

    public void Pause(TimeSpan until) => _pausedUntil = until > _pausedUntil ? until : _pausedUntil;

    public bool ShouldShare(TimeSpan now) => now >= _pausedUntil && now < _busyUntil;
}
