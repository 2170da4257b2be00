using Microsoft.Extensions.Logging;
using Mosaik.Primitives;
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
    private readonly Lock _lock = new();
    private readonly LinkedList<QueuedWait> _queuedWaits = []; // oldest first; each belongs to a pending call
    private ITimer? _queueTimer;
    private int _overdueCount;

    /// <summary>Whether a wait of <see cref="WatchAmongMany"/> has lasted for the delay and is still pending.</summary>
    public bool HasOverdueWaits => Volatile.Read(ref _overdueCount) > 0;

    /// <summary>Calls <paramref name="report"/> once after the delay. Dispose the result when the wait completes.</summary>
    public ITimer Watch(Action report) =>
        time.StartTimer(static state => ((Action)state!)(), report, Delay, Timeout.InfiniteTimeSpan); // the state is not null

    /// <summary>Like <see cref="Watch"/>, for waits of which thousands may be pending. They share one timer.</summary>
    public IDisposable WatchAmongMany(Action report)
    {
        lock (_lock)
        {
            var wait = new QueuedWait(this, report, time.GetTimestamp());
            wait.Node = _queuedWaits.AddLast(wait);
            _queueTimer ??= Watch(ReportQueuedWaits);
            return wait;
        }
    }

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

    private void ReportQueuedWaits()
    {
        List<QueuedWait> dueWaits = [];
        lock (_lock)
        {
            while (_queuedWaits.First?.Value is { } wait && time.GetElapsedTime(wait.StartedAt) >= Delay)
            {
                dueWaits.Add(wait);
                Remove(wait);
                wait.IsOverdue = true;
                _overdueCount++;
            }

            // A timer may round its delay down to whole milliseconds.
            if (_queuedWaits.First?.Value is { } next)
                _queueTimer?.Change(Delay - TimeMath.Min(time.GetElapsedTime(next.StartedAt), Delay) + TimeSpan.FromMilliseconds(1), Timeout.InfiniteTimeSpan);
        }

        dueWaits.ForEach(static wait => wait.Report());
    }

    private void Remove(QueuedWait wait)
    {
        lock (_lock)
        {
            if (wait.Node is { List: not null } node)
                _queuedWaits.Remove(node);
            _overdueCount -= wait.IsOverdue ? 1 : 0;
            wait.IsOverdue = false;
            if (_queuedWaits.Count > 0)
                return;
            _queueTimer?.Dispose();
            _queueTimer = null;
        }
    }

    [LoggerMessage(EventId = 1070, Message = "Still waiting after {Seconds} s. {Reason}")]
    private static partial void LogPending(ILogger logger, LogLevel level, double seconds, string reason);

    private sealed class QueuedWait(WaitLog owner, Action report, long startedAt) : IDisposable
    {
        public LinkedListNode<QueuedWait>? Node { get; set; }

        public bool IsOverdue { get; set; }

        public Action Report => report;

        public long StartedAt => startedAt;

        public void Dispose() => owner.Remove(this);
    }
}
