namespace Mosaik.Quic.Turns;

/// <summary>Decides when an endpoint sends pending data, and on which thread.</summary>
/// <remarks>
/// <para>An endpoint has no send thread. Any thread that holds the driver lock may run a <em>turn</em>, a pass of the event loop that sends
/// all pending data. Waking another thread costs more than most turns, but each turn costs a system call. The current thread therefore
/// sends isolated small writes inline, and other writes are batched.</para> <para>A <em>pending reader</em> has been notified of received
/// data but has not resumed yet. The policy has no clock or threads of its own. See docs/architecture.md#send-scheduling.</para>
/// </remarks>
internal sealed class TurnPolicy
{
    /// <summary>The largest write that the writing thread may send inline.</summary>
    private const int MaxInlineBytes = 4 * 1024;

    /// <summary>Writes closer together than this are batched. Encrypting and sending one packet takes about this long.</summary>
    private static readonly TimeSpan MinIdleGap = TimeSpan.FromMicroseconds(5);

    /// <summary>
    /// Limits consecutive inline sends by a continuous writer. If a system call takes longer than <see cref="MinIdleGap"/>, the send itself would
    /// otherwise look like idle time, and every write would get its own packet.
    /// </summary>
    private const int MaxConsecutiveWrites = 8;

    /// <summary>With this many pending readers, writes are batched: most readers write a response, and the last one sends them all.</summary>
    private const int BatchingThreshold = 4;

    /// <summary>Batching stops this long after the last reader was notified, because readers may be waiting for a thread.</summary>
    private static readonly TimeSpan BatchingTimeout = TimeSpan.FromMilliseconds(5);

    /// <summary>The delay before a batch is retried on a blocked socket.</summary>
    public static readonly TimeSpan SendRetry = TimeSpan.FromMilliseconds(1);

    /// <summary>How often a writer retries the driver lock. The total is less than the time to wake the writer later.</summary>
    public const int SpinAttempts = 20;

    /// <summary>The spin iterations between retries, about 37 ns each on any CPU.</summary>
    public const int SpinLength = 10;

    private TimeSpan _lastWrite = -MinIdleGap;
    private long _lastWriteEnd = -MinIdleGap.Ticks - 1;
    private int _consecutiveWrites;
    private TimeSpan _lastNotified;
    private bool _isBatching;

    /// <summary>Whether a writer spins briefly for the driver lock instead of queuing its write.</summary>
    /// <param name="length">The bytes to be written.</param>
    public static bool ShouldSpinToWrite(int length) => length <= MaxInlineBytes;

    /// <summary>Whether a scheduled turn is queued after the pending readers instead of before them.</summary>
    /// <param name="pendingReaders">The number of pending readers.</param>
    public static bool ShouldQueueAfterReaders(int pendingReaders) => pendingReaders >= BatchingThreshold;

    public void OnReaderNotified(TimeSpan now) => _lastNotified = now;

    /// <summary>Decides how to send a write: inline if it is small, follows an idle gap, and is not part of a batch of responses.</summary>
    /// <param name="now">When the write started.</param>
    /// <param name="length">The bytes written.</param>
    /// <param name="pendingReaders">The number of pending readers.</param>
    /// <param name="hasWork">Whether there is anything to send.</param>
    public SendAction AfterWrite(TimeSpan now, int length, int pendingReaders, bool hasWork)
    {
        _consecutiveWrites = now.Ticks > _lastWriteEnd + MinIdleGap.Ticks ? 0 : Math.Min(_consecutiveWrites + 1, MaxConsecutiveWrites);
        var sendInline = length <= MaxInlineBytes && now > _lastWrite + MinIdleGap && _consecutiveWrites < MaxConsecutiveWrites && !IsBatching(now, pendingReaders);
        _lastWrite = now;
        return !hasWork ? SendAction.None : sendInline ? SendAction.SendInline : SendAction.Schedule;
    }

    /// <summary>Records when a write returned. Called without the lock; a stale value causes at most one early packet.</summary>
    public void OnWriteFinished(TimeSpan now) => _lastWriteEnd = now.Ticks;

    /// <summary>Decides how to send flow control credit after a read. A turn that is already pending will include it.</summary>
    /// <param name="wasTurnPending">Whether there was something to send before the read.</param>
    /// <param name="hasWork">Whether there is something to send now.</param>
    public static SendAction AfterRead(bool wasTurnPending, bool hasWork) =>
        wasTurnPending ? SendAction.None : AfterOther(hasWork);

    /// <summary>Schedules a turn after any other operation, so that several operations share it.</summary>
    /// <param name="hasWork">Whether there is anything to send.</param>
    public static SendAction AfterOther(bool hasWork) => hasWork ? SendAction.Schedule : SendAction.None;

    /// <summary>Whether more responses are expected that could share a packet with earlier writes.</summary>
    private bool IsBatching(TimeSpan now, int pendingReaders) =>
        _isBatching = (pendingReaders >= BatchingThreshold || (_isBatching && pendingReaders > 0)) && now < _lastNotified + BatchingTimeout;
}
