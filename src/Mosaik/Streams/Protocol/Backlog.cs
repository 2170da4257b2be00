using System.Diagnostics;
using Mosaik.Networking.Frames;
using Mosaik.Waiting;

namespace Mosaik.Streams.Protocol;

/// <summary>
/// The outgoing queue of one subscription. Each message is one frame (its serialized bytes). A frame first waits in a ring buffer, and then
/// moves into the batch that is being written. Once the transport has accepted the batch, only the frame's length is kept, until the
/// consumer acknowledges it. The ring buffer grows up to twice the producer's buffer size, or further into the reserve.
/// </summary>
/// <remarks>
/// <para>Only one thread writes at a time. Normally this is the subscription's writer loop (<see cref="TakeBatch"/>). While the writer is
/// idle, the thread that publishes a message (the sender) may write it inline, which avoids a thread switch
/// (<see cref="TryBeginInlineWrite"/>). Either thread sends <see cref="Batch"/>, releases it, and calls <see cref="OnBatchWritten"/>.</para>
/// <para>The caller must serialize all calls, but the writing thread owns the batch and may use it without a lock.</para>
/// </remarks>
internal sealed class Backlog
{
    /// <summary>The <see cref="FilterIndex"/> of a subscription without criteria.</summary>
    public const int NoFilter = -1;

    /// <summary>The result of <see cref="TakeBatch"/> while a sender is writing inline.</summary>
    public const int InlineWritePending = -1;

    private const int InitialRingCapacity = 64;
    private const int MaxBatchFrames = 512; // half the default buffer, so that senders can fill the other half during a write

    /// <summary>The maximum size of an inline write: a few packets.</summary>
    private const int MaxInlineBytes = 4 * 1024;

    /// <summary>The weight of one message in the moving average <see cref="MatchRate"/>.</summary>
    private const float MatchRateWeight = 1f / 1024;

    /// <summary>
    /// The minimum average interval between inline writes. Encrypting and sending a packet takes about half of this time, so at higher
    /// message rates it is more efficient to let the writer batch the messages.
    /// </summary>
    private static readonly TimeSpan InlineInterval = TimeSpan.FromMicroseconds(15);

    /// <summary>
    /// The burst allowance for inline writes. A sender that was briefly delayed may write several messages inline in quick succession,
    /// which is faster than waking the writer.
    /// </summary>
    private static readonly TimeSpan InlineBurst = InlineInterval * 8;

    private readonly int _maxRingCapacity;
    private readonly InFlightFrames _unacknowledgedFrames = new();
    private readonly SmallFrameRing _smallFrames = new();
    private (SharedFrame? Frame, int Length)[] _ring; // Frame is null for a small frame, whose bytes are copied to _smallFrames
    private int _head;
    private int _waitingCount;
    private int _batchCount;
    private long _batchBytes;
    private long _waitingBytes;
    private bool _isIdle; // the writer found no messages, and sleeps until woken
    private bool _isWritingInline; // a sender is writing instead of the writer
    private bool _isWriterStopped; // the writer has stopped, so no more writes are allowed
    private TimeSpan _nextInlineAt; // rate limiter: advances by one interval per inline write

    public Backlog(int bufferSize, IBacklogOwner owner, int filterIndex = NoFilter)
    {
        Owner = owner;
        FilterIndex = filterIndex;
        MatchRate = filterIndex == NoFilter ? 1 : 0;
        _maxRingCapacity = (int)Math.Min(2L * bufferSize, Array.MaxLength);
        _ring = new (SharedFrame?, int)[Math.Min(InitialRingCapacity, _maxRingCapacity)];
    }

    /// <summary>The writer that empties this backlog.</summary>
    public IBacklogOwner Owner { get; }

    /// <summary>The producer tests each message against a list of filters. This is the position of this subscription's filter.</summary>
    public int FilterIndex { get; }

    /// <summary>
    /// The fraction, from 0 to 1, of recently published messages that matched this subscription. It weights the backpressure decision,
    /// because a subscription that rarely matches always has free space.
    /// </summary>
    public float MatchRate { get; private set; }

    /// <summary>Whether the subscription has delayed filtered subscriptions for too long, and has not caught up since.</summary>
    public bool IsSlow { get; set; }

    /// <summary>Whether the consumer prefers losing its oldest messages to falling behind.</summary>
    public bool DropsOldest { get; init; }

    /// <summary>Since when each written batch has left the backlog full. It is recorded only with <see cref="DropsOldest"/>.</summary>
    public TimeSpan? FullSince { get; set; }

    /// <summary>The current batch, which owns references to its frames.</summary>
    public FrameBatch Batch { get; } = new();

    /// <summary>The number of messages not yet moved into a batch.</summary>
    public int WaitingCount => _waitingCount;

    /// <summary>The number of sends addressed to this subscription that are waiting for buffer space.</summary>
    public int QueuedSendCount { get; set; }

    /// <summary>The number of messages that the transport has not yet accepted.</summary>
    public int Count => _waitingCount + _batchCount;

    /// <summary>The total size in bytes, including headers, of the messages in <see cref="Count"/>.</summary>
    public long Bytes => _waitingBytes + _batchBytes;

    /// <summary>The number of messages ever added. Subtracting <see cref="Count"/> gives the number written.</summary>
    public long TotalEnqueued { get; private set; }

    /// <summary>The time of the consumer's last known progress, or zero if there was none.</summary>
    public TimeSpan LastProgressAt { get; private set; }

    /// <summary>The number of messages that this subscription missed because it lagged.</summary>
    public long DroppedCount { get; private set; }

    /// <summary>Returns the number and payload bytes of the batched messages that the consumer has not acknowledged.</summary>
    public (long Count, long Bytes) GetUnacknowledged() => _unacknowledgedFrames.Acknowledge(Owner.AcknowledgedBytes);

    /// <summary>Updates <see cref="MatchRate"/> for a published message.</summary>
    public void RecordPublish(bool isMatch) => MatchRate += ((isMatch ? 1 : 0) - MatchRate) * MatchRateWeight;

    public void RecordMissed() => DroppedCount++;

    public void RecordProgress(TimeSpan now) => LastProgressAt = now;

    /// <summary>Appends a copy of a frame or a new reference to it. Returns true if the caller must wake the writer.</summary>
    public bool Push(SharedFrame frame)
    {
        if (_waitingCount == _ring.Length)
            Grow();
        var tail = _head + _waitingCount;
        ref var entry = ref _ring[tail < _ring.Length ? tail : tail - _ring.Length];
        entry.Length = frame.Length;
        if (DropsOldest || !_smallFrames.TryAdd(frame.Bytes.Span)) // a copy cannot be removed from behind the current batch
        {
            entry.Frame = frame;
            frame.AddReference();
        }

        _waitingCount++;
        TotalEnqueued++;
        _waitingBytes += frame.Length;
        var wasIdle = _isIdle;
        _isIdle = false;
        CheckInvariants();
        return wasIdle;
    }

    /// <summary>
    /// Moves waiting frames into <see cref="Batch"/> for the writer, and returns how many were moved. The batch is limited to
    /// <paramref name="maxBytes"/>, except that the first frame is always taken. The frames remain in <see cref="Count"/> until
    /// <see cref="OnBatchWritten"/>. Returns 0 if no frame is waiting, in which case the next publish wakes the writer. Returns
    /// <see cref="InlineWritePending"/> during an inline write, in which case the sender wakes the writer if necessary.
    /// </summary>
    public int TakeBatch(int maxBytes)
    {
        if (_isWritingInline)
            return InlineWritePending;
        var count = FillBatch(maxBytes);
        _isIdle = count == 0;
        CheckInvariants();
        return count;
    }

    /// <summary>
    /// Moves the waiting frames into <see cref="Batch"/>, so that a sender can write them instead of waking the writer. Returns false if
    /// the writer is busy or stopped, too much data is waiting, or messages arrive fast enough to benefit from batching.
    /// </summary>
    public bool TryBeginInlineWrite(TimeSpan now)
    {
        if (_isWriterStopped || _batchCount > 0)
            return false;
        if (_waitingBytes > MaxInlineBytes || _nextInlineAt > now + InlineBurst)
            return false;
        _isWritingInline = FillBatch(MaxInlineBytes) > 0;
        _nextInlineAt = (_nextInlineAt > now ? _nextInlineAt : now) + InlineInterval;
        CheckInvariants();
        return _isWritingInline;
    }

    /// <summary>
    /// Called when the transport has accepted the batch. Returns true if more frames are waiting, in which case an inline sender must wake
    /// the writer.
    /// </summary>
    public bool OnBatchWritten()
    {
        (_batchCount, _batchBytes) = (0, 0);
        _smallFrames.FreeTaken();
        if (_isWritingInline)
            _isIdle = _waitingCount == 0; // the writer has slept through the inline write
        _isWritingInline = false;
        CheckInvariants();
        return _waitingCount > 0;
    }

    /// <summary>Marks the writer as stopped. Returns false during an inline write, after which the sender wakes the writer.</summary>
    public bool TryStopWriter() => _isWriterStopped = !_isWritingInline;

    /// <summary>Discards the oldest waiting frame, which requires <see cref="DropsOldest"/>.</summary>
    public void DropOldest()
    {
        _ring[_head].Frame?.Release();
        (_waitingCount, _waitingBytes) = (_waitingCount - 1, _waitingBytes - _ring[_head].Length);
        _ring[_head] = default;
        _head = (_head + 1) % _ring.Length;
        RecordMissed();
        CheckInvariants();
    }

    /// <summary>Releases the frames that have not been moved into a batch.</summary>
    public void ReleaseWaiting()
    {
        while (_waitingCount > 0)
        {
            _ring[_head].Frame?.Release();
            _ring[_head] = default;
            _head = (_head + 1) % _ring.Length;
            _waitingCount--;
        }

        _waitingBytes = 0;
        _smallFrames.DiscardWaiting();
        CheckInvariants();
    }

    private int FillBatch(int maxBytes)
    {
        var (count, bytes) = (0, 0L);
        var (smallFrameCount, smallFrameBytes) = (0, 0); // consecutive small frames are moved into the batch together
        _unacknowledgedFrames.Acknowledge(Owner.AcknowledgedBytes); // stop tracking the frames that have arrived
        while (_waitingCount > 0 && count < MaxBatchFrames)
        {
            ref var entry = ref _ring[_head];
            if (count > 0 && bytes + entry.Length > maxBytes)
                break;
            _head = _head + 1 == _ring.Length ? 0 : _head + 1;
            _waitingCount--;
            count++;
            bytes += entry.Length;
            _unacknowledgedFrames.Add(entry.Length);
            if (entry.Frame is null)
            {
                smallFrameCount++;
                smallFrameBytes += entry.Length;
                continue;
            }

            _smallFrames.Take(smallFrameCount, smallFrameBytes, Batch);
            (smallFrameCount, smallFrameBytes) = (0, 0);
            Batch.Add(entry.Frame);
            entry.Frame = null;
        }

        _smallFrames.Take(smallFrameCount, smallFrameBytes, Batch);
        _batchCount += count;
        _batchBytes += bytes;
        _waitingBytes -= bytes;
        return count;
    }

    private void Grow()
    {
        var newRing = new (SharedFrame?, int)[(int)Math.Min((long)_ring.Length * 2, _ring.Length < _maxRingCapacity ? _maxRingCapacity : Array.MaxLength)];
        for (var i = 0; i < _waitingCount; i++)
            newRing[i] = _ring[(_head + i) % _ring.Length];
        (_ring, _head) = (newRing, 0);
    }

    [Conditional("CHECKED")]
    private void CheckInvariants()
    {
        Invariant.Holds(_waitingCount <= _ring.Length && Count <= TotalEnqueued);
        Invariant.Holds((_waitingCount == 0) == (_waitingBytes == 0) && (_batchCount == 0) == (_batchBytes == 0));
        Invariant.Holds(!_isIdle || _waitingCount == 0, "an idle writer has no waiting frames");
        Invariant.Holds(!_isWritingInline || (_batchCount > 0 && !_isWriterStopped), "an inline write has a batch and a running writer");
    }
}
