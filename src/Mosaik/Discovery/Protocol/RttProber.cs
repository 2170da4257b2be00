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
    public const int MaxRunning = 8;

    private readonly Dictionary<PeerId, TimeSpan> _sampled = [];
    private readonly PriorityQueue<PeerId, TimeSpan> _planned = new();
    private readonly HashSet<PeerId> _running = [];
    private TimeSpan _nextRound;

    /// <summary>The time at which <see cref="TakeDue"/> must be called next, or null if probing is disabled.</summary>
    public TimeSpan? NextDue => options.RttProbe == RttProbe.Never ? null
        : _running.Count < MaxRunning && _planned.TryPeek(out _, out var planned) && planned < _nextRound ? planned
        : _nextRound;

    public void Start(TimeSpan now) => _nextRound = now + Interval();

    public void OnSample(PeerId id, TimeSpan now) => _sampled[id] = now;

    public void Forget(PeerId id) => _sampled.Remove(id);

    public void OnProbeFinished(PeerId id) => _running.Remove(id);

    /// <summary>Collects the peers to ping now.</summary>
    /// <param name="now">Monotonic time.</param>
    /// <param name="freshSigned">Returns the peers that have unexpired signed entries, sorted by id.</param>
    /// <param name="isFresh">Returns true if a peer's entry has not expired.</param>
    /// <param name="probes">Receives the peers.</param>
    public void TakeDue(
        TimeSpan now, Func<IEnumerable<PeerId>> freshSigned, Predicate<PeerId> isFresh, List<PeerId> probes)
    {
        if (options.RttProbe == RttProbe.Never)
            return;
        if (now >= _nextRound)
        {
            var interval = Interval();
            _nextRound = now + interval;
            _planned.Clear(); // probes left over from the last round are rescheduled below
            foreach (var id in freshSigned())
            {
                if (IsNeeded && !_running.Contains(id) && !HasRecentSample(id, now))
                    _planned.Enqueue(id, now + (interval * random.NextDouble()));
            }
        }
        while (_running.Count < MaxRunning && _planned.TryPeek(out var next, out var at) && at <= now)
        {
            _planned.Dequeue();
            if (!isFresh(next) || HasRecentSample(next, now) || !_running.Add(next))
                continue;
            probes.Add(next);
        }
    }

    private bool IsNeeded => options.RttProbe == RttProbe.Always || options.MaxRtt is not null;

    private bool HasRecentSample(PeerId id, TimeSpan now) =>
        _sampled.TryGetValue(id, out var at) && now - at < options.RttProbeInterval;

    private TimeSpan Interval() => AnnounceClock.Delay(options.RttProbeInterval, 0.5, random.NextDouble());
}
