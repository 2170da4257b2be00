using Mosaik.Collections.Persistent;

namespace Mosaik.Collections.Protocol;

/// <summary>
/// The small items of one B+tree leaf, concatenated in their snapshot encoding. This allows a snapshot to be loaded and served without
/// allocating an object per item.
/// </summary>
internal sealed class PackedItems : ArrayItem, IPackedItems
{
    private readonly Lazy<StoredItem[]> _items;
    private readonly int _slotMask, _parts;

    /// <param name="bytes">Validated items in canonical form.</param>
    /// <param name="slotMask">A bit mask of the leaf's slots that these items occupy.</param>
    /// <param name="parts">The number of length-prefixed parts per item, such as 2 for a key and a value.</param>
    public PackedItems(byte[] bytes, int slotMask, int parts)
        : base(bytes) => (_slotMask, _parts, _items) = (slotMask, parts, new(CreateItems));

    public int SlotMask => _slotMask;

    public int Count => int.PopCount(_slotMask);

    /// <inheritdoc/>
    public void Unpack(Span<object?> slots)
    {
        var left = _slotMask;
        foreach (var item in _items.Value)
        {
            slots[int.TrailingZeroCount(left)] = item;
            left &= left - 1;
        }
    }

    private StoredItem[] CreateItems()
    {
        var items = new StoredItem[Count];
        var reader = new CommandReader(Bytes, validateOnly: true);
        foreach (ref var item in items.AsSpan())
        {
            var start = reader.Position;
            for (var i = 0; i < _parts; i++)
                reader.Value();
            item = SmallItem.Of(Bytes[start..reader.Position]);
        }

        return items;
    }
}
