using System.Collections.Immutable;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Catalog;

/// <summary>
/// Maps stream or group ids to the peers that advertise them. If a peer's id list has not changed, an update only compares the encoded
/// lists.
/// </summary>
internal sealed class CatalogIndex<TKey>
    where TKey : IComparable<TKey>
{
    private readonly ImmutableSortedDictionary<TKey, ImmutableSortedSet<PeerId>>.Builder _peers =
        ImmutableSortedDictionary.CreateBuilder<TKey, ImmutableSortedSet<PeerId>>();

    public delegate TKey FromRaw(ReadOnlySpan<byte> raw);

    public ImmutableSortedDictionary<TKey, ImmutableSortedSet<PeerId>> ToImmutable() => _peers.ToImmutable();

    public void Update(
        PeerId id, PeerEntry? oldEntry, PeerEntry? entry, Func<PeerEntryLayout, PeerEntryLayout.IdSpan> selectIds, FromRaw fromRaw)
    {
        ReadOnlySpan<byte> oldIds = GetEncodedIds(oldEntry, selectIds), newIds = GetEncodedIds(entry, selectIds);
        if (oldIds.SequenceEqual(newIds))
            return;
        // Walk both sorted lists in parallel to find the added and removed ids.
        while (!oldIds.IsEmpty || !newIds.IsEmpty)
        {
            var order = oldIds.IsEmpty ? 1 : newIds.IsEmpty ? -1
                : oldIds[..UniqueId.Length].SequenceCompareTo(newIds[..UniqueId.Length]);
            if (order < 0)
                Remove(fromRaw(oldIds[..UniqueId.Length]), id);
            else if (order > 0)
                Add(fromRaw(newIds[..UniqueId.Length]), id);
            oldIds = order <= 0 ? oldIds[UniqueId.Length..] : oldIds;
            newIds = order >= 0 ? newIds[UniqueId.Length..] : newIds;
        }
    }

    private static ReadOnlySpan<byte> GetEncodedIds(PeerEntry? entry, Func<PeerEntryLayout, PeerEntryLayout.IdSpan> selectIds)
    {
        if (entry is null)
            return default;
        var ids = selectIds(entry.Layout);
        return entry.Bytes.Span.Slice(ids.Start, ids.Count * UniqueId.Length);
    }

    private void Add(TKey key, PeerId id) =>
        _peers[key] = (_peers.TryGetValue(key, out var peers) ? peers : []).Add(id);

    private void Remove(TKey key, PeerId id)
    {
        if (!_peers.TryGetValue(key, out var peers))
            return;
        peers = peers.Remove(id);
        if (peers.IsEmpty)
            _peers.Remove(key);
        else
            _peers[key] = peers;
    }
}
