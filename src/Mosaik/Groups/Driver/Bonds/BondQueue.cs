using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking.Frames;

namespace Mosaik.Groups.Driver.Bonds;

/// <summary>
/// The bounded, thread-safe send queue of one bond (docs/protocol/groups.md#limits-of-a-bond). Above its soft limit, it drops log entries
/// if the peer can catch up later. At its hard limits, it rejects all frames.
/// </summary>
/// <param name="isExtended">Whether the peer can repair a gap: entries may be skipped.</param>
internal sealed class BondQueue(bool isExtended = true)
{
    /// <summary>Above this AppendEntries with entries are skipped: the peer repairs the gap by catching up.</summary>
    internal const long SkipAboveBytes = 16L * 1024 * 1024;

    /// <summary>Above this the bond is given up.</summary>
    internal const long MaxBytes = 64L * 1024 * 1024;

    /// <summary>As above, in messages. Each call that a member has under way may be one, and so may its acknowledgement.</summary>
    internal const int MaxMessages = 262_144;

    private readonly Lock _lock = new();
    private readonly Queue<SharedFrame> _frames = [];
    private long _bytes;
    private bool _closed;

    /// <summary>What became of a frame.</summary>
    internal enum Result
    {
        /// <summary>It will be written.</summary>
        Queued,

        /// <summary>The bond is too far behind for entries.</summary>
        Skipped,

        /// <summary>The bond is too far behind for anything.</summary>
        Full,

        /// <summary>The bond has ended.</summary>
        Closed,
    }

    /// <summary>Whether nothing waits.</summary>
    public bool IsEmpty
    {
        get
        {
            lock (_lock)
                return _frames.Count == 0;
        }
    }

    /// <summary>The size of the queued frames.</summary>
    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>Adds a frame and, if it is queued, a reference of its own to it.</summary>
    public Result Add(SharedFrame frame, FrameKind kind)
    {
        lock (_lock)
        {
            if (_closed)
                return Result.Closed;
            var isTooMuch = _bytes > 0 && _bytes + frame.Bytes.Length > MaxBytes;
            if (kind.MayBeSkipped(isExtended) && (_bytes > SkipAboveBytes || isTooMuch))
                return Result.Skipped;
            if (_frames.Count >= MaxMessages || isTooMuch)
                return Result.Full;
            frame.AddReference();
            _frames.Enqueue(frame);
            _bytes += frame.Bytes.Length;
            return Result.Queued;
        }
    }

    /// <summary>Takes frames until a write is full; the first one whatever its size.</summary>
    public void Take(FrameBatch batch, int maxBytes)
    {
        lock (_lock)
        {
            while (_frames.TryPeek(out var next) && (batch.Count == 0 || batch.Length + next.Length <= maxBytes))
            {
                batch.Add(_frames.Dequeue());
                _bytes -= next.Length;
            }
        }
    }

    /// <summary>Takes nothing more, and gives back what waits.</summary>
    public void Close()
    {
        lock (_lock)
        {
            _closed = true;
            while (_frames.TryDequeue(out var frame))
                frame.Release();
            _bytes = 0;
        }
    }
}
