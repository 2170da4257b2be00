using Mosaik.Collections.Persistent;

namespace Mosaik.Collections.Protocol;

/// <summary>The small items of one leaf, concatenated as in a snapshot. A snapshot is therefore loaded and served without an object per item.</summary>
/// <param name="bytes">Validated items in canonical form.</param>
/// <param name="count">The number of items.</param>
/// <param name="parts">The number of parts of each item.</param>
internal sealed class PackedItems(byte[] bytes, int count, int parts) : ArrayItem(bytes), IPackedItems
{
    public int Count => count;

    /// <inheritdoc/>
    public void Unpack(Span<object?> slots)
    {
        var all = Bytes;
        var reader = new CommandReader(all, isCheck: true);
        foreach (ref var slot in slots)
        {
            if (slot is not null)
                continue;
            var start = reader.Position;
            for (var i = 0; i < parts; i++)
                reader.Value();
            slot = SmallItem.Of(all[start..reader.Position]);
        }
    }
}
