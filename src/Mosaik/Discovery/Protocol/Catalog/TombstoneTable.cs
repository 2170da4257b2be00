using System.Collections.Immutable;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Catalog;

/// <summary>
/// The tombstones of up to 10,000 departed peers, which keep outdated entries from returning to the catalog. When the table is full, the
/// tombstone that expires first is evicted.
/// </summary>
internal sealed class TombstoneTable
{
    public const int MaxCount = 10_000;

    private readonly ImmutableSortedDictionary<PeerId, Tombstone>.Builder _byPeer =
        ImmutableSortedDictionary.CreateBuilder<PeerId, Tombstone>();

    private readonly PriorityQueue<PeerId, long> _expiries = new();

    public ImmutableSortedDictionary<PeerId, Tombstone> ToImmutable() => _byPeer.ToImmutable();

    /// <summary>Returns a peer's unexpired tombstone, or null.</summary>
    public Tombstone? Find(PeerId id, long nowMs) =>
        _byPeer.TryGetValue(id, out var tombstone) && tombstone.IsUnexpired(nowMs) ? tombstone : null;

    /// <summary>Adds a tombstone. Returns false if the peer already has a tombstone with a later process start time.</summary>
    public bool Add(PeerId id, Tombstone tombstone, long nowMs)
    {
        if (Find(id, nowMs) is { } existing && existing.LastVersion.Start > tombstone.LastVersion.Start)
            return false;
        if (!_byPeer.ContainsKey(id) && _byPeer.Count >= MaxCount)
            EvictEarliest();
        Put(id, tombstone);
        return true;
    }

    public bool Remove(PeerId id) => _byPeer.Remove(id);

    /// <summary>Removes expired tombstones. Returns true if there were any.</summary>
    public bool Purge(long nowMs)
    {
        var hasRemoved = false;
        while (_expiries.TryPeek(out var id, out var expiry) && expiry < nowMs)
        {
            _expiries.Dequeue();
            if (_byPeer.TryGetValue(id, out var tombstone) && !tombstone.IsUnexpired(nowMs))
                hasRemoved |= _byPeer.Remove(id);
        }
        return hasRemoved;
    }

    /// <summary>Shifts all expiry times after a wall clock jump.</summary>
    public void OnClockJump(long jumpMs)
    {
        foreach ((var id, var tombstone) in _byPeer.ToImmutable())
            Put(id, tombstone with { ExpiryMs = Saturating.Add(tombstone.ExpiryMs, jumpMs) });
    }

    private void Put(PeerId id, Tombstone tombstone)
    {
        _byPeer[id] = tombstone;
        _expiries.Enqueue(id, tombstone.ExpiryMs);
    }

    private void EvictEarliest()
    {
        // Skip queue items whose tombstones were replaced or removed.
        while (_expiries.TryDequeue(out var id, out var expiry))
        {
            if (_byPeer.TryGetValue(id, out var tombstone) && tombstone.ExpiryMs == expiry)
            {
                _byPeer.Remove(id);
                return;
            }
        }
    }
}
