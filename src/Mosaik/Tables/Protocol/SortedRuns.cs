using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Mosaik.Collections.Protocol;
using Mosaik.Postcard;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Protocol;

/// <summary>An item with its rank. Items of equal rank are ordered by their keys, as in a <see cref="RowIndex"/>.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct RankedItem(ulong Rank, StoredItem Item);

/// <summary>The merge sort of a bulk load. Each job sorts its own items into a run, and the runs are merged while the tree is built.</summary>
/// <remarks>
/// A run consists of blocks. A block of rows needs 16 bytes per row, and a block of index entries holds their encodings, so that their objects die
/// young. The merge releases each block as it reaches the next one, so the runs and the growing tree together need at most one block per run more
/// than the complete tree.
/// </remarks>
internal sealed class SortedRuns
{
    private const int BlockLength = 32;

    private static readonly RowFinder NoRows = new(); // the merged entries are only packed again

    private readonly List<Queue<Block>> _runs = [];

    public int Count { get; private set; }

    public void Add(Queue<Block> run)
    {
        Count += run.Sum(static block => block.Length);
        if (run.Count > 0)
            _runs.Add(run);
    }

    /// <summary>Passes all items to an action, in order. The runs are empty afterwards.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public void Merge(Action<ulong, StoredItem> add)
    {
        var (blocks, positions) = (_runs.ConvertAll(static run => run.Dequeue().Read()).ToArray(), new int[_runs.Count]);
        var heads = Array.ConvertAll(blocks, static block => block[0]);

        // A binary heap of the runs, ordered by their next items. A sorted array is a valid heap.
        var heap = Enumerable.Range(0, heads.Length).ToArray();
        Array.Sort(heap, (left, right) => Compare(heads[left], heads[right]));
        for (var count = heap.Length; count > 0;)
        {
            var run = heap[0];
            add(heads[run].Rank, heads[run].Item);
            if (++positions[run] == blocks[run].Length)
                (blocks[run], positions[run]) = (_runs[run].TryDequeue(out var block) ? block.Read() : [], 0);
            if (blocks[run].Length == 0)
                run = heap[--count];
            else
                heads[run] = blocks[run][positions[run]];
            var slot = 0;
            for (int child; (child = (2 * slot) + 1) < count; slot = child)
            {
                child += child + 1 < count && Compare(heads[heap[child + 1]], heads[heap[child]]) < 0 ? 1 : 0;
                if (Compare(heads[run], heads[heap[child]]) <= 0)
                    break;
                heap[slot] = heap[child];
            }

            heap[slot] = run;
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int Compare(in RankedItem left, in RankedItem right) =>
        left.Rank == right.Rank ? StoredItem.CompareKeys(left.Item, right.Item) : left.Rank < right.Rank ? -1 : 1;

    /// <summary>Consecutive items of a run.</summary>
    internal sealed class Block(int length, RankedItem[]? rows, byte[]? encodedEntries)
    {
        public int Length => length;

        [MethodImpl(MethodImplOptions.AggressiveOptimization)]
        public RankedItem[] Read()
        {
            if (rows is not null)
                return rows;
            var items = new RankedItem[length];
            var reader = new PostcardReader(encodedEntries);
            for (var i = 0; i < items.Length && IndexEntry.Read(ref reader, NoRows) is { } entry; i++)
                items[i] = new(RowProbe.FromSortKey(entry.KeyBytes).Rank, entry);
            return items;
        }
    }

    /// <summary>Collects the items of one job.</summary>
    internal sealed class RunBuilder
    {
        private readonly List<ulong> _ranks = [];
        private readonly List<StoredItem> _items = [];

        public void Add(ulong rank, StoredItem item)
        {
            _ranks.Add(rank);
            _items.Add(item);
        }

        [MethodImpl(MethodImplOptions.AggressiveOptimization)]
        public Queue<Block> Sort()
        {
            // Sorting numbers is several times faster than sorting references, and touches no item.
            var ranks = CollectionsMarshal.AsSpan(_ranks);
            var order = Enumerable.Range(0, ranks.Length).ToArray();
            ranks.Sort(order.AsSpan());
            Comparison<int> compareKeys = (left, right) => StoredItem.CompareKeys(_items[left], _items[right]);
            for (int start = 0, end; start < order.Length; start = end)
            {
                for (end = start + 1; end < order.Length && ranks[end] == ranks[start];)
                    end++;
                if (end - start > 1)
                    order.AsSpan(start..end).Sort(compareKeys);
            }

            var run = new Queue<Block>();
            var entries = new object?[BlockLength];
            for (var start = 0; start < order.Length; start += BlockLength)
            {
                var length = Math.Min(BlockLength, order.Length - start);
                var rows = _items[0] is IndexEntry ? null : new RankedItem[length];
                for (var i = 0; i < length; i++)
                {
                    if (rows is null)
                        entries[i] = _items[order[start + i]];
                    else
                        rows[i] = new(ranks[start + i], _items[order[start + i]]);
                }

                run.Enqueue(new(length, rows, rows is null ? PackedEntries.Encode(entries.AsSpan(0, length)) : null));
            }

            return run;
        }
    }
}
