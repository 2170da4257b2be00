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
    private readonly HashSet<(IPAddress From, IPAddress To)> _blockedLinks = [];
    private readonly HashSet<IPAddress> _isolatedHosts = [];
    private readonly Dictionary<(IPAddress From, IPAddress To), LinkQueueState> _queueStates = [];
    private LinkConditions _defaultConditions = new();

    internal SimulatedLinks(RandomSource random) => _random = random;

    /// <summary>Called after a link changes. The callback must not modify links.</summary>
    internal Action? Changed { get; set; }

    /// <summary>The conditions of all links that have no conditions of their own.</summary>
    public LinkConditions Default
    {
        get
        {
            lock (_lock)
                return _defaultConditions;
        }

        set
        {
            ArgumentNullException.ThrowIfNull(value);
            lock (_lock)
                _defaultConditions = value;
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
            _blockedLinks.Add((from, to));
        Changed?.Invoke();
    }

    /// <summary>Unblocks the traffic in one direction.</summary>
    /// <param name="from">The sender.</param>
    /// <param name="to">The receiver.</param>
    public void Unblock(IPAddress from, IPAddress to)
    {
        lock (_lock)
            _blockedLinks.Remove((from, to));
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
                    _blockedLinks.Add((host, other));
                    _blockedLinks.Add((other, host));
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
            _blockedLinks.Clear();
            _isolatedHosts.Clear();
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
            return IsBlockedLocked(from, to, GetConditionsLocked(from, to));
    }

    /// <summary>
    /// Partitions <paramref name="hosts"/> from <paramref name="others"/>, and from any host that is added before <see cref="Heal"/> is
    /// called.
    /// </summary>
    internal void Isolate(IReadOnlyCollection<IPAddress> hosts, IEnumerable<IPAddress> others)
    {
        lock (_lock)
            _isolatedHosts.UnionWith(hosts);
        Partition(hosts, others);
    }

    internal bool IsIsolated(IPAddress host)
    {
        lock (_lock)
            return _isolatedHosts.Contains(host);
    }

    /// <summary>Partitions a new host from the hosts that are currently isolated.</summary>
    internal void OnHostAdded(IPAddress host)
    {
        IPAddress[] isolatedHosts;
        lock (_lock)
            isolatedHosts = _isolatedHosts.Contains(host) ? [] : [.. _isolatedHosts];
        if (isolatedHosts.Length > 0)
            Partition([host], isolatedHosts);
    }

    /// <summary>
    /// Returns the arrival time of a reliably sent message, or null if the link is blocked. The time includes queueing, latency and one
    /// retransmission delay per loss. That delay starts at one round trip and doubles with each loss, within the given limits.
    /// </summary>
    internal TimeSpan? GetReliableArrivalTime(
        IPAddress from, IPAddress to, TimeSpan now, int bytes, TimeSpan minRetransmissionDelay, TimeSpan maxRetransmissionDelay)
    {
        lock (_lock)
        {
            var conditions = GetConditionsLocked(from, to);
            if (IsBlockedLocked(from, to, conditions))
                return null;
            var latency = SampleLatencyLocked(conditions);
            // Reliable messages must not be dropped, so a huge datagram size makes the queue practically unlimited.
            var sentAt = now;
            if (conditions.Bandwidth is not null)
                sentAt = Enqueue(from, to, conditions with { MaxDatagramSize = int.MaxValue / MinQueueDatagrams }, now, bytes) ?? now;
            var arrival = sentAt + latency;
            for (var retransmissionDelay = latency * 2; SampleEventLocked(conditions.Loss); retransmissionDelay *= 2)
            {
                retransmissionDelay = TimeSpan.FromTicks(Math.Clamp(retransmissionDelay.Ticks, minRetransmissionDelay.Ticks, maxRetransmissionDelay.Ticks));
                arrival += retransmissionDelay;
            }

            return arrival;
        }
    }

    internal LinkConditions GetConditions(IPAddress from, IPAddress to)
    {
        lock (_lock)
            return GetConditionsLocked(from, to);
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
            var queueState = GetQueueState(from, to);
            var start = queueState.DrainedAt > now ? queueState.DrainedAt : now;
            var queuedBytes = (start - now).TotalSeconds * bandwidth;
            var capacity = Math.Max(
                (double)MinQueueDatagrams * conditions.MaxDatagramSize, bandwidth * 2 * conditions.MaxLatency.TotalSeconds);
            if (queuedBytes + bytes > capacity)
                return null;
            queueState.DrainedAt = start + TimeSpan.FromSeconds((double)bytes / bandwidth);
            return queueState.DrainedAt;
        }
    }

    /// <summary>Adjusts an arrival time so that the datagram does not overtake the previous in-order datagram.</summary>
    internal TimeSpan PreserveOrder(IPAddress from, IPAddress to, TimeSpan arrival)
    {
        lock (_lock)
        {
            var queueState = GetQueueState(from, to);
            if (arrival < queueState.LastArrival)
                arrival = queueState.LastArrival;
            queueState.LastArrival = arrival;
            return arrival;
        }
    }

    private LinkConditions GetConditionsLocked(IPAddress from, IPAddress to) =>
        _conditions.Count > 0 && _conditions.TryGetValue((from, to), out var custom) ? custom : _defaultConditions;

    private bool IsBlockedLocked(IPAddress from, IPAddress to, LinkConditions conditions) =>
        conditions.Loss >= 1 || (_blockedLinks.Count > 0 && _blockedLinks.Contains((from, to)));

    private TimeSpan SampleLatencyLocked(LinkConditions conditions)
    {
        var rangeTicks = (conditions.MaxLatency - conditions.MinLatency).Ticks;
        var ticks = conditions.MinLatency.Ticks + (rangeTicks <= 0 ? 0 : (long)_random.NextBelow((ulong)rangeTicks + 1));
        return TimeSpan.FromTicks(SampleEventLocked(conditions.TailProbability) ? (long)(ticks * conditions.TailFactor) : ticks);
    }

    private bool SampleEventLocked(double probability) => probability > 0 && (probability >= 1 || _random.NextDouble() < probability);

    private LinkQueueState GetQueueState(IPAddress from, IPAddress to)
    {
        if (!_queueStates.TryGetValue((from, to), out var queueState))
            _queueStates[(from, to)] = queueState = new LinkQueueState();
        return queueState;
    }

    private sealed class LinkQueueState
    {
        public TimeSpan DrainedAt { get; set; }

        public TimeSpan LastArrival { get; set; }
    }
}
