using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;

namespace Mosaik.Groups.Backups.Protocol;

/// <summary>The objects that restore one group to a point in time.</summary>
/// <param name="Index">The listing of the group's epochs and snapshots.</param>
/// <param name="Epoch">The section of the backup that contains the point. Each history (independent Raft log) writes its own epoch.</param>
/// <param name="Time">The point in Unix milliseconds. It precedes the requested time if the backup has no write in between.</param>
internal sealed record RestorePoint(BackupIndex Index, BackupEpoch Epoch, long Time)
{
    // Revisions (version numbers of writes) start at the history's start time in microseconds, so this margin skips a million revisions
    // that may be missing from the backup.
    private const long StartTimeMarginMs = 1000;

    /// <summary>The snapshot, or null if the point precedes the group's first write.</summary>
    public (SnapshotName Name, SnapshotManifest Manifest)? Snapshot { get; init; }

    /// <summary>The log objects after the snapshot. The last object may contain entries after <see cref="Time"/>.</summary>
    public IReadOnlyList<LogObjectName> Logs { get; init; } = [];

    /// <summary>Whether the entries after this point were never uploaded, and may include writes before the requested time.</summary>
    public bool PrecedesGap { get; init; }

    /// <summary>The time of the newest entry in the last epoch, in Unix milliseconds, or 0.</summary>
    public long LastWriteTime { get; init; }

    /// <summary>Creates the history of the restored group. It replaces all histories in the backup, and starts in a higher term.</summary>
    public GroupHistory CreateHistory(Term lastTerm, UniqueId id, DateTimeOffset now)
    {
        var histories = Index.Epochs.ConvertAll(static epoch => epoch.Record.History);
        var term = RaftCore.GetRecoveryTerm(histories.Select(static history => history.RecoveryTerm).Append(lastTerm).Max());
        var sourceHistory = Epoch.Record.History;

        // Revisions are derived from StartedAt, so the history must start after all earlier histories even if the clock has gone back.
        var previousEndTime = Math.Max(LastWriteTime, histories.Max(static history => history.StartedAt) + Math.Max(0, LastWriteTime - Index.Epochs[^1].Record.CreatedAt));

        // A group that is restored to a time before its first write must not inherit the time of that write.
        var predecessor = Snapshot is null ? new GroupHistory(sourceHistory.Id, sourceHistory.Origin, sourceHistory.CreatedAt, sourceHistory.StartedAt) : sourceHistory;
        return GroupHistory.CreateSuccessor(predecessor, id, term, now).Supersede(histories.Select(static history => history.Id).Reverse()) with
        {
            IsUnconfirmedRestore = true,
            StartedAt = Math.Max(GroupHistory.ToTimestamp(now), previousEndTime + StartTimeMarginMs),
        };
    }
}
