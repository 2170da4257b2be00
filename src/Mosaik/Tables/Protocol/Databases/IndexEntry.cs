using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Mosaik.Collections.Protocol;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol.Databases;

/// <summary>A row's entry in a secondary index. Its <see cref="KeyBytes"/> are the index key, followed by the row's sort key.</summary>
/// <remarks>
/// A short key is stored inside the entry, which saves an array of at least 32 bytes and a cache miss in each comparison. The data consists of the
/// index key's length (two bytes), a byte with the key's kind and the length of the padding, the <see cref="KeyBytes"/>, and the padding.
/// </remarks>
/// <param name="rowOrFinder">The row, or the <see cref="RowFinder"/> of an entry that was loaded without its row.</param>
internal abstract class IndexEntry(object rowOrFinder) : StoredItem
{
    /// <summary>The size in bytes of an entry without its key: the object, and its share of the tree nodes.</summary>
    public const int Overhead = 72;

    private const int HeaderBytes = 3, KindShift = 6, PaddingMask = (1 << KindShift) - 1, MaxInlineBytes = 64, ArrayOverhead = 36;

    private object _rowOrFinder = rowOrFinder;

    /// <exception cref="InvalidOperationException">The table lacks the row.</exception>
    public TableItem Row => _rowOrFinder is var known and not RowFinder ? Unsafe.As<TableItem>(known) : FindRow();

    public sealed override ReadOnlySpan<byte> Bytes => Row.Bytes;

    public abstract override ReadOnlySpan<byte> KeyBytes { get; }

    public ReadOnlySpan<byte> IndexKey => KeyBytes[..IndexKeyLength];

    /// <summary>The row's sort key, which is read without touching the row.</summary>
    public ReadOnlySpan<byte> RowKey => KeyBytes[IndexKeyLength..];

    public IndexKeyKind KeyKind => (IndexKeyKind)(Data[2] >> KindShift);

    public int HeapBytes => Data.Length is var length && length > MaxInlineBytes ? Overhead + ArrayOverhead + length : Overhead + length;

    protected abstract Span<byte> Data { get; }

    private int IndexKeyLength => BinaryPrimitives.ReadUInt16LittleEndian(Data);

    [SkipLocalsInit]
    public static IndexEntry Create(IndexDefinition definition, TableItem row)
    {
        var json = row.GetPart(1, stackalloc byte[BufferBytes]);
        Span<JsonLocation> locations = stackalloc JsonLocation[IndexDefinition.MaxMembers];
        JsonPathScanner.Locate(json, definition.Members, locations);
        return Create(definition, row.KeyBytes, json, locations, row);
    }

    /// <summary>Creates the entry of a row in whose value the index's members have been located.</summary>
    [SkipLocalsInit, MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public static IndexEntry Create(IndexDefinition definition, ReadOnlySpan<byte> sortKey, ReadOnlySpan<byte> json, ReadOnlySpan<JsonLocation> locations, object rowOrFinder)
    {
        var writer = new PostcardWriter(stackalloc byte[128]);
        var kind = definition.WriteKey(sortKey, json, locations, ref writer, out _);
        var entry = Create(writer.Written, sortKey, kind, rowOrFinder);
        writer.Dispose();
        return entry;
    }

    public static IndexEntry Create(EncodedEntry entry, RowFinder rows) => Create(entry.IndexKey, entry.KeyBytes[entry.IndexKey.Length..], entry.Kind, rows);

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private static IndexEntry Create(ReadOnlySpan<byte> key, ReadOnlySpan<byte> rowKey, IndexKeyKind kind, object row)
    {
        var length = HeaderBytes + key.Length + rowKey.Length;
        IndexEntry entry = length switch
        {
            <= 16 => new InlineEntry<InlineArray2<ulong>>(row),
            <= 24 => new InlineEntry<InlineArray3<ulong>>(row),
            <= 32 => new InlineEntry<InlineArray4<ulong>>(row),
            <= 48 => new InlineEntry<InlineArray6<ulong>>(row),
            <= MaxInlineBytes => new InlineEntry<InlineArray8<ulong>>(row),
            _ => new ArrayEntry(row, new byte[length]),
        };
        var data = entry.Data;
        BinaryPrimitives.WriteUInt16LittleEndian(data, checked((ushort)key.Length));
        data[2] = (byte)(((int)kind << KindShift) | (data.Length - length));
        key.CopyTo(data[HeaderBytes..]);
        rowKey.CopyTo(data[(HeaderBytes + key.Length)..]);
        return entry;
    }

    /// <summary>Returns the memory that a row's entry would need, and whether its key is explicit, without creating the entry.</summary>
    [SkipLocalsInit]
    public static int Measure(IndexDefinition definition, TableItem row, out bool isExplicit)
    {
        var writer = new PostcardWriter(stackalloc byte[128]);
        definition.WriteKey(row.KeyBytes, row.GetPart(1, stackalloc byte[BufferBytes]), ref writer, out isExplicit);
        var keyLength = writer.Position + row.KeyBytes.Length;
        writer.Dispose();
        return GetHeapBytes(keyLength);
    }

    /// <summary>Returns the memory of an entry whose <see cref="KeyBytes"/> have a length.</summary>
    public static int GetHeapBytes(int keyLength) => Overhead
        + (HeaderBytes + keyLength) switch { <= 16 => 16, <= 24 => 24, <= 32 => 32, <= 48 => 48, <= MaxInlineBytes => MaxInlineBytes, var length => ArrayOverhead + length };

    public sealed override ReadOnlySpan<byte> GetPart(int index, Span<byte> buffer = default) => Row.GetPart(index, buffer);

    /// <summary>Writes the index key's kind and length, and the <see cref="KeyBytes"/>.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public void Write(ref PostcardWriter writer)
    {
        var data = Data;
        writer.WriteByte((byte)(data[2] >> KindShift));
        writer.WriteUInt16(BinaryPrimitives.ReadUInt16LittleEndian(data));
        writer.WriteBytes(data[HeaderBytes..^(data[2] & PaddingMask)]);
    }

    /// <summary>Gives the entry its row, or another finder that has the row, unless it has its row already.</summary>
    public void Bind(object row)
    {
        if (_rowOrFinder is RowFinder finder)
            SharedSlot.TryReplace(ref _rowOrFinder, finder, row); // a reader may have found the row meanwhile
    }

    // If the finder's state has changed the row, the writer has bound the entry before. The exchange then fails, and the result is dropped.
    private TableItem FindRow()
    {
        object known;
        while ((known = _rowOrFinder) is RowFinder finder)
        {
            var row = finder.Find(RowKey);
            if (SharedSlot.TryReplace(ref _rowOrFinder, known, row ?? known) && row is null)
                throw new InvalidOperationException("An index has an entry without a row. Restart this node to rebuild the index.");
        }

        return (TableItem)known;
    }

    private sealed class InlineEntry<TBuffer>(object row) : IndexEntry(row)
        where TBuffer : unmanaged
    {
        private TBuffer _buffer;

        public override ReadOnlySpan<byte> KeyBytes => Data[HeaderBytes..^(Data[2] & PaddingMask)];

        protected override Span<byte> Data => MemoryMarshal.AsBytes(new Span<TBuffer>(ref _buffer));
    }

    private sealed class ArrayEntry(object row, byte[] data) : IndexEntry(row)
    {
        public override ReadOnlySpan<byte> KeyBytes => data.AsSpan(HeaderBytes);

        protected override Span<byte> Data => data;
    }
}
