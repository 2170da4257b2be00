using Mosaik.Quic;

namespace Mosaik.Primitives;

/// <summary>An exponential backoff policy with jitter, a maximum delay and a limit on the total elapsed time.</summary>
/// <remarks>
/// Elapsed time is measured from the first call of <see cref="NextDelay"/> after construction or <see cref="Reset"/>.
/// With the defaults, the mean delays are 0.5, 0.75, 1.1 and 1.7 seconds and so on up to 60 seconds, and retries stop
/// after 300 seconds.
/// </remarks>
public sealed class ExponentialBackoff : IBackoff
{
    private TimeSpan? _startedAt;
    private TimeSpan _baseDelay;

    /// <summary>The first delay, before jitter is applied. It must be positive. The default is 500 ms.</summary>
    public TimeSpan Initial
    {
        get;
        init
        {
            ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(value, TimeSpan.Zero);
            field = value;
        }
    } = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// The factor by which each delay exceeds the previous one. It must be at least 1. The default is 1.5.
    /// </summary>
    public double Multiplier
    {
        get;
        init
        {
            ArgumentOutOfRangeException.ThrowIfLessThan(value, 1);
            field = value;
        }
    } = 1.5;

    /// <summary>
    /// The random variation of each delay, from 0 to 1. The delay is multiplied by a uniformly distributed factor
    /// between 1 − jitter and 1 + jitter. The default is 0.5.
    /// </summary>
    public double Jitter
    {
        get;
        init
        {
            ArgumentOutOfRangeException.ThrowIfNegative(value);
            ArgumentOutOfRangeException.ThrowIfGreaterThan(value, 1);
            field = value;
        }
    } = 0.5;

    /// <summary>The maximum delay, before jitter is applied. It must be positive. The default is 60 seconds.</summary>
    public TimeSpan Cap
    {
        get;
        init
        {
            ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(value, TimeSpan.Zero);
            field = value;
        }
    } = TimeSpan.FromSeconds(60);

    /// <summary>
    /// The elapsed time after which <see cref="NextDelay"/> returns null, or <see cref="Timeout.InfiniteTimeSpan"/> for no limit. The
    /// default is 300 seconds. Stream consumers do not give up at that point. They continue to retry with their own delays of 5 to 60
    /// seconds.
    /// </summary>
    public TimeSpan MaxElapsed { get; init; } = TimeSpan.FromSeconds(300);

    /// <inheritdoc/>
    public TimeSpan? NextDelay(TimeSpan now, RandomSource random)
    {
        ArgumentNullException.ThrowIfNull(random);
        if (_startedAt is null)
        {
            _startedAt = now;
            _baseDelay = Initial < Cap ? Initial : Cap;
        }
        var delay = _baseDelay * (1 - Jitter + (2 * Jitter * random.NextDouble()));
        // Check the cap before multiplying, so that a large multiplier cannot cause an overflow.
        _baseDelay = _baseDelay < Cap / Multiplier ? _baseDelay * Multiplier : Cap;
        var elapsed = now - _startedAt.Value;
        return MaxElapsed != Timeout.InfiniteTimeSpan && (elapsed > MaxElapsed || delay > MaxElapsed - elapsed) ? null : delay;
    }

    /// <inheritdoc/>
    public void Reset() => _startedAt = null;
}
