using Mosaik.Networking.Frames;

namespace Mosaik.Streams.Protocol;

/// <summary>A ring buffer that holds copies of one subscription's small frames. Guarded by the producer's lock.</summary>
/// <remarks>
/// Copying a small frame is cheaper than sharing it, because sharing moves the frame's cache lines between the CPU cores of the sender and
/// the writer. Consecutive copies can also be written as one contiguous block.
/// </remarks>
internal sealed class SmallFrameRing
{
    public const int MaxFrameBytes = 256;
    private const int MinBytes = 4 * MaxFrameBytes, MaxBytes = 128 * 1024;

    private byte[] _bytes = [];

    // Logical byte offsets, which IndexOf maps into the ring. The subscription's writer loop has taken the bytes from _freedOffset to
    // _takenOffset, and reads them without the lock. The bytes from _takenOffset to _endOffset are still waiting.
    private long _freedOffset, _takenOffset, _endOffset;

    /// <summary>Appends a copy of a frame. Returns false if the frame is too large or the ring is full.</summary>
    public bool TryAdd(ReadOnlySpan<byte> frame)
    {
        if (frame.Length > MaxFrameBytes || (_endOffset - _freedOffset + frame.Length > _bytes.Length && !TryGrow()))
            return false;
        var destination = _bytes.AsSpan(IndexOf(_endOffset));
        if (!frame.TryCopyTo(destination))
        {
            frame[..destination.Length].CopyTo(destination);
            frame[destination.Length..].CopyTo(_bytes);
        }

        _endOffset += frame.Length;
        return true;
    }

    /// <summary>Adds the oldest frames to a batch. Their memory stays valid until <see cref="FreeTaken"/>.</summary>
    public void Take(int frameCount, int length, FrameBatch batch)
    {
        if (frameCount == 0)
            return;
        var (first, second) = Peek(length);
        batch.Add(first, frameCount);
        if (!second.IsEmpty)
            batch.Add(second, frameCount: 0);
        _takenOffset += length;
    }

    /// <summary>Makes the memory of the taken frames available for reuse.</summary>
    public void FreeTaken() => _freedOffset = _takenOffset;

    /// <summary>Discards the frames that were not taken.</summary>
    public void DiscardWaiting() => _endOffset = _takenOffset;

    private int IndexOf(long position) => (int)position & (_bytes.Length - 1);

    private (ReadOnlyMemory<byte> First, ReadOnlyMemory<byte> Second) Peek(int length)
    {
        var start = IndexOf(_takenOffset);
        var first = Math.Min(length, _bytes.Length - start);
        return (_bytes.AsMemory(start, first), _bytes.AsMemory(0, length - first));
    }

    // Growing is safe during a write, because the batch being written still references the old array.
    private bool TryGrow()
    {
        if (_bytes.Length == MaxBytes)
            return false;
        var (first, second) = Peek((int)(_endOffset - _takenOffset));
        _bytes = new byte[Math.Max(MinBytes, 2 * _bytes.Length)];
        first.CopyTo(_bytes);
        second.CopyTo(_bytes.AsMemory(first.Length));
        _endOffset -= _takenOffset;
        _freedOffset = _takenOffset = 0;
        return true;
    }
}
