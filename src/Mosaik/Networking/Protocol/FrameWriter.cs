using System.Buffers;
using System.Buffers.Binary;
using Mosaik.Postcard;

namespace Mosaik.Networking.Protocol;

/// <summary>Collects frames for one write. Each payload is encoded in place, after a reserved header.</summary>
/// <remarks>
/// For each frame, call <see cref="BeginFrame"/>, encode into the writer, and call <see cref="TryEndFrame"/>. Then pass <see cref="WrittenMemory"/> to the
/// stream and call <see cref="Clear"/>. A cancelled or oversized frame is removed completely.
/// </remarks>
internal sealed class FrameWriter(ArrayPool<byte>? pool = null) : IBufferWriter<byte>, ILimitedOutput, IDisposable
{
    /// <summary>A buffer up to this size is kept between writes.</summary>
    internal const int MaxRetainedCapacity = 64 * 1024;

    private const int MinCapacity = 256;

    private readonly ArrayPool<byte> _pool = pool ?? EncodingBuffers.Pool;
    private byte[] _buffer = [];
    private int _end;
    private int _frameStart;

    /// <summary>The complete frames.</summary>
    public ReadOnlyMemory<byte> WrittenMemory => _buffer.AsMemory(0, _end);

    /// <summary>The buffer stops growing once a payload exceeds this size. The caller must still check the final size.</summary>
    public int MaxValueBytes { get; set; } = int.MaxValue;

    public void BeginFrame()
    {
        _frameStart = _end;
        Reserve(FrameBuffer.HeaderLength);
        _end += FrameBuffer.HeaderLength;
    }

    /// <summary>Completes the current frame, or removes it if it exceeds the limit.</summary>
    /// <param name="maxLength">The maximum payload length.</param>
    /// <param name="length">The payload length, even if it exceeds the limit.</param>
    public bool TryEndFrame(int maxLength, out int length)
    {
        length = _end - _frameStart - FrameBuffer.HeaderLength;
        if (length > maxLength)
        {
            CancelFrame();
            return false;
        }

        BinaryPrimitives.WriteUInt32BigEndian(_buffer.AsSpan(_frameStart), (uint)length);
        return true;
    }

    public void CancelFrame() => _end = _frameStart;

    /// <summary>Discards all frames, and returns a large buffer to the pool.</summary>
    public void Clear()
    {
        _end = _frameStart = 0;
        if (_buffer.Length > MaxRetainedCapacity)
            Dispose();
    }

    public void Advance(int count)
    {
        if ((uint)count > (uint)(_buffer.Length - _end))
            throw new ArgumentOutOfRangeException(nameof(count));
        _end += count;
    }

    public Memory<byte> GetMemory(int sizeHint = 0)
    {
        Reserve(Math.Max(sizeHint, 1));
        return _buffer.AsMemory(_end);
    }

    public Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

    public void Dispose()
    {
        var buffer = _buffer;
        _buffer = [];
        _end = _frameStart = 0;
        if (buffer.Length > 0)
            _pool.Return(buffer);
    }

    private void Reserve(int count)
    {
        if (count <= _buffer.Length - _end)
            return;
        OutputLimitException.ThrowIfExceeded(_end - _frameStart - FrameBuffer.HeaderLength, MaxValueBytes);
        var newBuffer = _pool.Rent((int)Math.Min(
            Array.MaxLength, Math.Max(Math.Max(MinCapacity, checked((long)_end + count)), 2L * _buffer.Length)));
        _buffer.AsSpan(0, _end).CopyTo(newBuffer);
        if (_buffer.Length > 0)
            _pool.Return(_buffer);
        _buffer = newBuffer;
    }
}
