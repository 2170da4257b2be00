using System.Collections.Concurrent;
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
    /// <summary>The maximum number of groups in the backup, beyond those that this node has opened, in which a new group looks for its name.</summary>
    private const int MaxComparedGroups = 64;

    // The directories that hold groups with other names, so that a blocked group reads each once. The store's listing bounds the size.
    private readonly ConcurrentDictionary<string, bool> _unrelatedDirectories = new(StringComparer.Ordinal);

    private readonly WriterWatchCore _writerWatch = new(groupBackup.NodeBackup.Settings.Interval);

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

        // Case 1: no restore is requested.
        if (groupBackup.NodeBackup is not { Source: { } source, Settings.RestoreFrom: { } restoreFrom })
        {
            if (HasGroupData(index) || IsAnotherCluster(owner))
            {
                var prefix = BackupNames.GetIndexPrefix(groupBackup.GroupDirectory);
                var alternative = IsAnotherCluster(owner) ? "choose an empty destination" : $"delete the objects below {prefix}";
                throw CreateMismatchException("Mosaik:Backup holds a backup that this cluster has not restored; "
                    + $"if the cluster that wrote it is running, connect this node to it; otherwise set Mosaik:RestoreFrom to that URL, or {alternative} to start empty");
            }

            await ThrowIfDefinitionChangedAsync(destination, stopToken).ConfigureAwait(false);
            return new RestorePlan(Source: null, DeviationReason: null);
        }

        // Case 2: this restore was applied before. Repeating it would lose all later writes, so restore the destination's latest state.
        if (destination is not null && owner is not null && index?.HasAppliedRestore(restoreFrom) == true)
        {
            var latestPlan = await CreatePlanAsync(destination, time: null, owner, stopToken).ConfigureAwait(false);
            if (restoreFrom.Digest == groupBackup.NodeBackup.Settings.Backup?.Digest)
                return latestPlan; // both settings are equal, so this is the requested state
            return latestPlan with { DeviationReason = "the setting had been applied before, so the latest state in Mosaik:Backup was restored instead" };
        }

        // Case 3: restore from the source.
        var sourceOwner = await source.ReadOwnerAsync(stopToken).ConfigureAwait(false)
            ?? throw CreateMismatchException("Mosaik:RestoreFrom holds no backup; correct the URL, or remove the setting to start empty");
        var isSameBackup = sourceOwner.Id == owner?.Id;
        if (!isSameBackup && (HasGroupData(index) || IsAnotherCluster(owner)))
            throw CreateMismatchException(
                "Mosaik:Backup holds another backup than Mosaik:RestoreFrom; choose an empty destination, or restore from that destination");
        return await CreatePlanAsync(source, restoreFrom.Time, isSameBackup ? owner : null, stopToken).ConfigureAwait(false);
    }

    /// <inheritdoc cref="GroupBackup.FindGroupsAsync"/>
    public static async Task<(List<(UniqueId Family, string Label)> Groups, string? Error)> FindGroupsAsync(NodeBackup node, UniqueId[] families, CancellationToken stopToken)
    {
        List<(UniqueId, string)> groups = [];
        var familiesByPrefix = families.ToLookup(BackupNames.GetNamePrefix, StringComparer.Ordinal);
        try
        {
            foreach (var reader in new[] { node.Destination, node.Source }.OfType<BackupReader>())
            {
                foreach (var name in await reader.Client.ListAsync(BackupNames.NamesPrefix, stopToken).ConfigureAwait(false))
                {
                    var prefix = name[..(name.LastIndexOf('/') + 1)];
                    if (familiesByPrefix.Contains(prefix) && await ReadLatestEpochAsync(reader, name[prefix.Length..], stopToken).ConfigureAwait(false) is { } epoch)
                        groups.Add((familiesByPrefix[prefix].First(), epoch.Label));
                }
            }

            return (groups, null);
        }
        catch (BackupException error)
        {
            return (groups, error.Message);
        }
    }

    private static BackupException CreateMismatchException(string reason) => new(BackupProblem.Mismatch, reason);

    // A stateless group only elects a leader, so its snapshots hold no application data.
    private bool HasGroupData(BackupIndex? index) => index is { Snapshots.Count: > 0 } && !groupBackup.IsStateless;

    // A cluster can have several ids, because the leaders of different groups may each create one at the same time. One match is enough.
    private bool IsAnotherCluster(BackupOwner? owner) =>
        owner is not null && !owner.Matches((UniqueId)groupBackup.Context.NetworkId, groupBackup.Context.NodeContext.Cluster.GetKnownIds());

    // The predecessor is the cluster that wrote the backup, if this cluster is going to write to the same destination.
    private async Task<RestorePlan> CreatePlanAsync(BackupReader reader, DateTimeOffset? time, BackupOwner? predecessor, CancellationToken stopToken)
    {
        var context = groupBackup.Context;
        if (context.NodeContext.ClusterId is { } configuredId && predecessor?.ClusterIds.Contains(configuredId) == false)
            throw CreateMismatchException("Mosaik:Backup belongs to another cluster than Mosaik:ClusterId; correct the id, or give this cluster its own destination");
        var facts = await RestoreSurvey.ObserveAsync(groupBackup, reader, time, isRunning: false, stopToken).ConfigureAwait(false);
        if (facts.Point is null)
            await ThrowIfDefinitionChangedAsync(reader, stopToken).ConfigureAwait(false);
        else if (predecessor is not null)
            facts = facts with { Writer = await RestoreSurvey.ObserveWriterAsync(groupBackup, _writerWatch, reader, facts.Point.Index, stopToken).ConfigureAwait(false) };

        var plan = RestorePlanCore.Decide(facts) switch
        {
            (RestoreAction.Refuse, { } reason) => throw CreateMismatchException(reason),
            (RestoreAction.Wait, var reason) => new RestorePlan(Source: null, DeviationReason: null) { WaitReason = reason },
            (_, var reason) when facts.Point is { } point => new RestorePlan((reader, point), reason),
            (_, var reason) => new RestorePlan(Source: null, context.Migrator is null ? reason : null), // a migration fills the group from its restored source
        };
        return plan with { Predecessor = predecessor };
    }

    /// <summary>
    /// Throws if the backup has a group with this name but another id. Otherwise a changed type, key, option or secret would silently start
    /// the group empty.
    /// </summary>
    private async Task ThrowIfDefinitionChangedAsync(BackupReader? reader, CancellationToken stopToken)
    {
        if (reader is null || groupBackup.Context.Options.AllowEmptyStart || groupBackup.IsStateless)
            return;

        // The data of a group that this process has opened too is not left behind. The names have the form names/FAMILY/GROUP-DIRECTORY.
        var context = groupBackup.Context;
        var definitions = context.NodeContext.Definitions;
        var openedDirectories = definitions.GetOpenedIdsWithoutSafety().Select(BackupNames.GetGroupDirectory).ToHashSet(StringComparer.Ordinal);
        var comparesNames = ComparesNames();
        var guard = context.Options.DataOwner?.EmptyStartGuard;
        var listedPrefix = comparesNames || guard is not null || context.Variants is not null ? BackupNames.NamesPrefix : groupBackup.NamePrefix;
        var names = (await reader.Client.ListAsync(listedPrefix, stopToken).ConfigureAwait(false))
            .Select(static name => (Prefix: name[..(name.LastIndexOf('/') + 1)], Directory: name[(name.LastIndexOf('/') + 1)..]))
            .Where(name => name.Directory != groupBackup.GroupDirectory).ToLookup(name => openedDirectories.Contains(name.Directory));
        var (opened, unopened) = (names[true], names[false]);
        var prefixes = (context.Variants?.Enumerate() ?? []).Select(static variant => BackupNames.GetNamePrefix(variant.Family))
            .Append(groupBackup.NamePrefix).ToHashSet(StringComparer.Ordinal);
        foreach (var (_, directory) in unopened.Where(name => prefixes.Contains(name.Prefix)))
        {
            if (await ReadLatestEpochAsync(reader, directory, stopToken).ConfigureAwait(false) is { } other)
                throw CreateChangedException(other, "other types, another key or other options", hint: "");
        }

        foreach (var (prefix, directory) in unopened.Take(MaxComparedGroups))
        {
            if (BackupNames.ParseNamePrefix(prefix) is { } container && guard?.DescribeUnopened("the backup", container) is { } reason
                && await ReadLatestEpochAsync(reader, directory, stopToken).ConfigureAwait(false) is { } epoch && guard.IsContainer(epoch.Label))
                throw CreateMismatchException(reason);
        }

        if (!comparesNames)
            return;
        var compared = unopened.DistinctBy(static name => name.Directory, StringComparer.Ordinal).Take(MaxComparedGroups);
        if (await FindNamesakeAsync(reader, compared, stopToken).ConfigureAwait(false) is not { } namesake)
            return;
        var isCollection = context.Options.Collection is not null;
        var refusal = isCollection
            ? CreateChangedException(namesake.Epoch, "another Secret", ConflictText.TenantHint)
            : CreateChangedException(namesake.Epoch, "another Signature or key", ConflictText.ShardHint);
        if (context.HostedId is not null)
            throw refusal; // only the names of hosted groups are unique

        // A peer that has both groups runs them side by side, or reports the earlier one from its own directory.
        if (BackupNames.ParseNamePrefix(namesake.Prefix) is { } family && definitions.PeerDefinitionCache.HasPeerWithBoth(context.Definition, family))
            return;

        // The name is shared on purpose if this process has opened it before, or if a collection already has several secrets. A refusal
        // must not depend on a partial search.
        var others = opened.Concat(unopened.Where(name => isCollection && name.Directory != namesake.Directory));
        if (await FindNamesakeAsync(reader, others, stopToken).ConfigureAwait(false) is null)
            throw refusal;
    }

    /// <summary>
    /// Whether a backup with the same name and types blocks an empty start, although a new secret or signature has changed the family.
    /// </summary>
    private bool ComparesNames()
    {
        var context = groupBackup.Context;
        var isEnabled = context.Options.Collection is null
            ? context.Variants is not null && (groupBackup.NodeBackup.Source is not null || (context.NodeContext.Policy.IsStrict && context.Name is not null))
            : context.Name is not null && (context.NodeContext.Policy.IsStrict || context.NodeContext.ClusterId is not null);
        if (!isEnabled)
            return false;

        // An application that opens one name several times uses it for several tenants. If the data directory has the name, its scan decides.
        return context.HostedId is not null
            || (!context.HasStoredNamesake && !groupBackup.NodeBackup.GetOpenGroups().Exists(IsAnotherTenant));

        bool IsAnotherTenant(GroupBackup other) =>
            other != groupBackup && other.Name == groupBackup.Name && other.Context is { Migrator: null, Options.IsMigrationSource: false };
    }

    /// <summary>Returns the first of the listed backups that has this group's name and label, or null.</summary>
    private async Task<(string Prefix, string Directory, EpochRecord Epoch)?> FindNamesakeAsync(
        BackupReader reader, IEnumerable<(string Prefix, string Directory)> names, CancellationToken stopToken)
    {
        foreach (var (prefix, directory) in names.Where(name => !_unrelatedDirectories.ContainsKey(name.Directory)))
        {
            if (await ReadLatestEpochAsync(reader, directory, stopToken).ConfigureAwait(false) is not { } epoch)
                continue;
            if (epoch.Name == groupBackup.Name && epoch.Label == groupBackup.Context.Definition.Description)
                return (prefix, directory, epoch);
            _unrelatedDirectories[directory] = true;
        }

        return null;
    }

    // An epoch is a section of a group's backup. The latest epoch has the group's name, and a label with its kind and types.
    private static async Task<EpochRecord?> ReadLatestEpochAsync(BackupReader reader, string directory, CancellationToken stopToken) =>
        await reader.ReadIndexAsync(directory, stopToken).ConfigureAwait(false) is { Snapshots.Count: > 0, Epochs: [.., var epoch] } ? epoch.Record : null;

    private static BackupException CreateChangedException(EpochRecord other, string difference, string hint) => CreateMismatchException(
        $"the backup contains it as \"{WireNames.FormatForDisplay(other.Label)}\", with {difference}; "
        + $"use that definition with Mosaik:RestoreFrom, declare a Migration from it, or set AllowEmptyStart to start it empty{hint}");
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
