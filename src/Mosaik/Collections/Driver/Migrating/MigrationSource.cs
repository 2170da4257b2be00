using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Migrating;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Quotas.Driver;
using Mosaik.Storage.Driver;
using Mosaik.Storage.Protocol;

namespace Mosaik.Collections.Driver.Migrating;

/// <summary>
/// The old collection from which a migration copies its items. This class keeps that source <i>sealed</i> (read-only), so that the copy
/// misses no write, and checks whether the source exists.
/// </summary>
internal class MigrationSource(CollectionReader source, GroupsContext context)
{
    private List<(Primitives.GroupId Id, string? Name)>? _similarStoredGroups;

    public virtual bool IsSealed => Instance.Group.IsSealed;

    /// <summary>Whether this migration requires the source to stay sealed. The source's Raft group counts such migrations.</summary>
    public bool RequiresSeal
    {
        get;
        set
        {
            if (field != value)
                OnRequiresSealChanged(value);
            field = value;
        }
    }

    /// <summary>Whether the source does not exist: no data is being loaded, its log is empty, and no peer reports it as bootstrapped.</summary>
    public bool IsAbsent => !Instance.Group.Quota.IsLoading && Instance.Group.Driver.BackupPort is not { IsLoading: true }
        && Instance.Group.LogPosition.Index.IsZero && !IsBootstrappedOnAnyPeer;

    protected CollectionInstance Instance => source.SharedInstance;

    // includeInferred also matches peers that announce only the group's id.
    private bool IsBootstrappedOnAnyPeer => context.Definitions.PeerDefinitionCache.Find(Instance.Group.Definition, includeInferred: true)
        .Exists(static peer => peer.HasFlags(GroupStateFlags.Bootstrapped));

    // While offline, an empty replica may just be lagging, so the source must also be absent on the peers.
    public virtual bool IsUnwritten => Instance.State.Items.Count == 0 && (Instance.Group.IsOnline ? !WasWritten(Instance) : IsAbsent);

    /// <summary>Whether the collection was ever written. Until then, the time of its first write is the maximum timestamp.</summary>
    public static bool WasWritten(CollectionInstance collection) =>
        collection.Group.When.Status.Current.Core.History is { } history && history.FirstWriteAt < AgreedClock.MaxTimestamp;

    /// <summary>Only a collection with a quorum can be sealed. The safety mode without a quorum is the only one without a digest.</summary>
    public static bool CanBeSealed(CollectionReader source) => source.SharedInstance.Options.Safety.Digest is not null;

    public virtual string ComputeDigest(CollectionState state) => MigrationPlan.ComputeDigest(state);

    /// <summary>Whether the source has changed since it was copied. Deleting the source's data directories does not count as a change.</summary>
    public bool HasChanged(CollectionState state, MigrationRecord record)
    {
        // Such a deletion leaves the source empty, and sets its revision (log index) back.
        var hasKeptItsData = state.Items.Count > 0 || state.Revision >= record.SourceRevision;
        return hasKeptItsData && ComputeDigest(state) != record.Digest;
    }

    /// <summary>Returns "cause; fix" if the source exists with other types or options, and otherwise null.</summary>
    public virtual string? FindConflict() => Instance.BlockingSuspension is { Kind: SuspensionKind.DefinitionConflict } conflict
        ? $"its source cannot be opened, because {conflict.Cause}; {conflict.Fix ?? CollectionMigration.SourceMismatchHint}"
        : null;

    /// <summary>
    /// Asks the source's leader to seal the source, and returns what blocks sealing, if known. A table must first forward the jobs in its
    /// transactional outbox to their work queue, because a sealed table cannot delete them.
    /// </summary>
    public virtual async ValueTask<string?> RequestSealAsync(CancellationToken cancellationToken) => Instance.CustomStateMachine is { HasOutboxJobs: true }
        ? "its outbox still has jobs; open their work queue in this release and make sure that the queue has free space, or call DiscardOutboxJobsAsync"
        : await Instance.Group.RequestSealAsync().ConfigureAwait(false);

    /// <summary>
    /// Detects a misspelled source name, which would bootstrap a new, empty source. If the source was never written, looks for a collection that
    /// this node has not opened, and that may be the intended source. The declared types or format may be wrong too, so any written collection
    /// in the data directory counts. A peer may belong to another service, so its collection counts only with the source's kind and types.
    /// Returns a description of that collection, or null if there is none, as in a new installation.
    /// </summary>
    public virtual async ValueTask<string?> FindIntendedSourceAsync()
    {
        if (!source.SharedInstance.Options.AllowBootstrap || !IsUnwritten)
            return null;
        var openGroups = context.Definitions;
        var description = Instance.Group.Definition.Description; // the kind and types, without the name
        if (_similarStoredGroups is null && context.DataDirectory is { } data)
        {
            await data.Workers.RunAsync(() =>
            {
                _similarStoredGroups = [];
                foreach (var (id, file) in data.GroupFiles.Find(MayBeSource).OrderByDescending(group => HasSameTypes(group.File)))
                    _similarStoredGroups.Add((id, file.Name));
            }).ConfigureAwait(false);
        }

        var onDisk = (_similarStoredGroups ?? []).Where(group => openGroups.Find(group.Id) is null)
            .Select(static group => $"the data directory has {group.Name ?? $"{group.Id:S}"}");
        var onPeers = openGroups.PeerDefinitionCache.FindByDescription(description)
            .Where(group => group.HasFlags(GroupStateFlags.Bootstrapped) && openGroups.Find(group.Id) is null)
            .Select(static group => $"{group.Peer:N} has a collection with the same types");
        return onDisk.Concat(onPeers).FirstOrDefault();

        bool HasSameTypes(GroupFile file) => GroupDefinition.RemoveCollectionId(file.Label) == description;

        // Only the label of a collection, a table or a database contains an id.
        bool MayBeSource(GroupFile file) =>
            HasSameTypes(file) || (GroupDefinition.RemoveCollectionId(file.Label) != file.Label && file.History is not { AwaitsFirstWrite: true });
    }

    protected virtual void OnRequiresSealChanged(bool isRequired) => Instance.Group.AdjustSealHolderCount(isRequired ? 1 : -1);
}
