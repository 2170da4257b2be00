using System.Buffers;
using System.Runtime.InteropServices;

namespace Mosaik.Postcard.Converters;

/// <summary>Sorts the encoded entries of an unordered set or map by key bytes, so that equal collections encode equally.</summary>
/// <remarks>
/// The caller writes the entries in enumeration order, and calls <see cref="RecordEntry"/> after each entry. <see cref="Finish"/> then sorts the
/// recorded positions with heapsort (in place and always O(n log n)), and rearranges the output by using a pooled buffer. Output that is
/// already sorted is not copied.
/// </remarks>
internal ref struct EncodedEntrySorter(int expectedCount)
{
    private readonly Entry[] _entries = ArrayPool<Entry>.Shared.Rent(expectedCount);
    private int _recordedCount;

    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Entry(int Start, int KeyLength, int Length);

    /// <summary>Records the output position of the entry that was just written.</summary>
    public void RecordEntry(int start, int keyEnd, int end)
    {
        if (_recordedCount == expectedCount)
            PostcardWriter.ThrowEncodeError("The collection was modified during serialization.");
        _entries[_recordedCount++] = new Entry(start, keyEnd - start, end - start);
    }

    /// <summary>
    /// Sorts the entries written since <paramref name="start"/> unless <paramref name="keepOrder"/> is true, and returns the rented arrays
    /// to the pool.
    /// </summary>
    public readonly void Finish(ref PostcardWriter writer, int start, bool keepOrder = false)
    {
        if (_recordedCount != expectedCount)
            PostcardWriter.ThrowEncodeError("The collection was modified during serialization.");
        var output = writer.WrittenMutable[start..];
        if (!keepOrder && !IsAscending(output, start))
        {
            var copy = ArrayPool<byte>.Shared.Rent(output.Length);
            output.CopyTo(copy);
            Sort(copy, start);
            foreach (var entry in _entries.AsSpan(0, _recordedCount))
            {
                copy.AsSpan(entry.Start - start, entry.Length).CopyTo(output);
                output = output[entry.Length..];
            }

            ArrayPool<byte>.Shared.Return(copy);
        }

        ArrayPool<Entry>.Shared.Return(_entries);
    }

    private readonly bool IsAscending(ReadOnlySpan<byte> bytes, int baseOffset)
    {
        for (var i = 1; i < _recordedCount; i++)
        {
            if (Compare(bytes, baseOffset, _entries[i - 1], _entries[i]) > 0)
                return false;
        }

        return true;
    }

    private readonly void Sort(ReadOnlySpan<byte> bytes, int baseOffset)
    {
        for (var root = (_recordedCount / 2) - 1; root >= 0; root--)
            SiftDown(bytes, baseOffset, root, _recordedCount);
        for (var last = _recordedCount - 1; last > 0; last--)
        {
            (_entries[0], _entries[last]) = (_entries[last], _entries[0]);
            SiftDown(bytes, baseOffset, 0, last);
        }
    }

    private readonly void SiftDown(ReadOnlySpan<byte> bytes, int baseOffset, int root, int end)
    {
        while ((2 * root) + 1 < end)
        {
            var child = (2 * root) + 1;
            if (child + 1 < end && Compare(bytes, baseOffset, _entries[child], _entries[child + 1]) < 0)
                child++;
            if (Compare(bytes, baseOffset, _entries[root], _entries[child]) >= 0)
                return;
            (_entries[root], _entries[child]) = (_entries[child], _entries[root]);
            root = child;
        }
    }

    private static int Compare(ReadOnlySpan<byte> bytes, int baseOffset, in Entry a, in Entry b) =>
        bytes.Slice(a.Start - baseOffset, a.KeyLength).SequenceCompareTo(bytes.Slice(b.Start - baseOffset, b.KeyLength));
}
