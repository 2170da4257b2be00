using Mosaik.Groups.Protocol;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Calls;

/// <summary>
/// Deduplicates retried calls. The table stores the ids of the last <c>capacity</c> applied calls. It also stores the result of a call
/// while a local caller is waiting for that call.
/// </summary>
/// <remarks>The group's event loop records applied calls. <see cref="AddWaiter"/> and <see cref="RemoveWaiter"/> may be called from any thread.</remarks>
internal sealed class DeduplicationTable(int capacity, GroupLoop loop)
{
    private readonly AppliedCalls _applied = new(capacity);
    private readonly Lock _lock = new();
    private readonly Dictionary<UniqueId, DeduplicatedCall> _awaitedCalls = [];

    /// <summary>Records the id of a call that is about to be applied. Returns false if the call is a duplicate.</summary>
    public bool TryAdd(UniqueId id)
    {
        Invariant.Holds(loop.IsCurrent);
        return _applied.TryAdd(id);
    }

    public bool Contains(UniqueId id)
    {
        Invariant.Holds(loop.IsCurrent);
        return _applied.Contains(id);
    }

    public DeduplicatedCall? FindAwaitedCall(UniqueId id)
    {
        lock (_lock)
            return _awaitedCalls.GetValueOrDefault(id);
    }

    /// <summary>Registers a caller that awaits a call. Callers with the same id share one object.</summary>
    public DeduplicatedCall AddWaiter(UniqueId id)
    {
        lock (_lock)
        {
            if (!_awaitedCalls.TryGetValue(id, out var call))
                _awaitedCalls.Add(id, call = new DeduplicatedCall(id));
            call.WaiterCount++;
            return call;
        }
    }

    public void RemoveWaiter(DeduplicatedCall call)
    {
        lock (_lock)
        {
            if (--call.WaiterCount == 0)
                _awaitedCalls.Remove(call.Id);
        }
    }

    /// <summary>Clears all ids and results, because the state machine was reset.</summary>
    public void Reset()
    {
        Invariant.Holds(loop.IsCurrent);
        _applied.Clear();
        lock (_lock)
        {
            foreach (var call in _awaitedCalls.Values)
                call.Result = null;
        }
    }

    /// <summary>Wraps a state machine so that its snapshots include the ids.</summary>
    public ISnapshotable Wrap(ISnapshotable machine) => new PrefixedSnapshot(machine, "the list of call ids", () => _applied.Save(), Load);

    private void Load(ReadOnlySpan<byte> serializedIds)
    {
        Invariant.Holds(loop.IsCurrent);

        // False if the snapshot may have evicted the ids of calls that this node has not applied itself.
        var hasAllIds = _applied.Load(serializedIds);
        lock (_lock)
        {
            foreach (var call in _awaitedCalls.Values)
            {
                call.Result = null;
                if (!hasAllIds && !_applied.Contains(call.Id))
                    call.PossibleEvictionCount++;
            }
        }
    }
}

/// <summary>A call with a deduplication id that at least one caller on this node awaits.</summary>
internal sealed class DeduplicatedCall(UniqueId id)
{
    public UniqueId Id => id;

    /// <summary>The number of waiting callers. Guarded by the table's lock.</summary>
    public int WaiterCount { get; set; }

    /// <summary>The result of the command, once this node has applied it.</summary>
    public AppliedCommand? Result
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>
    /// The number of installed snapshots from which this call's id may have been evicted. After such a snapshot, this node cannot determine
    /// whether the call was applied.
    /// </summary>
    public int PossibleEvictionCount
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }
}

/// <summary>The log index of an applied command, and the state machine's reply.</summary>
internal sealed record AppliedCommand(LogIndex Index, object? Reply);
