using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol.Rust;
using Mosaik.Groups;

namespace Mosaik.Collections.Protocol.Sync;

/// <summary>
/// A snapshot of a collection that this node keeps while other members fetch it in chunks. .NET members receive the items in tree order.
/// The Rust implementation orders keys by their position in a hash trie, so a re-sorted copy is created when a Rust member needs the snapshot.
/// </summary>
internal sealed class RetainedSnapshot(LogCursor lastIncluded, Tree<StoredItem> items)
{
    private readonly ItemRange _chunk = new();
    private StoredItem[]? _itemsInRustOrder;
    private bool _hasTieAcrossChunks;

    /// <summary>The last log entry that the snapshot includes.</summary>
    public LogCursor LastIncluded => lastIncluded;

    public int Count => items.Count;

    /// <summary>The time at which the snapshot is discarded. Each fetch extends it.</summary>
    public TimeSpan ExpiresAt { get; set; }

    /// <summary>The sizes of the group's committed entries and of the collection when the snapshot was last offered or fetched.</summary>
    public (long CommittedBytes, long StateBytes) LastUse { get; set; }

    /// <summary>Whether the snapshot was offered to a Rust member, which never requests a second snapshot.</summary>
    public bool WasOfferedToRust { get; set; }

    /// <summary>
    /// Sorts the items in the key order of the Rust implementation. A requester may fetch chunks from several members, so this returns whether
    /// this node's chunks fit together with those of Rust members. Rust may order keys with equal hashes (a tie) differently. The result is
    /// therefore false if a tie straddles the boundary between two chunks of <paramref name="batchSize"/> items.
    /// </summary>
    public bool SortForRustAndCheckTies(RustKeyOrder order, int batchSize)
    {
        if (_itemsInRustOrder is null)
        {
            _itemsInRustOrder = order.Sort(items, out var hashTriePositions);
            for (var boundary = batchSize; boundary < hashTriePositions.Length; boundary += batchSize)
                _hasTieAcrossChunks |= hashTriePositions[boundary - 1] == hashTriePositions[boundary];
        }

        return !_hasTieAcrossChunks;
    }

    /// <summary>
    /// Returns up to <paramref name="count"/> items. The byte limit is exceeded only if the first item alone is larger. The result is valid
    /// until the next call.
    /// </summary>
    public ItemRange GetChunk(int start, int count, long maxBytes, bool isForRust) =>
        isForRust && _itemsInRustOrder is not null
            ? _chunk.Fill(_itemsInRustOrder.AsSpan(start, count), maxBytes)
            : _chunk.Fill(items, start, count, maxBytes);
}
