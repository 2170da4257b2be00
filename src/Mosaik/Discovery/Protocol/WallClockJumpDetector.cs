namespace Mosaik.Discovery.Protocol;

/// <summary>Detects wall clock jumps by watching for changes in the offset between the wall clock and the monotonic clock.</summary>
internal sealed class WallClockJumpDetector
{
    /// <summary>Offset changes up to this size are ignored. They are harmless, and include normal clock drift.</summary>
    public static readonly TimeSpan Tolerance = TimeSpan.FromSeconds(5);

    private TimeSpan? _offset;

    /// <summary>Checks whether the wall clock has jumped since the previous call.</summary>
    /// <returns>The size of the jump, or zero if there was none.</returns>
    public TimeSpan Detect(DiscoveryTime now)
    {
        var offset = TimeSpan.FromMilliseconds(now.WallMs) - now.Monotonic;
        var jump = _offset is { } previousOffset ? offset - previousOffset : TimeSpan.Zero;
        _offset = offset;
        return jump.Duration() > Tolerance ? jump : TimeSpan.Zero;
    }
}
