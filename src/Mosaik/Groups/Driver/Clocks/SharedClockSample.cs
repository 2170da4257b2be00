using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Bonds;

namespace Mosaik.Groups.Driver.Clocks;

/// <summary>
/// The latest sample of a peer's wall clock, shared by all groups on one connection. Groups sample the clock to detect skew.
/// </summary>
/// <remarks>
/// While the peer's clock agrees with the local clock, only one group per interval requests a sample. Otherwise every group requests its own.
/// <c>localOffset</c> represents the local clock: this node's wall time minus its monotonic time, in milliseconds. Thread-safe.
/// </remarks>
internal sealed class SharedClockSample
{
    private readonly Lock _lock = new();
    private ClockSample? _latestSample;
    private TimeSpan _lastRequestAt;

    /// <summary>
    /// Returns whether the calling group must request a sample now, and the sample to use meanwhile. <paramref name="probe"/> holds that
    /// group's own latest sample and its pending request.
    /// </summary>
    public (bool IsDue, ClockSample? Sample) StartRequestIfDue(ClockProbe probe, long localOffset, TimeSpan now)
    {
        lock (_lock)
        {
            var clocksAgree = probe.Sample?.AgreesWith(localOffset) == true && _latestSample?.AgreesWith(localOffset) == true;
            var canSkipRequest = clocksAgree && now - _lastRequestAt < ClockProbe.InSyncInterval;
            var isDue = !canSkipRequest && probe.TryStartRequest(localOffset, now);
            if (isDue)
                _lastRequestAt = now;
            return (isDue, clocksAgree ? _latestSample : probe.Sample);
        }
    }

    /// <summary>Stores a sample. Returns true if the clocks have just stopped agreeing, so that each group must request its own.</summary>
    public bool Update(ClockSample? sample, long localOffset)
    {
        lock (_lock)
        {
            var clocksAgreed = _latestSample?.AgreesWith(localOffset) == true;
            _latestSample = sample;
            return clocksAgreed && sample?.AgreesWith(localOffset) != true;
        }
    }
}
