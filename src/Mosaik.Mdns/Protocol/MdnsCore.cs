namespace Mosaik.Mdns.Protocol;

/// <summary>Schedules a node's mDNS queries and responses on one network interface.</summary>
/// <remarks>
/// <para>The schedule limits the total multicast traffic. Each node sends a query after a random delay that grows with the number of nodes,
/// unless it receives a query first. After a query, each node schedules a response at a random time, and cancels the response if two other
/// nodes respond first. A node that has responded delays its responses to the next queries, so that every node eventually responds.</para>
/// <para>An idle node queries every 10 s. Startup, an address change or a peer lookup makes the node active, which shortens the interval to
/// 0.7 s. The node stays active for 10 s, or for 60 s if it has no gossip neighbors.</para>
/// <para>This class does no I/O and reads no clock. Call <see cref="TakeDueMessage"/> at <see cref="NextTimeout"/>.</para>
/// </remarks>
internal sealed class MdnsCore
{
    private const int ResponsesPerQuery = 2; // the target rate (2.5 responses/s) times the 0.7 s query interval, rounded up
    private const int MaxBackoffSlots = 10;
    private const int QueriesPerRound = 3; // queries and responses can be lost

    private static readonly TimeSpan ActiveInterval = TimeSpan.FromSeconds(0.7);
    private static readonly TimeSpan ActiveJitter = ActiveInterval / 10;
    private static readonly TimeSpan IdleInterval = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan IdleJitter = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan ResponseSlot = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan ActiveDuration = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan IsolatedActiveDuration = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan MinAnnouncementLifetime = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan MaxAnnouncementLifetime = TimeSpan.FromMinutes(5);

    // The query intervals plus half of their jitter.
    private static readonly TimeSpan MeanActiveInterval = TimeSpan.FromSeconds(0.735);
    private static readonly TimeSpan MeanIdleInterval = TimeSpan.FromSeconds(10.5);

    private readonly string _localInstance;
    private readonly Func<double> _random;
    private readonly KnownNodes _knownNodes = new();
    private readonly HashSet<string> _responders = new(StringComparer.Ordinal);
    private bool _isResponsePending;
    private bool _overIpv6; // a response uses the IP version of its query
    private bool _isIsolated = true;
    private int _backoffSlots; // extra response slots to wait, because this node has responded recently
    private TimeSpan _activatedAt;
    private (int Count, TimeSpan LastAt, int KnownNodes) _roundQueries;

    /// <summary>Schedules the first query.</summary>
    /// <param name="localInstance">This node's mDNS instance name.</param>
    /// <param name="random">Returns a random number in [0, 1).</param>
    /// <param name="now">The monotonic time.</param>
    public MdnsCore(string localInstance, Func<double> random, TimeSpan now)
    {
        _localInstance = localInstance;
        _random = random;
        _activatedAt = now;
        ScheduleQuery(now);
    }

    /// <summary>Whether the interface has IPv4. Queries use IPv4 if it does, and IPv6 otherwise.</summary>
    public bool HasIpv4 { get; set; }

    /// <summary>
    /// Whether at least three queries have had a full interval for their responses, and the last of them has revealed no further node. The
    /// round counts queries instead of time, so it lasts longer on a host that is too busy to send them.
    /// </summary>
    public bool HasFinishedFirstRound { get; private set; }

    /// <summary>The time at which <see cref="TakeDueMessage"/> must be called next.</summary>
    public TimeSpan NextTimeout { get; private set; }

    /// <summary>The number of other nodes known on this interface. The minimum is 1, because delays are multiplied by this value.</summary>
    public int NodeCount => Math.Max(1, _knownNodes.Count);

    /// <summary>
    /// Returns how long an announcement received at <paramref name="now"/> stays valid. With two responses per query, a node responds about
    /// every NodeCount / 2 queries, so the factor 1.5 covers three such periods.
    /// </summary>
    public TimeSpan GetAnnouncementLifetime(TimeSpan now)
    {
        var lifetime = (IsActive(now) ? MeanActiveInterval : MeanIdleInterval) * (1.5 * NodeCount);
        return TimeSpan.FromTicks(Math.Clamp(lifetime.Ticks, MinAnnouncementLifetime.Ticks, MaxAnnouncementLifetime.Ticks));
    }

    /// <summary>Makes the node active, so that it uses the short query interval.</summary>
    public void BoostQueryRate(TimeSpan now)
    {
        _activatedAt = now;
        if (!_isResponsePending && NextTimeout > now + ActiveInterval + ActiveJitter)
            ScheduleQuery(now);
    }

    /// <summary>Handles a received query. Because of multicast loopback, the sender may be this node.</summary>
    public void OnQuery(bool overIpv6, TimeSpan now)
    {
        if (!_isResponsePending)
            ScheduleResponse(overIpv6, now);
    }

    /// <summary>Handles a received response. Returns true if the sender is new or has changed its endpoints.</summary>
    public bool OnResponse(MdnsAnnouncement announcement, TimeSpan now)
    {
        if (announcement.Instance == _localInstance)
            return false;
        var isNewOrMoved = _knownNodes.AddOrUpdate(announcement, now + GetAnnouncementLifetime(now));
        if (_isResponsePending && _responders.Add(announcement.Instance) && _responders.Count >= ResponsesPerQuery)
        {
            _backoffSlots = Math.Max(0, _backoffSlots - 1);
            ScheduleQuery(now); // replaces the pending response, because enough other nodes have responded
        }

        return isNewOrMoved;
    }

    /// <summary>Returns the message to send, or null if none is due.</summary>
    /// <param name="now">The monotonic time.</param>
    /// <param name="isIsolated">Whether the node has no neighbors in its Mosaik network.</param>
    public MdnsSendRequest? TakeDueMessage(TimeSpan now, bool isIsolated)
    {
        if (isIsolated && !_isIsolated)
            _activatedAt = now;
        _isIsolated = isIsolated;
        if (now < NextTimeout)
            return null;
        _knownNodes.Expire(now);
        if (_isResponsePending)
        {
            _backoffSlots = Math.Min(MaxBackoffSlots, NodeCount / ResponsesPerQuery); // gives the other nodes their turn
            ScheduleQuery(now);
            return new MdnsSendRequest(IsQuery: false, _overIpv6);
        }

        ScheduleResponse(overIpv6: !HasIpv4, now); // a node also answers its own query
        return new MdnsSendRequest(IsQuery: true, _overIpv6);
    }

    private bool IsActive(TimeSpan now) => now - _activatedAt < (_isIsolated ? IsolatedActiveDuration : ActiveDuration);

    private void ScheduleQuery(TimeSpan now)
    {
        _isResponsePending = false;
        NextTimeout = now + (IsActive(now) ? ActiveInterval + (ActiveJitter * NodeCount * _random()) : IdleInterval + (IdleJitter * _random()));
    }

    // A query ends the interval of the previous query. A burst of queries, such as the backlog after a stall, counts once.
    private void CountQuery(TimeSpan now)
    {
        if (_roundQueries.Count > 0 && now - _roundQueries.LastAt < ActiveInterval)
            return;
        HasFinishedFirstRound |= _roundQueries.Count >= QueriesPerRound && _knownNodes.Count <= _roundQueries.KnownNodes;
        _roundQueries = (_roundQueries.Count + 1, now, _knownNodes.Count);
    }

    private void ScheduleResponse(bool overIpv6, TimeSpan now)
    {
        CountQuery(now);
        _isResponsePending = true;
        _overIpv6 = overIpv6;
        _responders.Clear();

        // Spread the nodes over enough time slots that about ResponsesPerQuery of them fall into the first slot.
        NextTimeout = now + (ResponseSlot * ((_random() * NodeCount / ResponsesPerQuery) + _backoffSlots));
    }
}
