using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking.Frames;

namespace Mosaik.Groups.Driver.Bonds;

/// <summary>
/// The bounded, thread-safe send queue of a bond, the connection to another member (docs/protocol/groups.md#limits-of-a-bond). Above the
/// soft limit, the queue drops log entries if the peer can catch up later. At a hard limit, the queue rejects all frames.
/// </summary>
/// <param name="canRepairGaps">Whether the peer can repair a gap in its log, so that entries may be skipped.</param>
internal sealed class BondQueue(bool canRepairGaps = true)
{
    /// <summary>Above this size, AppendEntries messages that carry entries are skipped. The peer repairs the gap by catching up.</summary>
    internal const long SoftLimitBytes = 16L * 1024 * 1024;

    /// <summary>The hard limit in bytes, above which the bond is closed.</summary>
    internal const long MaxBytes = 64L * 1024 * 1024;

    /// <summary>The hard limit in messages. Each call in flight may need one message, and another for its acknowledgement.</summary>
    internal const int MaxMessages = 262_144;

    private readonly Lock _lock = new();
    private readonly Queue<SharedFrame> _frames = [];
    private long _bytes;
    private bool _isClosed;

    internal enum Result
    {
        Queued,

        /// <summary>The frame has log entries and was dropped because of the soft limit.</summary>
        Skipped,

        Full,

        Closed,
    }

    public bool IsEmpty
    {
        get
        {
            lock (_lock)
                return _frames.Count == 0;
        }
    }

    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>Queues a frame if the limits allow it. The queue then holds its own reference to the frame.</summary>
    public Result Add(SharedFrame frame, FrameKind kind)
    {
        lock (_lock)
        {
            if (_isClosed)
                return Result.Closed;
            var exceedsLimit = _bytes > 0 && _bytes + frame.Bytes.Length > MaxBytes; // an empty queue accepts a frame of any size
            if (kind.MayBeDropped(canRepairGaps) && (_bytes > SoftLimitBytes || exceedsLimit))
                return Result.Skipped;
            if (_frames.Count >= MaxMessages || exceedsLimit)
                return Result.Full;
            frame.AddReference();
            _frames.Enqueue(frame);
            _bytes += frame.Bytes.Length;
            return Result.Queued;
        }
    }

    /// <summary>Moves frames into a batch, up to <paramref name="maxBytes"/>. The first frame may exceed that size.</summary>
    public void DequeueBatch(FrameBatch batch, int maxBytes)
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

    /// <summary>Rejects further frames and releases the queued ones.</summary>
    public void Close()
    {
        lock (_lock)
        {
            _isClosed = true;
            while (_frames.TryDequeue(out var frame))
                frame.Release();
            _bytes = 0;
        }
    }
}
