namespace Mosaik.Backups.Protocol;

/// <summary>
/// Finds a requested time in the log of one epoch, whose timestamps may come from a wrong clock (docs/protocol/continuous-backup.md#time).
/// </summary>
/// <remarks>
/// Each backward jump of the timestamps starts a new <i>run</i>. For example, 100, 3701, 102, 103 has two runs, and the time 102 lies within
/// both. The run with the closest timestamp is chosen, and all entries before that run are restored whatever their timestamps.
/// </remarks>
internal sealed class BackupTimeline
{
    // Old backups repeat the highest timestamp while the clock was below it. Tolerated clock skew affects fewer objects than this.
    private const int MinStalledObjects = 4;

    private readonly List<LogObjectName> _objects;
    private readonly long _maxTime;
    private readonly int _lastIncluded = -1; // the position of the object in which the restore ends

    /// <param name="snapshots">The snapshots in the part of the log that <paramref name="logs"/> covers.</param>
    /// <param name="logs">The log objects.</param>
    /// <param name="maxTime">The requested time in Unix milliseconds.</param>
    public BackupTimeline(IEnumerable<SnapshotName> snapshots, IEnumerable<LogObjectName> logs, long maxTime)
    {
        var snapshotEntries = snapshots.Select(static s => new LogObjectName(s.Index, s.Index, s.Time, s.Time, IsLinked: false, Bytes: 0));
        _objects = [.. logs.Concat(snapshotEntries).OrderBy(static item => item.LastIndex)];
        _maxTime = maxTime;
        var closestTime = -1L;
        var runStart = 0;
        for (var end = 0; end < _objects.Count; end++)
        {
            var isLastRun = end == _objects.Count - 1;
            if (!isLastRun && !IsBackwardJump(_objects[end], _objects[end + 1]))
                continue;
            var position = _objects.FindLastIndex(end, end - runStart + 1, item => item.FirstTime <= maxTime);
            if (position >= 0 && (isLastRun || _objects[end].LastTime > maxTime) && GetLastIncludedTime(position) > closestTime)
            {
                closestTime = GetLastIncludedTime(position);
                _lastIncluded = position;
                MinIndex = runStart == 0 ? 0 : _objects[runStart - 1].LastIndex;
                MaxIndex = isLastRun ? ulong.MaxValue : _objects[end].LastIndex;
            }

            runStart = end + 1;
        }
    }

    /// <summary>The last log index before the chosen run, or 0.</summary>
    public ulong MinIndex { get; }

    /// <summary>The last log index of the chosen run.</summary>
    public ulong MaxIndex { get; } = ulong.MaxValue;

    public static string DescribeWrongClock(long time) =>
        $"a wrong clock has dated writes in the backup near {BackupLocation.FormatTime(time)}, so the state may be older or newer than requested";

    /// <summary>Whether the restore needs an object that ends at a log index and starts at a time.</summary>
    public bool Includes(ulong lastIndex, long firstTime) => lastIndex <= MinIndex || (lastIndex <= MaxIndex && firstTime <= _maxTime);

    /// <summary>Returns why the timestamps around the requested time are suspect, or null.</summary>
    public string? FindWarning()
    {
        if (_objects.Find(item => item.LastTime > _maxTime) is not { } firstLater || _lastIncluded < 0)
            return _maxTime != long.MaxValue && IsStalled(_objects.Count - MinStalledObjects) ? DescribeWrongClock(_objects[^1].LastTime) : null;
        var laterTime = firstLater.FirstTime > _maxTime ? firstLater.FirstTime : firstLater.LastTime;
        if (_objects.Exists(item => item.FirstIndex > firstLater.LastIndex && item.FirstTime < laterTime - BackupClock.ToleranceMs))
            return DescribeWrongClock(laterTime);

        // A new leader that cannot date its predecessor's writes gives them the time of its election, and uploads them as unlinked. They can
        // follow a snapshot or the writes of another failover, and can overlap what the predecessor has uploaded.
        var last = _objects[_lastIncluded];
        if (last.LastTime < _maxTime && _objects.Exists(item => item is { IsLinked: false, Bytes: > 0 } && item.FirstTime == laterTime && item.LastIndex > last.LastIndex))
        {
            return $"writes between {BackupLocation.FormatTime(last.LastTime)} and {BackupLocation.FormatTime(laterTime)} may have the time of a failover "
                + "instead of their own, so the state may lack them";
        }

        // Stalled timestamps follow a jump. If the clock was ahead, that jump is presumably the largest pause before them.
        var pause = laterTime - GetLastIncludedTime(_lastIncluded);
        for (var i = Math.Max(0, _lastIncluded - MinStalledObjects); i < _objects.Count; i++)
        {
            if (i > _lastIncluded + 1 && _objects[i].LastTime - _objects[i - 1].LastTime >= pause)
                break;
            if (IsStalled(i))
                return DescribeWrongClock(_objects[i].LastTime);
        }

        return null;
    }

    // Two leaders may give different times to the same entries, which is not a jump.
    private static bool IsBackwardJump(LogObjectName previous, LogObjectName next) =>
        next.FirstIndex > previous.LastIndex && next.FirstTime < previous.LastTime - BackupClock.ToleranceMs;

    private long GetLastIncludedTime(int position) =>
        _objects[position].LastTime <= _maxTime ? _objects[position].LastTime : _objects[position].FirstTime;

    private bool IsStalled(int position) => position >= 0 && MinStalledObjects == _objects.Skip(position)
        .TakeWhile(item => item.LastTime == _objects[position].LastTime).Where(static item => item.IsLinked).Take(MinStalledObjects).Count();
}
