namespace Mosaik.Streams.Protocol;

/// <summary>The write that a <see cref="CycleProbeCore"/> lets finish.</summary>
internal enum ProbedWrite
{
    None,
    Newest,
    Oldest,

    /// <summary>The next write that arrives, which serves a writer that polls.</summary>
    Next,
}

/// <summary>
/// Finds out by trial whether a reader waits for a write that lacks its mark (docs/protocol/streams.md#cycles-without-a-mark). When the reader stands
/// still, one write may finish. If the reader then reads, new writes follow at its pace, while the other writers keep waiting.
/// </summary>
/// <param name="bufferSize">The producer's buffer size.</param>
/// <param name="isRepeated">Whether an earlier backlog of the reader has needed a trial. A cycle recurs with each refill, so the first trial then comes sooner.</param>
internal sealed class CycleProbeCore(int bufferSize, bool isRepeated)
{
    private const int WritesPerRead = 8;

    /// <summary>Ends a trial, so that a writer which has been let through by chance cannot starve the others.</summary>
    private const int MaxWrites = 4096;

    /// <summary>Each trial needs a longer standstill than the previous one, so a reader that is merely slow soon causes no more of them.</summary>
    private static readonly TimeSpan FirstDelay = TimeSpan.FromSeconds(1), DelayStep = TimeSpan.FromMilliseconds(200);

    private (TimeSpan At, long ReadCount)? _lastMove;
    private long? _readCountAtTrial;
    private int _trialCount, _turn, _writeCount;

    /// <summary>Returns whether a new write may use the reserve.</summary>
    public bool HasCredit(long readCount) =>
        readCount - _readCountAtTrial is { } reads && _writeCount < MaxWrites && _writeCount <= Math.Min(WritesPerRead * reads, reads + bufferSize);

    public void OnWritten() => _writeCount++;

    /// <summary>Counts the waiting messages that were published after <see cref="Advance"/>. Those from before a trial leave it one write.</summary>
    public void OnProbed(int messageCount) => _writeCount += _lastMove?.ReadCount == _readCountAtTrial && _writeCount == 0 ? 0 : messageCount;

    /// <summary>Returns the write that may finish now. The driver calls this method regularly while each full receiver may wait for the reader.</summary>
    /// <param name="now">Monotonic time.</param>
    /// <param name="readCount">The number of messages that the reader has taken.</param>
    /// <param name="isExplained">Whether a write with the reader's mark is blocked, which needs no trial.</param>
    /// <param name="hasNewWrite">Whether a write has begun to wait since one was last let through. It may have come just before its read.</param>
    public ProbedWrite Advance(TimeSpan now, long readCount, bool isExplained, bool hasNewWrite)
    {
        if (isExplained || _lastMove?.ReadCount != readCount)
            (_lastMove, _turn) = ((now, readCount), 0);
        if (now - _lastMove?.At < (isRepeated && _trialCount == 0 ? DelayStep : FirstDelay) + (_trialCount * DelayStep))
            return hasNewWrite && !isExplained && HasCredit(readCount) ? ProbedWrite.Newest : ProbedWrite.None;
        (_lastMove, _readCountAtTrial, _writeCount, _trialCount) = ((now, readCount), readCount, 0, _trialCount + 1);
        return ProbedWrite.Newest + (_turn++ % 3);
    }
}
