using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol.Rust;
using Mosaik.Groups;

namespace Mosaik.Collections.Protocol.Sync;

/// <summary>A snapshot that is being served, in the order of the tree and, on demand, in the order of Rust members.</summary>
internal sealed class RetainedSnapshot(LogCursor anchor, Tree<StoredItem> items)
{
    private readonly ItemRange _chunk = new();
    private StoredItem[]? _forRust;
    private bool _hasTieAcrossBatches;

    /// <summary>The last entry that the snapshot includes.</summary>
    public LogCursor Anchor => anchor;

    public int Count => items.Count;

    /// <summary>When it expires. Each fetch renews it.</summary>
    public TimeSpan ExpiresAt { get; set; }

    /// <summary>Whether the snapshot was offered to a Rust member, which never requests a second snapshot.</summary>
    public bool IsForRust { get; set; }

    /// <summary>
    /// Sorts the items for Rust members, and returns whether its chunks can be combined with theirs. Ties may be ordered differently there,
    /// so no tie may span two batches.
    /// </summary>
    public bool OrderForRust(RustOrder order, int batch)
    {
        if (_forRust is null)
        {
            _forRust = order.Sort(items, out var positions);
            for (var boundary = batch; boundary < positions.Length; boundary += batch)
                _hasTieAcrossBatches |= positions[boundary - 1] == positions[boundary];
        }

        return !_hasTieAcrossBatches;
    }

    /// <summary>Returns up to <paramref name="count"/> items within a byte limit, but at least one. They are valid until the next call.</summary>
    public ItemRange GetChunk(int start, int count, long maxBytes, bool isForRust) =>
        isForRust && _forRust is not null ? _chunk.Fill(_forRust.AsSpan(start, count), maxBytes) : _chunk.Fill(items, start, count, maxBytes);
}
