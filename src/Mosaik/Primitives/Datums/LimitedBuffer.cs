using System.Buffers;
using Mosaik.Postcard;

namespace Mosaik.Primitives;

/// <summary>A buffer that stops any codec, with an <see cref="OutputLimitException"/>, when the codec continues beyond a value's size limit.</summary>
internal sealed class LimitedBuffer : IBufferWriter<byte>, ILimitedOutput
{
    private int _valueStart;

    /// <summary>All bytes, including those before the current value. Direct writes are not limited.</summary>
    public ArrayBufferWriter<byte> Bytes { get; } = new();

    public int MaxValueBytes { get; private set; } = int.MaxValue;

    /// <summary>Returns the size limit of a codec's output.</summary>
    public static int GetLimit(IBufferWriter<byte> output) => (output as ILimitedOutput)?.MaxValueBytes ?? int.MaxValue;

    /// <exception cref="OutputLimitException">The value is longer than <paramref name="maxBytes"/>.</exception>
    public static byte[] Encode<T>(IDatumCodec<T> codec, T value, int maxBytes)
    {
        var buffer = new LimitedBuffer();
        buffer.Append(codec, value, maxBytes);
        return buffer.Bytes.WrittenSpan.ToArray();
    }

    /// <exception cref="OutputLimitException">The value is longer than <paramref name="maxBytes"/>.</exception>
    public void Append<T>(IDatumCodec<T> codec, T value, int maxBytes)
    {
        (_valueStart, MaxValueBytes) = (Bytes.WrittenCount, maxBytes);
        codec.Encode(value, this);
        ThrowIfExceeded();
    }

    public void Advance(int count) => Bytes.Advance(count);

    // The hint does not count toward the limit, because a codec may request far more than it writes.
    public Memory<byte> GetMemory(int sizeHint = 0)
    {
        ThrowIfExceeded();
        return Bytes.GetMemory(sizeHint);
    }

    public Span<byte> GetSpan(int sizeHint = 0)
    {
        ThrowIfExceeded();
        return Bytes.GetSpan(sizeHint);
    }

    private void ThrowIfExceeded() => OutputLimitException.ThrowIfExceeded(Bytes.WrittenCount - _valueStart, MaxValueBytes);
}
