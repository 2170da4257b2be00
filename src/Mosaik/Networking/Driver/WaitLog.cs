using Microsoft.Extensions.Logging;
using Mosaik.Waiting;

namespace Mosaik.Networking.Driver;

/// <summary>
/// Logs why the waits on one stream, group, cache or function are still pending after <see cref="Delay"/>. A caller that waits without a
/// token, or bounds only its task, learns the reason nowhere else. Thread-safe.
/// </summary>
/// <remarks>
/// The owner chooses the level when the delay has passed. A wait for something that is missing deserves a warning, whereas a wait for an
/// event, such as the next change or the leadership, is normal.
/// </remarks>
internal sealed partial class WaitLog(TimeProvider time, ILogger logger)
{
    public static readonly TimeSpan Delay = TimeSpan.FromSeconds(10);

    private readonly LogLimiter _limiter = new(time, TimeSpan.FromMinutes(1)); // many callers may wait for the same reason

    /// <summary>Calls <paramref name="report"/> once after the delay. Dispose the result when the wait completes.</summary>
    public ITimer Watch(Action report) =>
        time.StartTimer(static state => ((Action)state!)(), report, Delay, Timeout.InfiniteTimeSpan); // the state is not null

    /// <summary>Logs a wait that has lasted for the delay.</summary>
    /// <param name="level">The level.</param>
    /// <param name="getReason">Returns the wait's <c>WaitReason</c>, which is null if the wait is about to complete.</param>
    /// <param name="writeEvent">Logs the reason, for a kind of wait that has its own event id.</param>
    public void Report(LogLevel level, Func<string?> getReason, Action<string>? writeEvent = null)
    {
        if (!logger.IsEnabled(level) || getReason() is not { } reason || !_limiter.ShouldLog($"{level} {writeEvent is null}", out _))
            return;
        if (writeEvent is null)
            LogPending(logger, level, Delay.TotalSeconds, reason);
        else
            writeEvent(reason);
    }

    [LoggerMessage(EventId = 1070, Message = "Still waiting after {Seconds} s. {Reason}")]
    private static partial void LogPending(ILogger logger, LogLevel level, double seconds, string reason);
}
