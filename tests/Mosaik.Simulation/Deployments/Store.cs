using Mosaik.Primitives;

namespace Mosaik.Simulation.Deployments;

internal enum StoreKind
{
    Map,
    MachineWithLog,
    MachineWithSnapshots,
}

/// <summary>A map or a state machine of the service, and the oracle's record of what its clients were told.</summary>
internal sealed class Store(DeploymentsWorld world, string name, StoreKind kind)
{
    private readonly List<int> _acknowledged = [];
    private readonly Dictionary<ulong, int> _writeAt = [];
    private GroupId? _group;
    private UniqueId? _history;

    public string Name => name;

    public StoreKind Kind => kind;

    /// <summary>The number of writes that have been acknowledged so far.</summary>
    public int Acknowledged => _acknowledged.Count;

    /// <summary>Whether only some replicas open the store, because a roll-out adds or removes it. Its calls may fail then.</summary>
    public bool IsInTransition { get; set; }

    /// <summary>Records an acknowledged write. The replica has applied it, so the replica must have every earlier write too.</summary>
    /// <param name="replica">The replica that acknowledged the write.</param>
    /// <param name="write">The write.</param>
    /// <param name="position">Its log index or revision.</param>
    /// <param name="earlier">The value of <see cref="Acknowledged"/> when the call began.</param>
    public void Acknowledge(StoreReplica replica, int write, ulong position, int earlier)
    {
        CheckGroup(replica);
        if (!_writeAt.TryAdd(position, write))
            world.FailWithState("one group for a name", $"{replica} acknowledges write {write} at {position}, where write {_writeAt[position]} is");
        CheckHolds(replica, earlier, "no acknowledged write is lost");
        _acknowledged.Add(write);
    }

    /// <summary>All replicas that are online must be members of the same group.</summary>
    public void CheckGroup(StoreReplica replica)
    {
        if (replica.IsOnline && (_group ??= replica.GroupId) != replica.GroupId)
            world.FailWithState("one group for a name", $"{replica} is online in group {replica.GroupId:S}, but {_group:S} was bootstrapped before");

        // A second bootstrap without writes yields by itself, so it would leave no other trace.
        if (replica is { IsOnline: true, History: { } history } && (_history ??= history) != history)
            world.FailWithState("one group for a name", $"{replica} is online in history {history:S}, but {_history:S} was bootstrapped before");
    }

    /// <summary>The replica must have the first <paramref name="count"/> acknowledged writes.</summary>
    public void CheckHolds(StoreReplica replica, int count, string invariant)
    {
        for (; replica.Verified < count; replica.Verified++)
        {
            if (!replica.Contains(_acknowledged[replica.Verified]))
                world.FailWithState(invariant, $"{replica} lacks the acknowledged write {_acknowledged[replica.Verified]}");
        }
    }

    public bool IsCompleteOn(StoreReplica replica) => _acknowledged.TrueForAll(replica.Contains);

    /// <summary>The step from <c>Available</c> to a majority keeps the data, but may move it to another group with another log.</summary>
    public void AllowMigration()
    {
        _group = null;
        _writeAt.Clear();
    }

    public override string ToString() => name;
}
