using Mosaik.Groups.Protocol.Histories;

namespace Mosaik.Backups.Protocol;

/// <summary>
/// The epochs and snapshots in the backup of one group, and the rules for choosing among them (docs/protocol/continuous-backup.md#epochs).
/// Each bootstrap, restore or recovery of the group starts a new Raft log, called a <i>history</i>. Each history uploads to its own numbered
/// section of the backup, an <i>epoch</i>: for example, epoch 1 before a restore and epoch 2 after it. Times are Unix milliseconds.
/// </summary>
/// <remarks>
/// The index is parsed from the object names below <c>index/</c> (see <see cref="BackupNames"/>). Everything before the retention floor, an
/// epoch and a log index, has expired.
/// </remarks>
internal sealed class BackupIndex
{
    private readonly List<SnapshotName> _snapshots = [];
    private readonly List<(ulong Epoch, ulong Index, long Time)> _missingWrites = [];
    private readonly List<(ulong Epoch, ulong First, ulong Last)> _idleRanges = [];

    /// <summary>Parses the ordered listing of a group's index. The caller then passes the record of each epoch to <see cref="AddEpoch"/>.</summary>
    public BackupIndex(string directory, IEnumerable<string> names)
    {
        GroupDirectory = directory;
        List<(string Name, (ulong Epoch, ulong Index) Position, SnapshotName? Snapshot)> objects = [];
        (ulong Epoch, ulong Index) retentionFloor = default;
        foreach (var name in names)
        {
            if (name.Split('/', '-') is not [_, _, var number, var kind, .. var fields] || BackupNames.ParseNumber(number) is not { } epoch)
                continue;
            var parsedIndex = fields is [var indexText, ..] ? BackupNames.ParseNumber(indexText) : null;
            var logIndex = parsedIndex ?? ulong.MaxValue; // an epoch's record has no index, and expires only with the whole epoch
            SnapshotName? snapshot = null;
            if (kind == "floor" && logIndex != ulong.MaxValue)
            {
                retentionFloor = (epoch, logIndex);
                HasRetentionFloor = true;
            }
            else if (kind == "rollback" && fields is [_, var targetText, var idText])
            {
                if (BackupNames.ParseTime(targetText) is { } target && BackupNames.ParseNumber(idText) is { } id)
                    Rollbacks.Add((epoch, id, target));
            }
            else if (kind == "missing" && fields is [_, var sinceText] && BackupNames.ParseTime(sinceText) is { } since)
            {
                _missingWrites.Add((epoch, logIndex, since));
            }
            else if (kind == "idle" && fields is [_, var firstText] && parsedIndex is { } last && BackupNames.ParseNumber(firstText) is { } first)
            {
                _idleRanges.Add((epoch, first, last));
            }
            else if (kind == "state" && fields is [_, var timeText, var history, var nonceText])
            {
                if (BackupNames.ParseTime(timeText) is { } time && BackupNames.ParseNumber(nonceText) is { } nonce)
                    snapshot = new SnapshotName(new EpochName(directory, epoch, history), logIndex, time, nonce);
            }

            objects.Add((name, (epoch, logIndex), snapshot));
        }

        foreach (var (name, position, snapshot) in objects)
        {
            // Ignore everything before the retention floor: a delayed request can recreate a manifest whose chunks have been deleted.
            if (position.CompareTo(retentionFloor) < 0)
                ExpiredObjects.Add(name);
            else if (snapshot is not null)
                _snapshots.Add(snapshot);
        }

        EpochNumbers = [.. objects.Select(static item => item.Position.Epoch).Where(epoch => epoch >= retentionFloor.Epoch).Distinct()];
    }

    public string GroupDirectory { get; }

    public bool HasRetentionFloor { get; }

    /// <summary>The index objects below the floor that have not been deleted yet.</summary>
    public List<string> ExpiredObjects { get; } = [];

    /// <summary>The restores of all groups that began to replace an epoch, whether or not they were committed.</summary>
    public List<(ulong Epoch, ulong RestoreId, long TargetTime)> Rollbacks { get; } = [];

    public IReadOnlyList<ulong> EpochNumbers { get; }

    /// <summary>The epochs, oldest first.</summary>
    public List<BackupEpoch> Epochs { get; } = [];

    /// <summary>The snapshots, ordered by epoch and log index.</summary>
    public IReadOnlyList<SnapshotName> Snapshots => _snapshots;

    /// <summary>Parses the ordered listing of all groups, whose names have the form index/GROUP-DIRECTORY/EPOCH/OBJECT.</summary>
    public static IEnumerable<BackupIndex> ParseAll(IEnumerable<string> names) => names.Where(static name => name.AsSpan().Count('/') >= 3)
        .GroupBy(static name => name.Split('/')[1], StringComparer.Ordinal).Select(static group => new BackupIndex(group.Key, group));

    public void AddEpoch(ulong number, EpochRecord record)
    {
        var name = new EpochName(GroupDirectory, number, BackupNames.Abbreviate(record.History.Id));
        Epochs.Add(new BackupEpoch(name, record));
        _snapshots.RemoveAll(snapshot => snapshot.Epoch.Number == number && snapshot.Epoch != name); // written by another history
    }

    public BackupEpoch? FindEpoch(GroupHistory history) => Epochs.FindLast(epoch => epoch.Record.History.Id == history.Id);

    public SnapshotName? FindLatestSnapshot(EpochName epoch) => _snapshots.FindLast(snapshot => snapshot.Epoch == epoch);

    /// <summary>Returns the earliest time of the writes after an index that a voter has not found in an epoch, or null.</summary>
    public long? FindMissingTime(EpochName epoch, ulong afterIndex) =>
        _missingWrites.Where(write => write.Epoch == epoch.Number && write.Index > afterIndex).Min(static write => (long?)write.Time);

    /// <summary>Returns the index up to which the leaders have recorded that no write follows <paramref name="index"/>.</summary>
    public ulong SkipIdleEntries(EpochName epoch, ulong index) => _idleRanges.Where(range => range.Epoch == epoch.Number).OrderBy(static range => range.First)
        .Aggregate(index, static (end, range) => range.First <= end + 1 ? Math.Max(end, range.Last) : end);

    /// <summary>Returns the snapshot from which a restore to the given time starts.</summary>
    public SnapshotName? FindBaseSnapshot(long time) => _snapshots.FindLast(snapshot => snapshot.Time <= time);

    /// <summary>
    /// Returns the snapshot before which everything has expired, or null. A snapshot that a wrong clock has dated in the past does not expire
    /// its predecessors, and one that is dated after <paramref name="now"/> does not keep them.
    /// </summary>
    public SnapshotName? FindOldestToKeep(long cutoffTime, long now) => _snapshots.Where(snapshot => snapshot.Time <= now + BackupClock.ToleranceMs)
        .TakeWhile(snapshot => snapshot.Time <= cutoffTime).LastOrDefault();

    /// <summary>Returns a warning if the first snapshot after a time is dated later than one of its successors, or null.</summary>
    public string? FindTimeWarning(long time) =>
        _snapshots.SkipWhile(snapshot => snapshot.Time <= time).ToList() is [var next, .. var successors]
        && successors.Exists(snapshot => snapshot.Time < next.Time - BackupClock.ToleranceMs)
            ? BackupTimeline.DescribeWrongClock(next.Time)
            : null;

    /// <summary>
    /// Returns the earliest time whose restore uses a snapshot. A wrong clock, or a leader that had already been replaced, can date a snapshot
    /// after the entries that follow it. Their restore needs the snapshot nevertheless.
    /// </summary>
    public long GetStartTime(SnapshotName snapshot, IEnumerable<LogObjectName> logs) =>
        logs.FirstOrDefault(log => log.LastIndex > snapshot.Index) is { } next && next.FirstIndex > snapshot.Index
        && next.FirstTime < snapshot.Time - BackupClock.ToleranceMs && FindBaseSnapshot(next.FirstTime)?.Epoch == snapshot.Epoch
            ? next.FirstTime
            : snapshot.Time;

    public SnapshotName? FindNextInEpoch(SnapshotName snapshot) =>
        _snapshots.ElementAtOrDefault(_snapshots.IndexOf(snapshot) + 1) is { } next && next.Epoch == snapshot.Epoch ? next : null;

    /// <summary>Returns the millisecond before <paramref name="time"/>, or null if the backup does not reach back that far.</summary>
    public long? GetUsableTimeBefore(long time) => FindBaseSnapshot(time - 1) is null ? null : time - 1;

    /// <summary>Whether a history may start the next epoch, and thereby become the history that a restore uses.</summary>
    /// <param name="history">The history of the uploading member.</param>
    /// <param name="isStateless">Whether the group holds no data, so that any history may replace another.</param>
    public bool CanStartEpoch(GroupHistory history, bool isStateless)
    {
        if (Epochs.Count == 0)
            return true;
        var latestHistory = Epochs[^1].Record.History;
        if (isStateless)
            return latestHistory.Id != history.Id;

        // A history supersedes (replaces) those that it was restored or recovered from, and those that an operator has discarded. This can
        // be mutual: B is restored from A, but the operator discards B instead of confirming it. The original, A, then wins.
        if (history.Supersedes(latestHistory.Id))
            return latestHistory.IsUnconfirmedRestore || !latestHistory.Supersedes(history.Id);
        if (FindEpoch(history) is not null || latestHistory.Supersedes(history.Id))
            return false; // the history has already had its epoch, or has been replaced

        // A history restored from an old backup file cannot name the later histories, but shares their Origin (their first ancestor).
        var isLaterRestore = history.Origin == latestHistory.Origin && history.StartedAt > latestHistory.StartedAt;
        return isLaterRestore || _snapshots.Count == 0;
    }

    /// <summary>
    /// Returns the attempts at the restore that the <c>RestoreFrom</c> setting requests, which have reached this group's backup: their epoch has
    /// recorded that setting, and a snapshot has been uploaded since.
    /// </summary>
    public List<EpochRecord> FindRestoreAttempts(BackupLocation restore) =>
    [
        .. Epochs.Where(epoch => epoch.Record.AppliedRestoreDigest == restore.Digest && _snapshots.Exists(snapshot => snapshot.Epoch.Number >= epoch.Name.Number))
            .Select(static epoch => epoch.Record),
    ];
}

internal sealed record BackupEpoch(EpochName Name, EpochRecord Record);
