using System.Runtime.InteropServices;

namespace Mosaik.Primitives;

/// <summary>
/// The clock of statistics that cover the last 30 to 60 s. Their owner keeps one set of counts for the current period and one for the previous
/// period, so it needs no timer, and reports nothing once it has been idle for a minute.
/// </summary>
internal struct RecentWindow
{
    private const long PeriodMs = 30_000;

    private long _period;

    /// <summary>Makes a time's period the current period. Returns the same number as <see cref="CountExpiredPeriods"/>.</summary>
    public int Advance(long timeMs)
    {
        var expiredCount = CountExpiredPeriods(timeMs);
        if (expiredCount > 0)
            _period = timeMs / PeriodMs;
        return expiredCount;
    }

    /// <summary>Returns 0 if both periods are recent at a time, 1 if only the current period is, and 2 if neither is.</summary>
    public readonly int CountExpiredPeriods(long timeMs) => ((timeMs / PeriodMs) - _period) switch
    {
        0 or -1 => 0, // a reader's clock may trail the writer's clock
        1 => 1,
        _ => 2,
    };
}

/// <summary>A count for each period of a <see cref="RecentWindow"/>.</summary>
[StructLayout(LayoutKind.Auto)]
internal struct RecentCount
{
    private long _current, _previous;

    public void Increment() => _current++;

    public void Expire(int periods) => (_current, _previous) = periods == 0 ? (_current, _previous) : (0, Read(periods));

    public readonly long Read(int expiredPeriods) => expiredPeriods switch { 0 => _current + _previous, 1 => _current, _ => 0 };
}
