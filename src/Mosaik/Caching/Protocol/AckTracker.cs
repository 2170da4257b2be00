namespace Mosaik.Caching.Protocol;

/// <summary>
/// Tracks acknowledgements of this node's writes, for callers that await them. A writer is the cache instance on another node, and a member
/// is a connected writer. Writes are numbered from 1, so a write count is also a sequence number.
/// </summary>
internal sealed class AckTracker(CacheSettings settings, RemoteWriterSet writers)
{
    private readonly Queue<(long Number, long Tick)> _awaitedSequencesByTick = [];
    private long _lastAwaitedSequence;

    /// <summary>The number of writes that all members have acknowledged. Members that have timed out are not waited for.</summary>
    public long AckedWriteCount { get; private set; }

    public bool IsAwaitingAcks => AckedWriteCount < _lastAwaitedSequence;

    public void TrackWrite(long sequenceNumber) => _lastAwaitedSequence = sequenceNumber;

    /// <summary>
    /// Returns a current or former member that may still be running and has not acknowledged a write, or null if there is none.
    /// </summary>
    public RemoteWriter? FindWriterWithoutAck(long sequenceNumber)
    {
        for (var i = 0; i < writers.All.Count; i++)
        {
            if (writers.All[i] is { WasEverMember: true, HasLeft: false } writer && writer.AckedWriteCount < sequenceNumber)
                return writer;
        }

        return null;
    }

    public void UpdateAckedWriteCount()
    {
        var minAckedSequence = _lastAwaitedSequence;
        for (var i = 0; i < writers.All.Count; i++)
        {
            if (writers.All[i] is { IsMember: true } member)
                minAckedSequence = Math.Min(minAckedSequence, member.AckedWriteCount);
        }

        AckedWriteCount = Math.Max(AckedWriteCount, minAckedSequence);
    }

    /// <summary>
    /// Times out the members that have neither acknowledged an awaited write nor made other progress within the response timeout.
    /// </summary>
    public void OnTick(long tick)
    {
        if (IsAwaitingAcks)
            _awaitedSequencesByTick.Enqueue((_lastAwaitedSequence, tick));
        while (_awaitedSequencesByTick.TryPeek(out var wait) && tick - wait.Tick >= settings.ResponseTimeoutTicks)
        {
            _awaitedSequencesByTick.Dequeue();
            foreach (var writer in writers.All)
            {
                if (writer.IsMember && writer.AckedWriteCount < wait.Number && AckedWriteCount < wait.Number)
                    writer.DisconnectIfStalled(tick, settings.ResponseTimeoutTicks);
            }
        }
    }
}
