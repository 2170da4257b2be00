using System.Buffers;
using System.Runtime.InteropServices;

namespace Mosaik.Postcard.Converters;

/// <summary>Sorts the encoded entries of an unordered set or map by key bytes, so that equal collections encode equally.</summary>
/// <remarks>
/// The caller writes the entries in enumeration order, and calls <see cref="Mark"/> after each entry. <see cref="Apply"/> then sorts the
/// recorded positions with heapsort (in place and always O(n log n)), and rearranges the output by using a pooled buffer. Output that is
/// already sorted is not copied.
/// </remarks>
internal ref struct EncodedOrder(int count)
{
    private readonly Entry[] _entries = ArrayPool<Entry>.Shared.Rent(count);
    private int _count;

    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Entry(int Start, int KeyLength, int Length);

    /// <summary>Records the output position of the entry that was just written.</summary>
    public void Mark(int start, int keyEnd, int end)
    {
        if (_count == count)
            PostcardWriter.ThrowEncodeError("The collection was modified during serialization.");
        _entries[_count++] = new Entry(start, keyEnd - start, end - start);
    }

    /// <summary>Sorts the entries written since <paramref name="start"/>, if requested, and returns the rented arrays.</summary>
    public readonly void Apply(ref PostcardWriter writer, int start, bool keepOrder = false)
    {
        if (_count != count)
            PostcardWriter.ThrowEncodeError("The collection was modified during serialization.");
        var written = writer.WrittenMutable[start..];
        if (!keepOrder && !IsAscending(written, start))
        {
            var copy = ArrayPool<byte>.Shared.Rent(written.Length);
            written.CopyTo(copy);
            Sort(copy, start);
            foreach (var entry in _entries.AsSpan(0, _count))
            {
                copy.AsSpan(entry.Start - start, entry.Length).CopyTo(written);
                written = written[entry.Length..];
            }

            ArrayPool<byte>.Shared.Return(copy);
        }

        ArrayPool<Entry>.Shared.Return(_entries);
    }

    private readonly bool IsAscending(ReadOnlySpan<byte> bytes, int origin)
    {
        for (var i = 1; i < _count; i++)
        {
            if (Compare(bytes, origin, _entries[i - 1], _entries[i]) > 0)
                return false;
        }

        return true;
    }

    private readonly void Sort(ReadOnlySpan<byte> bytes, int origin)
    {
        for (var root = (_count / 2) - 1; root >= 0; root--)
            SiftDown(bytes, origin, root, _count);
        for (var last = _count - 1; last > 0; last--)
        {
            (_entries[0], _entries[last]) = (_entries[last], _entries[0]);
            SiftDown(bytes, origin, 0, last);
        }
    }

    private readonly void SiftDown(ReadOnlySpan<byte> bytes, int origin, int root, int end)
    {
        while ((2 * root) + 1 < end)
        {
            var child = (2 * root) + 1;
            if (child + 1 < end && Compare(bytes, origin, _entries[child], _entries[child + 1]) < 0)
                child++;
            if (Compare(bytes, origin, _entries[root], _entries[child]) >= 0)
                return;
            (_entries[root], _entries[child]) = (_entries[child], _entries[root]);
            root = child;
        }
    }

    private static int Compare(ReadOnlySpan<byte> bytes, int origin, in Entry a, in Entry b) =>
        bytes.Slice(a.Start - origin, a.KeyLength).SequenceCompareTo(bytes.Slice(b.Start - origin, b.KeyLength));
}
