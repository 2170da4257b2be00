using Mosaik.Groups.Driver;
using Mosaik.Groups.Persistence.Protocol;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Definitions;

namespace Mosaik.Collections.Driver.Migrating;

/// <summary>Holds the seal of a migration's source on this node, and finds out whether the source exists.</summary>
internal sealed class MigrationSource(CollectionReader source, GroupsContext context)
{
    private List<(Primitives.GroupId Id, string? Name)>? _storedAlike;

    public bool IsSealed => source.Shared.Group.IsSealed;

    /// <summary>Whether this node keeps the source from being unsealed.</summary>
    public bool HoldsSeal
    {
        get;
        set
        {
            if (field != value)
                source.Shared.Group.AddSealHolders(value ? 1 : -1);
            field = value;
        }
    }

    /// <summary>Whether neither this node nor a peer has a log of the source.</summary>
    public bool IsAbsent => !source.Shared.Group.Quota.IsLoading && source.Shared.Group.LogPosition.Index.IsZero
        && !context.Definitions.Peers.Find(source.Shared.Group.Definition, includeInferred: true).Exists(static peer => peer.Has(SightingFacts.Bootstrapped));

    private bool IsUnwritten => source.Shared.State.Items.Count == 0
        && (source.Shared.Group.IsOnline ? !WasWritten(source.Shared) : IsAbsent);

    public static bool WasWritten(CollectionInstance collection) => collection.Group.When.Status.Current.Core.History?.WrittenAt < AgreedClock.MaxTimestamp;

    public static bool CanBeSealed(CollectionReader source) => source.Shared.Options.Safety.Digest is not null;

    /// <summary>
    /// If the source was never written, describes a collection of the same kind and types that this node has not opened. A new installation has
    /// none, so the source is probably mistyped.
    /// </summary>
    public async ValueTask<string?> FindIntendedAsync()
    {
        if (!source.Shared.Options.AllowBootstrap || !IsUnwritten)
            return null;
        var (groups, description) = (context.Definitions, source.Shared.Group.Definition.Description);
        if (_storedAlike is null && context.Data is { } data)
        {
            await data.Workers.RunAsync(() =>
            {
                _storedAlike = [];
                foreach (var (id, file) in data.Index.Find(file => GroupFile.DescriptionOf(file.Label) == description))
                    _storedAlike.Add((id, file.Name));
            }).ConfigureAwait(false);
        }

        return (_storedAlike ?? []).Where(stored => groups.Find(stored.Id) is null)
            .Select(static stored => $"the data directory has {stored.Name ?? $"{stored.Id:S}"}")
            .Concat(groups.Peers.FindByDescription(description).Where(group => group.Has(SightingFacts.Bootstrapped) && groups.Find(group.Id) is null)
                .Select(static group => $"{group.Peer:N} has a collection"))
            .FirstOrDefault();
    }
}
