using Mosaik.Streams.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <summary>A consumer or member as the author of writes. It knows the producers that may block it, and creates its wait reports. Thread-safe.</summary>
/// <param name="context">The node's streams.</param>
/// <param name="wake">Wakes the consumer's loop, which calls <see cref="TakeReport"/>.</param>
/// <param name="getReadCount">Returns the number of messages that the application has taken.</param>
/// <param name="hasBacklog">Returns whether messages wait for the application. It is called under a producer's lock.</param>
internal sealed class WaitingReader(StreamContext context, Signal wake, Func<long> getReadCount, Func<bool> hasBacklog)
{
    private readonly Lock _lock = new(); // taken under a producer's lock
    private readonly OrderedDictionary<ProducerDriver, (TimeSpan Any, TimeSpan? Own)> _blockedAt = [];
    private TimeSpan _nextReportAt;
    private volatile bool _isBlocked, _hasEverBeenBlocked;

    public StreamContext Context => context;

    /// <summary>Identifies the reader in wait reports. It is 0 until a write is blocked.</summary>
    public ulong Id { get; private set; }

    public long ReadCount => getReadCount();

    public bool HasBacklog => hasBacklog();

    /// <summary>Whether a write with this reader's <see cref="ReadingScope"/> has recently been blocked.</summary>
    public bool IsBlocked => _isBlocked;

    public bool HasEverBeenBlocked => _hasEverBeenBlocked;

    /// <summary>Whether a <see cref="CycleProbeCore"/> for this reader has made a trial. It is only a hint, so it needs no lock.</summary>
    public bool HasNeededTrial { get; set; }

    /// <summary>Records a blocked write on this node. <paramref name="isOwn"/> says whether it has this reader's <see cref="ReadingScope"/>.</summary>
    public void OnWriteBlocked(ProducerDriver producer, bool isOwn)
    {
        lock (_lock)
        {
            if (Id == 0)
                Id = context.Random.NextUInt64() | WaitReport.CertainBits;
            if (_blockedAt.Count == 0)
                wake.Set();
            var now = context.Now;
            _blockedAt[producer] = (now, isOwn ? now : _blockedAt.GetValueOrDefault(producer).Own);
            if (isOwn)
                _isBlocked = _hasEverBeenBlocked = true;
        }
    }

    /// <summary>Returns the frames of a report if one is due, and when to call again. Only the consumer's loop calls this method.</summary>
    public (byte[][]? Frames, TimeSpan? DueAt) TakeReport()
    {
        (ProducerDriver Producer, bool IsOwn)[] blockers;
        var now = context.Now;
        lock (_lock)
        {
            if (_blockedAt.Count == 0 || now < _nextReportAt)
                return (null, _blockedAt.Count == 0 ? null : _nextReportAt);
            blockers = [.. _blockedAt.Select(pair => (pair.Key, now - pair.Value.Own < WaitReport.Lifetime))];
        }

        var paths = blockers.SelectMany(blocker => blocker.Producer.RecheckWaitingWrites(this, isMarked: blocker.IsOwn)).ToList();
        lock (_lock)
        {
            foreach (var (producer, _) in blockers.Where(blocker => now - _blockedAt[blocker.Producer].Any >= WaitReport.Lifetime))
                _blockedAt.Remove(producer);
            _isBlocked = _blockedAt.Values.Any(at => now - at.Own < WaitReport.Lifetime);
            _nextReportAt = now + WaitReport.Interval;
            return _blockedAt.Count == 0 ? default : (WaitReport.Encode(Id, paths), _nextReportAt);
        }
    }
}
