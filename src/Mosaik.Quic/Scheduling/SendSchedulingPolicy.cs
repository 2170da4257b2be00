namespace Mosaik.Quic.Scheduling;

/// <summary>Decides when an endpoint sends pending data, and on which thread.</summary>
/// <remarks>
/// <para>An endpoint has no send thread. Instead, any thread that holds the endpoint's lock may run a <em>turn</em>: one run of the event
/// loop, which sends all pending data. Running a turn inline is usually faster than waking another thread, but one turn per write would
/// cost one system call per write. Isolated small writes are therefore sent inline, and all other writes are batched in a scheduled
/// turn.</para>
/// <para>A <em>pending reader</em> is an application read that has completed but whose continuation has not run yet. Most readers write a
/// response. While many readers are pending, even isolated writes are therefore held back, and sent with the last reader's write.</para>
/// <para>This class has no clock or threads of its own. See docs/protocol/quic.md#send-scheduling.</para>
/// </remarks>
internal sealed class SendSchedulingPolicy
{
    /// <summary>The largest write that the writing thread may send inline.</summary>
    private const int MaxInlineBytes = 4 * 1024;

    /// <summary>Writes closer together than this are batched. Encrypting and sending one packet takes about this long.</summary>
    private static readonly TimeSpan MinIdleGap = TimeSpan.FromMicroseconds(5);

    /// <summary>
    /// The maximum number of back-to-back writes that are sent inline. Without this limit, a system call that takes longer than
    /// <see cref="MinIdleGap"/> would look like idle time between writes, and every write would be sent in its own packet.
    /// </summary>
    private const int MaxConsecutiveWrites = 8;

    /// <summary>The number of pending readers at which responses are held back.</summary>
    private const int MinReadersToHoldResponses = 4;

    /// <summary>
    /// Responses are held back for at most this long after the most recent read completed, because the remaining readers may still be
    /// waiting for a thread.
    /// </summary>
    private static readonly TimeSpan MaxResponseHoldTime = TimeSpan.FromMilliseconds(5);

    /// <summary>The delay before a batch is retried on a blocked socket.</summary>
    public static readonly TimeSpan SendRetryDelay = TimeSpan.FromMilliseconds(1);

    /// <summary>
    /// The number of times that a writer retries acquiring the lock. All attempts together take less time than waking the writer later
    /// would.
    /// </summary>
    public const int SpinAttempts = 20;

    /// <summary>The spin iterations between retries, about 37 ns each on any CPU.</summary>
    public const int SpinIterations = 10;

    // The initial times lie in the past, so that the first write follows an idle gap.
    private TimeSpan _lastWriteStartedAt = -MinIdleGap;
    private long _lastWriteEndTicks = -MinIdleGap.Ticks - 1;
    private int _consecutiveWrites;
    private TimeSpan _lastReaderNotifiedAt;
    private bool _isHoldingResponses;

    /// <summary>Whether a writer should spin briefly for the lock instead of queuing its write.</summary>
    public static bool ShouldSpinToWrite(int byteCount) => byteCount <= MaxInlineBytes;

    /// <summary>Whether a scheduled turn is queued after the pending readers instead of before them.</summary>
    public static bool ShouldQueueAfterReaders(int pendingReaders) => pendingReaders >= MinReadersToHoldResponses;

    public void OnReaderNotified(TimeSpan now) => _lastReaderNotifiedAt = now;

    /// <summary>
    /// Decides how to send a write that started at <paramref name="now"/>: inline if it is small, follows an idle gap, and is not part of a
    /// batch of responses.
    /// </summary>
    public SendAction DecideAfterWrite(TimeSpan now, int byteCount, int pendingReaders, bool hasDataToSend)
    {
        // A write is consecutive if it closely follows the end of the previous write. It still counts as isolated if the two writes
        // started far enough apart, but only up to MaxConsecutiveWrites.
        var followsPause = now.Ticks > _lastWriteEndTicks + MinIdleGap.Ticks;
        _consecutiveWrites = followsPause ? 0 : Math.Min(_consecutiveWrites + 1, MaxConsecutiveWrites);
        var isIsolated = now > _lastWriteStartedAt + MinIdleGap && _consecutiveWrites < MaxConsecutiveWrites;
        _lastWriteStartedAt = now;

        var action = SendAction.Schedule;
        if (isIsolated && byteCount <= MaxInlineBytes)
        {
            _isHoldingResponses = AreMoreResponsesExpected(now, pendingReaders);
            if (!_isHoldingResponses)
                action = SendAction.SendInline;
        }
        return hasDataToSend ? action : SendAction.None;
    }

    /// <summary>
    /// Records when a write returned. Called without the lock. A race is harmless: at worst, one packet is sent inline instead of being
    /// batched.
    /// </summary>
    public void OnWriteFinished(TimeSpan now) => _lastWriteEndTicks = now.Ticks;

    /// <summary>
    /// Decides how to send the flow control update that a read may produce. If a turn is already pending, that turn sends the update.
    /// </summary>
    /// <param name="wasTurnPending">Whether there was something to send before the read.</param>
    /// <param name="hasDataToSend">Whether there is something to send now.</param>
    public static SendAction DecideAfterRead(bool wasTurnPending, bool hasDataToSend) =>
        wasTurnPending ? SendAction.None : DecideAfterOtherOperation(hasDataToSend);

    /// <summary>
    /// Decides how to send after an operation other than a read or a write. The turn is always scheduled, so that consecutive operations
    /// share one turn.
    /// </summary>
    public static SendAction DecideAfterOtherOperation(bool hasDataToSend) => hasDataToSend ? SendAction.Schedule : SendAction.None;

    private bool AreMoreResponsesExpected(TimeSpan now, int pendingReaders)
    {
        // Once responses are held back, they stay so until the last reader has run.
        var requiredReaders = _isHoldingResponses ? 1 : MinReadersToHoldResponses;
        return pendingReaders >= requiredReaders && now < _lastReaderNotifiedAt + MaxResponseHoldTime;
    }
}
