using System.Numerics;

namespace Mosaik.Quic.Streams;

/// <summary>
/// A pool of stream buffers in power-of-two sizes from 16 bytes to 32 KiB. All connections of an endpoint share one pool and one event
/// loop, so it needs no locks.
/// </summary>
/// <remarks>
/// ArrayPool.Shared retains only a few dozen arrays per size, so with a hundred busy streams it would allocate for every packet. This pool
/// retains up to <see cref="MaxRetainedBytes"/> and leaves the rest to the GC. It also releases the arrays that were not needed during
/// <see cref="RentsPerTrim"/> rents, or else its size would follow the largest burst so far. Tests use <see cref="RentedCount"/> to detect
/// leaks and double returns.
/// </remarks>
internal sealed class BlockPool
{
    public const int MinBlockSize = 16;

    public const int MaxBlockSize = 32 * 1024;

    public const int MaxRetainedBytes = 16 * 1024 * 1024;

    public const int RentsPerTrim = 32 * 1024;

    private readonly Stack<byte[]>[] _freeBlocks = [.. Enumerable.Range(0, GetBucketIndex(MaxBlockSize) + 1).Select(static _ => new Stack<byte[]>())];
    private readonly int[] _unusedCounts = new int[GetBucketIndex(MaxBlockSize) + 1]; // the smallest size of each stack since the last trim
    private int _retainedBytes, _rentsSinceTrim;

    /// <summary>Arrays that were rented and not returned.</summary>
    public int RentedCount { get; private set; }

    /// <summary>Whether to overwrite returned arrays, so that simulations detect use after return.</summary>
    public bool PoisonOnReturn { get; init; }

    /// <summary>Rents an array of at least <paramref name="length"/> bytes. The length must not exceed 32 KiB.</summary>
    public byte[] Rent(int length)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(length, MaxBlockSize);
        RentedCount++;
        if (++_rentsSinceTrim == RentsPerTrim)
            Trim();
        var index = GetBucketIndex(length);
        if (!_freeBlocks[index].TryPop(out var block))
            return GC.AllocateUninitializedArray<byte>(MinBlockSize << index);
        _retainedBytes -= block.Length;
        _unusedCounts[index] = Math.Min(_unusedCounts[index], _freeBlocks[index].Count);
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

    private void Trim()
    {
        _rentsSinceTrim = 0;
        for (var index = 0; index < _freeBlocks.Length; index++)
        {
            for (var i = 0; i < _unusedCounts[index]; i++)
                _retainedBytes -= _freeBlocks[index].Pop().Length;
            _unusedCounts[index] = _freeBlocks[index].Count;
        }
    }

    private static int GetBucketIndex(int length) =>
        BitOperations.Log2(BitOperations.RoundUpToPowerOf2((uint)Math.Max(length, MinBlockSize))) - BitOperations.Log2(MinBlockSize);
}
