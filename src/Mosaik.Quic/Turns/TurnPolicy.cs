namespace Mosaik.Quic.Turns;

/// <summary>
/// When something is sent, and by whom: every decision of the driver about it, and every interval.
/// </summary>
/// <remarks>
/// <para>
/// An endpoint has no thread that sends. Whoever is inside may run a <em>turn</em>, which sends all that is ready: a thread that
/// receives, one of the application that has come to read or write, or one of the pool that was asked to. To wake another thread
/// costs more than most turns, and each turn costs a call of the system: so the one who is there sends, but not more often than
/// necessary, and not for so long that others miss him.
/// </para>
/// <para>
/// The policy has no clock and no threads. It is told who comes, with how much, how many others are expected, and when. The
/// drawing is in docs/architecture.md, "Who sends, and when".
/// </para>
/// </remarks>
internal sealed class TurnPolicy
{
    /// <summary>A write of at most so many bytes may be sent by the thread that writes.</summary>
    private const int PromptBytes = 4 * 1024;

    /// <summary>
    /// Writes that follow each other more closely share packets: sealing and sending one takes about as long.
    /// </summary>
    private static readonly TimeSpan Lull = TimeSpan.FromMicroseconds(5);

    /// <summary>
    /// So many writes in a row may each be sent by a writer who comes back at once. Where a call of the system takes longer than
    /// <see cref="Lull"/>, his own sending would otherwise pass for a lull, and he would make a packet of each write for ever.
    /// </summary>
    private const int MostInARow = 8;

    /// <summary>
    /// So many who have been told of received data and are still on their way are worth waiting for: most of them write an
    /// answer, and the last one sends all.
    /// </summary>
    private const int ManyExpected = 4;

    /// <summary>For so long after the last one was told: they may lack a thread to come on.</summary>
    private static readonly TimeSpan GatheringTime = TimeSpan.FromMilliseconds(5);

    /// <summary>A batch that found no room is offered again after this time, or with the next turn.</summary>
    public static readonly TimeSpan SendRetry = TimeSpan.FromMilliseconds(1);

    /// <summary>
    /// So often a writer looks again whether the thread inside has left: less time than it takes to wake him again.
    /// </summary>
    public const int ShortSpins = 20;

    /// <summary>The way between two looks: some 37 ns each, whatever the processor.</summary>
    public const int SpinLength = 10;

    private TimeSpan _lastWrite = -Lull;
    private long _lastLeft = -Lull.Ticks - 1;
    private int _inARow;
    private TimeSpan _lastTold;
    private bool _isGathering;

    /// <summary>
    /// Whether a writer spins for some microseconds while another thread is inside, instead of leaving its write to that one.
    /// </summary>
    /// <param name="length">The bytes to be written.</param>
    public static bool WaitsToWrite(int length) => length <= PromptBytes;

    /// <summary>
    /// Whether a turn that somebody else shall run is queued behind those who are on their way, instead of before them.
    /// </summary>
    /// <param name="expected">How many have been told of received data and have not come yet.</param>
    public static bool GoesBehind(int expected) => expected >= ManyExpected;

    /// <summary>Somebody was told of received data.</summary>
    public void OnTold(TimeSpan now) => _lastTold = now;

    /// <summary>
    /// After a write. It is sent here and now if it is small, comes after a lull, and is not one of many answers, whose last one
    /// takes the others along.
    /// </summary>
    /// <param name="now">When the writer came.</param>
    /// <param name="length">The bytes written.</param>
    /// <param name="expected">How many have been told of received data and have not come yet.</param>
    /// <param name="hasWork">Whether there is anything to send.</param>
    public Departure AfterWrite(TimeSpan now, int length, int expected, bool hasWork)
    {
        _inARow = now.Ticks > _lastLeft + Lull.Ticks ? 0 : Math.Min(_inARow + 1, MostInARow);
        var isPrompt = length <= PromptBytes && now > _lastWrite + Lull && _inARow < MostInARow && !IsGathering(now, expected);
        _lastWrite = now;
        return !hasWork ? Departure.Leave : isPrompt ? Departure.Send : Departure.AskForTurn;
    }

    /// <summary>A writer has done what <see cref="AfterWrite"/> said. It is outside the turn by then: an old value costs one early packet.</summary>
    public void OnWriterLeft(TimeSpan now) => _lastLeft = now.Ticks;

    /// <summary>
    /// After a read, which may have made credit for the peer: that can wait for a turn which was coming before.
    /// </summary>
    /// <param name="wasTurnComing">Whether there was something to send before the read.</param>
    /// <param name="hasWork">Whether there is now.</param>
    public static Departure AfterRead(bool wasTurnComing, bool hasWork) =>
        wasTurnComing ? Departure.Leave : AfterOther(hasWork);

    /// <summary>After any other operation: several of them share a turn.</summary>
    /// <param name="hasWork">Whether there is anything to send.</param>
    public static Departure AfterOther(bool hasWork) => hasWork ? Departure.AskForTurn : Departure.Leave;

    /// <summary>Whether answers are still to come that may share a packet with those written before.</summary>
    private bool IsGathering(TimeSpan now, int expected) =>
        _isGathering = (expected >= ManyExpected || (_isGathering && expected > 0)) && now < _lastTold + GatheringTime;
}
