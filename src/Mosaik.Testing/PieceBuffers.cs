using System.Numerics;

namespace Mosaik.Testing;

/// <summary>
/// A buffer pool for stream data in flight. With a thousand nodes, unpooled buffers would survive one garbage collection only to become
/// garbage before the next. Guarded by the network's lock.
/// </summary>
internal sealed class PieceBuffers
{
    private const int SmallestBits = 8;

    private readonly List<Stack<byte[]>> _free = []; // by size: 256 bytes, 512, …

    /// <summary>Returns an array of at least the given length. Its contents are undefined.</summary>
    public byte[] Rent(int length)
    {
        var bits = BitsOf(length);
        var at = bits - SmallestBits;
        return at < _free.Count && _free[at].TryPop(out var array) ? array : new byte[1 << bits];
    }

    /// <summary>Returns an array to the pool. The caller must not use it afterwards.</summary>
    public void Return(byte[] array)
    {
        var at = BitsOf(array.Length) - SmallestBits;
        while (_free.Count <= at)
            _free.Add(new Stack<byte[]>());
        _free[at].Push(array);
    }

    private static int BitsOf(int length) => Math.Max(SmallestBits, BitOperations.Log2((uint)Math.Max(1, length - 1)) + 1);
}
