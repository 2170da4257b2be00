namespace Mosaik.Caching.Protocol;

/// <summary>
/// Tracks which of this node's cache writes the other nodes have acknowledged, for callers that await their write.
/// </summary>
/// <remarks>
/// The cache instance on another node is a <see cref="RemoteWriter"/>. It is a "member" while messages flow in both directions, and callers
/// wait only for members. Writes have sequence numbers from 1, so an AckedWriteCount of n covers the writes 1 to n.
/// </remarks>
internal sealed class AckTracker(CacheSettings settings, RemoteWriterSet writers)
{
    // For each recent timer tick, the sequence number of the newest write that was awaited at that tick.
    private readonly Queue<(long Number, long Tick)> _awaitedSequencesByTick = [];
    private long _lastAwaitedSequence;

    /// <summary>The number of writes that all members have acknowledged. Members that have timed out are not waited for.</summary>
    public long AckedWriteCount { get; private set; }

    public bool IsAwaitingAcks => AckedWriteCount < _lastAwaitedSequence;

    public void TrackWrite(long sequenceNumber) => _lastAwaitedSequence = sequenceNumber;

    /// <summary>
    /// Returns a current or former member that has not acknowledged a write, or null if there is none. Such a node may still serve the
    /// old value, unless it is known to have closed its cache (<c>HasLeft</c>).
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

        AckedWriteCount = Math.Max(AckedWriteCount, minAckedSequence); // a new member must not lower the count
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
