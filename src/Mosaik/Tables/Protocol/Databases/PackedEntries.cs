using System.Buffers;
using System.IO.Hashing;
using System.Runtime.CompilerServices;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol.Databases;

/// <summary>The entries of one leaf of an index in a single array, until their first use. They have no references to their rows.</summary>
internal sealed class PackedEntries(byte[] bytes, int count, RowFinder rows, object owner) : IPackedItems
{
    public object Owner => owner;

    public int SlotMask => (1 << count) - 1;

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public void Unpack(Span<object?> slots)
    {
        var reader = new PostcardReader(bytes);
        for (var slot = 0; slot < count; slot++)
            SharedSlot.TryReplace(ref slots[slot], expected: null, IndexEntry.Create(new EncodedEntry(ref reader), rows));
    }

    /// <summary>Builds and counts an index from sorted entries, without an object for each of them.</summary>
    internal sealed class Builder(TreeBuilder<StoredItem> tree)
    {
        private readonly ArrayBufferWriter<byte> _leaf = new();
        private int _leafCount, _previousKeyLength, _previousIndexKeyLength;

        public RowFinder Rows { get; } = new();

        public long HeapBytes { get; private set; }

        public int InvalidCount { get; private set; }

        /// <summary>The sum of the hashes of the entries' row keys, which does not depend on their order.</summary>
        public ulong RowKeySum { get; private set; }

        /// <summary>The number of values that equal their predecessor.</summary>
        public int DuplicateCount { get; private set; }

        /// <summary>Appends encoded entries. Returns false if they are malformed or out of order.</summary>
        [MethodImpl(MethodImplOptions.AggressiveOptimization)]
        public bool TryAdd(ReadOnlySpan<byte> entries)
        {
            for (var reader = new PostcardReader(entries); !reader.IsAtEnd;)
            {
                var start = reader.Position;
                var entry = new EncodedEntry(ref reader);
                var previousKey = _leaf.WrittenSpan[^_previousKeyLength..];
                if (!reader.IsValid() || previousKey.SequenceCompareTo(entry.KeyBytes) >= 0)
                    return false;
                HeapBytes += IndexEntry.GetHeapBytes(entry.KeyBytes.Length);
                RowKeySum += XxHash3.HashToUInt64(entry.KeyBytes[entry.IndexKey.Length..]);
                InvalidCount += entry.Kind == IndexKeyKind.Invalid ? 1 : 0;
                DuplicateCount += entry.Kind == IndexKeyKind.Value && tree.Count > 0 && previousKey[.._previousIndexKeyLength].SequenceEqual(entry.IndexKey) ? 1 : 0;
                if (_leafCount == tree.NodeLength)
                    CompleteLeaf();
                tree.Add(RowProbe.FromSortKey(entry.KeyBytes).Rank, item: null);
                var length = reader.Position - start;
                entries.Slice(start, length).CopyTo(_leaf.GetSpan(length));
                _leaf.Advance(length);
                (_leafCount, _previousKeyLength, _previousIndexKeyLength) = (_leafCount + 1, entry.KeyBytes.Length, entry.IndexKey.Length);
            }

            return true;
        }

        public Tree<StoredItem> Build()
        {
            if (_leafCount > 0)
                CompleteLeaf();
            return tree.Build();
        }

        private void CompleteLeaf()
        {
            tree.SetPackedItems(new PackedEntries(_leaf.WrittenSpan.ToArray(), _leafCount, Rows, tree.Owner));
            _leaf.ResetWrittenCount();
            _leafCount = 0;
        }
    }
}

/// <summary>The result of <see cref="IndexEntry.Write"/>, which ends with the <see cref="KeyBytes"/>.</summary>
internal readonly ref struct EncodedEntry
{
    /// <summary>Reads an entry. A malformed entry makes the reader invalid.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public EncodedEntry(scoped ref PostcardReader reader)
    {
        Kind = (IndexKeyKind)reader.ReadUInt32((uint)IndexKeyKind.Invalid);
        var indexKeyLength = (int)reader.ReadUInt32(ushort.MaxValue);
        KeyBytes = reader.ReadBytes(ushort.MaxValue + TableLimits.MaxSortKeyBytes);
        IndexKey = reader.Require(indexKeyLength <= KeyBytes.Length) ? KeyBytes[..indexKeyLength] : default;
    }

    public IndexKeyKind Kind { get; }

    /// <summary>The index key, followed by the row's sort key.</summary>
    public ReadOnlySpan<byte> KeyBytes { get; }

    public ReadOnlySpan<byte> IndexKey { get; }
}
