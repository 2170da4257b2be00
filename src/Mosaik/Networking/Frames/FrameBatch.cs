using System.Buffers;
using System.Runtime.InteropServices;

namespace Mosaik.Networking.Frames;

/// <summary>
/// Frames that leave in one write: laid back to back in a rented buffer, unless there is one only. One batch serves a writer for life.
/// </summary>
/// <remarks>
/// <see cref="Add(SharedFrame)"/> what belongs together, write what <see cref="Join"/> returns, then <see cref="Release"/>, whatever
/// became of the write. One thread at a time.
/// </remarks>
internal sealed class FrameBatch
{
    private readonly List<(ReadOnlyMemory<byte> Bytes, SharedFrame? Frame)> _parts = [];
    private readonly List<SharedFrame> _unused = [];
    private byte[]? _joined;

    /// <summary>How many frames there are.</summary>
    public int Count { get; private set; }

    /// <summary>Their bytes, headers included.</summary>
    public int Length { get; private set; }

    /// <summary>Bytes of the payloads alone: what statistics count.</summary>
    public int PayloadLength => Length - (Count * SharedFrame.HeaderLength);

    /// <summary>Adds a frame, and takes the caller's reference over.</summary>
    public void Add(SharedFrame frame)
    {
        _parts.Add((frame.Bytes, frame));
        Length += frame.Length;
        Count++;
    }

    /// <summary>Adds bytes that nobody changes before the batch is released.</summary>
    public void Add(ReadOnlyMemory<byte> bytes, int frames = 1)
    {
        _parts.Add((bytes, null));
        Length += bytes.Length;
        Count += frames;
    }

    /// <summary>All that was added, in this order. Good until the batch is released.</summary>
    public ReadOnlyMemory<byte> Join()
    {
        if (_parts.Count == 1)
            return _parts[0].Bytes; // perhaps larger than any batch: it needs no copy
        _joined ??= ArrayPool<byte>.Shared.Rent(Length);
        var at = 0;
        foreach (var (bytes, _) in CollectionsMarshal.AsSpan(_parts))
        {
            bytes.Span.CopyTo(_joined.AsSpan(at));
            at += bytes.Length;
        }

        return _joined.AsMemory(0, at);
    }

    /// <summary>The write has ended: gives everything back, and is empty again.</summary>
    public void Release()
    {
        if (_joined is not null)
            ArrayPool<byte>.Shared.Return(_joined);
        _joined = null;
        foreach (var (_, frame) in CollectionsMarshal.AsSpan(_parts))
        {
            if (_unused is [var first, ..] && first.Pool != frame?.Pool)
                frame?.Release();
            else if (frame?.RemoveReference() == true)
                _unused.Add(frame);
        }

        if (_unused.Count > 0)
            _unused[0].Pool.Return(CollectionsMarshal.AsSpan(_unused));
        _unused.Clear();
        _parts.Clear();
        (Count, Length) = (0, 0);
    }
}
