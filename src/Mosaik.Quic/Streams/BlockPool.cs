using System.Numerics;

namespace Mosaik.Quic.Streams;

/// <summary>
/// A pool of stream buffers in power-of-two sizes from 16 bytes to 32 KiB. All connections of an endpoint share one pool and one event
/// loop, so it needs no locks.
/// </summary>
/// <remarks>
/// ArrayPool.Shared retains only a few dozen arrays per size, so with a hundred busy streams it would allocate for every packet. This pool
/// retains up to <see cref="MaxRetainedBytes"/> and leaves the rest to the GC. Tests use <see cref="RentedCount"/> to detect leaks and
/// double returns.
/// </remarks>
internal sealed class BlockPool
{
    public const int MinBlockSize = 16;

    public const int MaxBlockSize = 32 * 1024;

    public const int MaxRetainedBytes = 16 * 1024 * 1024;

    private readonly Stack<byte[]>[] _freeBlocks;
    private int _retainedBytes;

    public BlockPool()
    {
        _freeBlocks = new Stack<byte[]>[BitOperations.Log2(MaxBlockSize) - BitOperations.Log2(MinBlockSize) + 1];
        for (var i = 0; i < _freeBlocks.Length; i++)
            _freeBlocks[i] = new Stack<byte[]>();
    }

    public int RentedCount { get; private set; }

    /// <summary>Whether to overwrite returned arrays, so that simulations detect use after return.</summary>
    public bool PoisonOnReturn { get; init; }

    /// <summary>Rents an array of at least <paramref name="length"/> bytes. The length must not exceed 32 KiB.</summary>
    public byte[] Rent(int length)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(length, MaxBlockSize);
        RentedCount++;
        var index = GetBucketIndex(length);
        if (!_freeBlocks[index].TryPop(out var block))
            return GC.AllocateUninitializedArray<byte>(MinBlockSize << index);
        _retainedBytes -= block.Length;
        return block;
    }

    /// <summary>Returns an array to the pool. The caller must not use it again.</summary>
    public void Return(byte[] block)
    {
        RentedCount--;
        if (PoisonOnReturn)
            block.AsSpan().Fill(0xdb);
        if (_retainedBytes + block.Length > MaxRetainedBytes)
            return;
        _retainedBytes += block.Length;
        _freeBlocks[GetBucketIndex(block.Length)].Push(block);
    }

    private static int GetBucketIndex(int length) =>
        BitOperations.Log2(BitOperations.RoundUpToPowerOf2((uint)Math.Max(length, MinBlockSize))) - BitOperations.Log2(MinBlockSize);
}
