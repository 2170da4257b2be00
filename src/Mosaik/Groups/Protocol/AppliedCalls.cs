using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol;

/// <summary>
/// The ids of the most recently applied calls, in log order. A command whose id is in this set is skipped as a duplicate
/// (docs/protocol/groups.md#repeatable-calls).
/// </summary>
/// <remarks>The set is part of the replicated state. It is equal on all members at the same log index, and is included in snapshots.</remarks>
/// <param name="capacity">The number of ids to retain.</param>
internal sealed class AppliedCalls(int capacity = AppliedCalls.DefaultCapacity)
{
    /// <summary>The number of ids that every member retains. It is small enough for all ids to fit into one snapshot chunk.</summary>
    public const int DefaultCapacity = 100_000;

    private readonly HashSet<UniqueId> _ids = [];
    private readonly Queue<UniqueId> _order = new();
    private UniqueId? _newestId;

    /// <summary>Records a call that is about to be applied. Returns false if it is a duplicate.</summary>
    public bool TryAdd(UniqueId id)
    {
        if (!_ids.Add(id))
            return false;
        _order.Enqueue(id);
        _newestId = id;
        if (_order.Count > capacity)
            _ids.Remove(_order.Dequeue());
        return true;
    }

    public bool Contains(UniqueId id) => _ids.Contains(id);

    public void Clear()
    {
        _ids.Clear();
        _order.Clear();
        _newestId = null;
    }

    /// <summary>Serializes the ids, oldest first.</summary>
    public ReadOnlyMemory<byte> Save()
    {
        var bytes = new byte[_order.Count * UniqueId.Length];
        var offset = 0;
        foreach (var id in _order)
        {
            id.CopyTo(bytes.AsSpan(offset));
            offset += UniqueId.Length;
        }

        return bytes;
    }

    /// <summary>Replaces the ids with those of a snapshot.</summary>
    /// <returns>True if the snapshot has the ids of all calls that this member has missed; false if some may have been evicted.</returns>
    /// <exception cref="MosaikDecodeException">The bytes are not a valid list of ids.</exception>
    public bool Load(ReadOnlySpan<byte> bytes)
    {
        var previousNewest = _newestId;
        Clear();
        if (bytes.Length % UniqueId.Length != 0 || bytes.Length / UniqueId.Length > capacity)
            throw new MosaikDecodeException($"{bytes.Length} bytes is not a valid length for a list of call ids", 0);
        for (; !bytes.IsEmpty; bytes = bytes[UniqueId.Length..])
        {
            if (!TryAdd(UniqueId.FromRaw(bytes[..UniqueId.Length])))
                throw new MosaikDecodeException("the list of call ids contains a duplicate", 0);
        }

        // No missed id was evicted if the set has never been full, or still reaches back to the last call that this member applied.
        return _order.Count < capacity || (previousNewest is { } lastKnownId && Contains(lastKnownId));
    }
}
