using System.Runtime.CompilerServices;
using Mosaik.Collections;
using Mosaik.Collections.Persistent;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// The rows of one leaf in a single array, until their first use. A load then leaves two objects per leaf for the garbage collector instead of 16.
/// The values are already compressed, so packed rows need less memory than their objects, and unpacking never changes a dictionary.
/// </summary>
internal sealed class PackedRows(byte[] bytes, int slotMask, CompressionDictionary? dictionary) : IPackedItems
{
    private const int MaxRowBytes = 1024; // a larger row costs more to copy than its object costs

    public int SlotMask => slotMask;

    /// <summary>Packs the rows of a leaf that need no object. Returns null if that would save nothing.</summary>
    [SkipLocalsInit, MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public static IPackedItems? Pack(ReadOnlySpan<object?> leaf)
    {
        var writer = new PostcardWriter(stackalloc byte[4096]);
        var (slotMask, dictionary) = (0, default(CompressionDictionary));
        for (var slot = 0; slot < leaf.Length; slot++)
        {
            // The indexes by expiration time and owner refer to their rows. A leaf can span two batches of a load, which have different dictionaries.
            var row = Unsafe.As<TableItem>(leaf[slot])!; // the builder has filled every slot
            var rowDictionary = row.Dictionary;
            ReadOnlySpan<byte> sortKey = row.KeyBytes, content = row.StoredContent;
            if (row.ExpiresAt != 0 || row.Owner != 0 || sortKey.Length + content.Length > MaxRowBytes
                || (rowDictionary is not null && rowDictionary != (dictionary ??= rowDictionary)))
                continue;
            writer.WriteBytes(sortKey);
            writer.WriteBytes(content);
            writer.WriteUInt64(row.Revision);
            writer.WriteBool(rowDictionary is not null);
            slotMask |= 1 << slot;
        }

        var bytes = writer.ToArrayAndDispose();
        return int.PopCount(slotMask) > 1 ? new PackedRows(bytes, slotMask, dictionary) : null;
    }

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public void Unpack(Span<object?> slots)
    {
        var reader = new PostcardReader(bytes);
        for (var remainingMask = slotMask; remainingMask != 0; remainingMask &= remainingMask - 1)
        {
            var sortKey = reader.ReadBytes();
            var content = reader.ReadBytes();
            var revision = reader.ReadUInt64();
            var row = TableItem.CreateFromStored(sortKey, content, reader.ReadBool() ? dictionary : null, revision, (0, 0, TableChangeKind.Set));
            SharedSlot.TryReplace(ref slots[int.TrailingZeroCount(remainingMask)], expected: null, row);
        }
    }
}
