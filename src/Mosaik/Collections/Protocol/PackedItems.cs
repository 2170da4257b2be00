using Mosaik.Collections.Persistent;

namespace Mosaik.Collections.Protocol;

/// <summary>The small items of one leaf, concatenated as in a snapshot. A snapshot is therefore loaded and served without an object per item.</summary>
internal sealed class PackedItems : ArrayItem, IPackedItems
{
    private readonly Lazy<StoredItem[]> _items;
    private readonly int _slotMask, _parts;

    /// <param name="bytes">Validated items in canonical form.</param>
    /// <param name="slotMask">One bit for each slot of the leaf whose item is in these bytes.</param>
    /// <param name="parts">The number of parts of each item.</param>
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
