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
    private const int PromptBytes = 4 * 1024;

    /// <summary>Writes closer together than this are batched. Encrypting and sending one packet takes about this long.</summary>
    private static readonly TimeSpan Lull = TimeSpan.FromMicroseconds(5);

    /// <summary>
    /// Limits consecutive inline sends by a continuous writer. If a system call takes longer than <see cref="Lull"/>, the send itself would
    /// otherwise look like idle time, and every write would get its own packet.
    /// </summary>
    private const int MostInARow = 8;

    /// <summary>With this many pending readers, writes are batched: most readers write a response, and the last one sends them all.</summary>
    private const int ManyExpected = 4;

    /// <summary>Batching stops this long after the last reader was notified, because readers may be waiting for a thread.</summary>
    private static readonly TimeSpan GatheringTime = TimeSpan.FromMilliseconds(5);

    /// <summary>The delay before a batch is retried on a blocked socket.</summary>
    public static readonly TimeSpan SendRetry = TimeSpan.FromMilliseconds(1);

    /// <summary>How often a writer retries the driver lock. The total is less than the time to wake the writer later.</summary>
    public const int ShortSpins = 20;

    /// <summary>The spin iterations between retries, about 37 ns each on any CPU.</summary>
    public const int SpinLength = 10;

    private TimeSpan _lastWrite = -Lull;
    private long _lastLeft = -Lull.Ticks - 1;
    private int _inARow;
    private TimeSpan _lastTold;
    private bool _isGathering;

    /// <summary>Whether a writer spins briefly for the driver lock instead of queuing its write.</summary>
    /// <param name="length">The bytes to be written.</param>
    public static bool WaitsToWrite(int length) => length <= PromptBytes;

    /// <summary>Whether a scheduled turn is queued after the pending readers instead of before them.</summary>
    /// <param name="expected">The number of pending readers.</param>
    public static bool GoesBehind(int expected) => expected >= ManyExpected;

    public void OnTold(TimeSpan now) => _lastTold = now;

    /// <summary>Decides how to send a write: inline if it is small, follows an idle gap, and is not part of a batch of responses.</summary>
    /// <param name="now">When the write started.</param>
    /// <param name="length">The bytes written.</param>
    /// <param name="expected">The number of pending readers.</param>
    /// <param name="hasWork">Whether there is anything to send.</param>
    public Departure AfterWrite(TimeSpan now, int length, int expected, bool hasWork)
    {
        _inARow = now.Ticks > _lastLeft + Lull.Ticks ? 0 : Math.Min(_inARow + 1, MostInARow);
        var isPrompt = length <= PromptBytes && now > _lastWrite + Lull && _inARow < MostInARow && !IsGathering(now, expected);
        _lastWrite = now;
        return !hasWork ? Departure.Leave : isPrompt ? Departure.Send : Departure.AskForTurn;
    }

    /// <summary>Records when a write returned. Called without the lock; a stale value causes at most one early packet.</summary>
    public void OnWriterLeft(TimeSpan now) => _lastLeft = now.Ticks;

    /// <summary>Decides how to send flow control credit after a read. A turn that is already pending will include it.</summary>
    /// <param name="wasTurnComing">Whether there was something to send before the read.</param>
    /// <param name="hasWork">Whether there is something to send now.</param>
    public static Departure AfterRead(bool wasTurnComing, bool hasWork) =>
        wasTurnComing ? Departure.Leave : AfterOther(hasWork);

    /// <summary>Schedules a turn after any other operation, so that several operations share it.</summary>
    /// <param name="hasWork">Whether there is anything to send.</param>
    public static Departure AfterOther(bool hasWork) => hasWork ? Departure.AskForTurn : Departure.Leave;

    /// <summary>Whether more responses are expected that could share a packet with earlier writes.</summary>
    private bool IsGathering(TimeSpan now, int expected) =>
        _isGathering = (expected >= ManyExpected || (_isGathering && expected > 0)) && now < _lastTold + GatheringTime;
}
