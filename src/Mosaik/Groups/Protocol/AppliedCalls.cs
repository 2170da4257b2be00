using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol;

/// <summary>
/// The ids of the most recently applied calls, in log order. A command whose id is in this set is skipped as a duplicate
/// (docs/protocol/groups.md#repeatable-calls).
/// </summary>
/// <remarks>The set is part of the replicated state. It is equal on all members at the same log index, and is included in snapshots.</remarks>
/// <param name="capacity">The number of ids to retain.</param>
internal sealed class AppliedCalls(int capacity = AppliedCalls.Capacity)
{
    /// <summary>The number of ids that every member retains. It is small enough for all ids to fit into one snapshot chunk.</summary>
    public const int Capacity = 100_000;

    private readonly HashSet<UniqueId> _ids = [];
    private readonly Queue<UniqueId> _order = new();
    private UniqueId? _newest;

    /// <summary>Records a call that is about to be applied. Returns false if it is a duplicate.</summary>
    public bool TryAdd(UniqueId id)
    {
        if (!_ids.Add(id))
            return false;
        _order.Enqueue(id);
        _newest = id;
        if (_order.Count > capacity)
            _ids.Remove(_order.Dequeue());
        return true;
    }

    public bool Contains(UniqueId id) => _ids.Contains(id);

    public void Clear()
    {
        _ids.Clear();
        _order.Clear();
        _newest = null;
    }

    /// <summary>Serializes the ids, oldest first.</summary>
    public ReadOnlyMemory<byte> Save()
    {
        var bytes = new byte[_order.Count * UniqueId.Length];
        var at = 0;
        foreach (var id in _order)
        {
            id.CopyTo(bytes.AsSpan(at));
            at += UniqueId.Length;
        }

        return bytes;
    }

    /// <summary>Replaces the ids with those of a snapshot.</summary>
    /// <returns>True if the snapshot has the ids of all calls that this member has missed; false if some may have been evicted.</returns>
    /// <exception cref="MosaikDecodeException">The bytes are not a valid list of ids.</exception>
    public bool Load(ReadOnlySpan<byte> saved)
    {
        var before = _newest;
        Clear();
        if (saved.Length % UniqueId.Length != 0 || saved.Length / UniqueId.Length > capacity)
            throw new MosaikDecodeException($"{saved.Length} bytes is not a valid length for a list of call ids", 0);
        for (; !saved.IsEmpty; saved = saved[UniqueId.Length..])
        {
            if (!TryAdd(UniqueId.FromRaw(saved[..UniqueId.Length])))
                throw new MosaikDecodeException("the list of call ids contains a duplicate", 0);
        }

        return _order.Count < capacity || (before is { } known && Contains(known));
    }
}
