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

    // Logical byte offsets, which IndexOf maps into the ring. The writer reads from _freedOffset to _takenOffset without the lock.
    private long _freed, _taken, _end;

    /// <summary>Appends a copy of a frame. Returns false if the frame is too large or the ring is full.</summary>
    public bool TryAdd(ReadOnlySpan<byte> frame)
    {
        if (frame.Length > MaxFrameBytes || (_end - _freed + frame.Length > _bytes.Length && !TryGrow()))
            return false;
        var destination = _bytes.AsSpan(IndexOf(_end));
        if (!frame.TryCopyTo(destination))
        {
            frame[..destination.Length].CopyTo(destination);
            frame[destination.Length..].CopyTo(_bytes);
        }

        _end += frame.Length;
        return true;
    }

    /// <summary>Adds the oldest frames to a batch. Their memory stays valid until <see cref="Free"/>.</summary>
    public void Take(int frames, int length, FrameBatch batch)
    {
        if (frames == 0)
            return;
        var (first, second) = Peek(length);
        batch.Add(first, frames);
        if (!second.IsEmpty)
            batch.Add(second, frames: 0);
        _taken += length;
    }

    /// <summary>Makes the memory of the taken frames available for reuse.</summary>
    public void Free() => _freed = _taken;

    /// <summary>Discards the frames that were not taken.</summary>
    public void Clear() => _end = _taken;

    private int IndexOf(long position) => (int)position & (_bytes.Length - 1);

    private (ReadOnlyMemory<byte> First, ReadOnlyMemory<byte> Second) Peek(int length)
    {
        var start = IndexOf(_taken);
        var first = Math.Min(length, _bytes.Length - start);
        return (_bytes.AsMemory(start, first), _bytes.AsMemory(0, length - first));
    }

    // Growing is safe during a write, because the batch being written still references the old array.
    private bool TryGrow()
    {
        if (_bytes.Length == MaxBytes)
            return false;
        var (first, second) = Peek((int)(_end - _taken));
        _bytes = new byte[Math.Max(MinBytes, 2 * _bytes.Length)];
        first.CopyTo(_bytes);
        second.CopyTo(_bytes.AsMemory(first.Length));
        (_freed, _taken, _end) = (0, 0, _end - _taken);
        return true;
    }
}
