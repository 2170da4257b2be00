using Mosaik.Groups;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;

namespace Mosaik.Backups.Protocol;

/// <summary>The objects in a backup store that restore one Raft group to a point in time: a snapshot, and the log objects after it.</summary>
/// <remarks>
/// Each bootstrap, recovery or restore of a group starts a new <i>history</i>, an independent Raft log. Each history uploads to its own section
/// of the backup, an <i>epoch</i>. A history numbers its writes with <i>revisions</i>, which count up from its start time in microseconds.
/// </remarks>
/// <param name="Index">The listing of the group's epochs and snapshots.</param>
/// <param name="Epoch">The epoch that contains the point.</param>
/// <param name="Time">The point in Unix milliseconds. It precedes the requested time if the backup has no write in between.</param>
internal sealed record RestorePoint(BackupIndex Index, BackupEpoch Epoch, long Time)
{
    // Starting a second later skips a million revisions, which writes that are missing from the backup may have used.
    private const long StartTimeMarginMs = 1000;

    /// <summary>The time for which the point was chosen, or null for the latest state.</summary>
    public DateTimeOffset? RequestedTime { get; init; }

    /// <summary>The snapshot, or null if the point precedes the group's first write.</summary>
    public (SnapshotName Name, SnapshotManifest Manifest)? Snapshot { get; init; }

    /// <summary>The log objects after the snapshot. The last object may contain entries after <see cref="Time"/>.</summary>
    public IReadOnlyList<LogObjectName> Logs { get; init; } = [];

    /// <summary>In a recovery, the survivor's entries that follow the end of the backup.</summary>
    public List<LogEntry> Tail { get; init; } = [];

    /// <summary>Whether the entries after this point were never uploaded, and may include writes before the requested time.</summary>
    public bool PrecedesGap { get; init; }

    /// <summary>The log index up to which all entries belong to the point, even if a wrong clock has dated them after <see cref="Time"/>.</summary>
    public ulong MinIndex { get; init; }

    /// <summary>Why the stored timestamps around the requested time are suspect, as a sentence fragment, or null.</summary>
    public string? TimeWarning { get; init; }

    /// <summary>The time of the newest entry in the point's own epoch in Unix milliseconds, or of its start if the point has no snapshot.</summary>
    public long EndTime { get; init; }

    /// <summary>The time from which a voter has missed committed writes in that epoch, if they have never arrived.</summary>
    public long? MissingSince { get; init; }

    /// <summary>The time of the newest entry in the last epoch, in Unix milliseconds, or 0.</summary>
    public long LastWriteTime { get; init; }

    /// <summary>
    /// Creates the history of the restored group. It replaces all histories in the backup. Its first term exceeds their first terms
    /// (<c>RecoveryTerm</c>) and <paramref name="lastTerm"/>, the last term of the restored log.
    /// </summary>
    public GroupHistory CreateHistory(Term lastTerm, UniqueId id, DateTimeOffset now)
    {
        var histories = Index.Epochs.ConvertAll(static epoch => epoch.Record.History);
        var term = RaftCore.GetRecoveryTerm(histories.Select(static history => history.RecoveryTerm).Append(lastTerm).Max());

        // To avoid reusing revisions, the new history must start after all earlier histories have ended. If the clock has gone back,
        // LastWriteTime is too early, so also estimate the end as the latest start time plus the duration of the last epoch.
        var latestStartTime = histories.Max(static history => history.StartedAt);
        var lastEpochDuration = Math.Max(0, LastWriteTime - Index.Epochs[^1].Record.CreatedAt);
        var previousEndTime = Math.Max(LastWriteTime, latestStartTime + lastEpochDuration);

        // Without a snapshot, the group is restored as empty, so it must not inherit the time of the first write. Keep only the ids and
        // the start times.
        var predecessor = Epoch.Record.History;
        if (Snapshot is null)
            predecessor = new GroupHistory(predecessor.Id, predecessor.Origin, predecessor.CreatedAt, predecessor.StartedAt);
        var idsNewestFirst = histories.Select(static history => history.Id).Reverse();
        return GroupHistory.CreateSuccessor(predecessor, id, term, now).ConfirmAndSupersede(idsNewestFirst) with
        {
            IsUnconfirmedRestore = true, // does not replace a predecessor that is still serving, until an operator confirms
            StartedAt = Math.Max(GroupHistory.ToTimestamp(now), previousEndTime + StartTimeMarginMs),
        };
    }
}
