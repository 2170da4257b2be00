using Mosaik.Discovery.Protocol.Announcing;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Discovery.Protocol;

/// <summary>Schedules RTT probes for peers without a recent sample. At most 8 probes run concurrently.</summary>
/// <remarks>
/// At the start of each probe interval, every peer that needs a probe is assigned a random time within the interval. The probe is skipped
/// if a sample arrives before that time. A failed probe is retried in the next interval and has no other effect.
/// </remarks>
internal sealed class RttProber(DiscoveryOptions options, RandomSource random)
{
    public const int MaxConcurrentProbes = 8;

    private readonly Dictionary<PeerId, TimeSpan> _lastSampledAt = [];
    private readonly PriorityQueue<PeerId, TimeSpan> _scheduledProbes = new();
    private readonly HashSet<PeerId> _runningProbes = [];
    private TimeSpan _nextRoundAt;

    /// <summary>The time at which <see cref="CollectDue"/> must be called next, or null if probing is disabled.</summary>
    public TimeSpan? NextDueAt
    {
        get
        {
            if (options.RttProbe == RttProbe.Never)
                return null;
            if (_runningProbes.Count < MaxConcurrentProbes && _scheduledProbes.TryPeek(out _, out var probeAt))
                return TimeMath.Min(probeAt, _nextRoundAt);
            return _nextRoundAt;
        }
    }

    public void Start(TimeSpan now) => _nextRoundAt = now + GetJitteredInterval();

    public void OnSample(PeerId id, TimeSpan now) => _lastSampledAt[id] = now;

    public void RemovePeer(PeerId id) => _lastSampledAt.Remove(id);

    public void OnProbeFinished(PeerId id) => _runningProbes.Remove(id);

    /// <summary>Collects the peers to ping now.</summary>
    /// <param name="now">Monotonic time.</param>
    /// <param name="getSignedPeers">Returns the peers that have unexpired signed entries, sorted by id.</param>
    /// <param name="isFresh">Returns true if a peer's entry has not expired.</param>
    /// <param name="probes">Receives the peers.</param>
    public void CollectDue(
        TimeSpan now, Func<IEnumerable<PeerId>> getSignedPeers, Predicate<PeerId> isFresh, List<PeerId> probes)
    {
        if (options.RttProbe == RttProbe.Never)
            return;
        if (now >= _nextRoundAt)
        {
            var interval = GetJitteredInterval();
            _nextRoundAt = now + interval;
            _scheduledProbes.Clear(); // probes left over from the last round are rescheduled below
            foreach (var id in getSignedPeers())
            {
                if (IsProbingNeeded && !_runningProbes.Contains(id) && !HasRecentSample(id, now))
                    _scheduledProbes.Enqueue(id, now + (interval * random.NextDouble()));
            }
        }
        while (_runningProbes.Count < MaxConcurrentProbes && _scheduledProbes.TryPeek(out var peer, out var time) && time <= now)
        {
            _scheduledProbes.Dequeue();
            if (isFresh(peer) && !HasRecentSample(peer, now) && _runningProbes.Add(peer))
                probes.Add(peer);
        }
    }

    // Unless probing is always on, round-trip times are needed only to enforce the MaxRtt limit.
    private bool IsProbingNeeded => options.RttProbe == RttProbe.Always || options.MaxRtt is not null;

    private bool HasRecentSample(PeerId id, TimeSpan now) =>
        _lastSampledAt.TryGetValue(id, out var time) && now - time < options.RttProbeInterval;

    private TimeSpan GetJitteredInterval() => KeepAliveSchedule.ComputeDelay(options.RttProbeInterval, jitter: 0.5, random.NextDouble());
}
