namespace Mosaik.Quic.Turns;

/// <summary>
/// The receive thread's policy: how much it receives before sending responses, and when it runs a reader's continuation inline.
/// </summary>
/// <remarks>
/// Waking another thread takes longer than most readers run, even in bulk transfers, so readers run inline regardless of the amount of
/// data. Slow readers cause a cooldown, during which readers run on other threads.
/// </remarks>
internal static class ArrivalPolicy
{
    /// <summary>The maximum number of datagrams received before responding.</summary>
    private const int DrainDatagrams = 160;

    /// <summary>The maximum time spent receiving before responding.</summary>
    private static readonly TimeSpan DrainTime = TimeSpan.FromMicroseconds(50);

    /// <summary>A reader that runs longer than this adds to the cooldown.</summary>
    private static readonly TimeSpan SlowReaderThreshold = TimeSpan.FromMicroseconds(100);

    /// <summary>The cooldown as a multiple of the reader's run time, which bounds the share of time lost to slow readers.</summary>
    private const int CooldownFactor = 20;

    /// <summary>The watchdog's check interval. If one reader spans two checks, the receive thread is replaced.</summary>
    public static readonly TimeSpan WatchInterval = TimeSpan.FromMilliseconds(5);

    /// <summary>The longest that one reader can block receiving.</summary>
    private static readonly TimeSpan MaxBlockingTime = WatchInterval * 2;

    /// <summary>The cooldown takes effect only above this amount, because a reader may be slow merely because it was preempted.</summary>
    private static readonly TimeSpan CooldownTolerance = MaxBlockingTime * CooldownFactor;

    /// <summary>Whether to receive more before sending responses.</summary>
    /// <param name="datagrams">The datagrams received since the last response.</param>
    /// <param name="elapsed">The time since the first of them.</param>
    public static bool ShouldKeepDraining(int datagrams, TimeSpan elapsed) => datagrams < DrainDatagrams && elapsed < DrainTime;

    /// <summary>Whether a reader may run inline.</summary>
    /// <param name="cooldown">The remaining cooldown.</param>
    public static bool AllowsInlining(TimeSpan cooldown) => cooldown <= CooldownTolerance;

    /// <summary>Returns the remaining cooldown after a reader has run.</summary>
    /// <param name="cooldown">The previous remaining cooldown; negative if it has expired.</param>
    /// <param name="run">How long the reader ran.</param>
    public static TimeSpan CooldownAfter(TimeSpan cooldown, TimeSpan run)
    {
        if (run <= SlowReaderThreshold)
            return cooldown;
        // Time after the thread was replaced did not block receiving.
        var blocked = run < MaxBlockingTime ? run : MaxBlockingTime;
        return (cooldown > TimeSpan.Zero ? cooldown : TimeSpan.Zero) + (blocked * CooldownFactor);
    }
}
