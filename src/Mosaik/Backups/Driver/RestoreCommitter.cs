using System.Collections.Concurrent;
using Mosaik.Backups.Protocol;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Primitives;

namespace Mosaik.Backups.Driver;

/// <summary>
/// Writes and reads the one object that commits <c>RestoreFrom</c> for all groups (docs/protocol/continuous-backup.md#committing-a-restore).
/// Until that object exists, another total loss repeats the restore, because the groups' new backups may disagree. The restored groups
/// are therefore held until then (<see cref="HoldState.Uncommitted"/>). Thread-safe.
/// </summary>
internal sealed class RestoreCommitter(NetworkGroups groups, NodeBackup node)
{
    // A group that cannot upload must not keep the other groups offline.
    private const long MaxDelayMs = 5 * TimeSpan.MillisecondsPerMinute;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(250);

    // Only the caller that has set _isChecking uses this set.
    private readonly HashSet<UniqueId> _uploadedHistories = [];
    private bool _isChecking;

    // A commit never changes, so all groups share one read. There is one entry for the restore, and at most one for each local history.
    private readonly ConcurrentDictionary<ulong, RestoreCommit> _commits = [];

    /// <summary>The digest of <c>RestoreFrom</c>, or null if repeating the setting discards nothing, because it names the end of <c>Backup</c>.</summary>
    public UniqueId? Digest { get; } = node.Settings is { RestoreFrom: { } from, Backup: { } to } && from.Digest != to.Digest ? from.Digest : default(UniqueId?);

    /// <summary>Whether a group continues from the end of the destination, instead of the state that <c>RestoreFrom</c> names.</summary>
    /// <param name="index">The group's index in the destination.</param>
    /// <param name="source">Reads <c>RestoreFrom</c>.</param>
    /// <param name="destination">Reads <c>Backup</c>.</param>
    /// <param name="stopToken">Cancels the requests.</param>
    public async Task<bool> IsAppliedAsync(BackupIndex index, BackupReader source, BackupReader destination, CancellationToken stopToken)
    {
        if (node.Settings.RestoreFrom is not { } restore || index.FindRestoreAttempts(restore) is not { Count: > 0 } attempts)
            return false;
        foreach (var epoch in attempts)
        {
            if (!epoch.AwaitsCommit || await IsCommittedAsync(destination, epoch, stopToken).ConfigureAwait(false))
                return true;
        }

        // A group that the source lacks has no earlier state to return to.
        return (await source.ReadIndexAsync(index.GroupDirectory, stopToken).ConfigureAwait(false)).EpochNumbers.Count == 0;
    }

    /// <summary>Whether a group's backup has an earlier attempt at the restore, which does not count as applied.</summary>
    public async Task<bool> HasLostAttemptAsync(BackupIndex index, BackupReader destination, CancellationToken stopToken) =>
        node is { Source: { } source, Settings.RestoreFrom: { } restore } && index.FindRestoreAttempts(restore).Count > 0
        && !await IsAppliedAsync(index, source, destination, stopToken).ConfigureAwait(false);

    /// <summary>Commits the restore of an epoch once all open groups are backed up. Runs on a leader.</summary>
    public async Task RunAsync(GroupBackup group, BackupReader reader, EpochRecord epoch, Func<bool> hasSnapshot, CancellationToken stopToken)
    {
        for (; ; await reader.Client.DelayAsync(PollInterval, stopToken).ConfigureAwait(false))
        {
            try
            {
                if (hasSnapshot() && !epoch.AwaitsCommit) // this leader has never had the setting
                    return;
                if (!hasSnapshot() || !(_commits.ContainsKey(RestoreCommit.GetId(epoch.AppliedRestoreDigest)) || await IsDueAsync().ConfigureAwait(false)))
                    continue;
                await CommitAsync(reader, epoch, stopToken).ConfigureAwait(false);
                return;
            }
            catch (BackupException error)
            {
                group.LogFailure(error);
            }
        }

        // One group checks at a time, so that the requests do not grow with the number of groups.
        async Task<bool> IsDueAsync()
        {
            if (Interlocked.Exchange(ref _isChecking, true))
                return false;
            try
            {
                return await ReadCommitAsync(reader, epoch, stopToken).ConfigureAwait(false) is not null
                    || group.UnixTimeMs > epoch.CreatedAt + MaxDelayMs || await AreAllUploadedAsync(reader, stopToken).ConfigureAwait(false);
            }
            finally
            {
                Volatile.Write(ref _isChecking, false);
            }
        }
    }

    /// <summary>Commits the restore of an epoch without waiting for other groups.</summary>
    public async Task CommitAsync(BackupReader reader, EpochRecord epoch, CancellationToken stopToken)
    {
        if (await ReadCommitAsync(reader, epoch, stopToken).ConfigureAwait(false) is null)
        {
            var running = groups.Drivers.Select(static driver => driver.Status.Current.Core.History).Prepend(epoch.History)
                .OfType<GroupHistory>().Select(static history => RestoreCommit.GetId(history.Id));
            await CreateAsync(epoch.AppliedRestoreDigest, [.. running.Distinct().Take(RestoreCommit.MaxHistories)]).ConfigureAwait(false);
        }

        // The epoch is running, so it belongs to the committed attempt, although the committing node did not have its group open.
        if (!await IsCommittedAsync(reader, epoch, stopToken).ConfigureAwait(false))
            await CreateAsync(epoch.History.Id, []).ConfigureAwait(false);

        // Another node may have won, so the object is read back.
        async Task CreateAsync(UniqueId id, ulong[] histories)
        {
            var body = new RestoreCommit(node.UnixTimeMs, histories).Encode();
            await reader.Client.UnencryptedClient.CreateIfAbsentAsync(BackupNames.GetCommitName(RestoreCommit.GetId(id)), body, stopToken).ConfigureAwait(false);
            await ReadAsync(reader, id, stopToken).ConfigureAwait(false);
        }
    }

    /// <summary>Returns the commit of the restore that an epoch has recorded, or null.</summary>
    public Task<RestoreCommit?> ReadCommitAsync(BackupReader reader, EpochRecord epoch, CancellationToken stopToken) => ReadAsync(reader, epoch.AppliedRestoreDigest, stopToken);

    private async Task<bool> IsCommittedAsync(BackupReader reader, EpochRecord epoch, CancellationToken stopToken) =>
        await ReadCommitAsync(reader, epoch, stopToken).ConfigureAwait(false) is { } commit
        && (commit.Covers(epoch) || await ReadAsync(reader, epoch.History.Id, stopToken).ConfigureAwait(false) is not null);

    private async Task<RestoreCommit?> ReadAsync(BackupReader reader, UniqueId owner, CancellationToken stopToken)
    {
        var id = RestoreCommit.GetId(owner);
        if (!_commits.TryGetValue(id, out var commit) && (commit = await reader.ReadCommitAsync(id, stopToken).ConfigureAwait(false)) is not null)
            _commits[id] = commit;
        return commit;
    }

    private async Task<bool> AreAllUploadedAsync(BackupReader reader, CancellationToken stopToken)
    {
        foreach (var driver in groups.Drivers)
        {
            if (driver is not { Backup: { IsStateless: false } backup, Status.Current.Core: { CanVote: true, History: var history } })
                continue;
            if (backup.IsMigrationPending() || (history is null && backup.MayStartEmpty))
                continue; // such a group may wait for a restored group, which waits for the commit
            if (history is null)
                return false; // the group has not been restored yet
            if (!history.IsUnconfirmedRestore || _uploadedHistories.Contains(history.Id))
                continue;
            var index = await reader.ReadIndexAsync(backup.GroupDirectory, stopToken).ConfigureAwait(false);
            if (index.FindEpoch(history) is not { } epoch || index.FindLatestSnapshot(epoch.Name) is null)
                return false;
            _uploadedHistories.Add(history.Id);
        }

        return true;
    }
}
