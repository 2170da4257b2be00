using Mosaik.Groups.Backups.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Groups.Backups.Driver;

/// <summary>Decides how a group starts if no member has its data (docs/protocol/continuous-backup.md#starting-without-data).</summary>
internal sealed class RestorePlanner(GroupBackup groupBackup)
{
    /// <summary>Returns the point to restore, or a plan without a point if the group may start empty.</summary>
    /// <exception cref="BackupException">The group must not start, or the store has failed.</exception>
    public async Task<RestorePlan> PlanAsync(CancellationToken stopToken)
    {
        var destination = groupBackup.NodeBackup.Destination;
        var index = destination is null ? null : await destination.ReadIndexAsync(groupBackup.GroupDirectory, stopToken).ConfigureAwait(false);
        // A store's owner record identifies the network and the cluster that write to the store.
        var owner = destination is null ? null : await destination.ReadOwnerAsync(stopToken).ConfigureAwait(false);
        if (owner is not null && owner.Network != (UniqueId)groupBackup.Context.NetworkId)
            throw CreateMismatchException("Mosaik:Backup holds the backup of a network with another name; give this cluster its own destination, and keep the other one only in Mosaik:RestoreFrom");
        if (groupBackup.NodeBackup is not { Source: { } source, Settings.RestoreFrom: { } restoreFrom })
        {
            if (IsDestinationOccupied(owner, index))
            {
                var alternative = IsDestinationOccupied(owner, index: null) ? "choose an empty destination" : $"delete the objects below {BackupNames.GetIndexPrefix(groupBackup.GroupDirectory)}";
                throw CreateMismatchException($"Mosaik:Backup holds a backup that this cluster has not restored; set Mosaik:RestoreFrom to that URL, or {alternative} to start empty");
            }

            await ThrowIfDefinitionChangedAsync(destination, stopToken).ConfigureAwait(false);
            return new RestorePlan(null, null);
        }

        // Applying RestoreFrom a second time would roll back everything that the cluster has written since the first time.
        if (destination is not null && owner is not null && index?.HasAppliedRestore(restoreFrom) == true)
        {
            AdoptCluster(owner);
            var requestsLatestState = restoreFrom.Digest == groupBackup.NodeBackup.Settings.Backup?.Digest;
            var latestPlan = await CreatePlanAsync(destination, null, stopToken).ConfigureAwait(false);
            return requestsLatestState ? latestPlan : latestPlan with { DeviationReason = "the setting had been applied before, so the latest state in Mosaik:Backup was restored instead" };
        }

        var sourceOwner = await source.ReadOwnerAsync(stopToken).ConfigureAwait(false)
            ?? throw CreateMismatchException("Mosaik:RestoreFrom holds no backup; correct the URL, or remove the setting to start empty");
        if (sourceOwner.Id == owner?.Id)
            AdoptCluster(owner);
        else if (IsDestinationOccupied(owner, index))
            throw CreateMismatchException("Mosaik:Backup holds another backup than Mosaik:RestoreFrom; choose an empty destination, or restore from that destination");
        var plan = await CreatePlanAsync(source, restoreFrom.Time, stopToken).ConfigureAwait(false);

        // A mistyped year must not restore every group to the empty state before its first write.
        return plan.Source?.Point.Snapshot is null && restoreFrom.Time?.ToUnixTimeMilliseconds() < sourceOwner.CreatedAt
            ? throw CreateMismatchException($"the time in Mosaik:RestoreFrom precedes the start of the backup at {BackupLocation.FormatTime(sourceOwner.CreatedAt)}; choose a later time")
            : plan;
    }

    private static BackupException CreateMismatchException(string reason) => new(BackupProblem.Mismatch, reason);

    private bool IsDestinationOccupied(BackupOwner? owner, BackupIndex? index) => (index?.Snapshots.Count > 0 && !groupBackup.IsStateless)
        || owner?.Matches((UniqueId)groupBackup.Context.NetworkId, groupBackup.Context.NodeContext.Cluster.GetKnownIds()) == false;

    /// <summary>Adopts the ids of the cluster that wrote the backup, so that this cluster may write to the same destination.</summary>
    private void AdoptCluster(BackupOwner owner)
    {
        if (groupBackup.Context.NodeContext.ClusterId is { } configuredId && !owner.ClusterIds.Contains(configuredId))
            throw CreateMismatchException("Mosaik:Backup belongs to another cluster than Mosaik:ClusterId; correct the id, or give this cluster its own destination");
        groupBackup.Context.NodeContext.Cluster.AddRestoredIds(owner.ClusterIds);
    }

    private async Task<RestorePlan> CreatePlanAsync(BackupReader reader, DateTimeOffset? time, CancellationToken stopToken)
    {
        if (await reader.FindRestorePointAsync(groupBackup.GroupDirectory, time, stopToken).ConfigureAwait(false) is { } point)
            return new RestorePlan((reader, point), point.PrecedesGap ? $"the backup has a gap, so the state of {BackupLocation.FormatTime(point.Time)} was restored" : null);
        await ThrowIfDefinitionChangedAsync(reader, stopToken).ConfigureAwait(false);
        return new RestorePlan(null, "the backup contains no write to them, so they started empty");
    }

    /// <summary>
    /// Throws if the backup has a group with this name but another id. Otherwise a changed type or key would silently start the group
    /// empty.
    /// </summary>
    private async Task ThrowIfDefinitionChangedAsync(BackupReader? reader, CancellationToken stopToken)
    {
        if (reader is null || groupBackup.Context.Options.AllowEmptyStart || groupBackup.IsStateless)
            return;
        foreach (var name in await reader.Client.ListAsync(groupBackup.NamePrefix, stopToken).ConfigureAwait(false))
        {
            var directory = name[groupBackup.NamePrefix.Length..];
            if (!groupBackup.NodeBackup.IsOpen(directory) && await reader.ReadIndexAsync(directory, stopToken).ConfigureAwait(false) is { Snapshots.Count: > 0, Epochs: [.., var otherEpoch] })
            {
                throw CreateMismatchException(
                    $"the backup contains it as \"{WireNames.FormatForDisplay(otherEpoch.Record.Label)}\", with other types, another key or other options; use that definition "
                    + "with Mosaik:RestoreFrom, or set AllowEmptyStart to start it empty");
            }
        }
    }
}

/// <summary>How a group without data starts.</summary>
/// <param name="Source">The point to restore and its store, or null to start empty.</param>
/// <param name="DeviationReason">Why the restored state differs from the state that <c>RestoreFrom</c> requests, or null.</param>
internal sealed record RestorePlan((BackupReader Reader, RestorePoint Point)? Source, string? DeviationReason);
