using System.Buffers;

namespace Mosaik.Quic.Recovery;

/// <summary>
/// Pools the overflow arrays of <see cref="SentFrameList"/>. When messages are small, every packet in flight needs an array, and
/// ArrayPool.Shared retains far too few. Arrays of the common size are therefore kept in a bounded per-thread stack. Only the rare longer
/// arrays come from ArrayPool.Shared.
/// </summary>
internal static class SentFramePool
{
    /// <summary>The length of a pooled array: roughly the number of 30-byte messages in a 1200-byte packet.</summary>
    public const int ArrayLength = 32;

    /// <summary>Limits each thread's pool to 1.5 MiB.</summary>
    private const int MaxArrays = 2048;

    [ThreadStatic]
    private static SentFrame[][]? Arrays;

    [ThreadStatic]
    private static int Count;

    /// <summary>Rents an array of at least <paramref name="length"/> elements.</summary>
    public static SentFrame[] Rent(int length)
    {
        if (length > ArrayLength)
            return ArrayPool<SentFrame>.Shared.Rent(length);
        return Count > 0 ? Arrays![--Count] : new SentFrame[ArrayLength];   // Arrays is set whenever Count > 0
    }

    /// <summary>Returns an array to the pool. Must be called only once per rental.</summary>
    public static void Return(SentFrame[] array)
    {
        if (array.Length != ArrayLength)
        {
            ArrayPool<SentFrame>.Shared.Return(array);
            return;
        }
        Arrays ??= new SentFrame[MaxArrays][];
        if (Count < MaxArrays)
            Arrays[Count++] = array;
    }
}
