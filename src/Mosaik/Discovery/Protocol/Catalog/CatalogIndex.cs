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
    private readonly ImmutableSortedDictionary<TKey, ImmutableSortedSet<PeerId>>.Builder _peersByKey =
        ImmutableSortedDictionary.CreateBuilder<TKey, ImmutableSortedSet<PeerId>>();

    public delegate TKey FromRaw(ReadOnlySpan<byte> raw);

    public ImmutableSortedDictionary<TKey, ImmutableSortedSet<PeerId>> ToImmutable() => _peersByKey.ToImmutable();

    public void Update(
        PeerId peer, PeerEntry? oldEntry, PeerEntry? entry, Func<PeerEntryLayout, PeerEntryLayout.IdSpan> selectIds, FromRaw fromRaw)
    {
        ReadOnlySpan<byte> oldIds = GetEncodedIds(oldEntry, selectIds), newIds = GetEncodedIds(entry, selectIds);
        if (oldIds.SequenceEqual(newIds))
            return;
        // Walk both sorted lists in parallel to find the added and removed ids.
        while (!oldIds.IsEmpty || !newIds.IsEmpty)
        {
            var order = CompareFirstIds(oldIds, newIds);
            if (order < 0)
                Remove(fromRaw(oldIds[..UniqueId.Length]), peer);
            else if (order > 0)
                Add(fromRaw(newIds[..UniqueId.Length]), peer);
            oldIds = order <= 0 ? oldIds[UniqueId.Length..] : oldIds;
            newIds = order >= 0 ? newIds[UniqueId.Length..] : newIds;
        }
    }

    // An exhausted list sorts last, so that the rest of the other list is consumed.
    private static int CompareFirstIds(ReadOnlySpan<byte> oldIds, ReadOnlySpan<byte> newIds)
    {
        if (oldIds.IsEmpty)
            return 1;
        return newIds.IsEmpty ? -1 : oldIds[..UniqueId.Length].SequenceCompareTo(newIds[..UniqueId.Length]);
    }

    private static ReadOnlySpan<byte> GetEncodedIds(PeerEntry? entry, Func<PeerEntryLayout, PeerEntryLayout.IdSpan> selectIds)
    {
        if (entry is null)
            return default;
        var ids = selectIds(entry.Layout);
        return entry.Bytes.Span.Slice(ids.Start, ids.Count * UniqueId.Length);
    }

    private void Add(TKey key, PeerId peer) =>
        _peersByKey[key] = (_peersByKey.TryGetValue(key, out var peers) ? peers : []).Add(peer);

    private void Remove(TKey key, PeerId peer)
    {
        if (!_peersByKey.TryGetValue(key, out var peers))
            return;
        peers = peers.Remove(peer);
        if (peers.IsEmpty)
            _peersByKey.Remove(key);
        else
            _peersByKey[key] = peers;
    }
}
