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

    private static BackupException CreateMismatchException(string reason) => new(BackupProblem.Mismatch, reason);

    /// <summary>
    /// Throws if the backup has a group with this name but another id. Otherwise a changed type, key, option or secret would silently start
    /// the group empty.
    /// </summary>
    public async Task ThrowIfDefinitionChangedAsync(BackupReader? reader, CancellationToken stopToken)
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
