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
/// entries of each index. The rows are appended as the batches finish, and the indexes are built from the bottom at the end. Both
/// trees pack their leaves, so the objects of most rows and entries die young.
/// </summary>
/// <remarks>
/// <para>The table's indexes must not change during the load. After an exception, the table must be discarded.</para>
/// <para>The methods that run for each row are optimized at once, because a new process would load most rows before tiered compilation reaches them.</para>
/// </remarks>
internal sealed class TableLoader(TableRows table, ulong maxRevision, LoadPipeline pipeline)
{
    private const int MinItemsForHelper = 1000;
    private const int MaxBatchItems = 7000; // keeps the arrays of a job off the large object heap

    private readonly SecondaryIndex[] _indexes = Array.FindAll(table.Indexes, NeedsScan);
    private readonly SortedRuns[] _runs = [.. Enumerable.Range(0, table.Indexes.Count(NeedsScan) + table.RankedIndexes.Length).Select(static _ => new SortedRuns())];
    private readonly TreeBuilder<StoredItem> _rows = table.CreateBuilder();
    private readonly List<TableItem> _tombstones = [];
    private List<ReadOnlyMemory<byte>> _chunks = [];
    private TableItem? _lastRow;
    private int _batchBytes, _batchItemCount;
    private long _totalSize;
    private ulong _lastWriteRevision, _maxRowRevision;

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
        var (chunks, count) = (_chunks, _batchItemCount);
        var dictionary = count < TableRows.RowsPerCode ? null : count == ItemCount ? table.Dictionary : new CompressionDictionary();
        (_chunks, _batchBytes, _batchItemCount) = ([], 0, 0);
        pipeline.Add(() => DecodeBatch(chunks, count, dictionary), Append, isWorthHelper: count >= MinItemsForHelper || chunks.Count > 1);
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
        Array.ForEach(table.Indexes, static index => index.CompleteLoad());
        foreach (var tombstone in _tombstones)
        {
            TableCore.Require(table.Find(tombstone.KeyBytes) is null);
            table.Store(tombstone);
        }
    }

    private static bool NeedsScan(SecondaryIndex index) => index.Current.Count == 0; // the other indexes have loaded their saved keys

    // Reads the format of SavedRows directly, because a SavedRow would copy each row once more.
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private Batch DecodeBatch(List<ReadOnlyMemory<byte>> chunks, int itemCount, CompressionDictionary? dictionary)
    {
        var (indexes, rankedIndexes) = (_indexes, table.RankedIndexes);
        var scanner = new RowScanner(Array.ConvertAll(indexes, static index => index.Definition));
        var entries = Array.ConvertAll(_runs, static _ => new SortedRuns.RunBuilder());
        var items = new List<TableItem>();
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
                var row = TableItem.Create(sortKey, content, revision, (expiresAt, owner, kind), dictionary, maxCodes: itemCount / TableRows.RowsPerCode);
                items.Add(row);
                if (kind == TableChangeKind.Set)
                    AddEntries(row, write.Value);
            }

            if (reader.IsValid() && reader.IsAtEnd)
                continue;
            _ = PostcardSerializer.Default.Decode<SavedRows>(chunk.Span, PostcardForm.Canonical); // explains a malformed chunk
            TableCore.Require(isValid: false);
        }

        return new(items, Array.ConvertAll(entries, static run => run.Sort()));

        [MethodImpl(MethodImplOptions.AggressiveOptimization)]
        void AddEntries(TableItem row, ReadOnlySpan<byte> json)
        {
            scanner.Scan(json);
            for (var i = 0; i < indexes.Length; i++)
            {
                if (indexes[i].Covers(row) && IndexEntry.Create(indexes[i].Definition, row, json, scanner.GetLocations(i)) is var entry)
                    entries[i].Add(RowProbe.FromSortKey(entry.KeyBytes).Rank, entry);
            }

            for (var i = 0; i < rankedIndexes.Length; i++)
            {
                if (rankedIndexes[i].GetRank(row) is { } rank)
                    entries[indexes.Length + i].Add(rank, row);
            }
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private void Append(Batch batch)
    {
        foreach (var item in batch.Items)
        {
            if (item.Kind != TableChangeKind.Set)
            {
                _tombstones.Add(item);
                continue;
            }

            TableCore.Require(_lastRow is null || _lastRow.KeyBytes.SequenceCompareTo(item.KeyBytes) < 0);
            _rows.Add(RowProbe.FromSortKey(item.KeyBytes).Rank, _lastRow = item);
            _totalSize += item.Size;
            _lastWriteRevision = Math.Max(_lastWriteRevision, item.Owner == 0 ? item.Revision : 0);
            _maxRowRevision = Math.Max(_maxRowRevision, item.Revision);
        }

        foreach (var (runs, run) in _runs.Zip(batch.Runs))
            runs.Add(run);
    }

    private sealed record Batch(List<TableItem> Items, Queue<SortedRuns.Block>[] Runs);
}
