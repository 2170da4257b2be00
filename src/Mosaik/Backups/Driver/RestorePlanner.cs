using Mosaik.Backups.Protocol;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Primitives;

namespace Mosaik.Backups.Driver;

/// <summary>Decides how a group starts if no member has its data (docs/protocol/continuous-backup.md#starting-without-data).</summary>
/// <remarks>
/// Two optional stores matter, and they may be the same: the destination (<c>Mosaik:Backup</c>), to which this cluster uploads, and the source
/// (<c>Mosaik:RestoreFrom</c>). The group is restored from the source, or starts empty if there is none. The group must not start if the
/// destination already holds a backup other than the one being restored.
/// </remarks>
internal sealed class RestorePlanner(GroupBackup groupBackup)
{
    private readonly BackupNameSearch _nameSearch = new(groupBackup);
    private readonly WriterWatchCore _writerWatch = new(groupBackup.NodeBackup.Settings.Interval);
    private volatile bool _hasPredecessor;

    /// <summary>Returns the point to restore, or a plan without a point if the group may start empty.</summary>
    /// <exception cref="BackupException">The group must not start, or the store has failed.</exception>
    public async Task<RestorePlan> PlanAsync(CancellationToken stopToken)
    {
        // Read the destination. Its index lists what is stored for this group, and its owner record identifies the cluster that writes there.
        var destination = groupBackup.NodeBackup.Destination;
        var index = destination is null ? null : await destination.ReadIndexAsync(groupBackup.GroupDirectory, stopToken).ConfigureAwait(false);
        var owner = destination is null ? null : await destination.ReadOwnerAsync(stopToken).ConfigureAwait(false);
        if (owner is not null && owner.Network != (UniqueId)groupBackup.Context.NetworkId)
        {
            throw CreateMismatchException("Mosaik:Backup holds the backup of a network with another name; "
                + "give this cluster its own destination, and keep the other one only in Mosaik:RestoreFrom");
        }

        // The member changes its format before it looks again.
        if (groupBackup.Context.FormatSwitch is { IsFinal: false } formats && !HasGroupData(index))
        {
            formats.BackupFormat = await FindFormatAsync(formats.Choice, stopToken).ConfigureAwait(false);
            if (formats.BackupFormat is { } format && format.IsPostcard != formats.Format.IsPostcard)
                return new RestorePlan(Source: null, DeviationReason: null) { WaitReason = $"its backup has the format {format}" };
        }

        // Case 1: no restore is requested.
        if (groupBackup.NodeBackup is not { Source: { } source, Settings.RestoreFrom: { } restoreFrom })
        {
            if (HasGroupData(index) || IsAnotherCluster(owner))
            {
                var name = destination is null || owner is null ? null : await destination.ReadNameAsync(owner, stopToken).ConfigureAwait(false);
                throw CreateMismatchException("Mosaik:Backup holds a backup that this cluster has not restored; if the cluster that wrote it is running, "
                    + $"connect this node to it; otherwise set Mosaik:RestoreFrom to that URL{(name is null ? "" : $" and Mosaik:RestoreReplaces to {name}")}, "
                    + "or choose an empty destination to start empty");
            }

            await _nameSearch.ThrowIfDefinitionChangedAsync(destination, stopToken).ConfigureAwait(false);
            return new RestorePlan(Source: null, DeviationReason: null);
        }

        // Case 2: this restore was applied before. Repeating it would lose all later writes, so restore the destination's latest state.
        if (destination is not null && owner is not null && index is not null
            && await groupBackup.NodeBackup.Committer.IsAppliedAsync(index, source, destination, stopToken).ConfigureAwait(false))
        {
            var latestPlan = await CreatePlanAsync(destination, time: null, owner, writtenIndex: null, stopToken).ConfigureAwait(false);
            if (restoreFrom.Digest == groupBackup.NodeBackup.Settings.Backup?.Digest)
                return latestPlan; // both settings are equal, so this is the requested state
            return latestPlan with { DeviationReason = "the setting had been applied before, so the latest state in Mosaik:Backup was restored instead" };
        }

        // Case 3: restore from the source. The destination may hold an attempt that was not committed.
        var sourceOwner = await source.ReadOwnerAsync(stopToken).ConfigureAwait(false)
            ?? throw CreateMismatchException("Mosaik:RestoreFrom holds no backup; correct the URL, or remove the setting to start empty");
        var isSameBackup = sourceOwner.Id == owner?.Id;
        var isOwnAttempt = index?.FindRestoreAttempts(restoreFrom).Count > 0 || (owner?.RestoreDigest == restoreFrom.Digest && !HasGroupData(index));
        if (!isSameBackup && !isOwnAttempt && (HasGroupData(index) || IsAnotherCluster(owner)))
            throw CreateMismatchException(
                "Mosaik:Backup holds another backup than Mosaik:RestoreFrom; choose an empty destination, or restore from that destination");
        return await CreatePlanAsync(source, restoreFrom.Time, isSameBackup || isOwnAttempt ? owner : null, isSameBackup ? null : index, stopToken)
            .ConfigureAwait(false);
    }

    /// <summary>Reads the end of the backup again after the planned point is loaded. Returns whether its cluster has shown itself meanwhile.</summary>
    public async Task<bool> HasPredecessorReturnedAsync(Func<BackupException, bool> shouldRetry, CancellationToken stopToken)
    {
        if (!_hasPredecessor || groupBackup.NodeBackup.Destination is not { } destination)
            return false;
        var reader = new BackupReader(destination.Client with { ShouldRetry = shouldRetry });
        var index = await reader.ReadIndexAsync(groupBackup.GroupDirectory, stopToken).ConfigureAwait(false);
        return await ObserveWriterAsync(reader, index, stopToken).ConfigureAwait(false) == WriterActivity.Live;
    }

    private static BackupException CreateMismatchException(string reason) => new(BackupProblem.Mismatch, reason);

    // The destination has the later data. A name without a snapshot is left over from an upload that never completed.
    private async Task<DatumFormat?> FindFormatAsync(FormatChoice choice, CancellationToken stopToken)
    {
        foreach (var reader in new[] { groupBackup.NodeBackup.Destination, groupBackup.NodeBackup.Source }.OfType<BackupReader>())
        {
            var names = await reader.Client.ListAsync(groupBackup.NamePrefix, stopToken).ConfigureAwait(false);
            foreach (var format in names.Count == 0 ? [] : choice.Formats)
            {
                var directory = BackupNames.GetGroupDirectory(choice.Describe(format).IdWithoutSafety);
                if (names.Contains(groupBackup.NamePrefix + directory, StringComparer.Ordinal)
                    && HasGroupData(await reader.ReadIndexAsync(directory, stopToken).ConfigureAwait(false)))
                    return format;
            }
        }

        return null;
    }

    // A stateless group only elects a leader, so its snapshots hold no application data.
    private bool HasGroupData(BackupIndex? index) => index is { Snapshots.Count: > 0 } && !groupBackup.IsStateless;

    // A cluster can have several ids, because the leaders of different groups may each create one at the same time. One match is enough.
    private bool IsAnotherCluster(BackupOwner? owner) =>
        owner is not null && !owner.Matches((UniqueId)groupBackup.Context.NetworkId, groupBackup.Context.NodeContext.Cluster.GetKnownIds());

    // The predecessor is the cluster that wrote the backup, if this cluster is going to write to the same destination. The written
    // index is the group's index in that destination, if the restore reads another store.
    private async Task<RestorePlan> CreatePlanAsync(
        BackupReader reader, DateTimeOffset? time, BackupOwner? predecessor, BackupIndex? writtenIndex, CancellationToken stopToken)
    {
        var context = groupBackup.Context;
        if (context.NodeContext.ClusterId is { } configuredId && predecessor?.ClusterIds.Contains(configuredId) == false)
        {
            throw CreateMismatchException(
                $"Mosaik:Backup belongs to another cluster than {context.NodeContext.Cluster.IdSource}; correct the id, or give this cluster its own destination");
        }

        var facts = await RestoreSurvey.ObserveAsync(groupBackup, reader, time, isRunning: false, stopToken).ConfigureAwait(false);
        if (facts.Point is null)
            await _nameSearch.ThrowIfDefinitionChangedAsync(reader, stopToken).ConfigureAwait(false);

        // Nobody confirms this plan, unlike that of 'mosaik backup restore'.
        if (facts.Point is { RequestedTime: { } requestedTime } candidate && !groupBackup.IsStateless && RestorePlanCore.FindDoubt(candidate) is { } doubt
            && RestorePlanCore.Decide(facts).Action != RestoreAction.Refuse)
        {
            var exactTime = await groupBackup.NodeBackup.Restores.FindExactTimeAsync(reader, requestedTime, stopToken).ConfigureAwait(false);
            throw CreateMismatchException($"the backup cannot prove the state of that time, because {doubt}; "
                + $"choose {(exactTime is { } exact ? BackupLocation.FormatTime(exact) : "a later time")}, or remove the time to restore the latest state");
        }

        // A group that starts empty also adopts the predecessor's ids. A plan that is refused anyway writes no challenge to the store.
        _hasPredecessor = predecessor is not null;
        if (predecessor is not null && groupBackup.NodeBackup is { Destination: { } destination, Challenge: { } challenge }
            && RestorePlanCore.Decide(facts).Action != RestoreAction.Refuse)
        {
            var index = facts.Point is null ? null : writtenIndex ?? facts.Point.Index;
            var name = challenge.HasJoined ? null : await destination.ReadNameAsync(predecessor, stopToken).ConfigureAwait(false);
            if (name?.AllowsRestore(groupBackup.NodeBackup.Settings.RestoreReplaces, !IsAnotherCluster(predecessor), hasGroup: index is { Epochs.Count: > 0 }) == false)
                facts = facts with { UnnamedCluster = name };
            challenge.IsRefused = facts.UnnamedCluster is not null;
            facts = facts with { Writer = await ObserveWriterAsync(destination, index, stopToken).ConfigureAwait(false) };
            if (facts.Writer != WriterActivity.Silent && challenge.Error is { } error)
            {
                groupBackup.LogFailure(error);
                throw CreateMismatchException($"this node cannot ask whether a running cluster uses its backup, because {error.Message}; "
                    + "give the replicas full access to Mosaik:Backup, or set it to an empty destination");
            }
        }

        var plan = RestorePlanCore.Decide(facts) switch
        {
            (RestoreAction.Refuse, { } reason) => throw CreateMismatchException(reason),
            (RestoreAction.Wait, var reason) => new RestorePlan(Source: null, DeviationReason: null) { WaitReason = reason },
            (_, var reason) when facts.Point is { } point => new RestorePlan((reader, point), RestorePlanCore.FindDoubt(point) is null ? reason : null),
            (_, var reason) => new RestorePlan(Source: null, context.Migrator is null ? reason : null), // a migration fills the group from its restored source
        };
        return plan with { Predecessor = predecessor };
    }

    // A running cluster reveals itself by its uploads, or by its answer to the challenge.
    private async Task<WriterActivity> ObserveWriterAsync(BackupReader destination, BackupIndex? index, CancellationToken stopToken)
    {
        var uploads = index is { Epochs.Count: > 0 }
            ? await RestoreSurvey.ObserveWriterAsync(groupBackup, _writerWatch, destination, index, stopToken).ConfigureAwait(false)
            : WriterActivity.Silent;
        return groupBackup.NodeBackup.Challenge?.Ask() is { } answers && answers > uploads ? answers : uploads;
    }
}

/// <summary>How a group without data starts.</summary>
/// <param name="Source">The point to restore and its store, or null to start empty.</param>
/// <param name="DeviationReason">Why the restored state differs from the state that <c>RestoreFrom</c> requests, or null.</param>
internal sealed record RestorePlan((BackupReader Reader, RestorePoint Point)? Source, string? DeviationReason)
{
    /// <summary>Why the plan is not complete yet, or null.</summary>
    public string? WaitReason { get; init; }

    /// <summary>The cluster whose ids this cluster adopts when the restore starts, so that it may write to the same destination.</summary>
    public BackupOwner? Predecessor { get; init; }
}
