using System.Numerics;

namespace Mosaik.Testing;

/// <summary>
/// A buffer pool for stream data in flight. In a simulation of a thousand nodes, unpooled buffers would live just long enough to survive a
/// garbage collection, which is expensive. Guarded by the network's lock.
/// </summary>
internal sealed class ChunkBufferPool
{
    private const int MinSizeLog2 = 8;

    private readonly List<Stack<byte[]>> _freeBuffers = []; // by size: 256 bytes, 512, …

    /// <summary>Returns an array of at least the given length. Its contents are undefined.</summary>
    public byte[] Rent(int length)
    {
        var sizeLog2 = GetSizeLog2(length);
        var bucket = sizeLog2 - MinSizeLog2;
        return bucket < _freeBuffers.Count && _freeBuffers[bucket].TryPop(out var array) ? array : new byte[1 << sizeLog2];
    }

    /// <summary>Returns an array to the pool. The caller must not use it afterwards.</summary>
    public void Return(byte[] array)
    {
        var bucket = GetSizeLog2(array.Length) - MinSizeLog2;
        while (_freeBuffers.Count <= bucket)
            _freeBuffers.Add(new Stack<byte[]>());
        _freeBuffers[bucket].Push(array);
    }

    private static int GetSizeLog2(int length) => Math.Max(MinSizeLog2, BitOperations.Log2((uint)Math.Max(1, length - 1)) + 1);
}
