using System.Runtime.InteropServices;

namespace Mosaik.Quic.Streams;

/// <summary>Reassembles received stream or CRYPTO data in order.</summary>
/// <remarks>
/// <para>In-order bytes are copied once, to the queue that the application reads. Out-of-order bytes are stored as sorted, disjoint
/// <em>fragments</em>. Each fragment has a pooled array that doubles as it grows, which keeps memory within twice the payload. When a gap
/// is filled, the following fragments move to the queue. Bytes for an offset that was already received are ignored, even if their content
/// differs, so data never changes during a read.</para>
/// <para>Adjacent fragments form one <em>range</em>: fragments at bytes 10–19, 20–29 and 50–59 are two ranges. Too many ranges are an
/// error. Too many fragments are not: adjacent fragments are merged when they outnumber the ranges by <see cref="MergeThreshold"/> or waste
/// too much memory. A peer can therefore send contiguous data in tiny frames without causing an error or unbounded memory use.</para>
/// </remarks>
/// <param name="pool">Provides the byte arrays.</param>
/// <param name="window">The flow control window in bytes, which determines how many ranges are allowed.</param>
internal sealed class Reassembler(BlockPool pool, ulong window = 0)
{
    /// <summary>The limit on out-of-order ranges for windows up to 1.25 MiB.</summary>
    public const int BaseRangeLimit = 1024;

    /// <summary>The number of excess adjacent fragments that triggers a merge.</summary>
    public const int MergeThreshold = 512;

    /// <summary>
    /// Larger windows allow one range per this many bytes (about one packet), because a congested link may drop every second packet.
    /// </summary>
    private const ulong WindowBytesPerRange = 1280;

    /// <summary>
    /// The upper limit on ranges, regardless of the window size. It bounds the cost of an insertion, which shifts all later fragments.
    /// </summary>
    private const ulong MaxRangeLimit = 16 * 1024;

    private const int MaxFragmentSize = ByteQueue.MaxBlockSize;
    private const int MaxSlackBytes = 16 * 1024;   // excess memory that does not justify a merge

    private readonly ByteQueue _inOrderBytes = new(pool);
    private Fragment[] _fragments = [];
    private int _head; // the array index of the first fragment
    private int _fragmentCount;
    private int _fragmentMemory;
    private int _fragmentPayload;
    private int _rangeLimit = GetRangeLimit(window);
    private int _currentMergeThreshold = MergeThreshold;

    /// <summary>The offset of the next byte to read.</summary>
    public ulong ReadOffset => _inOrderBytes.Start;

    /// <summary>The offset just past the last readable byte.</summary>
    public ulong ReadableEnd => _inOrderBytes.End;

    public int ReadableBytes => _inOrderBytes.Length;

    /// <summary>The first contiguous block of readable bytes.</summary>
    public ReadOnlySpan<byte> FirstSpan => _inOrderBytes.FirstSpan;

    public int RangeCount { get; private set; }

    public int OutOfOrderBytes => _fragmentPayload;

    public int AllocatedBytes => _inOrderBytes.AllocatedBytes + _fragmentMemory;

    /// <summary>Stores the bytes that are not already present. Returns false if there are too many ranges.</summary>
    public bool TryInsert(ulong offset, ReadOnlySpan<byte> data)
    {
        var end = offset + (ulong)data.Length;
        if (end <= ReadableEnd)
            return true;
        if (offset < ReadableEnd)
        {
            data = data[(int)(ReadableEnd - offset)..];
            offset = ReadableEnd;
        }
        if (offset > ReadableEnd)
            return InsertOutOfOrder(offset, data);
        if (_fragmentCount == 0)
            _inOrderBytes.Append(data);
        else
            InsertInOrder(offset, data);
        return true;
    }

    /// <summary>Raises the range limit to match a larger window.</summary>
    public void OnWindowGrown(ulong largerWindow) => _rangeLimit = GetRangeLimit(largerWindow);

    /// <summary>Moves readable bytes to <paramref name="destination"/> and returns their count.</summary>
    public int Read(Span<byte> destination) => _inOrderBytes.Read(destination);

    /// <summary>Discards bytes that the caller has read through <see cref="FirstSpan"/>.</summary>
    public void Advance(int count) => _inOrderBytes.DiscardBefore(_inOrderBytes.Start + (ulong)Math.Min(count, ReadableBytes));

    public void Clear()
    {
        _inOrderBytes.Clear();
        for (var i = 0; i < _fragmentCount; i++)
            pool.Return(GetFragment(i).Buffer);
        _head = 0;
        _fragmentCount = 0;
        _fragments = [];
        _fragmentMemory = 0;
        _fragmentPayload = 0;
        RangeCount = 0;
    }

    private static int GetRangeLimit(ulong window) => (int)Math.Clamp(window / WindowBytesPerRange, BaseRangeLimit, MaxRangeLimit);

    /// <summary>Appends data up to the first fragment, appends that fragment's range, skips the data that the range covers, and repeats.</summary>
    private void InsertInOrder(ulong offset, ReadOnlySpan<byte> data)
    {
        while (!data.IsEmpty)
        {
            var gap = _fragmentCount == 0 ? data.Length : (int)Math.Min(GetFragment(0).Offset - offset, (ulong)data.Length);
            _inOrderBytes.Append(data[..gap]);
            data = data[gap..];
            MoveReadyFragments();
            var duplicateBytes = (int)Math.Min(ReadableEnd - offset - (ulong)gap, (ulong)data.Length);
            data = data[duplicateBytes..];
            offset += (ulong)(gap + duplicateBytes);
        }
    }

    /// <summary>Moves the fragments that are now in order to the queue.</summary>
    private void MoveReadyFragments()
    {
        if (_fragmentCount == 0 || GetFragment(0).Offset != ReadableEnd)
            return;
        RangeCount--;   // adjacent fragments form one range
        while (_fragmentCount > 0 && GetFragment(0).Offset == ReadableEnd)
        {
            ref var fragment = ref GetFragment(0);
            _fragmentMemory -= fragment.Buffer.Length;
            _fragmentPayload -= fragment.Length;
            _inOrderBytes.Append(fragment.Buffer.AsSpan(0, fragment.Length));
            pool.Return(fragment.Buffer);
            fragment.Buffer = null!;   // the slot is now unused
            _head++;
            _fragmentCount--;
        }
        if (_fragmentCount > 0)
            return;
        _head = 0;
        _currentMergeThreshold = MergeThreshold;
    }

    private bool InsertOutOfOrder(ulong offset, ReadOnlySpan<byte> data)
    {
        var index = FindFirstEndingAfter(offset);
        while (!data.IsEmpty)
        {
            if (index < _fragmentCount && GetFragment(index).Offset <= offset)
            {
                var duplicateBytes = (int)Math.Min(GetFragment(index).End - offset, (ulong)data.Length);
                data = data[duplicateBytes..];
                offset += (ulong)duplicateBytes;
                index++;
                continue;
            }
            var gap = index < _fragmentCount ? (int)Math.Min(GetFragment(index).Offset - offset, (ulong)data.Length) : data.Length;
            index = FillGap(index, offset, data[..gap]);
            data = data[gap..];
            offset += (ulong)gap;
        }
        if (_fragmentCount - RangeCount >= _currentMergeThreshold || _fragmentMemory > 2 * _fragmentPayload + MaxSlackBytes)
            MergeFragments();
        return RangeCount <= _rangeLimit;
    }

    /// <summary>
    /// Stores new bytes in the gap before fragment <paramref name="index"/>. Returns the index of the fragment that follows them.
    /// </summary>
    private int FillGap(int index, ulong offset, ReadOnlySpan<byte> data)
    {
        var touchesLeft = index > 0 && GetFragment(index - 1).End == offset;
        var touchesRight = index < _fragmentCount && GetFragment(index).Offset == offset + (ulong)data.Length;
        RangeCount += 1 - (touchesLeft ? 1 : 0) - (touchesRight ? 1 : 0); // one new range, less one for each neighbor that it joins
        _fragmentPayload += data.Length;
        if (touchesLeft)
            data = data[Extend(ref GetFragment(index - 1), data)..];
        while (!data.IsEmpty)
        {
            var length = Math.Min(data.Length, MaxFragmentSize);
            var buffer = pool.Rent(length);
            data[..length].CopyTo(buffer);
            var fragmentOffset = touchesLeft ? GetFragment(index - 1).End : offset;
            InsertFragment(index++, new Fragment { Offset = fragmentOffset, Length = length, Buffer = buffer });
            _fragmentMemory += buffer.Length;
            data = data[length..];
            touchesLeft = true; // any further fragment starts where this one ends
        }
        return index;
    }

    /// <summary>Appends to a fragment, doubling its array up to the maximum size. Returns the bytes appended.</summary>
    private int Extend(ref Fragment fragment, ReadOnlySpan<byte> data)
    {
        var desiredLength = Math.Min(fragment.Length + data.Length, MaxFragmentSize);
        if (desiredLength > fragment.Buffer.Length)
        {
            var newArray = pool.Rent(Math.Min(Math.Max(desiredLength, fragment.Length * 2), MaxFragmentSize));
            fragment.Buffer.AsSpan(0, fragment.Length).CopyTo(newArray);
            _fragmentMemory += newArray.Length - fragment.Buffer.Length;
            pool.Return(fragment.Buffer);
            fragment.Buffer = newArray;
        }
        var length = Math.Min(data.Length, Math.Max(0, fragment.Buffer.Length - fragment.Length));
        data[..length].CopyTo(fragment.Buffer.AsSpan(fragment.Length));
        fragment.Length += length;
        return length;
    }

    /// <summary>Merges adjacent fragments into arrays of at most <see cref="MaxFragmentSize"/> bytes.</summary>
    private void MergeFragments()
    {
        var target = 0;
        for (var source = 0; source < _fragmentCount;)
        {
            var next = source + 1;
            var length = GetFragment(source).Length;
            while (next < _fragmentCount && GetFragment(next).Offset == GetFragment(next - 1).End
                && length + GetFragment(next).Length <= MaxFragmentSize)
                length += GetFragment(next++).Length;
            var mergedFragment = GetFragment(source);
            var isOversized = mergedFragment.Buffer.Length > Math.Max(BlockPool.MinBlockSize, 2 * length);
            if (next > source + 1 || isOversized)
                mergedFragment = Join(source, next, length);
            source = next;
            GetFragment(target++) = mergedFragment;
        }
        for (var i = target; i < _fragmentCount; i++)
            GetFragment(i).Buffer = null!;   // the slot is now unused
        _fragmentCount = target;
        // Fragments of the maximum size cannot be merged. Raise the threshold by their number, so that they do not trigger a merge on every
        // insertion.
        _currentMergeThreshold = _fragmentCount - RangeCount + MergeThreshold;
    }

    private Fragment Join(int from, int to, int length)
    {
        var buffer = pool.Rent(length);
        var offset = GetFragment(from).Offset;
        _fragmentMemory += buffer.Length;
        for (int i = from, position = 0; i < to; i++)
        {
            ref var fragment = ref GetFragment(i);
            fragment.Buffer.AsSpan(0, fragment.Length).CopyTo(buffer.AsSpan(position));
            position += fragment.Length;
            _fragmentMemory -= fragment.Buffer.Length;
            pool.Return(fragment.Buffer);
        }
        return new Fragment { Offset = offset, Length = length, Buffer = buffer };
    }

    /// <summary>
    /// Returns the index of the first fragment that ends after <paramref name="offset"/>. In the common case that there is none, returns
    /// the fragment count.
    /// </summary>
    private int FindFirstEndingAfter(ulong offset)
    {
        if (_fragmentCount == 0 || GetFragment(_fragmentCount - 1).End <= offset)
            return _fragmentCount;
        var low = 0;
        var high = _fragmentCount;
        while (low < high)
        {
            var middle = (low + high) >> 1;
            if (GetFragment(middle).End > offset)
                high = middle;
            else
                low = middle + 1;
        }
        return low;
    }

    private void InsertFragment(int index, in Fragment fragment)
    {
        if (_head + _fragmentCount == _fragments.Length)
        {
            // No slot is free at the end. Move the fragments to the front if most of the array is unused, and grow the array otherwise.
            var target = _head > _fragments.Length / 2 ? _fragments : new Fragment[Math.Max(8, _fragments.Length * 2)];
            Array.Copy(_fragments, _head, target, 0, _fragmentCount);
            _fragments = target;
            _head = 0;
        }
        Array.Copy(_fragments, _head + index, _fragments, _head + index + 1, _fragmentCount - index);
        _fragments[_head + index] = fragment;
        _fragmentCount++;
    }

    private ref Fragment GetFragment(int index) => ref _fragments[_head + index];

    [StructLayout(LayoutKind.Auto)]
    private struct Fragment
    {
        public ulong Offset;
        public int Length;
        public byte[] Buffer;

        public readonly ulong End => Offset + (ulong)Length;
    }
}
