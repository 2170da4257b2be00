using Mosaik.Groups.Driver;
using Mosaik.Groups.Persistence.Protocol;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Definitions;

namespace Mosaik.Collections.Driver.Migrating;

/// <summary>Keeps a migration's source collection sealed (read-only) on behalf of this node, and checks whether the source exists.</summary>
internal sealed class MigrationSource(CollectionReader source, GroupsContext context)
{
    private List<(Primitives.GroupId Id, string? Name)>? _storedAlike;

    public bool IsSealed => source.Shared.Group.IsSealed;

    /// <summary>Whether this node requires the source to stay sealed.</summary>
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

    /// <summary>Whether the source does not exist: its local log is empty, and no peer reports it as bootstrapped.</summary>
    public bool IsAbsent => !source.Shared.Group.Quota.IsLoading && source.Shared.Group.LogPosition.Index.IsZero
        && !context.Definitions.Peers.Find(source.Shared.Group.Definition, includeInferred: true).Exists(static peer => peer.Has(SightingFacts.Bootstrapped));

    private bool IsUnwritten => source.Shared.State.Items.Count == 0
        && (source.Shared.Group.IsOnline ? !WasWritten(source.Shared) : IsAbsent);

    public static bool WasWritten(CollectionInstance collection) => collection.Group.When.Status.Current.Core.History?.WrittenAt < AgreedClock.MaxTimestamp;

    public static bool CanBeSealed(CollectionReader source) => source.Shared.Options.Safety.Digest is not null;

    /// <summary>
    /// Asks the source's leader to seal the source, and returns what blocks sealing, if known. A table has to forward its jobs first,
    /// because a sealed table cannot delete jobs from its outbox.
    /// </summary>
    public async ValueTask<string?> RequestSealAsync() => source.Shared.Custom is { HasJobs: true }
        ? "its outbox still has jobs; open their work queue in this release and make sure that the queue has free space, or call DiscardOutboxJobsAsync"
        : await source.Shared.Group.RequestSealAsync().ConfigureAwait(false);

    /// <summary>
    /// Detects a misspelled source name. If the source was never written, looks for a collection of the same kind and types that this node
    /// has not opened, which is probably the intended source. Returns a description of that collection, or null if there is none, as in a
    /// new installation.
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
