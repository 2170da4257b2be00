using Mosaik.Backups.Protocol;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Backups.Driver;

// While a Raft leader uploads its backup to an object store (the destination), this part has three periodic tasks:
// - The check verifies that the destination still has what was uploaded. An operator may have deleted objects, or a restored copy of the
//   cluster may be writing to the same place.
// - The retention deletes expired objects.
// - The merge replaces many small objects with one.
// A group starts a new log, called a history, at each bootstrap, restore or recovery. The backup of one history is an epoch. An epoch
// consists of snapshots (a manifest and chunks) and log objects (batches of entries).
internal sealed partial class Uploader
{
    private const int MinRunsPerRetentionPeriod = 4;

    private static readonly TimeSpan CheckInterval = TimeSpan.FromMinutes(1), RetentionInterval = TimeSpan.FromHours(1);

    // A check needs about ten requests. The idle groups share one check per interval, so that their cost does not grow with their number.
    private static readonly TimeSpan IdleCheckInterval = TimeSpan.FromMinutes(6);

    private volatile BackupException? _lastMaintenanceError;
    private bool _hasDiverged;

    /// <summary>The reason why the periodic check or the retention has failed at least twice in a row, or null.</summary>
    public BackupException? RepeatedMaintenanceError { get; private set; }

    private async Task MaintainAsync(EpochName epoch, CancellationToken stopToken)
    {
        var retentionInterval = TimeMath.Min(RetentionInterval, _groupBackup.NodeBackup.Settings.Retention / MinRunsPerRetentionPeriod);
        var reader = new BackupReader(_reader.Client with { ShouldRetry = null }); // gives up after three failures; the loop retries later
        var checkedIndex = 0UL;
        var nextRetentionAt = TimeSpan.Zero;
        var idle = (Index: 0UL, Until: TimeSpan.Zero); // while the backup ends at that index, the retention waits until that time
        var nextMergeAt = TimeSpan.Zero;
        var limits = NodeBackup.Settings.Limits;
        var merger = new LogMerger(
            reader, epoch, limits, (merged, count) => WithLockedCore(core => core.OnMerged(merged, count)), log => OnDamagedLog(log.Format(epoch)));
        while (true)
        {
            await reader.Client.DelayAsync(TimeMath.Min(CheckInterval, retentionInterval), stopToken).ConfigureAwait(false);
            _wakeSignal.Set(); // a snapshot also becomes due while the group is idle
            var restorableIndex = WithLockedCore(static core => core.RestorableIndex); // the last log index that the destination should have, or 0
            var retentionTime = WithLockedCore(core => core.GetRetentionTime(Now, _groupBackup.UnixTimeMs));
            var isRetentionDue = Now >= nextRetentionAt && (restorableIndex != idle.Index || Now >= idle.Until);
            var needsCheck = restorableIndex != checkedIndex || isRetentionDue || _lastMaintenanceError is not null;
            if (_isClosed || !needsCheck)
                continue;
            try
            {
                var listing = await CheckDestinationAsync(reader, epoch, restorableIndex, isRetentionDue, retentionTime, stopToken).ConfigureAwait(false);
                checkedIndex = restorableIndex;
                if (isRetentionDue)
                {
                    nextRetentionAt = Now + retentionInterval;
                    idle = (restorableIndex, Now + (IdleCheckInterval * (NodeBackup.GetOpenGroups().Count - 1)));
                }

                // If other groups keep merging until the next check is due, this group tries again after that check.
                var checkedAt = Now;
                while (checkedAt >= nextMergeAt && Now - checkedAt < CheckInterval)
                {
                    if (await NodeBackup.TryMergeAsync(() => merger.RunPassAsync(listing, stopToken)).ConfigureAwait(false))
                        nextMergeAt = checkedAt + limits.MergePeriod;
                    else
                        await reader.Client.DelayAsync(RetryDelay * reader.Client.Random.NextDouble(), stopToken).ConfigureAwait(false);
                }

                RepeatedMaintenanceError = _lastMaintenanceError = null;
            }
            catch (BackupException error)
            {
                RepeatedMaintenanceError = _lastMaintenanceError is null ? null : error;
                _lastMaintenanceError = error;
                _groupBackup.LogFailure(error);
            }
        }
    }

    private void OnDamagedLog(string name)
    {
        _groupBackup.LogFailure(new BackupException(BackupProblem.Damaged, $"the backup object {name} is damaged, so a new snapshot is uploaded"));
        _lastSnapshot.Layout = null;
        _wakeSignal.Set();
    }

    private async Task<BackupIndex> CheckDestinationAsync(
        BackupReader reader, EpochName expectedEpoch, ulong restorableIndex, bool isRetentionDue, long retentionTime, CancellationToken stopToken)
    {
        // List the destination, and find the epoch of this history. If that epoch is gone, ClaimAsync starts a new one.
        var writer = new EpochWriter(_groupBackup, reader);
        var (listing, epoch) = await writer.ClaimAsync(History, stopToken).ConfigureAwait(false);

        // Check that the epoch's latest snapshot and the gapless chain of log objects after it still reach restorableIndex.
        var epochEnd = await reader.FindEpochEndAsync(listing, expectedEpoch, stopToken).ConfigureAwait(false);
        var isIntact = restorableIndex == 0; // nothing can be missing before the first upload
        if (epochEnd is var (snapshot, chain))
        {
            if (restorableIndex > 0 && chain.EndIndex >= restorableIndex)
                isIntact = await VerifyLastEntryAsync(reader.Client, snapshot, chain, stopToken).ConfigureAwait(false);

            // Listing the chunks can take many requests, so the chunks are checked only as often as retention runs.
            if (isIntact && isRetentionDue && !await reader.HasAllChunksAsync(snapshot, stopToken).ConfigureAwait(false))
            {
                _groupBackup.DamagedSnapshot = snapshot;
                isIntact = false;
            }
        }

        if (epoch.Name != expectedEpoch || !isIntact)
        {
            Cancel(); // stop this uploader; its replacement reads the destination and uploads what is missing
            throw new BackupException(BackupProblem.Damaged, "objects in the destination are missing or damaged, so their data is uploaded again");
        }

        // Check that no other cluster writes to the destination.
        var latestEpoch = listing.Epochs[^1];
        if (latestEpoch != epoch)
        {
            throw new BackupException(BackupProblem.Conflict, "a restored copy of this cluster writes to the same destination; "
                + $"give the copy another Mosaik:Backup, and delete the objects below {latestEpoch.Name.IndexPrefix}");
        }

        await reader.CheckForSecondWriterAsync(listing, epoch, stopToken).ConfigureAwait(false);
        if (isRetentionDue)
            await writer.ApplyRetentionAsync(listing, retentionTime, stopToken).ConfigureAwait(false);
        return listing;
    }

    /// <summary>
    /// Compares the destination's last entry with the local log. A cluster that runs on copied or rolled-back volumes has the original's
    /// history id, but other entries at the same indexes.
    /// </summary>
    /// <returns>False if the object with that entry is missing or damaged. A mismatch throws instead.</returns>
    /// <exception cref="BackupException">The destination has an entry that this leader has not committed.</exception>
    private async Task<bool> VerifyLastEntryAsync(BackupClient client, SnapshotName snapshot, LogChain chain, CancellationToken stopToken)
    {
        var objectName = chain.Logs is [.., var log] ? log.Format(snapshot.Epoch) : snapshot.ManifestName;
        var body = (await client.ReadAsync(objectName, stopToken).ConfigureAwait(false)).Body?.Bytes ?? default;
        LogEntry storedEntry;
        if (chain.Logs.Count > 0 && ObjectBodyBuffer.ReadEntries(body.Span) is [.., var last])
            storedEntry = last.Entry;
        else if (chain.Logs.Count == 0 && SnapshotManifest.Decode(body.Span) is { } manifest)
            storedEntry = new LogEntry(manifest.Term, default); // a snapshot records only the term of its last entry
        else
            return false;

        // _hasDiverged is never reset, because log compaction will remove the local entry that proves the difference.
        await RunOnLoopAsync(() => _hasDiverged |= ConflictsWithLocalLog(chain.EndIndex, storedEntry)).ConfigureAwait(false);
        if (!_hasDiverged)
            return true;

        // The uploader is closed when this node loses leadership. The unknown entry is then the new leader's, which is not a conflict.
        if (_isClosed)
            throw new OperationCanceledException();
        throw new BackupException(
            BackupProblem.Conflict,
            "the destination has writes that this cluster lacks, as happens when volumes are copied or rolled back; set Mosaik:Backup to an empty destination");
    }

    private bool ConflictsWithLocalLog(ulong index, LogEntry storedEntry)
    {
        if (index > _raft.Committed.Index.Value)
            return true;
        if (!_groupBackup.Components.Log.TryGet(new LogIndex(index), out var localEntry))
            return false;
        return localEntry.Term != storedEntry.Term || (!storedEntry.Bytes.IsEmpty && !localEntry.Bytes.Span.SequenceEqual(storedEntry.Bytes.Span));
    }
}
