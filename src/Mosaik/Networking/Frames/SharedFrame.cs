using System.Buffers;
using System.Buffers.Binary;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Networking.Frames;

/// <summary>
/// One message behind its 4-byte length, encoded once and shared by all that send it; the last holder gives it back to its pool.
/// </summary>
/// <remarks>
/// Ownership: <see cref="FramePool.Rent"/> gives one reference to the caller. Whoever hands the frame on calls
/// <see cref="AddReference"/> first; whoever is done calls <see cref="Release"/>. References are counted from any thread; the bytes
/// are written by the one who rented. A frame keeps its small buffer for life, so that a small message costs no buffer traffic at all;
/// larger ones rent.
/// </remarks>
internal sealed class SharedFrame : IBufferWriter<byte>, ILimitedOutput
{
    /// <summary>Bytes of the length prefix.</summary>
    public const int HeaderLength = 4;

    private const int SmallBuffer = 512;

    private readonly ArrayPool<byte> _largeBuffers;
    private readonly byte[] _small = new byte[SmallBuffer];
    private byte[] _buffer;
    private int _length;
    private int _references;

    /// <summary>A closed frame of a pool; its buffer grows with arrays of <paramref name="largeBuffers"/>.</summary>
    public SharedFrame(FramePool pool, ArrayPool<byte> largeBuffers)
    {
        Pool = pool;
        _largeBuffers = largeBuffers;
        _buffer = _small;
    }

    /// <summary>The pool to which the frame returns.</summary>
    public FramePool Pool { get; }

    /// <summary>Header and payload, ready for the transport.</summary>
    public ReadOnlyMemory<byte> Bytes => _buffer.AsMemory(0, _length);

    /// <summary>The payload alone.</summary>
    public ReadOnlyMemory<byte> Payload => Bytes[HeaderLength..];

    /// <summary>Bytes of header and payload.</summary>
    public int Length => _length;

    /// <summary>Bytes of the payload alone: what statistics count.</summary>
    public int PayloadLength => _length - HeaderLength;

    /// <summary>What is free behind the bytes written so far.</summary>
    public Span<byte> Room => _buffer.AsSpan(_length);

    /// <summary>
    /// Largest payload. One that is larger does not grow any more, so that a codec without end takes little more memory
    /// than the largest message.
    /// </summary>
    public int MaxPayload { get; set; } = int.MaxValue;

    int ILimitedOutput.MaxValueBytes => MaxPayload;

    /// <summary>A frame of the process with room for a payload.</summary>
    /// <param name="room">The most bytes the payload will have.</param>
    public static SharedFrame Rent(int room)
    {
        var frame = FramePool.Shared.Rent();
        frame.EnsureRoom(room);
        return frame;
    }

    /// <summary>Begins a message: empty, with one reference.</summary>
    public void Open()
    {
        _length = HeaderLength;
        _references = 1;
    }

    /// <summary>Writes the length in front of the payload. No byte may be added afterwards.</summary>
    public void Seal() => BinaryPrimitives.WriteUInt32BigEndian(_buffer, (uint)PayloadLength);

    /// <summary>Adds what was written to <see cref="Room"/>, and seals the frame.</summary>
    /// <param name="written">How many bytes that were.</param>
    public void Seal(int written)
    {
        Advance(written);
        Seal();
    }

    /// <summary>Adds a reference for a further holder.</summary>
    public void AddReference() => Interlocked.Increment(ref _references);

    /// <summary>Gives up one reference; the last one returns the frame to the pool.</summary>
    public void Release()
    {
        if (RemoveReference())
            Pool.Return(this);
    }

    /// <summary>Gives up one reference. Returns true for the last one, and the caller must then return the frame to its pool.</summary>
    public bool RemoveReference()
    {
        if (Interlocked.Decrement(ref _references) != 0)
            return false;
        if (_buffer != _small)
        {
            _largeBuffers.Return(_buffer);
            _buffer = _small;
        }

        return true;
    }

    /// <inheritdoc/>
    public void Advance(int count)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(count);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(count, _buffer.Length - _length);
        _length += count;
    }

    /// <inheritdoc/>
    public Memory<byte> GetMemory(int sizeHint = 0)
    {
        EnsureRoom(Math.Max(sizeHint, 1));
        return _buffer.AsMemory(_length);
    }

    /// <inheritdoc/>
    public Span<byte> GetSpan(int sizeHint = 0)
    {
        EnsureRoom(Math.Max(sizeHint, 1));
        return _buffer.AsSpan(_length);
    }

    private void EnsureRoom(int size)
    {
        if (_buffer.Length - _length >= size)
            return;
        if (PayloadLength > MaxPayload)
            throw DatumTooLargeException.AtLeast(PayloadLength, MaxPayload);
        if ((long)_length + size > Array.MaxLength)
            throw new InvalidOperationException($"A message must be at most {Array.MaxLength - HeaderLength} bytes.");
        var wanted = Math.Max((long)_buffer.Length * 2, (long)_length + size);
        var larger = _largeBuffers.Rent((int)Math.Min(wanted, Array.MaxLength));
        _buffer.AsSpan(0, _length).CopyTo(larger);
        if (_buffer != _small)
            _largeBuffers.Return(_buffer);
        _buffer = larger;
    }
}
