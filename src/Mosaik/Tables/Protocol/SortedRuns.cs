using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Mosaik.Collections.Protocol;
using Mosaik.Postcard;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// The merge sort of a bulk load, by rank and then by key, as in a <see cref="RowIndex"/>. Each job sorts its own rows or index entries into a run,
/// and the runs are merged while the tree is built.
/// </summary>
/// <remarks>
/// A run needs 16 bytes per row, or the encoding of each entry, which is less than the tree needs. The merge releases each block of a run as it
/// reaches the next one, so the runs and the growing tree together need at most one block per run more than the complete tree.
/// </remarks>
internal sealed class SortedRuns
{
    private const int BlockLength = 256;

    private readonly List<Run> _runs = [];

    public int Count { get; private set; }

    public void Add(Run run)
    {
        Count += run.Count;
        if (run.MoveNext())
            _runs.Add(run);
    }

    /// <summary>Calls an action for each item in order, with the run whose current item it is. The runs are empty afterwards.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public void Merge(Action<Run> add)
    {
        // A binary heap of the runs, ordered by their current items. A sorted array is a valid heap.
        var runs = _runs.ToArray();
        Array.Sort(runs, Compare);
        var heap = Enumerable.Range(0, runs.Length).ToArray();
        for (var count = heap.Length; count > 0;)
        {
            var run = heap[0];
            add(runs[run]);
            if (!runs[run].MoveNext())
                run = heap[--count];
            var slot = 0;
            for (int child; (child = (2 * slot) + 1) < count; slot = child)
            {
                child += child + 1 < count && Compare(runs[heap[child + 1]], runs[heap[child]]) < 0 ? 1 : 0;
                if (Compare(runs[run], runs[heap[child]]) <= 0)
                    break;
                heap[slot] = heap[child];
            }

            heap[slot] = run;
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int Compare(Run left, Run right) => left.Rank == right.Rank ? left.Key.SequenceCompareTo(right.Key) : left.Rank < right.Rank ? -1 : 1;

    /// <summary>A cursor over sorted items. Each block is an array of rows with their ranks, or an array of encoded entries.</summary>
    internal sealed class Run(Queue<Array> blocks, int count)
    {
        private Array _block = Array.Empty<byte>();
        private int _start, _end, _keyLength;

        public int Count => count;

        public ulong Rank { get; private set; }

        /// <summary>The current item, if the run has rows.</summary>
        public StoredItem? Row { get; private set; }

        /// <summary>The current item, if the run has index entries.</summary>
        public ReadOnlySpan<byte> EncodedEntry => ((byte[])_block).AsSpan(_start.._end);

        public ReadOnlySpan<byte> Key => Row is null ? EncodedEntry[^_keyLength..] : Row.KeyBytes;

        [MethodImpl(MethodImplOptions.AggressiveOptimization)]
        public bool MoveNext()
        {
            if (_end == _block.Length && blocks.Count == 0)
                return false;
            if (_end == _block.Length)
                (_block, _end) = (blocks.Dequeue(), 0);
            if (_block is not byte[] entries)
            {
                (Rank, Row) = (((ulong, StoredItem)[])_block)[_end++];
                return true;
            }

            var reader = new PostcardReader(entries.AsSpan(_end));
            var key = new EncodedEntry(ref reader).KeyBytes;
            (Rank, _keyLength, _start, _end) = (RowProbe.FromSortKey(key).Rank, key.Length, _end, _end + reader.Position);
            return true;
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
        public Run Sort()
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

            var blocks = new Queue<Array>();
            for (var start = 0; start < order.Length; start += BlockLength)
            {
                var length = Math.Min(BlockLength, order.Length - start);
                var rows = _items[0] is IndexEntry ? null : new (ulong, StoredItem)[length];
                var entries = new PostcardWriter([]);
                for (var i = 0; i < length; i++)
                {
                    if (rows is null)
                        ((IndexEntry)_items[order[start + i]]).Write(ref entries);
                    else
                        rows[i] = (ranks[start + i], _items[order[start + i]]);
                }

                blocks.Enqueue(rows ?? (Array)entries.ToArrayAndDispose());
            }

            return new(blocks, order.Length);
        }
    }
}
