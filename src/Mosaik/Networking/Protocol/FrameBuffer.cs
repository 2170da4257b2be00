using System.Buffers;
using System.Buffers.Binary;

namespace Mosaik.Networking.Protocol;

/// <summary>Splits received bytes into frames. Each frame is a 4-byte big-endian length followed by the payload.</summary>
/// <remarks>
/// <para>Receive directly into <see cref="GetMemory"/>, call <see cref="Advance"/>, and then call <see cref="TryRead"/> until it returns
/// Incomplete. A payload is a slice of the buffer and is valid until the next <see cref="GetMemory"/>.</para>
/// <para>Memory grows with the bytes actually received, never with the declared length. That length is checked against the limit as soon as
/// the header is complete. The buffer starts small, doubles when full, and shrinks after a large frame.</para>
/// </remarks>
/// <param name="pool">The pool to rent from, on first use. Null means the shared pool.</param>
/// <param name="initialCapacity">The size of the first buffer.</param>
/// <param name="maxRetainedCapacity">The largest size kept while empty. Up to this size, the buffer grows whenever a read fills it.</param>
internal sealed class FrameBuffer(
    ArrayPool<byte>? pool = null, int initialCapacity = FrameBuffer.InitialCapacity, int maxRetainedCapacity = FrameBuffer.MaxRetainedCapacity)
    : IDisposable
{
    internal const int HeaderLength = 4;

    internal const int InitialCapacity = 4 * 1024;

    /// <summary>The largest buffer that is retained while empty. A read of this size can hold a whole batch.</summary>
    internal const int MaxRetainedCapacity = 64 * 1024;

    private readonly ArrayPool<byte> _pool = pool ?? ArrayPool<byte>.Shared;
    private readonly int _initialCapacity = initialCapacity;
    private readonly int _maxRetainedCapacity = maxRetainedCapacity;
    private byte[] _buffer = [];
    private int _start;
    private int _end;
    private bool _wasFilled;

    /// <summary>The number of bytes received but not yet consumed.</summary>
    public int BufferedBytes => _end - _start;

    public int Capacity => _buffer.Length;

    /// <summary>The payload length in the next frame's header, or null if the header is incomplete.</summary>
    public uint? DeclaredLength => BufferedBytes < HeaderLength
        ? null
        : BinaryPrimitives.ReadUInt32BigEndian(_buffer.AsSpan(_start));

    /// <summary>Consumes the next frame if it is complete.</summary>
    /// <param name="maxLength">The maximum payload length.</param>
    /// <param name="payload">Valid until the next <see cref="GetMemory"/>.</param>
    public FrameStatus TryRead(int maxLength, out ReadOnlyMemory<byte> payload)
    {
        payload = default;
        if (DeclaredLength is not { } declaredLength)
            return FrameStatus.Incomplete;
        if (declaredLength > (uint)maxLength)
            return FrameStatus.TooLarge;
        var length = (int)declaredLength;
        if (length > BufferedBytes - HeaderLength)
            return FrameStatus.Incomplete;
        payload = _buffer.AsMemory(_start + HeaderLength, length);
        _start += HeaderLength + length;
        return FrameStatus.Complete;
    }

    /// <summary>Discards up to <paramref name="count"/> bytes of a skipped frame, and returns the number discarded.</summary>
    public int Discard(long count)
    {
        var discardedCount = (int)Math.Min(count, BufferedBytes);
        _start += discardedCount;
        return discardedCount;
    }

    /// <summary>Shrinks the buffer after a large frame was read. Invalidates earlier payloads.</summary>
    public void Shrink()
    {
        var requiredCapacity = Math.Max(_maxRetainedCapacity, BufferedBytes);
        if (_buffer.Length / 2 >= requiredCapacity)
            Resize(requiredCapacity);
    }

    /// <summary>Returns space for at least one more byte. Invalidates earlier payloads.</summary>
    public Memory<byte> GetMemory()
    {
        var pendingBytes = BufferedBytes;
        if (pendingBytes == 0)
        {
            _start = _end = 0;
            if (_buffer.Length > _maxRetainedCapacity)
                Resize(_maxRetainedCapacity);
            else if (_buffer.Length == 0)
                Resize(_initialCapacity);
            else if (_wasFilled && _buffer.Length < _maxRetainedCapacity)
                Resize(2 * _buffer.Length); // the last read filled the buffer, so allow larger reads
            _wasFilled = false;
        }
        else if (_buffer.Length - _end < _buffer.Length / 4 && pendingBytes <= _buffer.Length / 2)
        {
            Compact(); // little space is left at the end, and moving the unread bytes to the front frees at least half the buffer
        }
        else if (_end == _buffer.Length)
        {
            Resize((int)Math.Min(Array.MaxLength, 2L * _buffer.Length)); // the buffer is full of received data
        }

        return _buffer.AsMemory(_end);
    }

    /// <summary>Commits bytes that were received into the memory from <see cref="GetMemory"/>.</summary>
    public void Advance(int count)
    {
        if ((uint)count > (uint)(_buffer.Length - _end))
            throw new ArgumentOutOfRangeException(nameof(count));
        _end += count;
        _wasFilled = _end == _buffer.Length;
    }

    public void Dispose()
    {
        var buffer = _buffer;
        _buffer = [];
        _start = _end = 0;
        if (buffer.Length > 0)
            _pool.Return(buffer);
    }

    private void Compact()
    {
        _buffer.AsSpan(_start, BufferedBytes).CopyTo(_buffer);
        _end = BufferedBytes;
        _start = 0;
    }

    private void Resize(int capacity)
    {
        var newBuffer = _pool.Rent(capacity);
        _buffer.AsSpan(_start, BufferedBytes).CopyTo(newBuffer);
        _end = BufferedBytes;
        _start = 0;
        if (_buffer.Length > 0)
            _pool.Return(_buffer);
        _buffer = newBuffer;
    }
}
