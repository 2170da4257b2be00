using System.Net;
using Mosaik.Quic;

namespace Mosaik.Testing;

/// <summary>
/// Controls the connectivity between simulated hosts. Each direction between two hosts has its own conditions and can
/// be blocked separately. Both the datagram network and the in-memory transport use this class.
/// </summary>
/// <remarks>This class is thread-safe. Hosts are identified by IP address, and ports are ignored.</remarks>
public sealed class SimulatedLinks
{
    private const int MinQueueDatagrams = 64;

    private readonly Lock _lock = new();
    private readonly RandomSource _random;
    private readonly Dictionary<(IPAddress From, IPAddress To), LinkConditions> _conditions = [];
    private readonly HashSet<(IPAddress From, IPAddress To)> _blocked = [];
    private readonly HashSet<IPAddress> _isolated = [];
    private readonly Dictionary<(IPAddress From, IPAddress To), Traffic> _traffic = [];
    private LinkConditions _default = new();

    internal SimulatedLinks(RandomSource random) => _random = random;

    /// <summary>Called after a link changes. The callback must not modify links.</summary>
    internal Action? Changed { get; set; }

    /// <summary>The conditions of all links that have no conditions of their own.</summary>
    public LinkConditions Default
    {
        get
        {
            lock (_lock)
                return _default;
        }

        set
        {
            ArgumentNullException.ThrowIfNull(value);
            lock (_lock)
                _default = value;
        }
    }

    /// <summary>Sets the conditions of one direction.</summary>
    /// <param name="from">The sender.</param>
    /// <param name="to">The receiver.</param>
    /// <param name="conditions">The conditions, or null to restore the default.</param>
    public void Set(IPAddress from, IPAddress to, LinkConditions? conditions)
    {
        lock (_lock)
        {
            if (conditions is null)
                _conditions.Remove((from, to));
            else
                _conditions[(from, to)] = conditions;
        }

        Changed?.Invoke();
    }

    /// <summary>Blocks all traffic in one direction.</summary>
    /// <param name="from">The sender.</param>
    /// <param name="to">The receiver.</param>
    public void Block(IPAddress from, IPAddress to)
    {
        lock (_lock)
            _blocked.Add((from, to));
        Changed?.Invoke();
    }

    /// <summary>Unblocks the traffic in one direction.</summary>
    /// <param name="from">The sender.</param>
    /// <param name="to">The receiver.</param>
    public void Unblock(IPAddress from, IPAddress to)
    {
        lock (_lock)
            _blocked.Remove((from, to));
        Changed?.Invoke();
    }

    /// <summary>
    /// Creates a network partition by blocking both directions between every host on one side and every host on the
    /// other.
    /// </summary>
    /// <param name="left">One side.</param>
    /// <param name="right">The other side.</param>
    public void Partition(IEnumerable<IPAddress> left, IEnumerable<IPAddress> right)
    {
        ArgumentNullException.ThrowIfNull(left);
        var others = right.ToArray();
        lock (_lock)
        {
            foreach (var host in left)
            {
                foreach (var other in others)
                {
                    _blocked.Add((host, other));
                    _blocked.Add((other, host));
                }
            }
        }

        Changed?.Invoke();
    }

    /// <summary>Unblocks all links. Their conditions are unchanged.</summary>
    public void Heal()
    {
        lock (_lock)
        {
            _blocked.Clear();
            _isolated.Clear();
        }

        Changed?.Invoke();
    }

    /// <summary>
    /// Returns whether all traffic in one direction is dropped, because the link is blocked or has 100% loss.
    /// </summary>
    /// <param name="from">The sender.</param>
    /// <param name="to">The receiver.</param>
    /// <returns>True if no traffic gets through.</returns>
    public bool IsBlocked(IPAddress from, IPAddress to)
    {
        lock (_lock)
            return IsBlockedLocked(from, to, GetLocked(from, to));
    }

    /// <summary>
    /// Partitions <paramref name="hosts"/> from <paramref name="others"/>, and from any host that is added before <see cref="Heal"/> is
    /// called.
    /// </summary>
    internal void Isolate(IReadOnlyCollection<IPAddress> hosts, IEnumerable<IPAddress> others)
    {
        lock (_lock)
            _isolated.UnionWith(hosts);
        Partition(hosts, others);
    }

    internal bool IsIsolated(IPAddress host)
    {
        lock (_lock)
            return _isolated.Contains(host);
    }

    /// <summary>Partitions a new host from the hosts that are currently isolated.</summary>
    internal void OnHostAdded(IPAddress host)
    {
        IPAddress[] isolated;
        lock (_lock)
            isolated = _isolated.Contains(host) ? [] : [.. _isolated];
        if (isolated.Length > 0)
            Partition([host], isolated);
    }

    /// <summary>
    /// Returns the arrival time of a reliably sent message, or null if the link is blocked. The time includes queueing, latency and one
    /// retransmission delay per loss. That delay doubles with each loss, within the given limits.
    /// </summary>
    internal TimeSpan? GetReliableArrivalTime(
        IPAddress from, IPAddress to, TimeSpan now, int bytes, TimeSpan minRetransmissionDelay, TimeSpan maxRetransmissionDelay)
    {
        lock (_lock)
        {
            var conditions = GetLocked(from, to);
            if (IsBlockedLocked(from, to, conditions))
                return null;
            var latency = SampleLatencyLocked(conditions);
            var arrival = latency + (conditions.Bandwidth is null
                ? now
                : Enqueue(from, to, conditions with { MaxDatagramSize = int.MaxValue / MinQueueDatagrams }, now, bytes) ?? now);
            for (var wait = latency * 2; SampleEventLocked(conditions.Loss); wait *= 2)
            {
                wait = TimeSpan.FromTicks(Math.Clamp(wait.Ticks, minRetransmissionDelay.Ticks, maxRetransmissionDelay.Ticks));
                arrival += wait;
            }

            return arrival;
        }
    }

    internal LinkConditions Get(IPAddress from, IPAddress to)
    {
        lock (_lock)
            return GetLocked(from, to);
    }

    internal TimeSpan SampleLatency(LinkConditions conditions)
    {
        lock (_lock)
            return SampleLatencyLocked(conditions);
    }

    /// <summary>Returns true with the given probability. Probabilities of 0 and 1 consume no random number.</summary>
    internal bool SampleEvent(double probability)
    {
        lock (_lock)
            return SampleEventLocked(probability);
    }

    internal int NextBelow(int exclusiveMax)
    {
        lock (_lock)
            return _random.NextBelow(exclusiveMax);
    }

    /// <summary>
    /// Queues a datagram on a link and returns the time at which it leaves the queue, or null if the queue is full. The queue holds 64 full
    /// datagrams or one bandwidth-delay product, whichever is more.
    /// </summary>
    internal TimeSpan? Enqueue(IPAddress from, IPAddress to, LinkConditions conditions, TimeSpan now, int bytes)
    {
        if (conditions.Bandwidth is not { } bandwidth)
            return now;
        lock (_lock)
        {
            var traffic = TrafficOf(from, to);
            var start = traffic.FreeAt > now ? traffic.FreeAt : now;
            var queued = (start - now).TotalSeconds * bandwidth;
            var capacity = Math.Max(
                (double)MinQueueDatagrams * conditions.MaxDatagramSize, bandwidth * 2 * conditions.MaxLatency.TotalSeconds);
            if (queued + bytes > capacity)
                return null;
            traffic.FreeAt = start + TimeSpan.FromSeconds((double)bytes / bandwidth);
            return traffic.FreeAt;
        }
    }

    /// <summary>Adjusts an arrival time so that the datagram does not overtake the previous in-order datagram.</summary>
    internal TimeSpan PreserveOrder(IPAddress from, IPAddress to, TimeSpan arrival)
    {
        lock (_lock)
        {
            var traffic = TrafficOf(from, to);
            if (arrival < traffic.LastArrival)
                arrival = traffic.LastArrival;
            traffic.LastArrival = arrival;
            return arrival;
        }
    }

    private LinkConditions GetLocked(IPAddress from, IPAddress to) =>
        _conditions.Count > 0 && _conditions.TryGetValue((from, to), out var custom) ? custom : _default;

    private bool IsBlockedLocked(IPAddress from, IPAddress to, LinkConditions conditions) =>
        conditions.Loss >= 1 || (_blocked.Count > 0 && _blocked.Contains((from, to)));

    private TimeSpan SampleLatencyLocked(LinkConditions conditions)
    {
        var span = (conditions.MaxLatency - conditions.MinLatency).Ticks;
        var ticks = conditions.MinLatency.Ticks + (span <= 0 ? 0 : (long)_random.NextBelow((ulong)span + 1));
        return TimeSpan.FromTicks(SampleEventLocked(conditions.TailProbability) ? (long)(ticks * conditions.TailFactor) : ticks);
    }

    private bool SampleEventLocked(double probability) => probability > 0 && (probability >= 1 || _random.NextDouble() < probability);

    private Traffic TrafficOf(IPAddress from, IPAddress to)
    {
        if (!_traffic.TryGetValue((from, to), out var traffic))
            _traffic[(from, to)] = traffic = new Traffic();
        return traffic;
    }

    private sealed class Traffic
    {
        public TimeSpan FreeAt { get; set; }

        public TimeSpan LastArrival { get; set; }
    }
}
