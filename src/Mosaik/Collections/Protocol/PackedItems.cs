using Mosaik.Collections.Persistent;

namespace Mosaik.Collections.Protocol;

/// <summary>
/// The small items of one B+tree leaf, concatenated in their snapshot encoding. This allows a snapshot to be loaded and served without
/// allocating an object per item.
/// </summary>
internal sealed class PackedItems : ArrayItem, IPackedItems
{
    private readonly Lazy<StoredItem[]> _items;
    private readonly int _partCount;

    /// <param name="bytes">Validated items in canonical form.</param>
    /// <param name="slotMask">A bit mask of the leaf's slots that these items occupy.</param>
    /// <param name="partCount">The number of length-prefixed parts per item, such as 2 for a key and a value.</param>
    public PackedItems(byte[] bytes, int slotMask, int partCount)
        : base(bytes) => (SlotMask, _partCount, _items) = (slotMask, partCount, new(CreateItems));

    public int SlotMask { get; }

    public int Count => int.PopCount(SlotMask);

    public void Unpack(Span<object?> slots)
    {
        var remainingMask = SlotMask;
        foreach (var item in _items.Value)
        {
            slots[int.TrailingZeroCount(remainingMask)] = item;
            remainingMask &= remainingMask - 1;
        }
    }

    private StoredItem[] CreateItems()
    {
        var items = new StoredItem[Count];
        var reader = new CommandReader(Bytes, validateOnly: true);
        foreach (ref var item in items.AsSpan())
        {
            var start = reader.Position;
            for (var i = 0; i < _partCount; i++)
                reader.ReadValue();
            item = SmallItem.Create(Bytes[start..reader.Position]);
        }

        return items;
    }
}
