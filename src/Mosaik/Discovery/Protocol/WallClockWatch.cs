namespace Mosaik.Discovery.Protocol;

/// <summary>
/// Detects wall clock jumps by tracking the offset from monotonic time. Ordinary drift between two checks stays within the tolerance.
/// </summary>
internal sealed class WallClockWatch
{
    /// <summary>Smaller steps do no harm.</summary>
    public static readonly TimeSpan Tolerance = TimeSpan.FromSeconds(5);

    private TimeSpan? _lead;

    /// <summary>Compares the offset with that of the previous call.</summary>
    /// <returns>The size of the jump, or zero if there was none.</returns>
    public TimeSpan Look(DiscoveryTime now)
    {
        var lead = TimeSpan.FromMilliseconds(now.WallMs) - now.Monotonic;
        var setBy = _lead is { } before ? lead - before : TimeSpan.Zero;
        _lead = lead;
        return setBy.Duration() > Tolerance ? setBy : TimeSpan.Zero;
    }
}
