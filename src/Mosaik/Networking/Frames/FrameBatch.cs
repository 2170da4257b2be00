using System.Buffers;
using System.Runtime.InteropServices;

namespace Mosaik.Networking.Frames;

/// <summary>
/// Combines frames into one write by copying them into a pooled buffer. A single frame is not copied. A writer reuses one batch for all its
/// writes.
/// </summary>
/// <remarks>
/// Call <see cref="Add(SharedFrame)"/> for each frame, write the result of <see cref="Join"/>, and then call <see cref="Release"/>, even if
/// the write failed. Not thread-safe.
/// </remarks>
internal sealed class FrameBatch
{
    private readonly List<(ReadOnlyMemory<byte> Bytes, SharedFrame? Frame)> _parts = [];
    private readonly List<SharedFrame> _framesToReturn = [];
    private byte[]? _joinBuffer;

    public int Count { get; private set; }

    /// <summary>The total length in bytes, including headers.</summary>
    public int Length { get; private set; }

    /// <summary>The total length without headers, as reported in statistics.</summary>
    public int PayloadLength => Length - (Count * SharedFrame.HeaderLength);

    /// <summary>Adds a frame and takes ownership of the caller's reference.</summary>
    public void Add(SharedFrame frame)
    {
        _parts.Add((frame.Bytes, frame));
        Length += frame.Length;
        Count++;
    }

    /// <summary>Adds framed bytes, which must not change until the batch is released.</summary>
    public void Add(ReadOnlyMemory<byte> bytes, int frameCount = 1)
    {
        _parts.Add((bytes, null));
        Length += bytes.Length;
        Count += frameCount;
    }

    /// <summary>Concatenates the frames in order. The result is valid until the batch is released.</summary>
    public ReadOnlyMemory<byte> Join()
    {
        if (_parts.Count == 1)
            return _parts[0].Bytes; // avoid copying a single frame, which may be very large
        _joinBuffer ??= ArrayPool<byte>.Shared.Rent(Length);
        var offset = 0;
        foreach (var (bytes, _) in CollectionsMarshal.AsSpan(_parts))
        {
            bytes.Span.CopyTo(_joinBuffer.AsSpan(offset));
            offset += bytes.Length;
        }

        return _joinBuffer.AsMemory(0, offset);
    }

    /// <summary>Releases the frames and the buffer after the write, and resets the batch.</summary>
    public void Release()
    {
        if (_joinBuffer is not null)
            ArrayPool<byte>.Shared.Return(_joinBuffer);
        _joinBuffer = null;
        foreach (var (_, frame) in CollectionsMarshal.AsSpan(_parts))
        {
            if (frame is null)
                continue;

            // Frames of one pool are returned together, to take its lock once. Frames of other pools are released individually.
            if (_framesToReturn is [var first, ..] && first.Pool != frame.Pool)
                frame.Release();
            else if (frame.RemoveReference()) // true for the last reference
                _framesToReturn.Add(frame);
        }

        if (_framesToReturn.Count > 0)
            _framesToReturn[0].Pool.Return(CollectionsMarshal.AsSpan(_framesToReturn));
        _framesToReturn.Clear();
        _parts.Clear();
        (Count, Length) = (0, 0);
    }
}
