namespace Mosaik.Backups.Protocol;

/// <summary>
/// Detects a running cluster by watching the end of its backup. The rule compares positions instead of time stamps, so no clock has to be
/// right. An idle cluster uploads nothing, so only <see cref="ChallengeWatchCore"/> detects it.
/// </summary>
/// <param name="uploadInterval">The pause between the uploads of a busy leader.</param>
internal sealed class WriterWatchCore(TimeSpan uploadInterval)
{
    // A writer that has shown itself must stay silent for longer, because its traffic may only have paused.
    private static readonly TimeSpan FirstWait = TimeSpan.FromSeconds(3), WaitAfterUpload = TimeSpan.FromSeconds(30);

    private (ulong Epoch, ulong Index)? _end;
    private TimeSpan _silentAt;
    private bool _hasMoved;

    /// <summary>Records the result of a listing that ran between two times.</summary>
    public WriterActivity Observe((ulong Epoch, ulong Index) end, TimeSpan startedAt, TimeSpan now)
    {
        if (end != _end)
        {
            _hasMoved = _end is not null;
            (_end, _silentAt) = (end, now + uploadInterval + (_hasMoved ? WaitAfterUpload : FirstWait));
        }

        return startedAt >= _silentAt ? WriterActivity.Silent : _hasMoved ? WriterActivity.Live : WriterActivity.Unknown;
    }
}

/// <summary>Whether another cluster uses the destination of a restore. Of two observations, the higher value counts.</summary>
internal enum WriterActivity
{
    Silent,
    Unknown,
    Live,
}
