using System.Diagnostics;
using Mosaik.Networking.Frames;
using Mosaik.Waiting;

namespace Mosaik.Streams.Protocol;

/// <summary>
/// What one subscription was given and its transport has not yet accepted: a ring of frames that grows up to twice
/// the buffer size, and the batch that is being written. It decides who may write.
/// </summary>
/// <remarks>
/// One at a time writes for a subscription: its writer (<see cref="Take"/>), or a sender who found the writer asleep and stands in
/// for it (<see cref="TryLend"/>), which spares the way over another thread. The writer then gets nothing to take, and sleeps until
/// it is called. Either of them writes <see cref="Batch"/>, releases it, and says <see cref="HandedOver"/>. The caller serialises all
/// calls; the batch belongs to who took it, and needs no lock.
/// </remarks>
internal sealed class Backlog
{
    /// <summary>The <see cref="Filter"/> of a subscription without criteria.</summary>
    public const int Everything = -1;

    /// <summary>What <see cref="Take"/> returns while a sender is writing.</summary>
    public const int Lent = -1;

    private const int InitialRing = 64;
    private const int MaxBatchFrames = 256;

    /// <summary>A sender writes at most so many bytes for a subscription: what fits into a few packets.</summary>
    private const int MaxLentBytes = 4 * 1024;

    /// <summary>The part that one datum has in <see cref="Share"/>.</summary>
    private const float Weight = 1f / 1024;

    /// <summary>
    /// How often senders write, on average. Sealing and sending a packet takes about half as long: datums that come
    /// faster are better gathered by the writer.
    /// </summary>
    private static readonly TimeSpan LendingInterval = TimeSpan.FromMicroseconds(15);

    /// <summary>
    /// How far ahead of that average they may be: a sender that was held up sends what it owes by itself, as waking the
    /// writer takes longer.
    /// </summary>
    private static readonly TimeSpan LendingReserve = LendingInterval * 8;

    private readonly int _maxRing;
    private readonly FramesUnderWay _underWay = new();
    private readonly SmallFrameRing _copies = new();
    private (SharedFrame? Frame, int Length)[] _ring; // an entry without a frame is in _copies
    private int _head;
    private int _waiting;
    private int _taken;
    private long _takenBytes;
    private long _waitingBytes;
    private bool _isIdle; // the writer found nothing to take, and sleeps until it is woken
    private bool _isLent; // a sender is writing in the writer's place
    private bool _isRetired; // the writer has ended: nobody writes any more
    private TimeSpan _lentUntil; // when senders would have written what they have, had they kept to their average

    public Backlog(int bufferSize, IBacklogOwner owner, int filter = Everything)
    {
        Owner = owner;
        Filter = filter;
        Share = filter == Everything ? 1 : 0;
        _maxRing = (int)Math.Min(2L * bufferSize, Array.MaxLength);
        _ring = new (SharedFrame?, int)[Math.Min(InitialRing, _maxRing)];
    }

    /// <summary>The writer that empties this backlog.</summary>
    public IBacklogOwner Owner { get; }

    /// <summary>Which of the results of a datum's matching decides about this subscription.</summary>
    public int Filter { get; }

    /// <summary>How much of what was published lately was for this subscription: from 0 to 1, which is all.</summary>
    public float Share { get; private set; }

    /// <summary>What was taken last, with its references.</summary>
    public FrameBatch Batch { get; } = new();

    /// <summary>Datums that no writer has taken yet.</summary>
    public int Waiting => _waiting;

    /// <summary>The addressed datums for this subscription whose senders wait for buffer space.</summary>
    public int InLine { get; set; }

    /// <summary>Datums given and not handed over.</summary>
    public int Count => _waiting + _taken;

    /// <summary>Their bytes, headers included.</summary>
    public long Bytes => _waitingBytes + _takenBytes;

    /// <summary>Datums given since the beginning; what was handed over is this minus <see cref="Count"/>.</summary>
    public long Given { get; private set; }

    /// <summary>When the consumer last took something, as far as is known; the beginning of time before that.</summary>
    public TimeSpan LastProgress { get; private set; }

    /// <summary>Datums this subscription missed for lag.</summary>
    public long Dropped { get; private set; }

    /// <summary>The datums that were taken and that the consumer has not acknowledged, and their bytes without headers.</summary>
    public (long Count, long Bytes) Unacknowledged() => _underWay.Acknowledge(Owner.AcknowledgedBytes);

    /// <summary>A datum was published, for this subscription or not.</summary>
    public void NoteOffer(bool isWanted) => Share += ((isWanted ? 1 : 0) - Share) * Weight;

    /// <summary>A datum was meant for this subscription, which lags.</summary>
    public void NoteMissed() => Dropped++;

    /// <summary>The consumer has taken something.</summary>
    public void NoteProgress(TimeSpan now) => LastProgress = now;

    /// <summary>Appends a copy of a frame or a new reference to it. Returns true if the caller must wake the writer.</summary>
    public bool Push(SharedFrame frame)
    {
        if (_waiting == _ring.Length)
            Grow();
        ref var entry = ref _ring[(_head + _waiting) % _ring.Length];
        entry.Length = frame.Length;
        if (!_copies.TryAdd(frame.Bytes.Span))
            (entry.Frame = frame).AddReference();
        _waiting++;
        Given++;
        _waitingBytes += frame.Length;
        var wasIdle = _isIdle;
        _isIdle = false;
        Check();
        return wasIdle;
    }

    /// <summary>
    /// The writer moves waiting frames into <see cref="Batch"/>: at least one, else at most <paramref name="maxBytes"/>. They count
    /// until <see cref="HandedOver"/>. 0 = none waits; the owner is woken by the next publish. <see cref="Lent"/> = a sender is
    /// writing, who will wake the owner if it is needed.
    /// </summary>
    public int Take(int maxBytes)
    {
        if (_isLent)
            return Lent;
        var count = Fill(maxBytes);
        _isIdle = count == 0;
        Check();
        return count;
    }

    /// <summary>
    /// A sender who was told to wake the writer would rather write itself: moves what waits into <see cref="Batch"/> and lends the
    /// writer's place. False if the writer is at work or has ended, more waits than a sender should have to write, or datums come so
    /// fast that they are better written together.
    /// </summary>
    public bool TryLend(TimeSpan now)
    {
        if (_isRetired || _taken > 0 || _waitingBytes > MaxLentBytes || _lentUntil > now + LendingReserve)
            return false;
        _isLent = Fill(MaxLentBytes) > 0;
        _lentUntil = (_lentUntil > now ? _lentUntil : now) + LendingInterval;
        Check();
        return _isLent;
    }

    /// <summary>
    /// The transport has accepted what was taken, and a place that was lent is the writer's again. True if more waits: a sender has
    /// to wake the writer.
    /// </summary>
    public bool HandedOver()
    {
        (_taken, _takenBytes) = (0, 0);
        _copies.Free();
        if (_isLent)
            (_isLent, _isIdle) = (false, _waiting == 0);
        Check();
        return _waiting > 0;
    }

    /// <summary>The writer ends. False while a sender is writing, who will wake it.</summary>
    public bool TryRetire() => _isRetired = !_isLent;

    /// <summary>Releases the frames that still wait.</summary>
    public void ReleaseWaiting()
    {
        while (_waiting > 0)
        {
            _ring[_head].Frame?.Release();
            _ring[_head] = default;
            _head = (_head + 1) % _ring.Length;
            _waiting--;
        }

        _waitingBytes = 0;
        _copies.Clear();
        Check();
    }

    private int Fill(int maxBytes)
    {
        var (count, bytes, copies, copiedBytes) = (0, 0L, 0, 0);
        _underWay.Acknowledge(Owner.AcknowledgedBytes);
        while (_waiting > 0 && count < MaxBatchFrames)
        {
            ref var entry = ref _ring[_head];
            if (count > 0 && bytes + entry.Length > maxBytes)
                break;
            _head = _head + 1 == _ring.Length ? 0 : _head + 1;
            _waiting--;
            count++;
            bytes += entry.Length;
            _underWay.Add(entry.Length);
            if (entry.Frame is null)
            {
                (copies, copiedBytes) = (copies + 1, copiedBytes + entry.Length);
                continue;
            }

            _copies.Take(copies, copiedBytes, Batch);
            Batch.Add(entry.Frame);
            (copies, copiedBytes, entry.Frame) = (0, 0, null);
        }

        _copies.Take(copies, copiedBytes, Batch);
        _taken += count;
        _takenBytes += bytes;
        _waitingBytes -= bytes;
        return count;
    }

    private void Grow()
    {
        var larger = new (SharedFrame?, int)[(int)Math.Min((long)_ring.Length * 2, Math.Max(_maxRing, _ring.Length + 1L))];
        for (var i = 0; i < _waiting; i++)
            larger[i] = _ring[(_head + i) % _ring.Length];
        (_ring, _head) = (larger, 0);
    }

    [Conditional("CHECKED")]
    private void Check()
    {
        Invariant.Holds(_waiting <= _ring.Length && Count <= Given);
        Invariant.Holds(_waiting == 0 == (_waitingBytes == 0) && _taken == 0 == (_takenBytes == 0));
        Invariant.Holds(!_isIdle || _waiting == 0, "nothing waits for a writer that nobody will wake");
        Invariant.Holds(!_isLent || (_taken > 0 && !_isRetired), "a sender stands in for a living writer, and for one batch");
    }
}
