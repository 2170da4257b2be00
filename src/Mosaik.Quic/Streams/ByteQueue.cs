using System.Runtime.InteropServices;

namespace Mosaik.Quic.Streams;

/// <summary>
/// A FIFO of stream bytes in pooled blocks, with random access by stream offset. It holds a sender's unacknowledged data or a receiver's
/// unread, in-order data.
/// </summary>
/// <remarks>
/// Appended bytes are copied once and never moved. A block is returned to the pool when all its bytes have been dropped. Block sizes grow
/// with the queue (1 to 32 KiB), so a small stream uses little memory and a bulk transfer rents only one block per 27 packets. All blocks
/// except the last are full, and an empty queue holds no blocks. The ring buffer that references the blocks never shrinks, so the queue
/// does not allocate in steady state.
/// </remarks>
internal sealed class ByteQueue(BlockPool pool)
{
    public const int SmallestBlock = 1024;

    public const int LargestBlock = BlockPool.MaxBlockSize;

    private Block[] _blocks = [];
    private int _head;
    private int _count;

    /// <summary>The offset of the first byte held.</summary>
    public ulong Start { get; private set; }

    /// <summary>The offset just past the last byte.</summary>
    public ulong End { get; private set; }

    public int Length => (int)(End - Start);

    /// <summary>The memory held, unused parts of blocks included.</summary>
    public int MemoryHeld { get; private set; }

    /// <summary>The readable bytes of the first block.</summary>
    public ReadOnlySpan<byte> First
    {
        get
        {
            if (_count == 0)
                return default;
            ref var block = ref BlockAt(0);
            var skip = (int)(Start - block.Offset);
            return block.Buffer.AsSpan(skip, block.Used - skip);
        }
    }

    /// <summary>Appends a copy of the data.</summary>
    public void Append(ReadOnlySpan<byte> data)
    {
        End += (ulong)data.Length;
        while (!data.IsEmpty)
        {
            if (_count == 0 || BlockAt(_count - 1).Free == 0)
                AddBlock(Math.Clamp(Math.Max(MemoryHeld, data.Length), SmallestBlock, LargestBlock), End - (ulong)data.Length);
            ref var block = ref BlockAt(_count - 1);
            var length = Math.Min(block.Free, data.Length);
            data[..length].CopyTo(block.Buffer.AsSpan(block.Used));
            block.Used += length;
            data = data[length..];
        }
    }

    /// <summary>Copies bytes starting at <paramref name="offset"/>. The queue must contain the whole range.</summary>
    public void CopyTo(ulong offset, Span<byte> destination)
    {
        for (var index = IndexOf(offset); !destination.IsEmpty; index++)
        {
            ref var block = ref BlockAt(index);
            var skip = (int)(offset - block.Offset);
            var length = Math.Min(block.Used - skip, destination.Length);
            block.Buffer.AsSpan(skip, length).CopyTo(destination);
            destination = destination[length..];
            offset += (ulong)length;
        }
    }

    /// <summary>Moves bytes from the front of the queue to <paramref name="destination"/> and returns their count.</summary>
    public int Read(Span<byte> destination)
    {
        var length = Math.Min(Length, destination.Length);
        if (length == 0)
            return 0;
        CopyTo(Start, destination[..length]);
        DropTo(Start + (ulong)length);
        return length;
    }

    /// <summary>Drops everything before <paramref name="offset"/>.</summary>
    public void DropTo(ulong offset)
    {
        Start = offset;
        while (_count > 0)
        {
            ref var block = ref BlockAt(0);
            if (block.End > offset)
                break;
            MemoryHeld -= block.Buffer.Length;
            pool.Return(block.Buffer);
            block.Buffer = null!;   // the slot is now unused
            _head = (_head + 1) & (_blocks.Length - 1);
            _count--;
        }
    }

    /// <summary>Drops all bytes. Offsets continue from <see cref="End"/>.</summary>
    public void Clear() => DropTo(End);

    private void AddBlock(int size, ulong offset) =>
        Push(new Block { Buffer = pool.Rent(size), Offset = offset });

    private void Push(in Block block)
    {
        if (_count == _blocks.Length)
        {
            var larger = new Block[Math.Max(2, _blocks.Length * 2)];
            for (var i = 0; i < _count; i++)
                larger[i] = BlockAt(i);
            _blocks = larger;
            _head = 0;
        }
        _blocks[(_head + _count++) & (_blocks.Length - 1)] = block;
        MemoryHeld += block.Buffer.Length;
    }

    private ref Block BlockAt(int index) => ref _blocks[(_head + index) & (_blocks.Length - 1)];

    /// <summary>
    /// Finds the block that contains an offset. Checks the first and last blocks, which are the common cases, before a binary search.
    /// </summary>
    private int IndexOf(ulong offset)
    {
        var low = 0;
        var high = _count - 1;
        if (offset < BlockAt(0).End)
            return 0;
        if (offset >= BlockAt(high).Offset)
            return high;
        while (low < high)
        {
            var middle = (low + high + 1) >> 1;
            if (BlockAt(middle).Offset <= offset)
                low = middle;
            else
                high = middle - 1;
        }
        return low;
    }

    [StructLayout(LayoutKind.Auto)]
    private struct Block
    {
        public byte[] Buffer;
        public ulong Offset;
        public int Used;

        public readonly int Free => Buffer.Length - Used;

        public readonly ulong End => Offset + (ulong)Used;
    }
}
