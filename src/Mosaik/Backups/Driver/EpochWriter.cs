using Mosaik.Backups.Protocol;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Primitives;

namespace Mosaik.Backups.Driver;

/// <summary>
/// Reserves a place in the backup store (the destination) before a group's leader uploads, and deletes expired data.
/// </summary>
/// <remarks>
/// Each bootstrap, restore or recovery of a group starts an independent Raft log, called a <i>history</i>. Histories must not mix, so each
/// is backed up to its own numbered section, an <i>epoch</i>. Two create-if-absent objects keep writers apart: the owner object assigns the
/// destination to one cluster, and an epoch record assigns an epoch to one history. The index lists a group's epochs and snapshots.
/// </remarks>
internal sealed class EpochWriter(GroupBackup group, BackupReader reader)
{
    private const int MaxDeletionsPerListing = 50_000;

    private readonly BackupClient _metadataClient = reader.Client.UnencryptedClient;

    /// <summary>Returns the epoch of a history, and starts the epoch if the history is new.</summary>
    /// <exception cref="BackupException">The destination belongs to another cluster, or to another history of the group.</exception>
    public async Task<(BackupIndex Index, BackupEpoch Epoch)> ClaimAsync(GroupHistory history, CancellationToken stopToken)
    {
        await ClaimDestinationAsync(stopToken).ConfigureAwait(false);
        if (history.Hold is { State: HoldState.Restored } hold)
        {
            // This one object switches the backups of all groups to the restored state, before the first group has a new epoch.
            var commit = new RestoreCommit(group.UnixTimeMs, Histories: []);
            await _metadataClient.CreateIfAbsentAsync(BackupNames.GetCommitName(hold.RestoreId), commit.Encode(), stopToken).ConfigureAwait(false);
        }

        var index = await reader.ReadIndexAsync(group.GroupDirectory, stopToken).ConfigureAwait(false);
        if (index.CanStartEpoch(history, group.IsStateless))
        {
            await ThrowIfWritesWereMissedAsync(index, history, stopToken).ConfigureAwait(false);
            var restoreDigest = group.RestoreSource ?? UniqueId.Zero;
            var record = new EpochRecord(history, group.UnixTimeMs, group.Name, group.Context.Definition.Description, restoreDigest)
            {
                AwaitsCommit = group.CommitDigest is not null && !group.IsStateless, // terms must never repeat
            };
            if (record.AwaitsCommit) // an epoch that starts after the commit cannot belong to a lost attempt
                record = record with { MustBeListed = await group.NodeBackup.Committer.ReadCommitAsync(reader, record, stopToken).ConfigureAwait(false) is null };
            if (record.AwaitsCommit && history.IsUnconfirmedRestore && await group.NodeBackup.Committer.HasLostAttemptAsync(index, reader, stopToken).ConfigureAwait(false))
                BackupLog.RestoreRepeated(group.Context.Logger, group.Context.GroupId);
            var epochNumber = index.EpochNumbers.LastOrDefault(0UL) + 1;
            var recordName = BackupNames.GetEpochRecordName(group.GroupDirectory, epochNumber);

            // An empty object lets readers find the directory by the group's name.
            await _metadataClient.WriteAsync(group.NamePrefix + group.GroupDirectory, body: default, stopToken).ConfigureAwait(false);
            await _metadataClient.CreateIfAbsentAsync(recordName, record.Encode(), stopToken).ConfigureAwait(false);
            index = await reader.ReadIndexAsync(group.GroupDirectory, stopToken).ConfigureAwait(false); // another writer may have won
        }

        var epoch = index.FindEpoch(history) ?? throw new BackupException(
            BackupProblem.Conflict,
            "the destination holds another history of this group; resolve the split brain, or set Mosaik:Backup to an empty destination");
        return (index, epoch);
    }

    /// <summary>Deletes everything before the snapshot that is needed to restore the start of the retention period.</summary>
    public async Task ApplyRetentionAsync(BackupIndex index, long retentionTime, CancellationToken stopToken)
    {
        var cutoffTime = retentionTime - (long)group.NodeBackup.Settings.Retention.TotalMilliseconds;
        var oldestToKeep = index.FindOldestToKeep(cutoffTime, group.UnixTimeMs);
        if (oldestToKeep is not null && (oldestToKeep.Epoch, oldestToKeep.Index) != (index.Snapshots[0].Epoch, index.Snapshots[0].Index))
        {
            // Before deleting, write a marker that makes all readers treat everything before this snapshot as expired.
            await _metadataClient.WriteAsync(oldestToKeep.OldestRestorePointMarkerName, body: default, stopToken).ConfigureAwait(false);
            index = await reader.ReadIndexAsync(group.GroupDirectory, stopToken).ConfigureAwait(false);
        }

        if (index is not { ExpiredObjects.Count: > 0, Snapshots: [var oldestSnapshot, ..] })
            return;
        var expiredNames = await _metadataClient.ListAsync(
            BackupNames.GetDataPrefix(group.GroupDirectory),
            parse: item => BackupNames.IsDataBefore(item.Name, oldestSnapshot) ? item.Name : null,
            isLast: static (_, count) => count == MaxDeletionsPerListing,
            stopToken).ConfigureAwait(false);

        // Delete the objects that make up the BackupIndex last, so that the next run still finds and resumes an incomplete deletion.
        var isListingComplete = expiredNames.Count < MaxDeletionsPerListing;
        foreach (var name in isListingComplete ? expiredNames.Concat(index.ExpiredObjects) : expiredNames)
            await _metadataClient.DeleteAsync(name, stopToken).ConfigureAwait(false);
    }

    // The other members may have copied the restored state for minutes since the restore last read the end of the backup.
    private async Task ThrowIfWritesWereMissedAsync(BackupIndex index, GroupHistory history, CancellationToken stopToken)
    {
        if (history.IsUnconfirmedRestore && group.RestoreSource is not null && index.Epochs is [.., var latest]
            && RestorePlanCore.HasMissedWrites(history, latest, await reader.FindLastWriteTimeAsync(index, latest, stopToken).ConfigureAwait(false)))
        {
            throw new BackupException(
                BackupProblem.Conflict,
                "the original cluster has written to the backup during this restore, and keeps the backup; stop this copy; "
                + "to replace the original cluster, stop it too, and restore again with empty volumes");
        }
    }

    private async Task ClaimDestinationAsync(CancellationToken stopToken)
    {
        var node = group.Context.NodeContext;
        var network = (UniqueId)group.Context.NetworkId;
        var owner = await reader.ReadOwnerAsync(stopToken).ConfigureAwait(false);
        var ids = node.Cluster.GetLocalIds(); // several, if the leaders of different groups created an id at the same time
        if (ids.Count == 0)
            throw new BackupException(BackupProblem.Unreachable, "this node does not know its cluster id yet");
        if (owner is null)
        {
            var newOwner = new BackupOwner(UniqueId.Random(node.Random), network, group.UnixTimeMs, ids) { RestoreDigest = group.CommitDigest };
            if (!await _metadataClient.SupportsConditionalWritesAsync(stopToken).ConfigureAwait(false))
            {
                throw new BackupException(BackupProblem.Mismatch,
                    "the store ignores conditional writes (If-None-Match), so two clusters could overwrite each other's backup; choose another store");
            }

            await _metadataClient.CreateIfAbsentAsync(BackupNames.OwnerObject, newOwner.Encode(), stopToken).ConfigureAwait(false);
            owner = await reader.ReadOwnerAsync(stopToken).ConfigureAwait(false);
        }

        if (owner is null || !owner.Matches(network, ids))
            throw new BackupException(
                BackupProblem.Conflict, "the destination holds the backup of another cluster; set Mosaik:Backup to an empty destination");

        // Also record the cluster ids that the owner object lacks, because a restore must accept each id as the ClusterId setting.
        foreach (var id in ids.Except(owner.ClusterIds))
            await _metadataClient.WriteAsync($"{BackupNames.ClustersPrefix}{id}", body: default, stopToken).ConfigureAwait(false);
    }
}
