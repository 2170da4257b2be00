namespace Mosaik.Networking.Driver;

/// <summary>Rate-limits log messages to one per interval for each reason, and counts the suppressed messages.</summary>
/// <remarks>Reasons are constants, so the dictionary is bounded.</remarks>
/// <param name="timeProvider">The clock.</param>
/// <param name="interval">The interval. Null means one second.</param>
internal sealed class LogLimiter(TimeProvider timeProvider, TimeSpan? interval = null)
{
    private readonly TimeSpan _interval = interval ?? TimeSpan.FromSeconds(1);
    private readonly Lock _lock = new();
    private readonly Dictionary<string, (long At, int Suppressed)> _lastLogByReason = new(StringComparer.Ordinal);

    /// <summary>Returns whether a message may be logged and, if so, how many were suppressed since the previous one.</summary>
    public bool ShouldLog(string reason, out int suppressedCount)
    {
        var now = timeProvider.GetTimestamp();
        lock (_lock)
        {
            if (_lastLogByReason.TryGetValue(reason, out var lastLog) && timeProvider.GetElapsedTime(lastLog.At, now) < _interval)
            {
                _lastLogByReason[reason] = (lastLog.At, lastLog.Suppressed + 1);
                suppressedCount = 0;
                return false;
            }

            _lastLogByReason[reason] = (now, 0);
            suppressedCount = lastLog.Suppressed;
            return true;
        }
    }
}
