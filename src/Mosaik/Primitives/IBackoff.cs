using Mosaik.Quic;

namespace Mosaik.Primitives;

/// <summary>
/// A retry policy that determines the delay before the next attempt. Use one instance for each retried operation,
/// because instances are not thread-safe.
/// </summary>
/// <remarks>
/// The caller supplies the time and the randomness, so that the policy can be used in deterministic code.
/// </remarks>
public interface IBackoff
{
    /// <summary>Returns the delay before the next attempt.</summary>
    /// <param name="now">The current time of a monotonic clock.</param>
    /// <param name="random">The source of the jitter.</param>
    /// <returns>The delay, or null to stop retrying.</returns>
    TimeSpan? NextDelay(TimeSpan now, RandomSource random);

    /// <summary>Resets the policy to its initial delay after a successful attempt.</summary>
    void Reset();
}
