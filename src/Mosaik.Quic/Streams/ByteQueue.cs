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
    public const int MinBlockSize = 1024;

    public const int MaxBlockSize = BlockPool.MaxBlockSize;

    private Block[] _blocks = []; // a ring buffer whose length is a power of two, so a bit mask wraps an index
    private int _head;
    private int _count;

    /// <summary>The offset of the first byte held.</summary>
    public ulong Start { get; private set; }

    /// <summary>The offset just past the last byte.</summary>
    public ulong End { get; private set; }

    public int Length => (int)(End - Start);

    /// <summary>The memory held, unused parts of blocks included.</summary>
    public int AllocatedBytes { get; private set; }

    /// <summary>The readable bytes of the first block.</summary>
    public ReadOnlySpan<byte> FirstSpan
    {
        get
        {
            if (_count == 0)
                return default;
            ref var block = ref GetBlock(0);
            var offsetInBlock = (int)(Start - block.Offset);
            return block.Buffer.AsSpan(offsetInBlock, block.Used - offsetInBlock);
        }
    }

    public void Append(ReadOnlySpan<byte> data)
    {
        End += (ulong)data.Length;
        while (!data.IsEmpty)
        {
            if (_count == 0 || GetBlock(_count - 1).FreeBytes == 0)
                AddBlock(desiredSize: Math.Max(AllocatedBytes, data.Length), offset: End - (ulong)data.Length);
            ref var block = ref GetBlock(_count - 1);
            var length = Math.Min(block.FreeBytes, data.Length);
            data[..length].CopyTo(block.Buffer.AsSpan(block.Used));
            block.Used += length;
            data = data[length..];
        }
    }

    /// <summary>Copies bytes starting at <paramref name="offset"/>. The queue must contain the whole range.</summary>
    public void CopyTo(ulong offset, Span<byte> destination)
    {
        for (var index = FindBlockIndex(offset); !destination.IsEmpty; index++)
        {
            ref var block = ref GetBlock(index);
            var offsetInBlock = (int)(offset - block.Offset);
            var length = Math.Min(block.Used - offsetInBlock, destination.Length);
            block.Buffer.AsSpan(offsetInBlock, length).CopyTo(destination);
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
        DiscardBefore(Start + (ulong)length);
        return length;
    }

    public void DiscardBefore(ulong offset)
    {
        Start = offset;
        while (_count > 0)
        {
            ref var block = ref GetBlock(0);
            if (block.End > offset)
                break;
            AllocatedBytes -= block.Buffer.Length;
            pool.Return(block.Buffer);
            block.Buffer = null!;   // the slot is now unused
            _head = (_head + 1) & (_blocks.Length - 1);
            _count--;
        }
    }

    /// <summary>Drops all bytes. Offsets continue from <see cref="End"/>.</summary>
    public void Clear() => DiscardBefore(End);

    private void AddBlock(int desiredSize, ulong offset)
    {
        var block = new Block { Buffer = pool.Rent(Math.Clamp(desiredSize, MinBlockSize, MaxBlockSize)), Offset = offset };
        if (_count == _blocks.Length)
        {
            var newArray = new Block[Math.Max(2, _blocks.Length * 2)];
            for (var i = 0; i < _count; i++)
                newArray[i] = GetBlock(i);
            _blocks = newArray;
            _head = 0;
        }
        _blocks[(_head + _count++) & (_blocks.Length - 1)] = block;
        AllocatedBytes += block.Buffer.Length;
    }

    private ref Block GetBlock(int index) => ref _blocks[(_head + index) & (_blocks.Length - 1)];

    /// <summary>
    /// Finds the block that contains an offset. Checks the first and last blocks, which are the common cases, before a binary search.
    /// </summary>
    private int FindBlockIndex(ulong offset)
    {
        var low = 0;
        var high = _count - 1;
        if (offset < GetBlock(0).End)
            return 0;
        if (offset >= GetBlock(high).Offset)
            return high;
        while (low < high)
        {
            var middle = (low + high + 1) >> 1;
            if (GetBlock(middle).Offset <= offset)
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

        public readonly int FreeBytes => Buffer.Length - Used;

        public readonly ulong End => Offset + (ulong)Used;
    }
}
