using System.Runtime.InteropServices;

namespace Mosaik.Quic.Streams;

/// <summary>Reassembles received stream or CRYPTO data in order.</summary>
/// <remarks>
/// <para>In-order bytes are copied once, to the queue that the application reads. Out-of-order bytes are stored as sorted, disjoint
/// <em>fragments</em>. Each fragment has a pooled array that doubles as it grows, which keeps memory within twice the payload. When a gap
/// is filled, the following fragments move to the queue. Duplicate bytes are ignored even if they differ, so data never changes during a
/// read.</para> <para>Adjacent fragments form one range, and more than <see cref="MaxRanges"/> ranges (more for large windows) is an error.
/// Adjacent fragments are merged when they outnumber the ranges by <see cref="CopyTogetherAt"/>, or when their memory exceeds twice the
/// payload plus a small constant. Contiguous data in tiny frames is therefore never an error, costs at most one copy per 512 fragments, and
/// uses bounded memory.</para>
/// </remarks>
internal sealed class Reassembler(BlockPool pool, ulong window = 0)
{
    /// <summary>The limit on out-of-order ranges for windows up to 1.25 MiB.</summary>
    public const int MaxRanges = 1024;

    /// <summary>The number of excess adjacent fragments that triggers a merge.</summary>
    public const int CopyTogetherAt = 512;

    /// <summary>Larger windows allow one range per this many bytes, because an overflowing queue may drop every other packet.</summary>
    private const ulong WindowPerRange = 1280;

    /// <summary>The limit for any window size, because each insertion shifts the later fragments.</summary>
    private const ulong MostRanges = 16 * 1024;

    private const int LargestPiece = ByteQueue.LargestBlock;
    private const int ToleratedSlack = 16 * 1024;   // excess memory that does not justify a merge

    private readonly ByteQueue _ready = new(pool);
    private Piece[] _pieces = [];
    private int _head;
    private int _count;
    private int _pieceMemory;
    private int _piecePayload;
    private int _allowedRanges = RangesFor(window);
    private int _copyAt = CopyTogetherAt;

    /// <summary>The offset of the next byte to read.</summary>
    public ulong ReadOffset => _ready.Start;

    /// <summary>The offset just past the last readable byte.</summary>
    public ulong ReadyEnd => _ready.End;

    /// <summary>How many bytes can be read.</summary>
    public int Readable => _ready.Length;

    /// <summary>The first readable bytes (one block of them).</summary>
    public ReadOnlySpan<byte> First => _ready.First;

    /// <summary>The number of out-of-order ranges.</summary>
    public int Ranges { get; private set; }

    /// <summary>The number of out-of-order bytes.</summary>
    public int BytesBeyondGap => _piecePayload;

    /// <summary>The size of all buffers, in bytes.</summary>
    public int MemoryHeld => _ready.MemoryHeld + _pieceMemory;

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
        return offset == ReadyEnd ? InsertInOrder(offset, data) : InsertBeyondGap(offset, data);
    }

    /// <summary>Raises the range limit to match a larger window.</summary>
    public void AllowFor(ulong largerWindow) => _allowedRanges = RangesFor(largerWindow);

    /// <summary>Copies readable bytes out and returns how many.</summary>
    public int Read(Span<byte> destination) => _ready.Read(destination);

    /// <summary>Drops readable bytes that were used in place.</summary>
    public void Advance(int count) => _ready.DropTo(_ready.Start + (ulong)Math.Min(count, Readable));

    /// <summary>Drops everything.</summary>
    public void Clear()
    {
        _ready.Clear();
        for (var i = 0; i < _count; i++)
            pool.Return(At(i).Buffer);
        _head = 0;
        _count = 0;
        _pieces = [];
        _pieceMemory = 0;
        _piecePayload = 0;
        Ranges = 0;
    }

    private static int RangesFor(ulong window) => (int)Math.Clamp(window / WindowPerRange, MaxRanges, MostRanges);

    private bool InsertInOrder(ulong offset, ReadOnlySpan<byte> data)
    {
        while (!data.IsEmpty)
        {
            var gap = _count == 0 ? data.Length : (int)Math.Min(At(0).Offset - offset, (ulong)data.Length);
            _ready.Append(data[..gap]);
            data = data[gap..];
            MoveReadyPieces();
            var known = (int)Math.Min(ReadyEnd - offset - (ulong)gap, (ulong)data.Length);
            data = data[known..];
            offset += (ulong)(gap + known);
        }
        return true;
    }

    /// <summary>Moves the fragments that are now in order to the queue.</summary>
    private void MoveReadyPieces()
    {
        if (_count == 0 || At(0).Offset != ReadyEnd)
            return;
        Ranges--;   // adjacent fragments form one range
        while (_count > 0 && At(0).Offset == ReadyEnd)
        {
            ref var piece = ref At(0);
            _pieceMemory -= piece.Buffer.Length;
            _piecePayload -= piece.Length;
            _ready.Append(piece.Buffer.AsSpan(0, piece.Length));
            pool.Return(piece.Buffer);
            piece.Buffer = null!;   // the slot is now unused
            _head++;
            _count--;
        }
        if (_count > 0)
            return;
        _head = 0;
        _copyAt = CopyTogetherAt;
    }

    private bool InsertBeyondGap(ulong offset, ReadOnlySpan<byte> data)
    {
        var index = FirstEndingAfter(offset);
        while (!data.IsEmpty)
        {
            if (index < _count && At(index).Offset <= offset)
            {
                var known = (int)Math.Min(At(index).End - offset, (ulong)data.Length);
                data = data[known..];
                offset += (ulong)known;
                index++;
                continue;
            }
            var gap = index < _count ? (int)Math.Min(At(index).Offset - offset, (ulong)data.Length) : data.Length;
            index = Fill(index, offset, data[..gap]);
            data = data[gap..];
            offset += (ulong)gap;
        }
        if (_count - Ranges >= _copyAt || _pieceMemory > 2 * _piecePayload + ToleratedSlack)
            CopyTogether();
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
        _piecePayload += data.Length;
        if (touchesLeft)
            data = data[Extend(ref At(index - 1), data)..];
        while (!data.IsEmpty)
        {
            var length = Math.Min(data.Length, LargestPiece);
            var buffer = pool.Rent(length);
            data[..length].CopyTo(buffer);
            var at = touchesLeft ? At(index - 1).End : offset;
            InsertPiece(index++, new Piece { Offset = at, Length = length, Buffer = buffer });
            _pieceMemory += buffer.Length;
            data = data[length..];
            touchesLeft = true;
        }
        return index;
    }

    /// <summary>Appends to a fragment, doubling its array up to the maximum size. Returns the bytes appended.</summary>
    private int Extend(ref Piece piece, ReadOnlySpan<byte> data)
    {
        var wanted = Math.Min(piece.Length + data.Length, LargestPiece);
        if (wanted > piece.Buffer.Length)
        {
            var larger = pool.Rent(Math.Min(Math.Max(wanted, piece.Length * 2), LargestPiece));
            piece.Buffer.AsSpan(0, piece.Length).CopyTo(larger);
            _pieceMemory += larger.Length - piece.Buffer.Length;
            pool.Return(piece.Buffer);
            piece.Buffer = larger;
        }
        var length = Math.Min(data.Length, Math.Max(0, piece.Buffer.Length - piece.Length));
        data[..length].CopyTo(piece.Buffer.AsSpan(piece.Length));
        piece.Length += length;
        return length;
    }

    /// <summary>Merges adjacent fragments into arrays of at most <see cref="LargestPiece"/> bytes.</summary>
    private void CopyTogether()
    {
        var target = 0;
        for (var source = 0; source < _count;)
        {
            var next = source + 1;
            var length = At(source).Length;
            while (next < _count && At(next).Offset == At(next - 1).End && length + At(next).Length <= LargestPiece)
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
        // Full fragments can never be merged. Excluding them keeps the cost at one copy per 512 insertions.
        _copyAt = _count - Ranges + CopyTogetherAt;
    }

    private Piece Join(int from, int to, int length)
    {
        var buffer = pool.Rent(length);
        var offset = At(from).Offset;
        _pieceMemory += buffer.Length;
        for (int i = from, position = 0; i < to; i++)
        {
            ref var piece = ref At(i);
            piece.Buffer.AsSpan(0, piece.Length).CopyTo(buffer.AsSpan(position));
            position += piece.Length;
            _pieceMemory -= piece.Buffer.Length;
            pool.Return(piece.Buffer);
        }
        return new Piece { Offset = offset, Length = length, Buffer = buffer };
    }

    /// <summary>Returns the index of the first fragment that ends after an offset. Usually there is none.</summary>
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

    private void InsertPiece(int index, in Piece piece)
    {
        if (_head + _count == _pieces.Length)
        {
            var target = _head > _pieces.Length / 2 ? _pieces : new Piece[Math.Max(8, _pieces.Length * 2)];
            Array.Copy(_pieces, _head, target, 0, _count);
            _pieces = target;
            _head = 0;
        }
        Array.Copy(_pieces, _head + index, _pieces, _head + index + 1, _count - index);
        _pieces[_head + index] = piece;
        _count++;
    }

    private ref Piece At(int index) => ref _pieces[_head + index];

    [StructLayout(LayoutKind.Auto)]
    private struct Piece
    {
        public ulong Offset;
        public int Length;
        public byte[] Buffer;

        public readonly ulong End => Offset + (ulong)Length;
    }
}
