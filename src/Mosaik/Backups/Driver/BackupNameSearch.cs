using System.Collections.Concurrent;
using Mosaik.Backups.Protocol;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Primitives;

namespace Mosaik.Backups.Driver;

/// <summary>Searches a backup for data that a group would leave behind if it started empty (docs/protocol/definitions.md).</summary>
internal sealed class BackupNameSearch(GroupBackup groupBackup)
{
    /// <summary>The maximum number of groups in the backup, beyond those that this node has opened, in which a new group looks for its name.</summary>
    private const int MaxComparedGroups = 64;

    // The directories that hold groups with other names, so that a blocked group reads each once. The store's listing bounds the size.
    private readonly ConcurrentDictionary<string, bool> _unrelatedDirectories = new(StringComparer.Ordinal);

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

    /// <summary>
    /// Throws if <see cref="NameCore"/> refuses an empty start beside the groups of a backup, and otherwise reports the data that the start
    /// leaves behind. Without this check, a changed type, key, option or secret would silently start the group empty.
    /// </summary>
    public async Task ThrowIfDefinitionChangedAsync(BackupReader? reader, CancellationToken stopToken)
    {
        var (context, place) = (groupBackup.Context, groupBackup.NodeBackup.Source is null ? DataPlace.Backup : DataPlace.RestoreSource);
        if (reader is null || groupBackup.IsStateless || context.Definition.AllowsEmptyStart)
            return;
        var found = await FindRecordsAsync(reader, place, stopToken).ConfigureAwait(false);
        if (NameCore.Decide(context.Definition.AllowsEmptyStart, found.Select(static describe => describe())).Obstacle is { } obstacle)
            throw new BackupException(BackupProblem.Mismatch, obstacle.Reason);
        if (found.Count == 0)
            return;

        // A database that the application opens later shows whether it really has the table.
        var guard = context.Options.DataOwner?.EmptyStartGuard;
        context.UnopenedData.Track(place, () => NameCore.Decide(
            context.Definition.AllowsEmptyStart,
            found.Select(static describe => describe()).Concat(guard?.FindRecords().Where(static record => record.Relation != NameRelation.Unsearched) ?? [])));
    }

    // Each function returns a current record, because the application may open the data later.
    private async Task<List<Func<NameRecord>>> FindRecordsAsync(BackupReader reader, DataPlace place, CancellationToken stopToken)
    {
        // A new secret or signature changes the family, so only the name and the label can match. Unnamed groups often share their class.
        var context = groupBackup.Context;
        var isCollection = context.Options.Collection is not null;
        var namesakeRelation = isCollection ? NameRelation.OtherSecret : NameRelation.OtherSignature;
        var comparesNames = isCollection ? context.Name is not null : context.Variants is not null && (context.Name is not null || place == DataPlace.RestoreSource);
        var guard = context.Options.DataOwner?.EmptyStartGuard;

        // The names have the form names/FAMILY/GROUP-DIRECTORY.
        var opened = GetOpenedDirectories();
        var listedPrefix = comparesNames || guard is not null || context.Variants is not null ? BackupNames.NamesPrefix : groupBackup.NamePrefix;
        var unopened = (await reader.Client.ListAsync(listedPrefix, stopToken).ConfigureAwait(false))
            .Select(static name => (Prefix: name[..(name.LastIndexOf('/') + 1)], Directory: name[(name.LastIndexOf('/') + 1)..]))
            .Where(name => name.Directory != groupBackup.GroupDirectory && !opened.Contains(name.Directory)).ToList();
        var prefixes = (context.Variants?.Enumerate() ?? []).Select(static variant => BackupNames.GetNamePrefix(variant.Family))
            .Append(groupBackup.NamePrefix).ToHashSet(StringComparer.Ordinal);
        List<Func<NameRecord>> found = [];
        foreach (var (prefix, directory) in unopened.Where(name => prefixes.Contains(name.Prefix)))
        {
            if (await ReadLatestEpochAsync(reader, directory, stopToken).ConfigureAwait(false) is { } epoch)
                Add(prefix == groupBackup.NamePrefix ? NameRelation.SameName : NameRelation.OtherOptions, directory, epoch, "other types, another key or other options", hint: "");
        }

        foreach (var (prefix, directory) in unopened.Take(MaxComparedGroups))
        {
            if (guard is not null && BackupNames.ParseNamePrefix(prefix) is { } container && !guard.DescribeContainer(place, container).IsOpen
                && await ReadLatestEpochAsync(reader, directory, stopToken).ConfigureAwait(false) is { } epoch && guard.IsContainer(epoch.Label))
                found.Add(() => MarkIfOpened(guard.DescribeContainer(place, container), directory));
        }

        var compared = comparesNames ? unopened.DistinctBy(static name => name.Directory, StringComparer.Ordinal).Take(MaxComparedGroups) : [];
        foreach (var (prefix, directory) in compared.Where(name => !_unrelatedDirectories.ContainsKey(name.Directory) && !RunsSideBySideOnPeer(name.Prefix)))
        {
            if (await ReadLatestEpochAsync(reader, directory, stopToken).ConfigureAwait(false) is not { } epoch)
                continue;
            if (epoch.Name == groupBackup.Name && context.HasLabel(epoch.Label))
            {
                Add(namesakeRelation, directory, epoch, isCollection ? "another Secret" : "another Signature or key", isCollection ? ConflictText.TenantHint : ConflictText.ShardHint);
                break;
            }

            _unrelatedDirectories[directory] = true;
        }

        return found;

        void Add(NameRelation relation, string directory, EpochRecord epoch, string difference, string hint)
        {
            var record = new NameRecord(
                relation, place, $"the backup contains it as \"{WireNames.FormatForDisplay(epoch.Label)}\", with {difference}",
                $"use that definition with Mosaik:RestoreFrom, declare a Migration from it, or set AllowEmptyStart to start it empty{hint}");
            found.Add(() => MarkIfOpened(record, directory));
        }

        NameRecord MarkIfOpened(NameRecord record, string directory) => record with { IsOpen = record.IsOpen || GetOpenedDirectories().Contains(directory) };
    }

    private HashSet<string> GetOpenedDirectories() =>
        [with(StringComparer.Ordinal), .. groupBackup.Context.NodeContext.Definitions.GetOpenedIdsWithoutSafety().Select(BackupNames.GetGroupDirectory)];

    // A peer that has both groups runs them side by side, or reports the earlier one from its own directory. A hosted name is unique.
    private bool RunsSideBySideOnPeer(string prefix) => groupBackup.Context is { HostedId: null } context
        && BackupNames.ParseNamePrefix(prefix) is { } family && context.NodeContext.Definitions.PeerDefinitionCache.HasPeerWithBoth(context.Definition, family);

    // An epoch is a section of a group's backup. The latest epoch has the group's name, and a label with its kind and types.
    private static async Task<EpochRecord?> ReadLatestEpochAsync(BackupReader reader, string directory, CancellationToken stopToken) =>
        await reader.ReadIndexAsync(directory, stopToken).ConfigureAwait(false) is { Snapshots.Count: > 0, Epochs: [.., var epoch] } ? epoch.Record : null;
}
