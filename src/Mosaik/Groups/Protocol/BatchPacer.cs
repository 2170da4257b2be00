namespace Mosaik.Groups.Protocol;

/// <summary>
/// Paces a leader's batches, like Nagle's algorithm. The next batch starts when the previous one is committed, or after a millisecond at
/// the latest.
/// </summary>
/// <remarks>
/// Sending a message costs as much as processing hundreds of commands. Callers typically submit their next command when the previous
/// command commits, so without pacing, concurrent callers would keep causing one message per command. Pacing never delays a single
/// sequential caller, and a high-latency link still gets a batch every millisecond. Only the group's event loop uses this class.
/// </remarks>
internal sealed class BatchPacer
{
    public static readonly TimeSpan MaxDelay = TimeSpan.FromMilliseconds(1);

    private LogIndex _lastBatchEnd;
    private TimeSpan _sentAt;

    /// <summary>When the next batch may start even if the previous one is still in flight.</summary>
    public TimeSpan NextBatchAt => _sentAt + MaxDelay;

    /// <summary>Records that the leader has appended a batch.</summary>
    public void OnBatchAppended(LogIndex end, TimeSpan now) => (_lastBatchEnd, _sentAt) = (end, now);

    /// <summary>Whether the next batch may start.</summary>
    public bool CanStartBatch(LogIndex commitIndex, TimeSpan now) => commitIndex >= _lastBatchEnd || now >= NextBatchAt;
}
