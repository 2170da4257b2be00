namespace Mosaik.Storage.Protocol.Redo;

/// <summary>
/// Decides when a node's Raft groups share one fsync through the <see cref="RedoLog"/>, instead of each fsyncing its own log. Sharing writes
/// every batch twice, so it is used only while batches overlap frequently. A batch
/// overlaps if at least <see cref="MinGroups"/> batches, including itself, are in flight when it starts. Not thread-safe.
/// </summary>
/// <param name="threshold">The number of overlapping batches per <see cref="Window"/> at which sharing starts.</param>
internal sealed class SharingPolicy(int threshold)
{
    public static readonly TimeSpan Window = TimeSpan.FromSeconds(1);

    // Two groups would take turns in the redo log, and would never share an fsync.
    private const int MinGroups = 3;

    private TimeSpan _windowEnd, _shareUntil, _pausedUntil;
    private int _inFlight, _overlaps;

    public void OnBatchStarted(TimeSpan now)
    {
        if (++_inFlight < MinGroups)
            return;
        if (now >= _windowEnd)
            (_windowEnd, _overlaps) = (now + Window, 0);
        if (++_overlaps >= threshold)
            _shareUntil = now + Window;
    }

    public void OnBatchCompleted() => _inFlight--;

    /// <summary>Prevents sharing until at least the given time, regardless of the load.</summary>
    public void Pause(TimeSpan until) => _pausedUntil = until > _pausedUntil ? until : _pausedUntil;

    public bool ShouldShare(TimeSpan now) => now >= _pausedUntil && now < _shareUntil;
}
