namespace Mosaik.Quic.Scheduling;

/// <summary>
/// Decides how many datagrams the receive thread processes before it sends responses, and whether the thread runs readers inline. A
/// <em>reader</em> is the continuation of an application's completed read.
/// </summary>
/// <remarks>
/// Most readers finish sooner than another thread could wake up, even in bulk transfers, so readers run inline regardless of the amount of
/// data. However, a slow reader delays receiving. Slow readers therefore start a cooldown period, during which readers run on other
/// threads.
/// </remarks>
internal static class ReceiveSchedulingPolicy
{
    /// <summary>The maximum number of datagrams received before responses are sent.</summary>
    private const int MaxDrainDatagrams = 160;

    /// <summary>The maximum time spent receiving before responding.</summary>
    private static readonly TimeSpan MaxDrainTime = TimeSpan.FromMicroseconds(50);

    /// <summary>The time after which the remaining readers of a batch move to the thread pool, where they can use other cores.</summary>
    public static readonly TimeSpan MaxBatchTime = TimeSpan.FromMilliseconds(2);

    /// <summary>A reader that runs longer than this adds to the cooldown.</summary>
    private static readonly TimeSpan SlowReaderThreshold = TimeSpan.FromMicroseconds(100);

    /// <summary>
    /// A slow reader extends the cooldown by this multiple of its run time. This bounds the fraction of time that the receive thread spends
    /// in slow readers.
    /// </summary>
    private const int CooldownFactor = 20;

    /// <summary>
    /// The interval at which a watchdog checks the receive thread. If the same reader is running at two consecutive checks, a new receive
    /// thread takes over.
    /// </summary>
    public static readonly TimeSpan WatchdogInterval = TimeSpan.FromMilliseconds(5);

    /// <summary>The longest time for which one reader can delay receiving before the watchdog intervenes.</summary>
    private static readonly TimeSpan MaxBlockingTime = WatchdogInterval * 2;

    /// <summary>
    /// Inlining is disabled only while the remaining cooldown exceeds this value. This tolerates an occasional slow reader, whose thread
    /// may just have been preempted.
    /// </summary>
    private static readonly TimeSpan CooldownTolerance = MaxBlockingTime * CooldownFactor;

    /// <summary>Whether to receive more before sending responses.</summary>
    /// <param name="datagramCount">The datagrams received since the last response.</param>
    /// <param name="elapsed">The time since the first of these datagrams was received.</param>
    public static bool ShouldKeepDraining(int datagramCount, TimeSpan elapsed) => datagramCount < MaxDrainDatagrams && elapsed < MaxDrainTime;

    /// <summary>Whether a reader may run inline.</summary>
    /// <param name="cooldown">The remaining cooldown.</param>
    public static bool AllowsInlining(TimeSpan cooldown) => cooldown <= CooldownTolerance;

    /// <summary>Returns the remaining cooldown after a reader has run.</summary>
    /// <param name="cooldown">The previous remaining cooldown; negative if it has expired.</param>
    /// <param name="runTime">How long the reader ran.</param>
    /// <param name="isBuiltInStep">
    /// Whether the reader ran the event loop of QUIC or of a replicated data type. Such a loop sends packets and wakes threads, so it often
    /// exceeds the limit for application code, and it would take longer still on another thread.
    /// </param>
    public static TimeSpan ComputeCooldown(TimeSpan cooldown, TimeSpan runTime, bool isBuiltInStep = false)
    {
        if (runTime <= (isBuiltInStep ? WatchdogInterval : SlowReaderThreshold))
            return cooldown;
        // Count at most MaxBlockingTime, because a replacement thread is receiving after that time.
        var blockingTime = runTime < MaxBlockingTime ? runTime : MaxBlockingTime;
        return (cooldown > TimeSpan.Zero ? cooldown : TimeSpan.Zero) + (blockingTime * CooldownFactor);
    }
}
