using Microsoft.Extensions.Logging;
using Mosaik.Backups.Protocol;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Primitives;

namespace Mosaik.Backups.Driver;

/// <summary>
/// Lets a leader see in the destination that a cluster which it cannot reach has replaced its history. A leader that commits writes reads
/// one object per interval, and a leader that commits nothing reads nothing. Synchronous methods run on the group's event loop.
/// </summary>
internal sealed partial class ReplacementWatch(GroupBackup group, BackupReader destination)
{
    // The retention can delete the record of the next epoch, so an old listing is not trusted.
    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(5), ListingLifetime = TimeSpan.FromMinutes(30);

    // An idle application also commits entries, such as lease renewals. All groups that have recently done so share one check per interval.
    private static readonly TimeSpan KeepAliveCheckInterval = TimeSpan.FromMinutes(1), RecentTime = TimeSpan.FromMinutes(5);

    private (BackupIndex Index, Term Term, TimeSpan ExpiresAt)? _listing;
    private LogCursor _checkedPosition;
    private UniqueId? _currentHistoryId; // the last history that a listing has shown as not replaced
    private TimeSpan _nextCheckAt;
    private bool _isChecking;

    /// <summary>Makes a check due, although keep-alives alone would not.</summary>
    public void OnWrite() => _nextCheckAt = TimeSpan.Zero;

    /// <summary>Starts a check if one is due. Returns whether the history is replaced, or null if this leader does not know yet.</summary>
    public bool? Advance(GroupHistory history, Term term, LogCursor committed)
    {
        var index = _listing?.Term == term ? _listing?.Index : null;
        var isFenced = history.ActiveHold is { State: HoldState.Replaced };
        if (!_isChecking && (isFenced || (committed != _checkedPosition && (index is null || group.Context.Now >= _nextCheckAt))))
        {
            var (now, isWrite) = (group.Context.Now, _nextCheckAt == TimeSpan.Zero);
            var sharers = isWrite ? 1 : group.NodeBackup.GetOpenGroups().Count(other => other.LastCommitTicks > (now - RecentTime).Ticks);
            (_isChecking, _checkedPosition, _nextCheckAt) = (true, committed, now + (KeepAliveCheckInterval * sharers));
            var knownIndex = isFenced || group.Context.Now > _listing?.ExpiresAt ? null : index;
            group.StartBackgroundTask(() => CheckAsync(knownIndex, term));
        }

        if (index is null)
            return null;
        if (!RestorePlanCore.IsReplaced(index, history))
            _currentHistoryId = history.Id;
        var isReplaced = RestorePlanCore.MustFence(index, history, wasCurrent: _currentHistoryId == history.Id);
        if (isReplaced && history.ActiveHold is null)
            LogReplaced(group.Context.Logger, group.Context.GroupId, index.Epochs[^1].Name.IndexPrefix);
        return isReplaced;
    }

    [LoggerMessage(9242, LogLevel.Warning,
        "Group {Group:N}: a restored or recovered cluster has taken over the backup, so the group rejects all calls. Stop this cluster. "
        + "To keep this cluster instead, stop the other cluster, and delete the objects below {Prefix}.", EventName = "ClusterReplaced")]
    private static partial void LogReplaced(ILogger logger, GroupId group, string prefix);

    private async Task CheckAsync(BackupIndex? knownIndex, Term term)
    {
        try
        {
            var nextEpoch = BackupNames.GetEpochRecordName(group.GroupDirectory, (knownIndex?.EpochNumbers.LastOrDefault(0UL) ?? 0) + 1);
            if (knownIndex is null || (await destination.Client.ReadAsync(nextEpoch, group.StopToken).ConfigureAwait(false)).Exists)
            {
                var index = await destination.ReadIndexAsync(group.GroupDirectory, group.StopToken).ConfigureAwait(false);
                await group.Context.Loop.PostAsync(() => _listing = (index, term, group.Context.Now + ListingLifetime)).ConfigureAwait(false);
            }
        }
        catch (BackupException error)
        {
            group.LogFailure(error); // an outage of the store must not stop the writes
            await group.Context.Loop.PostAsync(OnWrite).ConfigureAwait(false); // the outage may hide a restore, so the next commit checks again
        }

        await destination.Client.DelayAsync(CheckInterval, group.StopToken).ConfigureAwait(false);
        await group.Context.Loop.PostAsync(() => _isChecking = false).ConfigureAwait(false);
    }
}
