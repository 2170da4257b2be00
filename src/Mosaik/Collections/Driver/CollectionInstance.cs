using Mosaik.Collections.Driver.Migrating;
using Mosaik.Collections.Driver.Tables;
using Mosaik.Collections.Json;
using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Values;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Primitives;

namespace Mosaik.Collections.Driver;

/// <summary>
/// Holds the group and the latest state that all handles of a collection share on this node. It counts the handles, and rejects reads
/// while the state is unavailable.
/// </summary>
internal sealed class CollectionInstance(StoreId store, CollectionOptions options, Type[] types)
{
    // How many writers are open that may lead, by the factors of their preferences.
    private readonly SortedDictionary<int, int> _wishes = [];
    private CollectionState _state = CollectionState.Empty;
    private int _keenest;

    /// <summary>The collection's name.</summary>
    public StoreId StoreId => store;

    /// <summary>The settings that concern all handles: those of the one that was opened first.</summary>
    public CollectionOptions Options => options;

    /// <summary>The handle's own type and its arguments.</summary>
    public Type[] Types => types;

    /// <summary>The group. Set before anybody sees the instance.</summary>
    public Group<byte[], Unit, Unit, bool> Group { get; set; } = null!; // see the summary

    /// <summary>The codec of the values; null for a set.</summary>
    public ValueCodec? Values { get; init; }

    /// <summary>Shows the items as text.</summary>
    public required Lazy<ItemTable> Table { get; init; }

    /// <summary>Makes reads current. Set before anybody sees the instance.</summary>
    public ReadBarrier Barrier { get; set; } = null!; // see the summary

    /// <summary>Holds calls back until the collection's migration is complete; null if it has none.</summary>
    public MigrationGate? Gate { get; init; }

    /// <summary>The driver of a table; null for any other kind.</summary>
    public TableDriver? TableDriver { get; set; }

    /// <summary>Runs the migration; null if there is none.</summary>
    public Migrator? Migrator { get; set; }

    /// <summary>Whether the collection's migration is not known to be complete.</summary>
    public bool IsMigrating => Gate is { IsOpen: false };

    /// <summary>The state published last.</summary>
    public CollectionState State => Volatile.Read(ref _state);

    /// <summary>How many handles are open. Under the lock of the network's collections.</summary>
    public int Handles { get; private set; }

    /// <summary>
    /// That of the keenest writer. Readers and visitors stand in at most, but where the group was founded with a number of voters:
    /// there each is needed.
    /// </summary>
    public LeadershipPreference Preference => options.Safety.Digest is not null ? LeadershipPreference.Normal
        : Volatile.Read(ref _keenest) is > 0 and var factor ? LeadershipPreference.Reluctant(factor)
        : LeadershipPreference.StandIn;

    /// <summary>Its metrics. Set before anybody sees the instance.</summary>
    public CollectionMetrics Metrics { get; set; } = null!; // see the summary

    /// <summary>Merges what parts of a divided network have written. Set before anybody sees the instance.</summary>
    public Merger Merger { get; set; } = null!; // see the summary

    /// <summary>What it says about itself. Set before anybody sees the instance.</summary>
    public OfflineNotice Notice { get; set; } = null!; // see the summary

    /// <summary>
    /// The suspension that makes the state unfit for reading; null if there is none. A member that is rejoining keeps serving the items
    /// that it has, as it does during a partition, unless their history was replaced.
    /// </summary>
    public GroupSuspension? ReadObstacle =>
        Group.When.Status.Current.Suspension is { } suspension
        && (suspension is not { Kind: SuspensionKind.Rejoining, LacksState: false } || State.Items.Count == 0) ? suspension : null;

    /// <summary>The state for a user, who is told when there is none yet.</summary>
    public CollectionState Read()
    {
        ThrowIfFailed();
        if (Gate is { IsOpen: false } gate)
            throw gate.Refusal(default(Unit));
        var state = State;
        if (ReadObstacle is { } suspension)
            throw new CollectionOfflineException<Unit>(store, default, suspension.Reason);
        if (ReferenceEquals(state, CollectionState.Empty))
            Notice.OnEmptyRead();
        return state;
    }

    /// <summary>Throws if the collection has failed on this node. Its state may then be empty or arbitrarily old, and must not pass for data.</summary>
    public void ThrowIfFailed()
    {
        if (Group.Failure is { } failure)
            throw CollectionClosedException.Failed(store, failure);
    }

    /// <summary>A new state, from the group's loop.</summary>
    public void Publish(CollectionState state)
    {
        Volatile.Write(ref _state, state);
        if (Group is { } group) // a state from the disk can come before the group has been assigned
            Metrics.Follow(group.Id);
        Metrics.Size(state.Items.Count);
    }

    /// <summary>A handle was opened (1) or closed (-1). Under the lock of the network's collections.</summary>
    public void Count(LeadershipPreference? wish, int change)
    {
        Handles += change;
        if (wish is not { Factor: var factor })
            return;
        var writers = _wishes.GetValueOrDefault(factor) + change;
        if (writers > 0)
            _wishes[factor] = writers;
        else
            _wishes.Remove(factor);
        Volatile.Write(ref _keenest, _wishes.Keys.FirstOrDefault());
    }
}
