using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Bonds;

namespace Mosaik.Groups.Driver.Clocks;

/// <summary>
/// The latest sample of a peer's wall clock, shared by all groups on one connection. While the clocks agree, one group per interval probes
/// the peer. Otherwise every group takes its own samples. Thread-safe.
/// </summary>
internal sealed class SharedClockSample
{
    private readonly Lock _lock = new();
    private ClockSample? _latest;
    private TimeSpan _requestedAt;

    /// <summary>Returns whether a group must send a clock request now, and the sample that the group uses meanwhile.</summary>
    public (bool IsDue, ClockSample? Sample) TakeRequest(ClockProbe probe, long own, TimeSpan now)
    {
        lock (_lock)
        {
            var agrees = probe.Sample?.Confirms(own) == true && _latest?.Confirms(own) == true;
            var isDue = (!agrees || now - _requestedAt >= ClockProbe.AgreeingInterval) && probe.TakeRequest(own, now);
            _requestedAt = isDue ? now : _requestedAt;
            return (isDue, agrees ? _latest : probe.Sample);
        }
    }

    /// <summary>Stores a sample. Returns true if the clocks have just stopped agreeing, so that the other groups must probe too.</summary>
    public bool Update(ClockSample? sample, long own)
    {
        lock (_lock)
        {
            var agreed = _latest?.Confirms(own) == true;
            _latest = sample;
            return agreed && sample?.Confirms(own) != true;
        }
    }
}
