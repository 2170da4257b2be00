using System.Buffers;
using System.Runtime.CompilerServices;
using Mosaik.Collections;
using Mosaik.Collections.Persistent;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// The rows of one leaf in a single array, until their first use. A load then creates two objects per leaf instead of 16. The values are already
/// compressed, so packed rows need less memory than their objects, and unpacking never changes a dictionary.
/// </summary>
internal sealed class PackedRows(byte[] bytes, int slotMask, CompressionDictionary? dictionary) : IPackedItems
{
    public int SlotMask => slotMask;

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public void Unpack(Span<object?> slots)
    {
        var reader = new PostcardReader(bytes);
        for (var remainingMask = slotMask; remainingMask != 0; remainingMask &= remainingMask - 1)
        {
            var sortKey = reader.ReadBytes();
            var revision = reader.ReadUInt64();
            var isCompressed = reader.ReadBool();
            var row = TableItem.CreateFromStored(sortKey, reader.ReadBytes(), isCompressed ? dictionary : null, revision, (0, 0, TableChangeKind.Set));
            SharedSlot.TryReplace(ref slots[int.TrailingZeroCount(remainingMask)], expected: null, row);
        }
    }

    /// <summary>Packs one leaf after another. The dictionary may grow to <paramref name="maxCodes"/>.</summary>
    internal sealed class Builder(CompressionDictionary? dictionary, int maxCodes)
    {
        /// <summary>The limit for a sort key and its content. A larger row costs more to copy than its object costs.</summary>
        public const int MaxRowBytes = 1024;

        private const int MaxPrefixBytes = 64; // the writer reserves the longest form of each number, and must not outgrow its span

        private readonly ArrayBufferWriter<byte> _bytes = new();
        private int _slotMask;

        /// <summary>Adds a row that has neither an expiration time nor an owner.</summary>
        [SkipLocalsInit, MethodImpl(MethodImplOptions.AggressiveOptimization)]
        public void Add(int slot, ReadOnlySpan<byte> sortKey, ReadOnlySpan<byte> content, ulong revision)
        {
            Span<byte> buffer = stackalloc byte[MaxRowBytes];
            var compressedLength = TableItem.Compress(content, buffer, dictionary, maxCodes);
            var writer = new PostcardWriter(_bytes.GetSpan(sortKey.Length + content.Length + MaxPrefixBytes));
            writer.WriteBytes(sortKey);
            writer.WriteUInt64(revision);
            writer.WriteBool(compressedLength is not null);
            writer.WriteBytes(compressedLength is { } length ? buffer[..length] : content);
            _bytes.Advance(writer.Position);
            _slotMask |= 1 << slot;
        }

        /// <summary>Returns the rows that were added since the last call, or null.</summary>
        public PackedRows? CompleteLeaf()
        {
            var rows = _slotMask == 0 ? null : new PackedRows(_bytes.WrittenSpan.ToArray(), _slotMask, dictionary);
            _bytes.ResetWrittenCount();
            _slotMask = 0;
            return rows;
        }
    }
}
