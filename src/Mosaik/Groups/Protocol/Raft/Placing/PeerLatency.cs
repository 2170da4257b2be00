using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Placing;

/// <summary>The latency probes on one bond, of which at most one is in flight, and the peer's last report.</summary>
internal sealed class PeerLatency
{
    // A peer that hides this node because of its history ignores the probe.
    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan MaxSampleGap = TimeSpan.FromSeconds(5);

    private TimeSpan? _probedAt;
    private TimeSpan _roundTrip = LatencyReport.MaxLatency;
    private (TimeSpan At, TimeSpan RoundTrip)? _lastSample;

    public LatencyReport? Report { get; private set; }

    /// <summary>The peer's last report of a cut link, which answers no probe.</summary>
    public (LatencyReport Report, TimeSpan At)? CutReport { get; set; }

    /// <summary>The round trip plus the peer's flush. An unanswered probe counts with its age.</summary>
    public TimeSpan GetAckLatency(TimeSpan now) => TimeMath.Max(_roundTrip, now - _probedAt ?? TimeSpan.Zero) + (Report?.FlushLatency ?? TimeSpan.Zero);

    public bool TryStartProbe(TimeSpan now)
    {
        if (now - _probedAt < ProbeTimeout)
            return false;
        _probedAt = now;
        return true;
    }

    public void OnReport(LatencyReport report, TimeSpan now)
    {
        if (now - _probedAt is not { } sample)
            return;

        // The shorter of two consecutive samples hides a single lost packet or garbage collection.
        _roundTrip = _lastSample is { } last && now - last.At <= MaxSampleGap ? TimeMath.Min(sample, last.RoundTrip) : sample;
        (Report, _lastSample, _probedAt) = (report, (now, sample), null);
    }
}
