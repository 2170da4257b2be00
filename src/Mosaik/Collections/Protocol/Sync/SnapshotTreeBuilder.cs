using System.Runtime.CompilerServices;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Persistent;

namespace Mosaik.Collections.Protocol.Sync;

/// <summary>
/// Builds a collection's B+tree from the items of a snapshot. The tree is sorted by rank, a 64-bit number such as the hash of a map's key.
/// </summary>
internal abstract class SnapshotTreeBuilder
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
/// Builds the tree from items that arrive already sorted, and verifies that order if the items have keys. It saves memory in two ways:
/// <list type="bullet">
/// <item><i>Packing:</i> the small items of a leaf stay serialized in one byte array. They have no objects, so their slots are null.</item>
/// <item><i>Reuse:</i> if the replica already has an equal item, both trees share that object.</item>
/// </list>
/// </summary>
/// <param name="core">The replica's current state, which also defines the format of the items.</param>
/// <param name="shouldPack">False if a log replay follows, which would unpack most leaves again.</param>
internal sealed class OrderedSnapshotBuilder(CollectionCore core, bool shouldPack = true) : SnapshotTreeBuilder
{
    /// <summary>
    /// If the replica already has this many items, unchanged items are reused instead of packed. For a smaller replica, packing saves more.
    /// </summary>
    private const int MinItemCountForReuse = 10_000;

    private readonly TreeBuilder<StoredItem> _items = new();
    private readonly CanonicalCodec? _keyCodec = core.KeyCodec; // null if the items have no keys, as in a list

    // The fields per item: 2 for a map (key and value) and 1 for a set or list. It is 0 for a collection that does not support packing.
    private readonly int _packedPartCount = core.PackedPartCount;
    private readonly byte[] _block = new byte[TreeNode.Capacity * SmallItem.MaxCopiedLength]; // the packed items of the current leaf
    private int _blockLength;
    private int _packedSlotMask; // one bit for each packed slot of the current leaf

    // The previous item. If it was packed, Item is null, and its bytes start at offset Start in _block.
    private (ulong Rank, StoredItem? Item, int Start) _previousItem;

    public override int Count => _items.Count;

    // This allocates for a packed item, but is needed only if two ranks are equal.
    private ReadOnlySpan<byte> PreviousKey => (_previousItem.Item ?? new ArrayItem(_block[_previousItem.Start.._blockLength])).KeyBytes;

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public override bool TryRead(ref CommandReader reader)
    {
        if (_packedPartCount == 0)
            return core.ReadItem(ref reader, out var itemRank) is { } item && TryAdd(itemRank, ReuseExistingItem(item));
        var start = reader.Position;
        var rank = reader.ReadParts(_keyCodec, _packedPartCount, out var firstPart, out var secondPart);
        if (!reader.IsValid)
            return false;

        var mayPack = shouldPack && core.Count < MinItemCountForReuse;
        var packedBytes = mayPack ? reader.GetSmallItemBytes(start, _packedPartCount, firstPart, secondPart) : default;
        if (packedBytes.IsEmpty) // the item cannot be packed, so it needs an object
            return TryAddSlot(rank, key: firstPart, ReuseExistingItem(reader.CreateItem(start, _packedPartCount, firstPart, secondPart)));

        if (!TryAddSlot(rank, key: firstPart, item: null))
            return false;
        packedBytes.CopyTo(_block.AsSpan(_blockLength));
        _blockLength += packedBytes.Length;
        return true;
    }

    /// <summary>Appends an item. Returns false if it is out of order.</summary>
    public bool TryAdd(ulong rank, StoredItem item) => TryAddSlot(rank, item.KeyBytes, item);

    public override Tree<StoredItem>? Build()
    {
        AttachPackedItemsToLeaf();
        return _items.Build();
    }

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private bool TryAddSlot(ulong rank, ReadOnlySpan<byte> key, StoredItem? item)
    {
        // Keyed items must ascend by rank, and by key if their ranks are equal.
        var mayBeOutOfOrder = _keyCodec is not null && rank <= _previousItem.Rank && Count > 0;
        if (mayBeOutOfOrder && (rank < _previousItem.Rank || key.SequenceCompareTo(PreviousKey) <= 0))
            return false;
        if (Count % TreeNode.Capacity == 0)
            AttachPackedItemsToLeaf(); // this item starts a new leaf
        if (item is null)
            _packedSlotMask |= 1 << (Count % TreeNode.Capacity);
        _items.Add(rank, item);
        _previousItem = (rank, item, _blockLength);
        return true;
    }

    /// <summary>
    /// Returns the replica's existing item if it equals the received item, so that only changed items are in memory twice during a
    /// transfer.
    /// </summary>
    private StoredItem ReuseExistingItem(StoredItem item)
    {
        if (core.FindCounterpart(item, Count) is not { } existingItem || !StoredItem.AreEqual(existingItem, item))
            return item;
        ReusedBytes += existingItem.Bytes.Length;
        return existingItem;
    }

    private void AttachPackedItemsToLeaf()
    {
        if (_packedSlotMask > 0)
            _items.SetPackedItems(new PackedItems(_block[.._blockLength], _packedSlotMask, _packedPartCount));
        (_blockLength, _packedSlotMask) = (0, 0);
    }
}

/// <summary>
/// Builds the tree from keyed items that the Rust implementation has sent. It uses a different key order, so the items are sorted after all
/// have arrived.
/// </summary>
internal sealed class RustSnapshotBuilder(CollectionCore core) : SnapshotTreeBuilder
{
    private readonly List<(ulong Rank, StoredItem Item)> _items = [];

    public override int Count => _items.Count;

    public override bool TryRead(ref CommandReader reader)
    {
        if (core.ReadItem(ref reader, out var rank) is not { } item)
            return false;
        _items.Add((rank, item));
        return true;
    }

    public override Tree<StoredItem>? Build()
    {
        _items.Sort(Compare);
        var orderedBuilder = new OrderedSnapshotBuilder(core);
        return _items.TrueForAll(entry => orderedBuilder.TryAdd(entry.Rank, entry.Item)) ? orderedBuilder.Build() : null;
    }

    private static int Compare((ulong Rank, StoredItem Item) left, (ulong Rank, StoredItem Item) right) =>
        left.Rank != right.Rank ? left.Rank.CompareTo(right.Rank) : StoredItem.CompareKeys(left.Item, right.Item);
}
