using System.Runtime.CompilerServices;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Persistent;

namespace Mosaik.Collections.Protocol.Sync;

/// <summary>Builds the tree of a snapshot from its items.</summary>
internal abstract class FetchedItems
{
    public abstract int Count { get; }

    /// <summary>The size of the items that are shared with the replica's current state.</summary>
    public long ReusedBytes { get; protected set; }

    /// <summary>
    /// Reads and appends one item. Returns false if the item is malformed or out of order. A malformed item also makes the reader invalid.
    /// </summary>
    public abstract bool TryRead(ref CommandReader reader);

    /// <summary>Returns the tree, or null if the items do not form a valid snapshot.</summary>
    public abstract Tree<StoredItem>? Build();
}

/// <summary>
/// Builds the tree from items that arrive in tree order, and verifies the order of keyed items. Small items can be packed: they stay
/// serialized, in one block per leaf.
/// </summary>
internal sealed class OrderedItems(CollectionCore core, bool packs = true) : FetchedItems
{
    /// <summary>
    /// If the replica already has this many items, unchanged items are reused instead of packed. For a smaller replica, packing saves more.
    /// </summary>
    private const int MinReusedItems = 10_000;

    private readonly TreeBuilder<StoredItem> _items = new();
    private readonly ValueForm? _keys = core.Keys;
    private readonly int _parts = core.PackedParts;
    private readonly byte[] _block = new byte[TreeNode.Capacity * SmallItem.MaxCopiedLength];
    private int _blockBytes, _blockSlots;

    // The previous item. If it was packed, Item is null, and its bytes start at offset Start in _block.
    private (ulong Rank, StoredItem? Item, int Start) _last;

    /// <inheritdoc/>
    public override int Count => _items.Count;

    private ReadOnlySpan<byte> LastKey => (_last.Item ?? new ArrayItem(_block[_last.Start.._blockBytes])).KeyBytes;

    /// <inheritdoc/>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public override bool TryRead(ref CommandReader reader)
    {
        if (_parts == 0)
            return core.ReadItem(ref reader, out var itemRank) is { } item && TryAdd(itemRank, Reuse(item));
        var start = reader.Position;
        var rank = reader.Parts(_keys, _parts, out var first, out var second);
        if (!reader.IsValid)
            return false;
        var bytes = packs && core.Count < MinReusedItems ? reader.SmallItemBytes(start, _parts, first, second) : default;
        if (!TryAddSlot(rank, first, bytes.IsEmpty ? Reuse(reader.Item(start, _parts, first, second)) : null))
            return false;
        bytes.CopyTo(_block.AsSpan(_blockBytes));
        _blockBytes += bytes.Length;
        return true;
    }

    /// <summary>Appends an item. Returns false if it is out of order.</summary>
    public bool TryAdd(ulong rank, StoredItem item) => TryAddSlot(rank, item.KeyBytes, item);

    /// <inheritdoc/>
    public override Tree<StoredItem>? Build()
    {
        EndBlock();
        return _items.Build();
    }

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private bool TryAddSlot(ulong rank, ReadOnlySpan<byte> key, StoredItem? item)
    {
        if (_keys is not null && rank <= _last.Rank && Count > 0 && (rank < _last.Rank || key.SequenceCompareTo(LastKey) <= 0))
            return false;
        if (Count % TreeNode.Capacity == 0)
            EndBlock();
        if (item is null)
            _blockSlots |= 1 << (Count % TreeNode.Capacity);
        _items.Add(rank, item);
        _last = (rank, item, _blockBytes);
        return true;
    }

    /// <summary>
    /// Returns the replica's existing item if it equals the received item, so that only changed items are in memory twice during a
    /// transfer.
    /// </summary>
    private StoredItem Reuse(StoredItem item)
    {
        if (core.CounterpartOf(item, Count) is not { } own || !StoredItem.AreSame(own, item))
            return item;
        ReusedBytes += own.Bytes.Length;
        return own;
    }

    private void EndBlock()
    {
        if (_blockSlots > 0)
            _items.Pack(new PackedItems(_block[.._blockBytes], _blockSlots, _parts));
        (_blockBytes, _blockSlots) = (0, 0);
    }
}

/// <summary>
/// Builds the tree from keyed items that a Rust member has sent. Rust uses a different key order, so the items are sorted after all have
/// arrived.
/// </summary>
internal sealed class RustItems(CollectionCore core) : FetchedItems
{
    private readonly List<(ulong Rank, StoredItem Item)> _items = [];

    /// <inheritdoc/>
    public override int Count => _items.Count;

    /// <inheritdoc/>
    public override bool TryRead(ref CommandReader reader)
    {
        if (core.ReadItem(ref reader, out var rank) is not { } item)
            return false;
        _items.Add((rank, item));
        return true;
    }

    /// <inheritdoc/>
    public override Tree<StoredItem>? Build()
    {
        _items.Sort(Compare);
        var ordered = new OrderedItems(core);
        return _items.TrueForAll(next => ordered.TryAdd(next.Rank, next.Item)) ? ordered.Build() : null;
    }

    private static int Compare((ulong Rank, StoredItem Item) one, (ulong Rank, StoredItem Item) other) =>
        one.Rank != other.Rank ? one.Rank.CompareTo(other.Rank) : StoredItem.CompareKeys(one.Item, other.Item);
}
