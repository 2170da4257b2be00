using Mosaik.Streams.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <summary>A consumer or member as the author of writes. It knows the producers that block those writes, and creates its wait reports. Thread-safe.</summary>
/// <param name="context">The node's streams.</param>
/// <param name="wake">Wakes the consumer's loop, which calls <see cref="TakeReport"/>.</param>
/// <param name="getProgress">Returns a number that changes when the application reads although a marked write is waiting.</param>
internal sealed class WaitingReader(StreamContext context, Signal wake, Func<long> getProgress)
{
    private readonly Lock _lock = new(); // taken under a producer's lock
    private readonly OrderedDictionary<ProducerDriver, TimeSpan> _blockedAt = [];
    private TimeSpan _nextReportAt;
    private int _generation;

    public StreamContext Context => context;

    /// <summary>Identifies the reader in wait reports. It is 0 until a write is blocked.</summary>
    public ulong Id { get; private set; }

    public long Progress => getProgress();

    /// <summary>Only the <see cref="ReadingScope"/>s of the current generation belong to this reader.</summary>
    public int Generation => Volatile.Read(ref _generation);

    /// <summary>Starts a new generation, and returns it.</summary>
    public int EndScopes() => Interlocked.Increment(ref _generation);

    public void OnWriteBlocked(ProducerDriver producer)
    {
        lock (_lock)
        {
            if (Id == 0)
                Id = context.Random.NextUInt64() | 1;
            if (_blockedAt.Count == 0)
                wake.Set();
            _blockedAt[producer] = context.Now;
        }
    }

    /// <summary>Returns the frames of a report if one is due, and when to call again. Only the consumer's loop calls this method.</summary>
    public (byte[][]? Frames, TimeSpan? DueAt) TakeReport()
    {
        ProducerDriver[] producers;
        var now = context.Now;
        lock (_lock)
        {
            if (_blockedAt.Count == 0 || now < _nextReportAt)
                return (null, _blockedAt.Count == 0 ? null : _nextReportAt);
            producers = [.. _blockedAt.Keys];
        }

        var paths = producers.SelectMany(producer => producer.RecheckWaitingWrites(this)).ToList();
        lock (_lock)
        {
            foreach (var producer in producers.Where(producer => now - _blockedAt[producer] >= WaitReport.Lifetime))
                _blockedAt.Remove(producer);
            _nextReportAt = now + WaitReport.Interval;
            return _blockedAt.Count == 0 ? default : (WaitReport.Encode(Id, paths), _nextReportAt);
        }
    }
}
