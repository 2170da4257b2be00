using System.Globalization;
using System.IO.Hashing;
using System.Runtime.InteropServices;
using Mosaik.Cli.Values;
using Mosaik.Collections.Protocol;
using Mosaik.Tables.Protocol;

namespace Mosaik.Cli.Collections;

/// <summary>Estimates the bytes by which the items of an import make a collection grow in the memory of one process.</summary>
internal sealed class ImportGrowth
{
    // The object of a row and its share of the tree. The value is measured: a million rows of 70 characters fit in 512 MiB, and 1,180,000 do not.
    private const int RowOverheadBytes = 72;

    private readonly Dictionary<ulong, int> _sizes = []; // by the hash of a key, because a key may be large
    private readonly CompressionDictionary _dictionary = new();
    private readonly byte[] _buffer = new byte[StoredItem.BufferBytes];

    /// <summary>The growth if a table compresses its rows as well as it can.</summary>
    public long CompressedBytes { get; private set; }

    /// <summary>The growth if a table compresses none of its rows.</summary>
    public long UncompressedBytes { get; private set; }

    /// <summary>Counts an item that has no key.</summary>
    public void Add(int bytes) => Add(bytes, bytes);

    /// <summary>Counts an item that replaces the previous item with its key, which is in the file or has <paramref name="storedBytes"/>.</summary>
    public void Add<TKey>(TKey key, int bytes, int storedBytes)
    {
        var hash = XxHash3.HashToUInt64(key is RawBytes raw ? raw.Bytes.Span : MemoryMarshal.AsBytes(Convert.ToString(key, CultureInfo.InvariantCulture).AsSpan()));
        Add(bytes - _sizes.GetValueOrDefault(hash, storedBytes));
        _sizes[hash] = bytes;
    }

    /// <summary>Counts a table's row, which replaces <paramref name="stored"/> unless that is null.</summary>
    public void AddRow(TableItem row, TableItem? stored) => Add(
        CountCompressedBytes(row) - (stored is null ? -RowOverheadBytes : CountCompressedBytes(stored)),
        row.Size - (stored?.Size ?? -RowOverheadBytes));

    private void Add(int compressedBytes, int uncompressedBytes) =>
        (CompressedBytes, UncompressedBytes) = (CompressedBytes + compressedBytes, UncompressedBytes + uncompressedBytes);

    private int CountCompressedBytes(TableItem row)
    {
        if (row.Size - row.KeyBytes.Length > _buffer.Length)
            return row.Size; // a table does not compress such a row
        var value = row.GetPart(1);
        return row.Size - value.Length + (_dictionary.Compress(value, _buffer, CompressionDictionary.Capacity) ?? value.Length);
    }
}
