namespace Mosaik.Discovery.Protocol;

/// <summary>
/// Detects wall clock jumps by tracking the offset from monotonic time. Ordinary drift between two checks stays within the tolerance.
/// </summary>
internal sealed class WallClockJumpDetector
{
    /// <summary>Smaller steps do no harm.</summary>
    public static readonly TimeSpan Tolerance = TimeSpan.FromSeconds(5);

    private TimeSpan? _offset;

    /// <summary>Compares the offset with that of the previous call.</summary>
    /// <returns>The size of the jump, or zero if there was none.</returns>
    public TimeSpan Detect(DiscoveryTime now)
    {
        var offset = TimeSpan.FromMilliseconds(now.WallMs) - now.Monotonic;
        var jump = _offset is { } before ? offset - before : TimeSpan.Zero;
        _offset = offset;
        return jump.Duration() > Tolerance ? jump : TimeSpan.Zero;
    }
}
