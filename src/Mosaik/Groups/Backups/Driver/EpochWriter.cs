using Mosaik.Groups.Backups.Protocol;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Primitives;

namespace Mosaik.Groups.Backups.Driver;

/// <summary>
/// Claims the backup store for this cluster, assigns an epoch (a numbered section of the backup) to each history of a group, and deletes
/// expired restore points.
/// </summary>
internal sealed class EpochWriter(GroupBackup group, BackupReader reader)
{
    private const int MaxDeletionsPerListing = 50_000;

    private readonly BackupClient _client = reader.Client.Plain;

    /// <summary>Returns the epoch of a history, and starts the epoch if the history is new.</summary>
    /// <exception cref="BackupException">The destination belongs to another cluster, or to another history of the group.</exception>
    public async Task<(BackupIndex Index, BackupEpoch Epoch)> ClaimAsync(GroupHistory history, CancellationToken stop)
    {
        await ClaimDestinationAsync(stop).ConfigureAwait(false);
        var index = await reader.ReadIndexAsync(group.Folder, stop).ConfigureAwait(false);
        if (index.MayClaim(history, group.IsStateless))
        {
            var record = new EpochRecord(history, group.Node.Time, group.Name, group.Context.Definition.Description, group.Node.Settings.RestoreFrom?.Digest ?? UniqueId.Zero);
            await _client.WriteAsync(group.NamePrefix + group.Folder, default, stop).ConfigureAwait(false);
            await _client.CreateIfAbsentAsync(BackupNames.GetRecord(group.Folder, index.EpochNumbers.LastOrDefault(0UL) + 1), record.Encode(), stop).ConfigureAwait(false);
            index = await reader.ReadIndexAsync(group.Folder, stop).ConfigureAwait(false);
        }

        return (index, index.FindEpoch(history) ?? throw new BackupException(
            BackupProblem.Conflict, "the destination holds another history of this group; resolve the split brain, or set Mosaik:Backup to an empty destination"));
    }

    /// <summary>Deletes the objects that no restore point within the retention period needs.</summary>
    public async Task ApplyRetentionAsync(BackupIndex index, CancellationToken stop)
    {
        var floor = index.FindSnapshotAt(group.Node.Time - (long)group.Node.Settings.Retention.TotalMilliseconds);
        if (floor is not null && (floor.Epoch, floor.Index) != (index.Snapshots[0].Epoch, index.Snapshots[0].Index))
        {
            await _client.WriteAsync(floor.FloorMarker, default, stop).ConfigureAwait(false);
            index = await reader.ReadIndexAsync(group.Folder, stop).ConfigureAwait(false);
        }

        if (index is not { Expired.Count: > 0, Snapshots: [var oldest, ..] })
            return;
        var expired = await _client.ListAsync(
            BackupNames.GetDataPrefix(group.Folder), item => BackupNames.IsDataBefore(item.Name, oldest) ? item.Name : null,
            static (_, count) => count == MaxDeletionsPerListing, stop).ConfigureAwait(false);

        // Delete the index objects last, so that the next run resumes an incomplete deletion.
        foreach (var name in expired.Count < MaxDeletionsPerListing ? expired.Concat(index.Expired) : expired)
            await _client.DeleteAsync(name, stop).ConfigureAwait(false);
    }

    private async Task ClaimDestinationAsync(CancellationToken stop)
    {
        var (node, network) = (group.Context.Node, (UniqueId)group.Context.NetworkId);
        var owner = await reader.ReadOwnerAsync(stop).ConfigureAwait(false);
        var ids = node.Cluster.GetOwnIds();
        if (ids.Count == 0)
            throw new BackupException(BackupProblem.Unreachable, "this node does not know its cluster id yet");
        if (owner is null)
        {
            await _client.CreateIfAbsentAsync(BackupNames.Owner, new BackupOwner(UniqueId.Random(node.Random), network, group.Node.Time, ids).Encode(), stop).ConfigureAwait(false);
            owner = await reader.ReadOwnerAsync(stop).ConfigureAwait(false);
        }

        if (owner?.Matches(network, ids) != true)
            throw new BackupException(BackupProblem.Conflict, "the destination holds the backup of another cluster; set Mosaik:Backup to an empty destination");

        // A cluster can gain ids, and a restore must accept each of them as the ClusterId setting.
        foreach (var id in ids.Except(owner.Clusters))
            await _client.WriteAsync($"{BackupNames.Clusters}{id}", default, stop).ConfigureAwait(false);
    }
}
