using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Bonds;

namespace Mosaik.Groups.Driver.Clocks;

/// <summary>
/// The latest sample of a peer's wall clock, shared by all groups on one connection. While the clocks agree, one group per interval probes
/// the peer. Otherwise every group takes its own samples. The local offset is this node's wall time minus its monotonic time, in
/// milliseconds. Thread-safe.
/// </summary>
internal sealed class SharedClockSample
{
    private readonly Lock _lock = new();
    private ClockSample? _latestSample;
    private TimeSpan _requestedAt;

    /// <summary>Returns whether a group must send a clock request now, and the sample that the group uses meanwhile.</summary>
    public (bool IsDue, ClockSample? Sample) TryStartRequest(ClockProbe probe, long localOffset, TimeSpan now)
    {
        lock (_lock)
        {
            var clocksAgree = probe.Sample?.AgreesWith(localOffset) == true && _latestSample?.AgreesWith(localOffset) == true;
            var isDue = (!clocksAgree || now - _requestedAt >= ClockProbe.InSyncInterval) && probe.TryStartRequest(localOffset, now);
            _requestedAt = isDue ? now : _requestedAt;
            return (isDue, clocksAgree ? _latestSample : probe.Sample);
        }
    }

    /// <summary>Stores a sample. Returns true if the clocks have just stopped agreeing, so that the other groups must probe too.</summary>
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
