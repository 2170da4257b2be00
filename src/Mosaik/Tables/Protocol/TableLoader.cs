using System.IO.Hashing;
using System.Runtime.CompilerServices;
using Mosaik.Collections;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// Bulk-loads an empty table from the chunks of a snapshot, which lists the rows in key order. Jobs decode batches of chunks, and sort the
/// entries of each index. The rows are appended as the batches finish, and the indexes are built from the bottom at the end. The leaves
/// of both trees are packed, so most rows and entries get no object.
/// </summary>
/// <remarks>
/// <para>The table's indexes must not change during the load. After an exception, the table must be discarded.</para>
/// <para>The methods that run for each row are optimized at once, because a new process would load most rows before tiered compilation reaches them.</para>
/// </remarks>
internal sealed class TableLoader(TableRows table, ulong maxRevision, LoadPipeline pipeline)
{
    private const int MinItemsForHelper = 1000;
    private const int MaxBatchItems = 7000; // keeps the arrays of a job off the large object heap

    private static readonly RowFinder NoRows = new(); // a job's entries are only sorted and encoded

    private readonly SecondaryIndex[] _indexes = Array.FindAll(table.Indexes, NeedsScan);
    private readonly SortedRuns[] _runs = [.. Enumerable.Range(0, table.Indexes.Count(NeedsScan) + table.RankedIndexes.Length).Select(static _ => new SortedRuns())];
    private readonly TreeBuilder<StoredItem> _rows = table.CreateBuilder();
    private readonly List<TableItem> _tombstones = [];
    private List<ReadOnlyMemory<byte>> _chunks = [];
    private byte[]? _lastKey;
    private int _batchBytes, _batchItemCount;
    private long _totalSize;
    private ulong _lastWriteRevision, _maxRowRevision, _rowKeySum;

    /// <summary>The number of rows and tombstones in the chunks so far.</summary>
    public long ItemCount { get; private set; }

    public void Add(ReadOnlyMemory<byte> chunk)
    {
        var reader = new PostcardReader(chunk.Span);
        var count = reader.TryReadCount(minimumElementSize: 1, out var claimedCount) ? claimedCount : 0; // the job rejects a malformed chunk
        _chunks.Add(chunk);
        (_batchBytes, _batchItemCount, ItemCount) = (_batchBytes + chunk.Length, _batchItemCount + count, ItemCount + count);
        if (_batchBytes >= pipeline.BatchBytes || _batchItemCount >= MaxBatchItems)
            StartBatch();
    }

    /// <summary>Starts a job for the chunks that do not have one yet.</summary>
    public void StartBatch()
    {
        if (_chunks.Count == 0)
            return;

        // A dictionary is not thread-safe, so each further batch gets its own.
        var (chunks, count, position) = (_chunks, _batchItemCount, ItemCount - _batchItemCount);
        var dictionary = count < TableRows.RowsPerCode ? null : count == ItemCount ? table.Dictionary : new CompressionDictionary();
        (_chunks, _batchBytes, _batchItemCount) = ([], 0, 0);
        pipeline.Add(() => DecodeBatch(chunks, count, position, dictionary), Append, isWorthHelper: count >= MinItemsForHelper || chunks.Count > 1);
    }

    /// <summary>Gives the table its rows, and starts a job for each index. All batches must have finished.</summary>
    public void StartIndexes()
    {
        table.Load(_rows.Build(), _totalSize, _lastWriteRevision, _maxRowRevision);
        foreach (var (position, runs) in _runs.Index())
        {
            Action<SortedRuns> load = position < _indexes.Length ? _indexes[position].Load : table.RankedIndexes[position - _indexes.Length].Load;
            pipeline.Add(() => Build(load, runs), static loaded => loaded.OnChanged?.Invoke(), isWorthHelper: runs.Count >= MinItemsForHelper);
        }

        TableRows Build(Action<SortedRuns> load, SortedRuns runs)
        {
            load(runs);
            return table;
        }
    }

    /// <summary>Completes the indexes, and stores the tombstones, of which a table has few. All jobs must have finished.</summary>
    public void Complete()
    {
        Array.ForEach(table.Indexes, index => index.CompleteLoad(_rowKeySum));
        foreach (var tombstone in _tombstones)
        {
            TableCore.Require(table.Find(tombstone.KeyBytes) is null);
            table.Store(tombstone);
        }
    }

    private static bool NeedsScan(SecondaryIndex index) => index.EntryCount == 0; // the other indexes have loaded their saved keys

    // Reads the format of SavedRows directly, because a SavedRow would copy each row once more.
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private Batch DecodeBatch(List<ReadOnlyMemory<byte>> chunks, int itemCount, long position, CompressionDictionary? dictionary)
    {
        var (indexes, rankedIndexes) = (_indexes, table.RankedIndexes);
        var scanner = new RowScanner(Array.ConvertAll(indexes, static index => index.Definition));
        var entries = Array.ConvertAll(_runs, static _ => new SortedRuns.RunBuilder());
        var (batch, maxCodes) = (new Batch(), itemCount / TableRows.RowsPerCode);
        var packer = new PackedRows.Builder(dictionary, maxCodes);
        var hasSavedKeys = indexes.Length < table.Indexes.Length;
        var mayPack = position % TreeNode.Capacity == 0; // a leaf has one array, which the previous batch may have supplied
        ReadOnlySpan<byte> lastKey = default;
        foreach (var chunk in chunks)
        {
            var reader = new PostcardReader(chunk.Span, PostcardForm.Canonical);
            for (var count = reader.ReadUInt32(); count > 0 && reader.IsValid(); count--)
            {
                var sortKey = reader.ReadBytes();
                var content = reader.ReadBytes();
                var revision = reader.ReadUInt64();
                var write = new EncodedWrite(sortKey, content, expiresAt: reader.TryReadInt64(out var expiresAt) ? expiresAt : 0);
                var (owner, kind) = (reader.ReadUInt64(), (TableChangeKind)reader.ReadUInt32((uint)TableChangeKind.Expired));
                if (!reader.Require(kind != TableChangeKind.Reset && revision > 0 && revision <= maxRevision && write.IsValid())) // a write's limits apply
                    break;

                // The indexes by expiration time and by owner refer to their rows, so those rows need objects.
                var isPacked = mayPack && (expiresAt, owner, kind) is (0, 0, TableChangeKind.Set) && sortKey.Length + content.Length <= PackedRows.Builder.MaxRowBytes;
                var row = isPacked ? null : TableItem.Create(sortKey, content, revision, (expiresAt, owner, kind), dictionary, maxCodes);
                if (row is { Kind: not TableChangeKind.Set })
                {
                    batch.Tombstones.Add(row);
                    continue;
                }

                TableCore.Require(batch.Tombstones.Count == 0 && (batch.FirstKey is null || lastKey.SequenceCompareTo(sortKey) < 0));
                lastKey = sortKey;
                batch.Add(sortKey, content.Length, revision, owner, row);
                batch.RowKeySum += hasSavedKeys ? XxHash3.HashToUInt64(sortKey) : 0;
                if (isPacked)
                    packer.Add((int)(position % TreeNode.Capacity), sortKey, content, revision);
                if (++position % TreeNode.Capacity == 0)
                {
                    batch.Leaves.Enqueue(packer.CompleteLeaf());
                    mayPack = true;
                }

                if (indexes.Length > 0 || row is not null)
                    AddEntries(sortKey, write.Value, row);
            }

            if (reader.IsValid() && reader.IsAtEnd)
                continue;
            _ = PostcardSerializer.Default.Decode<SavedRows>(chunk.Span, PostcardForm.Canonical); // explains a malformed chunk
            TableCore.Require(isValid: false);
        }

        batch.Leaves.Enqueue(packer.CompleteLeaf());
        (batch.LastKey, batch.Runs) = (lastKey.ToArray(), Array.ConvertAll(entries, static run => run.Sort()));
        return batch;

        [MethodImpl(MethodImplOptions.AggressiveOptimization)]
        void AddEntries(ReadOnlySpan<byte> sortKey, ReadOnlySpan<byte> json, TableItem? row)
        {
            scanner.Scan(json);
            for (var i = 0; i < indexes.Length; i++)
            {
                if (indexes[i].Covers(sortKey) && IndexEntry.Create(indexes[i].Definition, sortKey, json, scanner.GetLocations(i), NoRows) is var entry)
                    entries[i].Add(RowProbe.FromSortKey(entry.KeyBytes).Rank, entry);
            }

            for (var i = 0; row is not null && i < rankedIndexes.Length; i++)
            {
                if (rankedIndexes[i].GetRank(row) is { } rank)
                    entries[indexes.Length + i].Add(rank, row);
            }
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private void Append(Batch batch)
    {
        if (batch.FirstKey is { } firstKey)
        {
            // A job assumes that only rows precede its batch, as in every valid snapshot.
            TableCore.Require(_tombstones.Count == 0 && (_lastKey is null || _lastKey.AsSpan().SequenceCompareTo(firstKey) < 0));
            _lastKey = batch.LastKey;
        }

        for (var i = 0; i < batch.Rows.Count; i++)
        {
            _rows.Add(batch.Ranks[i], batch.Rows[i]);
            if ((_rows.Count % TreeNode.Capacity == 0 || i == batch.Rows.Count - 1) && batch.Leaves.Dequeue() is { } packedRows)
                _rows.SetPackedItems(packedRows);
        }

        _tombstones.AddRange(batch.Tombstones);
        _totalSize += batch.TotalSize;
        _rowKeySum += batch.RowKeySum;
        (_lastWriteRevision, _maxRowRevision) = (Math.Max(_lastWriteRevision, batch.LastWriteRevision), Math.Max(_maxRowRevision, batch.MaxRowRevision));
        foreach (var (runs, run) in _runs.Zip(batch.Runs))
            runs.Add(run);
    }

    /// <summary>The result of a job. A packed row is null in <see cref="Rows"/>, and <see cref="Leaves"/> has an item for each leaf that the rows reach.</summary>
    private sealed class Batch
    {
        public List<ulong> Ranks { get; } = [];

        public List<TableItem?> Rows { get; } = [];

        public Queue<PackedRows?> Leaves { get; } = [];

        public List<TableItem> Tombstones { get; } = [];

        public SortedRuns.Run[] Runs { get; set; } = [];

        public byte[]? FirstKey { get; private set; }

        public byte[]? LastKey { get; set; }

        public ulong RowKeySum { get; set; }

        public long TotalSize { get; private set; }

        public ulong LastWriteRevision { get; private set; }

        public ulong MaxRowRevision { get; private set; }

        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        public void Add(ReadOnlySpan<byte> sortKey, int contentLength, ulong revision, ulong owner, TableItem? row)
        {
            FirstKey ??= sortKey.ToArray();
            Ranks.Add(RowProbe.FromSortKey(sortKey).Rank);
            Rows.Add(row);
            TotalSize += sortKey.Length + contentLength;
            (LastWriteRevision, MaxRowRevision) = (Math.Max(LastWriteRevision, owner == 0 ? revision : 0), Math.Max(MaxRowRevision, revision));
        }
    }
}
