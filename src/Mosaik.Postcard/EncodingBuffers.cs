using System.Buffers;

namespace Mosaik.Postcard;

/// <summary>
/// The pool of the buffers into which the application's values are encoded. The shared pool would keep a buffer of any size, even for a value
/// that turns out to be oversized, so larger buffers are left to the garbage collector.
/// </summary>
internal sealed class EncodingBuffers : ArrayPool<byte>
{
    public const int MaxPooledBytes = 4 * 1024 * 1024;

    public static EncodingBuffers Pool { get; } = new();

    public override byte[] Rent(int minimumLength) =>
        minimumLength <= MaxPooledBytes ? Shared.Rent(minimumLength) : GC.AllocateUninitializedArray<byte>(minimumLength);

    public override void Return(byte[] array, bool clearArray = false)
    {
        if (array.Length <= MaxPooledBytes)
            Shared.Return(array, clearArray);
    }
}
