using System.Runtime.CompilerServices;
using Mosaik.Collections.Persistent;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol.Databases;

/// <summary>The entries of one leaf of an index in a single array, until their first use. They have no references to their rows.</summary>
internal sealed class PackedEntries(byte[] bytes, int count, RowFinder rows) : IPackedItems
{
    public int SlotMask => (1 << count) - 1;

    /// <summary>Concatenates the encodings of entries.</summary>
    [SkipLocalsInit, MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public static byte[] Encode(ReadOnlySpan<object?> entries)
    {
        var writer = new PostcardWriter(stackalloc byte[2048]);
        foreach (var entry in entries)
            Unsafe.As<IndexEntry>(entry)!.Write(ref writer); // an index holds only entries
        return writer.ToArrayAndDispose();
    }

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public void Unpack(Span<object?> slots)
    {
        var reader = new PostcardReader(bytes);
        for (var slot = 0; slot < count; slot++)
            SharedSlot.TryReplace(ref slots[slot], expected: null, IndexEntry.Read(ref reader, rows));
    }
}
