using System.Runtime.InteropServices;

namespace Mosaik.Quic.Streams;

/// <summary>Reassembles received stream or CRYPTO data in order.</summary>
/// <remarks>
/// <para>In-order bytes are copied once, to the queue that the application reads. Out-of-order bytes are stored as sorted, disjoint
/// <em>fragments</em>. Each fragment has a pooled array that doubles as it grows, which keeps memory within twice the payload. When a gap
/// is filled, the following fragments move to the queue. Bytes for an offset that was already received are ignored, even if their content
/// differs, so data never changes during a read.</para> <para>Adjacent fragments form one <em>range</em>. Exceeding <see cref="MaxRanges"/>
/// ranges is an error; large windows have a higher limit. Adjacent fragments are merged when there are <see cref="MergeThreshold"/> more
/// fragments than ranges, or when the fragments use more than twice their payload size plus a small constant. A peer can therefore send
/// contiguous data in tiny frames without causing an error or unbounded memory use. The cost is one merge per 512 fragments.</para>
/// </remarks>
internal sealed class Reassembler(BlockPool pool, ulong window = 0)
{
    /// <summary>The limit on out-of-order ranges for windows up to 1.25 MiB.</summary>
    public const int MaxRanges = 1024;

    /// <summary>The number of excess adjacent fragments that triggers a merge.</summary>
    public const int MergeThreshold = 512;

    /// <summary>
    /// Larger windows allow one range per this many bytes (about one packet), because a congested link may drop every second packet.
    /// </summary>
    private const ulong WindowPerRange = 1280;

    /// <summary>
    /// The upper limit on ranges, regardless of the window size. It bounds the cost of an insertion, which shifts all later fragments.
    /// </summary>
    private const ulong AbsoluteMaxRanges = 16 * 1024;

    private const int MaxFragmentSize = ByteQueue.LargestBlock;
    private const int ToleratedSlack = 16 * 1024;   // excess memory that does not justify a merge

    private readonly ByteQueue _ready = new(pool);
    private Fragment[] _fragments = [];
    private int _head;
    private int _count;
    private int _fragmentMemory;
    private int _fragmentPayload;
    private int _allowedRanges = RangesFor(window);
    private int _mergeAt = MergeThreshold;

    /// <summary>The offset of the next byte to read.</summary>
    public ulong ReadOffset => _ready.Start;

    /// <summary>The offset just past the last readable byte.</summary>
    public ulong ReadyEnd => _ready.End;

    public int Readable => _ready.Length;

    /// <summary>The first contiguous block of readable bytes.</summary>
    public ReadOnlySpan<byte> First => _ready.First;

    public int Ranges { get; private set; }

    public int OutOfOrderBytes => _fragmentPayload;

    /// <summary>The size of all buffers, in bytes.</summary>
    public int MemoryHeld => _ready.MemoryHeld + _fragmentMemory;

    /// <summary>Stores the bytes that are not already present. Returns false if there are too many ranges.</summary>
    public bool TryInsert(ulong offset, ReadOnlySpan<byte> data)
    {
        var end = offset + (ulong)data.Length;
        if (end <= ReadyEnd)
            return true;
        if (offset < ReadyEnd)
        {
            data = data[(int)(ReadyEnd - offset)..];
            offset = ReadyEnd;
        }
        if (_count == 0 && offset == ReadyEnd)
        {
            _ready.Append(data);
            return true;
        }
        return offset == ReadyEnd ? InsertInOrder(offset, data) : InsertOutOfOrder(offset, data);
    }

    /// <summary>Raises the range limit to match a larger window.</summary>
    public void OnWindowGrown(ulong largerWindow) => _allowedRanges = RangesFor(largerWindow);

    /// <summary>Moves readable bytes to <paramref name="destination"/> and returns their count.</summary>
    public int Read(Span<byte> destination) => _ready.Read(destination);

    /// <summary>Discards bytes that the caller has read through <see cref="First"/>.</summary>
    public void Advance(int count) => _ready.DropTo(_ready.Start + (ulong)Math.Min(count, Readable));

    public void Clear()
    {
        _ready.Clear();
        for (var i = 0; i < _count; i++)
            pool.Return(At(i).Buffer);
        _head = 0;
        _count = 0;
        _fragments = [];
        _fragmentMemory = 0;
        _fragmentPayload = 0;
        Ranges = 0;
    }

    private static int RangesFor(ulong window) => (int)Math.Clamp(window / WindowPerRange, MaxRanges, AbsoluteMaxRanges);

    private bool InsertInOrder(ulong offset, ReadOnlySpan<byte> data)
    {
        while (!data.IsEmpty)
        {
            var gap = _count == 0 ? data.Length : (int)Math.Min(At(0).Offset - offset, (ulong)data.Length);
            _ready.Append(data[..gap]);
            data = data[gap..];
            MoveReadyFragments();
            var duplicateBytes = (int)Math.Min(ReadyEnd - offset - (ulong)gap, (ulong)data.Length);
            data = data[duplicateBytes..];
            offset += (ulong)(gap + duplicateBytes);
        }
        return true;
    }

    /// <summary>Moves the fragments that are now in order to the queue.</summary>
    private void MoveReadyFragments()
    {
        if (_count == 0 || At(0).Offset != ReadyEnd)
            return;
        Ranges--;   // adjacent fragments form one range
        while (_count > 0 && At(0).Offset == ReadyEnd)
        {
            ref var fragment = ref At(0);
            _fragmentMemory -= fragment.Buffer.Length;
            _fragmentPayload -= fragment.Length;
            _ready.Append(fragment.Buffer.AsSpan(0, fragment.Length));
            pool.Return(fragment.Buffer);
            fragment.Buffer = null!;   // the slot is now unused
            _head++;
            _count--;
        }
        if (_count > 0)
            return;
        _head = 0;
        _mergeAt = MergeThreshold;
    }

    private bool InsertOutOfOrder(ulong offset, ReadOnlySpan<byte> data)
    {
        var index = FirstEndingAfter(offset);
        while (!data.IsEmpty)
        {
            if (index < _count && At(index).Offset <= offset)
            {
                var duplicateBytes = (int)Math.Min(At(index).End - offset, (ulong)data.Length);
                data = data[duplicateBytes..];
                offset += (ulong)duplicateBytes;
                index++;
                continue;
            }
            var gap = index < _count ? (int)Math.Min(At(index).Offset - offset, (ulong)data.Length) : data.Length;
            index = Fill(index, offset, data[..gap]);
            data = data[gap..];
            offset += (ulong)gap;
        }
        if (_count - Ranges >= _mergeAt || _fragmentMemory > 2 * _fragmentPayload + ToleratedSlack)
            MergeFragments();
        return Ranges <= _allowedRanges;
    }

    /// <summary>
    /// Stores new bytes in the gap before fragment <paramref name="index"/>. Returns the index of the fragment that follows them.
    /// </summary>
    private int Fill(int index, ulong offset, ReadOnlySpan<byte> data)
    {
        var touchesLeft = index > 0 && At(index - 1).End == offset;
        var touchesRight = index < _count && At(index).Offset == offset + (ulong)data.Length;
        Ranges += 1 - (touchesLeft ? 1 : 0) - (touchesRight ? 1 : 0);
        _fragmentPayload += data.Length;
        if (touchesLeft)
            data = data[Extend(ref At(index - 1), data)..];
        while (!data.IsEmpty)
        {
            var length = Math.Min(data.Length, MaxFragmentSize);
            var buffer = pool.Rent(length);
            data[..length].CopyTo(buffer);
            var at = touchesLeft ? At(index - 1).End : offset;
            InsertFragment(index++, new Fragment { Offset = at, Length = length, Buffer = buffer });
            _fragmentMemory += buffer.Length;
            data = data[length..];
            touchesLeft = true;
        }
        return index;
    }

    /// <summary>Appends to a fragment, doubling its array up to the maximum size. Returns the bytes appended.</summary>
    private int Extend(ref Fragment fragment, ReadOnlySpan<byte> data)
    {
        var wanted = Math.Min(fragment.Length + data.Length, MaxFragmentSize);
        if (wanted > fragment.Buffer.Length)
        {
            var larger = pool.Rent(Math.Min(Math.Max(wanted, fragment.Length * 2), MaxFragmentSize));
            fragment.Buffer.AsSpan(0, fragment.Length).CopyTo(larger);
            _fragmentMemory += larger.Length - fragment.Buffer.Length;
            pool.Return(fragment.Buffer);
            fragment.Buffer = larger;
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
        for (var source = 0; source < _count;)
        {
            var next = source + 1;
            var length = At(source).Length;
            while (next < _count && At(next).Offset == At(next - 1).End && length + At(next).Length <= MaxFragmentSize)
                length += At(next++).Length;
            var joined = At(source);
            if (next > source + 1 || joined.Buffer.Length > Math.Max(16, 2 * length))
                joined = Join(source, next, length);
            source = next;
            At(target++) = joined;
        }
        for (var i = target; i < _count; i++)
            At(i).Buffer = null!;   // the slot is now unused
        _count = target;
        // Fragments of the maximum size cannot be merged. Raise the threshold by their number, so that they do not trigger a merge on every
        // insertion.
        _mergeAt = _count - Ranges + MergeThreshold;
    }

    private Fragment Join(int from, int to, int length)
    {
        var buffer = pool.Rent(length);
        var offset = At(from).Offset;
        _fragmentMemory += buffer.Length;
        for (int i = from, position = 0; i < to; i++)
        {
            ref var fragment = ref At(i);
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
    private int FirstEndingAfter(ulong offset)
    {
        if (_count == 0 || At(_count - 1).End <= offset)
            return _count;
        var low = 0;
        var high = _count;
        while (low < high)
        {
            var middle = (low + high) >> 1;
            if (At(middle).End > offset)
                high = middle;
            else
                low = middle + 1;
        }
        return low;
    }

    private void InsertFragment(int index, in Fragment fragment)
    {
        if (_head + _count == _fragments.Length)
        {
            var target = _head > _fragments.Length / 2 ? _fragments : new Fragment[Math.Max(8, _fragments.Length * 2)];
            Array.Copy(_fragments, _head, target, 0, _count);
            _fragments = target;
            _head = 0;
        }
        Array.Copy(_fragments, _head + index, _fragments, _head + index + 1, _count - index);
        _fragments[_head + index] = fragment;
        _count++;
    }

    private ref Fragment At(int index) => ref _fragments[_head + index];

    [StructLayout(LayoutKind.Auto)]
    private struct Fragment
    {
        public ulong Offset;
        public int Length;
        public byte[] Buffer;

        public readonly ulong End => Offset + (ulong)Length;
    }
}
