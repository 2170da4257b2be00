using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Mosaik.Collections.Protocol;

namespace Mosaik.Tables.Protocol;

/// <summary>An item with its rank. Items of equal rank are ordered by their keys, as in a <see cref="RowIndex"/>.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct RankedItem(ulong Rank, StoredItem Item);

/// <summary>The merge sort of a bulk load. Each job sorts its own items into a run, and the runs are merged while the tree is built.</summary>
/// <remarks>
/// A run needs 16 bytes per item, which is less than the item's share of the tree. The merge releases each block of a run as it reaches the
/// next one, so the runs and the growing tree together need at most one block per run more than the complete tree.
/// </remarks>
internal sealed class SortedRuns
{
    private const int BlockLength = 256;

    private readonly List<Queue<RankedItem[]>> _runs = [];

    public int Count { get; private set; }

    public void Add(Queue<RankedItem[]> run)
    {
        Count += run.Sum(static block => block.Length);
        if (run.Count > 0)
            _runs.Add(run);
    }

    /// <summary>Passes all items to an action, in order. The runs are empty afterwards.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public void Merge(Action<ulong, StoredItem> add)
    {
        var (blocks, positions) = (_runs.ConvertAll(static run => run.Dequeue()).ToArray(), new int[_runs.Count]);
        var heads = Array.ConvertAll(blocks, static block => block[0]);

        // A binary heap of the runs, ordered by their next items. A sorted array is a valid heap.
        var heap = Enumerable.Range(0, heads.Length).ToArray();
        Array.Sort(heap, (left, right) => Compare(heads[left], heads[right]));
        for (var count = heap.Length; count > 0;)
        {
            var run = heap[0];
            add(heads[run].Rank, heads[run].Item);
            if (++positions[run] == blocks[run].Length)
                (blocks[run], positions[run]) = (_runs[run].TryDequeue(out var block) ? block : [], 0);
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
        public Queue<RankedItem[]> Sort()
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

            var run = new Queue<RankedItem[]>();
            for (var start = 0; start < order.Length; start += BlockLength)
            {
                var block = new RankedItem[Math.Min(BlockLength, order.Length - start)];
                for (var i = 0; i < block.Length; i++)
                    block[i] = new(ranks[start + i], _items[order[start + i]]);
                run.Enqueue(block);
            }

            return run;
        }
    }
}
