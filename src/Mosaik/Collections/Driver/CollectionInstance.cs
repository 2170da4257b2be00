using System.Runtime.InteropServices;
using Mosaik.Collections.Driver.Merging;
using Mosaik.Collections.Driver.Migrating;
using Mosaik.Collections.Protocol;
using Mosaik.Groups;
using Mosaik.Groups.Driver.Definitions;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Primitives;
using Mosaik.Services.Driver;
using Mosaik.Services.Protocol;

namespace Mosaik.Collections.Driver;

/// <summary>
/// This node's replica of a collection: the Raft group and the latest state, which all handles (such as a <c>Map</c>) share.
/// Application reads go through <see cref="ReadState"/>, which rejects them while the local state is unusable.
/// </summary>
internal sealed class CollectionInstance(ServiceDefinition definition, CollectionOptions options) : ServiceInstance(definition), IWriterFollower, IDataOwner
{
    // Nodes that write to the collection are preferred as its leader. Each writer handle requests a factor for this node's election
    // timeout, so a lower factor means more willing to lead. _lowestFactor is the lowest factor of the open handles, or 0 without any.
    private readonly SortedDictionary<int, int> _writerCountsByFactor = [];
    private int _lowestFactor;

    /// <summary>The options of the first handle, which apply to all handles.</summary>
    public CollectionOptions Options => options;

    /// <summary>The Raft group. Its commands are encoded writes, and the Boolean reply says whether a conditional write took effect.</summary>
    public Group<byte[], Unit, Unit, bool> Group { get; set; } = null!; // set before the instance is shared

    /// <summary>The items of the collection, with their codec and migration gate.</summary>
    public CollectionView View { get; set; } = null!; // set before the instance is shared

    /// <summary>Creates an empty state machine of this kind; null if the collection has a <see cref="CustomStateMachine"/>.</summary>
    public Func<CollectionCore>? CreateCore { get; set; }

    /// <summary>Formats the items as text for the data browser.</summary>
    public required Lazy<ItemRenderer> Renderer { get; set; }

    /// <summary>Waits until this replica has all acknowledged writes (Raft's ReadIndex).</summary>
    public ReadBarrier ReadBarrier { get; set; } = null!; // set before the instance is shared

    public MigrationGate? MigrationGate => View.MigrationGate;

    /// <summary>The custom state machine of a data type such as a table, or null for an ordinary collection.</summary>
    public ICustomStateMachine? CustomStateMachine { get; set; }

    /// <summary>Runs the migration; null if there is none.</summary>
    public Migrator? Migrator { get; set; }

    /// <summary>Set while all handles are readers that would adopt their writers' settings. Changed only under the lock of <see cref="Services"/>.</summary>
    public ReaderAdoption? Adoption { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    public required ServiceRegistry Services { get; init; }

    /// <summary>This instance, or the one to which its readers have moved.</summary>
    public CollectionInstance Latest => Successor is { } successor ? ((CollectionInstance)successor).Latest : this;

    public IEmptyStartGuard? EmptyStartGuard => (CustomStateMachine as IDataOwner)?.EmptyStartGuard;

    public bool IsMigrationTarget => Options.Migration is not null;

    public long LastImportTime => (CustomStateMachine as IDataOwner)?.LastImportTime ?? 0;

    public bool FollowsWriters => Adoption is not null;

    public bool IsMigrating => View.IsMigrating;

    /// <summary>Whether reads fail until this node has been online in the group.</summary>
    public bool RejectsEarlyReads { get; init; }

    /// <summary>Whether local reads are rejected because the replica may not have all of its data yet.</summary>
    public bool IsLoading => RejectsEarlyReads && !Group.HasBeenOnline;

    public CollectionState PublishedState => View.PublishedState;

    public CollectionState State => View.State;

    /// <summary>
    /// The node's leadership preference, taken from the writer handle that is most willing to lead. Without such a handle, the node leads
    /// only if no writer can. A group with a quorum needs every voter, so it always uses the normal preference.
    /// </summary>
    public LeadershipPreference Preference
    {
        get
        {
            var requiresQuorum = options.Safety.Digest is not null; // only Safety.Available, the mode without a quorum, has no digest
            if (requiresQuorum)
                return LeadershipPreference.Normal;
            var factor = Volatile.Read(ref _lowestFactor);
            return factor > 0 ? LeadershipPreference.Reluctant(factor) : LeadershipPreference.LastResort;
        }
    }

    public CollectionMetrics Metrics { get; set; } = null!; // set before the instance is shared

    public Merger Merger { get; set; } = null!; // reapplies writes that were rolled back after a partition; set before sharing

    public OfflineWarnings Warnings { get; set; } = null!; // set before the instance is shared

    /// <summary>
    /// Why this node takes no part in the group (a configuration conflict, for example), if that prevents reads; otherwise, null. A node
    /// that is only rejoining and still has the group's state keeps serving its items, as it does during a partition.
    /// </summary>
    public GroupSuspension? BlockingSuspension => Group.When.Status.Current.Suspension switch
    {
        { Kind: SuspensionKind.Rejoining, LacksState: false } when View.ItemCount > 0 => null,
        var suspension => suspension,
    };

    public override int? Count => View.ItemCount;

    public override ExportedState? Export() =>
        PublishedState is var state && state != CollectionState.Unloaded ? ((CollectionKind)Definition.Type).Export(state.Items) : null;

    /// <summary>If the id (a group id that ignores the safety mode) is this collection's, waits for all acknowledged writes.</summary>
    public override ValueTask CatchUpAsync(GroupId idWithoutSafety, CancellationToken cancellationToken) =>
        Group.Definition.IdWithoutSafety == idWithoutSafety ? ReadBarrier.WaitAsync(TimeSpan.FromDays(1), cancellationToken) : default;

    public override Task PrepareToLeaveAsync() => CustomStateMachine?.PrepareToLeaveAsync() ?? Task.CompletedTask;

    public override async ValueTask CloseAsync()
    {
        Warnings.Dispose();
        await Group.DisposeAsync().ConfigureAwait(false);
        await (CustomStateMachine?.Completion ?? Task.CompletedTask).ConfigureAwait(false);
        await Merger.WhenStoppedAsync().ConfigureAwait(false);
        if (Migrator is { } migrator)
            await migrator.DisposeAsync().ConfigureAwait(false);
    }

    public bool TryFollow(DiscoveredGroup group) => Services.TryReplace(this, () =>
    {
        if (Adoption?.TryOpen(group) is not { } successor)
            return null;
        Merger.Reports.MoveTo(successor.Merger.Reports);
        DefinitionsLog.AdoptedWriterSettings(Services.Groups.Context.Logger, group.Id, ConflictText.DescribeSettings(group.Description, group.Safety));
        return successor;
    });

    public CollectionState ReadState() => View.ReadState();

    /// <summary>Throws if the collection has failed on this node, because its state may then be empty or arbitrarily stale.</summary>
    public void ThrowIfFailed()
    {
        if (Group.Failure is { } failure)
            throw CollectionClosedException.FromFailure(StoreId, failure);
    }

    /// <summary>
    /// Whether this replica contains the write with the given revision. Comparing revisions is not enough: restoring a backup discards
    /// later writes, and the revision then jumps past theirs.
    /// </summary>
    public bool ContainsRevision(ulong revision)
    {
        if (revision == 0)
            return true;
        if (PublishedState.Revision < revision || Group.When.Status.Current.Core is not { Committed.IsZero: false } status)
            return false;
        return status.History is not { } history || !history.HasSkipped(revision);
    }

    /// <summary>Records that a handle with a preference was opened (1) or closed (-1).</summary>
    public void AdjustWriterCount(LeadershipPreference? preference, int delta)
    {
        if (preference is not { Factor: var factor })
            return;
        lock (_writerCountsByFactor)
        {
            _writerCountsByFactor[factor] = _writerCountsByFactor.GetValueOrDefault(factor) + delta;
            if (_writerCountsByFactor[factor] == 0)
                _writerCountsByFactor.Remove(factor);
            Volatile.Write(ref _lowestFactor, _writerCountsByFactor.Keys.FirstOrDefault());
        }

        Group?.Loop.Wake(); // makes the group read the new Preference; Group is still null for the first writer
    }
}

/// <summary>The constructor arguments of a collection handle.</summary>
/// <param name="Collections">The node's collections, which own the handle.</param>
/// <param name="Instance">The local replica, which all handles of the collection share.</param>
/// <param name="Options">The options of this handle.</param>
/// <param name="Preference">
/// The leadership preference that this handle requests for its node, or null for a reader or a non-voting writer.
/// </param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CollectionHandleContext(
    NetworkCollections Collections, CollectionInstance Instance, CollectionOptions Options, LeadershipPreference? Preference)
{
    /// <summary>The part of a database that the handle reads, or null for the instance's own view.</summary>
    public CollectionView? View { get; init; }

    /// <summary>The handle that closes this handle, as a database closes its tables. Null if the handle is disposed separately.</summary>
    public CollectionReader? Owner { get; init; }

    /// <summary>Creates the check of the handle's commands against a state. It is null if the types need none.</summary>
    public Func<CollectionState, CommandCheck>? CreateCheck { get; init; }
}
