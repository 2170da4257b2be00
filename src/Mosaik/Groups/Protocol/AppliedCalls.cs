using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol;

/// <summary>
/// The ids of the calls that were applied last, in the order of the log: what comes again under one of them is left out
/// (docs/protocol/groups.md#repeatable-calls).
/// </summary>
/// <remarks>Part of the replicated state: equal on all members at one index, and saved with the machine.</remarks>
/// <param name="capacity">How many are remembered.</param>
internal sealed class AppliedCalls(int capacity = AppliedCalls.Capacity)
{
    /// <summary>How many all members remember. Their ids fit into one piece of a saved state.</summary>
    public const int Capacity = 100_000;

    private readonly HashSet<UniqueId> _ids = [];
    private readonly Queue<UniqueId> _order = new();
    private UniqueId? _newest;

    /// <summary>Remembers a call that is about to be applied; false if it has been.</summary>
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

    /// <summary>Whether a call is remembered.</summary>
    public bool Contains(UniqueId id) => _ids.Contains(id);

    /// <summary>Forgets all of them: the machine begins anew.</summary>
    public void Clear()
    {
        _ids.Clear();
        _order.Clear();
        _newest = null;
    }

    /// <summary>The ids as they are now, the oldest first.</summary>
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

    /// <summary>Replaces them by saved ones.</summary>
    /// <returns>Whether all calls are among them that were applied since the newest one here; otherwise some may be forgotten.</returns>
    /// <exception cref="MosaikDecodeException">The bytes are none that were saved.</exception>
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
