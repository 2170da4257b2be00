using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Driver.Migrating;
using Mosaik.Collections.Protocol;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Collections.Driver;

/// <summary>The items that a handle reads, with their codec and migration gate. The <see cref="CollectionInstance"/> has their Raft group.</summary>
internal class CollectionView(CollectionInstance instance, StoreId store)
{
    private CollectionState _state = CollectionState.Empty;

    public CollectionInstance Instance => instance;

    public StoreId StoreId => store;

    /// <summary>The id of a table in a database, and otherwise 0.</summary>
    public virtual ulong TableId => 0;

    /// <summary>Identifies the collection, or the table of a database, in all safety modes.</summary>
    public UniqueId Identity => GetIdentity(TableId);

    /// <summary>The codec of the values; null for a set.</summary>
    public ValueCodec? Codec { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>Blocks calls until a migration has copied an older collection's items into this one; null without a migration.</summary>
    public MigrationGate? MigrationGate { get; init; }

    public bool IsMigrating => MigrationGate is { IsOpen: false };

    /// <summary>Whether the handle is online if its group is.</summary>
    public virtual bool IsReady => !IsMigrating;

    /// <summary>The number of items that were last published. For a database, it includes all tables.</summary>
    public int ItemCount { get; private set; }

    /// <summary>The latest state, or <see cref="CollectionState.Unloaded"/> if the items were dropped to free memory.</summary>
    public virtual CollectionState PublishedState => Volatile.Read(ref _state);

    /// <summary>The published state with the group's latest revision, which a watch needs to recognize another member's checkpoint.</summary>
    public virtual CollectionState WatchedState => PublishedState;

    /// <summary>The published state, which must be loaded.</summary>
    /// <exception cref="CollectionOfflineException">The state is unloaded.</exception>
    public virtual CollectionState State => PublishedState is var state && state != CollectionState.Unloaded ? state : ThrowUnloaded();

    public virtual ValueTask<Layout?> GetPeerLayoutAsync() => instance.Group.GetPeerLayoutAsync();

    public virtual MigrationSource CreateMigrationSource(CollectionReader handle) => new(handle, instance.Group.NodeContext);

    /// <summary>Returns the state for an application read. Logs a warning if no state has arrived yet.</summary>
    public CollectionState ReadState()
    {
        instance.ThrowIfFailed();
        if (MigrationGate is { IsOpen: false } gate)
            throw gate.CreatePendingException(default(Unit));
        var isLoading = instance.IsLoading; // read this first, because the collection may come online after the state has been read
        var state = State;
        if (instance.BlockingSuspension is { } suspension)
            throw new CollectionOfflineException<Unit>(StoreId, default, suspension.Reason);
        if (isLoading)
        {
            throw new CollectionOfflineException<Unit>(
                StoreId, default, OfflineReason.NoLeader, "this node has not loaded the data. Await When.Online() before a local read, or use GetAsync");
        }

        if (ReferenceEquals(state, CollectionState.Empty))
            instance.Warnings.OnEmptyRead();
        return state;
    }

    /// <summary>Makes a new state visible to readers. Runs on the group's event loop.</summary>
    public void Publish(CollectionState state) => Publish(state, state.Items.Count);

    public void Publish(CollectionState state, int itemCount)
    {
        ItemCount = itemCount;
        Volatile.Write(ref _state, state);
        if (instance.Group is { } group) // a persisted state can be published before Group is set
            instance.Metrics.UpdateGroupId(group.Id);
        instance.Metrics.RecordSize(itemCount);
    }

    private CollectionState ThrowUnloaded() => throw new CollectionOfflineException<Unit>(StoreId, default, GroupSuspension.Unloaded.Reason);

    /// <summary>Returns the <see cref="Identity"/> of any table in this view's database.</summary>
    public UniqueId GetIdentity(ulong tableId) =>
        (UniqueId)instance.Group.Definition.IdWithoutSafety is var group && tableId == 0 ? group : group.Derive(FormattableString.Invariant($"{tableId:x16}"));
}
