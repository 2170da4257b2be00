using Mosaik.Groups.Protocol;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Calls;

/// <summary>
/// Calls with an id: which commands were applied before, and what became of those that somebody on this node waits for.
/// </summary>
/// <remarks>The group's loop applies; handles enter and leave from any thread.</remarks>
/// <param name="capacity">How many are remembered.</param>
/// <param name="loop">Of the group.</param>
internal sealed class DeduplicationTable(int capacity, GroupLoop loop)
{
    private readonly AppliedCalls _applied = new(capacity);
    private readonly Lock _lock = new();
    private readonly Dictionary<UniqueId, DeduplicatedCall> _awaited = [];

    /// <summary>Remembers a call that is about to be applied; false if it has been.</summary>
    public bool TryAdd(UniqueId id)
    {
        Invariant.Holds(loop.IsCurrent);
        return _applied.TryAdd(id);
    }

    /// <summary>Whether a call is remembered as applied.</summary>
    public bool Contains(UniqueId id)
    {
        Invariant.Holds(loop.IsCurrent);
        return _applied.Contains(id);
    }

    /// <summary>The call of this node with an id, if somebody waits for it.</summary>
    public DeduplicatedCall? Find(UniqueId id)
    {
        lock (_lock)
            return _awaited.GetValueOrDefault(id);
    }

    /// <summary>Somebody waits for a call from now on. Calls with the same id are one.</summary>
    public DeduplicatedCall Enter(UniqueId id)
    {
        lock (_lock)
        {
            if (!_awaited.TryGetValue(id, out var call))
                _awaited.Add(id, call = new DeduplicatedCall(id));
            call.Waiting++;
            return call;
        }
    }

    /// <summary>And does not any more.</summary>
    public void Leave(DeduplicatedCall call)
    {
        lock (_lock)
        {
            if (--call.Waiting == 0)
                _awaited.Remove(call.Id);
        }
    }

    /// <summary>The machine is in its initial state again.</summary>
    public void Reset()
    {
        Invariant.Holds(loop.IsCurrent);
        _applied.Clear();
        lock (_lock)
        {
            foreach (var call in _awaited.Values)
                call.Applied = null;
        }
    }

    /// <summary>A machine that is saved and loaded together with the ids.</summary>
    public ISnapshotable With(ISnapshotable machine) => new Store(this, machine);

    private void Load(ReadOnlySpan<byte> saved)
    {
        Invariant.Holds(loop.IsCurrent);
        var isComplete = _applied.Load(saved);
        lock (_lock)
        {
            foreach (var call in _awaited.Values)
            {
                call.Applied = null;
                if (!isComplete && !_applied.Contains(call.Id))
                    call.Gaps++;
            }
        }
    }

    private sealed class Store(DeduplicationTable calls, ISnapshotable machine) : ISnapshotable
    {
        // The ids are the first piece.
        public IEnumerable<ReadOnlyMemory<byte>> Save() => machine.Save().Prepend(calls._applied.Save());

        public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces)
        {
            if (pieces.Count == 0)
                throw new MosaikDecodeException("the snapshot lacks the list of call ids", 0);
            calls.Load(pieces[0].Span);
            machine.Load([.. pieces.Skip(1)]);
        }
    }
}

/// <summary>A call with an id that somebody on this node waits for.</summary>
internal sealed class DeduplicatedCall(UniqueId id)
{
    private AppliedCommand? _applied;
    private int _gaps;

    public UniqueId Id => id;

    /// <summary>How many wait. Under the lock of all calls.</summary>
    public int Waiting { get; set; }

    /// <summary>What became of the command, once it was applied here.</summary>
    public AppliedCommand? Applied
    {
        get => Volatile.Read(ref _applied);
        set => Volatile.Write(ref _applied, value);
    }

    /// <summary>How often this node took a state over that may have forgotten the call: whether it was applied nobody knows then.</summary>
    public int Gaps
    {
        get => Volatile.Read(ref _gaps);
        set => Volatile.Write(ref _gaps, value);
    }
}

/// <summary>Where a command was applied, and what the machine replied.</summary>
internal sealed record AppliedCommand(LogIndex Index, object? Reply);
