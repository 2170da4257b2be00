using System.IO.Hashing;
using Mosaik.Collections.Persistent;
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

    /// <summary>Counts an item of a collection other than a table. <paramref name="keyPart"/> is negative for a single value, and for a list, which is empty.</summary>
    public void AddItem(byte[][] parts, int keyPart, Tree<StoredItem> items)
    {
        var stored = keyPart < 0 ? (items.Count > 0 ? items[0] : null) : items.TryFind(new KeyProbe(parts[keyPart]), out var found) ? found : null;
        var bytes = parts.Sum(static part => Math.Max(sizeof(long), part.Length));
        var previous = stored is null ? 0 : Enumerable.Range(0, parts.Length).Sum(i => Math.Max(sizeof(long), stored.GetPart(i).Length));
        if (keyPart >= 0 && XxHash3.HashToUInt64(parts[keyPart]) is var hash)
            (previous, _sizes[hash]) = (_sizes.GetValueOrDefault(hash, previous), bytes); // the file may repeat a key
        Add(bytes - previous, bytes - previous);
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
