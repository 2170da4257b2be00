using System.Runtime.InteropServices;

namespace Mosaik.Quic.Streams;

/// <summary>Bytes from <paramref name="Start"/> up to, not including, <paramref name="End"/>.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct ByteRange(ulong Start, ulong End)
{
    public ulong Length => End - Start;
}

/// <summary>
/// A set of offsets, stored as ascending, non-adjacent ranges. Removing the first range is O(1); other changes take a binary search and
/// shift the later ranges. Sets stay small: one range per gap caused by packet loss.
/// </summary>
internal sealed class RangeSet
{
    private ByteRange[] _ranges = [];
    private int _head; // the array index of the first range

    public int Count { get; private set; }

    public ByteRange this[int index] => _ranges[_head + index];

    /// <summary>Adds the range [start, end).</summary>
    public void Add(ulong start, ulong end)
    {
        if (start >= end)
            return;
        var first = FindFirstEndingAtOrAfter(start);   // the first range that touches or follows
        var last = first;
        while (last < Count && this[last].Start <= end)
        {
            start = Math.Min(start, this[last].Start);
            end = Math.Max(end, this[last].End);
            last++;
        }
        Replace(first, last - first, new ByteRange(start, end));
    }

    /// <summary>Removes the range [start, end).</summary>
    public void Remove(ulong start, ulong end)
    {
        if (start >= end || Count == 0)
            return;
        var index = FindFirstEndingAtOrAfter(start + 1);
        while (index < Count && this[index].Start < end)
        {
            var range = this[index];
            if (range.Start < start && range.End > end)
            {
                _ranges[_head + index] = new ByteRange(range.Start, start);
                Replace(index + 1, removedCount: 0, new ByteRange(end, range.End));
                return;
            }
            if (range.Start < start)
                _ranges[_head + index++] = new ByteRange(range.Start, start);
            else if (range.End > end)
                _ranges[_head + index] = new ByteRange(end, range.End);
            else
                RemoveAt(index);
            if (range.End >= end)
                return;
        }
    }

    public void RemoveFirst() => RemoveAt(0);

    public void Clear()
    {
        _head = 0;
        Count = 0;
    }

    /// <summary>The position of the first range whose end is at least <paramref name="offset"/>.</summary>
    public int FindFirstEndingAtOrAfter(ulong offset)
    {
        var low = 0;
        var high = Count;
        while (low < high)
        {
            var middle = (low + high) >> 1;
            if (this[middle].End >= offset)
                high = middle;
            else
                low = middle + 1;
        }
        return low;
    }

    private void RemoveAt(int index)
    {
        if (index == 0)
            _head++;
        else
            Array.Copy(_ranges, _head + index + 1, _ranges, _head + index, Count - index - 1);
        Count--;
        if (Count == 0)
            _head = 0;
    }

    /// <summary>Replaces <paramref name="removedCount"/> ranges (possibly zero) with one range.</summary>
    private void Replace(int index, int removedCount, ByteRange range)
    {
        if (removedCount == 0)
        {
            EnsureCapacity();
            Array.Copy(_ranges, _head + index, _ranges, _head + index + 1, Count - index);
            Count++;
        }
        else if (removedCount > 1)
        {
            Array.Copy(_ranges, _head + index + removedCount, _ranges, _head + index + 1, Count - index - removedCount);
            Count -= removedCount - 1;
        }
        _ranges[_head + index] = range;
    }

    private void EnsureCapacity()
    {
        if (_head + Count < _ranges.Length)
            return;
        var isHalfUnused = _head >= Math.Max(1, _ranges.Length / 2);
        var target = isHalfUnused ? _ranges : new ByteRange[Math.Max(4, _ranges.Length * 2)];
        Array.Copy(_ranges, _head, target, 0, Count);
        _ranges = target;
        _head = 0;
    }
}
