using System.Buffers;
using System.Buffers.Binary;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Networking.Frames;

/// <summary>
/// A reference-counted message with a 4-byte length prefix, encoded once and shared by all its senders. Releasing the last reference
/// returns the frame to its pool.
/// </summary>
/// <remarks>
/// <see cref="FramePool.Rent"/> gives the caller one reference. Call <see cref="AddReference"/> before sharing the frame, and
/// <see cref="Release"/> when finished. Reference counting is thread-safe, but only the renter may write the bytes. Each frame has a
/// permanent small buffer, so only large messages rent an array.
/// </remarks>
internal sealed class SharedFrame : IBufferWriter<byte>, ILimitedOutput
{
    public const int HeaderLength = 4;

    private const int SmallBufferSize = 512;

    private readonly ArrayPool<byte> _largeBuffers;
    private readonly byte[] _smallBuffer = new byte[SmallBufferSize];
    private byte[] _buffer;
    private int _referenceCount;

    /// <summary>
    /// Creates a frame that rents from <paramref name="largeBuffers"/> when it needs to grow. Call <see cref="Reset"/> before using the
    /// frame.
    /// </summary>
    public SharedFrame(FramePool pool, ArrayPool<byte> largeBuffers)
    {
        Pool = pool;
        _largeBuffers = largeBuffers;
        _buffer = _smallBuffer;
    }

    public FramePool Pool { get; }

    /// <summary>Header and payload, ready for the transport.</summary>
    public ReadOnlyMemory<byte> Bytes => _buffer.AsMemory(0, Length);

    public ReadOnlyMemory<byte> Payload => Bytes[HeaderLength..];

    /// <summary>The length of header and payload in bytes.</summary>
    public int Length { get; private set; }

    /// <summary>The length without the header, as reported in statistics.</summary>
    public int PayloadLength => Length - HeaderLength;

    /// <summary>The unused part of the buffer, after the bytes written so far.</summary>
    public Span<byte> FreeSpan => _buffer.AsSpan(Length);

    /// <summary>
    /// The maximum payload length. The buffer stops growing once the payload exceeds it, which bounds the memory that a runaway codec can
    /// use.
    /// </summary>
    public int MaxPayload { get; set; } = int.MaxValue;

    /// <summary>The encoded trace context of the message's writer. Only shared subscriptions send it.</summary>
    public byte[]? Trace { get; set; }

    int ILimitedOutput.MaxValueBytes => MaxPayload;

    /// <summary>Rents a frame from the process-wide pool.</summary>
    /// <param name="capacity">The number of payload bytes to reserve space for.</param>
    public static SharedFrame Rent(int capacity)
    {
        var frame = FramePool.Shared.Rent();
        frame.EnsureFreeSpace(capacity);
        return frame;
    }

    /// <summary>Resets the frame to an empty message with a reference count of one.</summary>
    public void Reset()
    {
        Length = HeaderLength;
        Trace = null;
        _referenceCount = 1;
    }

    /// <summary>Writes the length in front of the payload. No byte may be added afterwards.</summary>
    public void Seal() => BinaryPrimitives.WriteUInt32BigEndian(_buffer, (uint)PayloadLength);

    /// <summary>Commits the bytes written to <see cref="FreeSpan"/>, and seals the frame.</summary>
    public void Seal(int bytesWritten)
    {
        Advance(bytesWritten);
        Seal();
    }

    public void AddReference() => Interlocked.Increment(ref _referenceCount);

    /// <summary>Releases one reference. Releasing the last reference returns the frame to the pool.</summary>
    public void Release()
    {
        if (RemoveReference())
            Pool.Return(this);
    }

    /// <summary>Releases one reference. Returns true if it was the last, in which case the caller must return the frame to its pool.</summary>
    public bool RemoveReference()
    {
        if (Volatile.Read(ref _referenceCount) == 1)
            _referenceCount = 0; // the only owner needs no atomic operation
        else if (Interlocked.Decrement(ref _referenceCount) != 0)
            return false;
        if (_buffer != _smallBuffer)
        {
            _largeBuffers.Return(_buffer);
            _buffer = _smallBuffer;
        }

        return true;
    }

    public void Advance(int count)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(count);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(count, _buffer.Length - Length);
        Length += count;
    }

    public Memory<byte> GetMemory(int sizeHint = 0)
    {
        EnsureFreeSpace(Math.Max(sizeHint, 1));
        return _buffer.AsMemory(Length);
    }

    public Span<byte> GetSpan(int sizeHint = 0)
    {
        EnsureFreeSpace(Math.Max(sizeHint, 1));
        return _buffer.AsSpan(Length);
    }

    private void EnsureFreeSpace(int size)
    {
        if (_buffer.Length - Length >= size)
            return;
        if (PayloadLength > MaxPayload)
            throw DatumTooLargeException.FromMinimumSize(PayloadLength, MaxPayload);
        if ((long)Length + size > Array.MaxLength)
            throw new InvalidOperationException($"A message must be at most {Array.MaxLength - HeaderLength} bytes.");
        var newSize = Math.Max((long)_buffer.Length * 2, (long)Length + size);
        var newBuffer = _largeBuffers.Rent((int)Math.Min(newSize, Array.MaxLength));
        _buffer.AsSpan(0, Length).CopyTo(newBuffer);
        if (_buffer != _smallBuffer)
            _largeBuffers.Return(_buffer);
        _buffer = newBuffer;
    }
}
