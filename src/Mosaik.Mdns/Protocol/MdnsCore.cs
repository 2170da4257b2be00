namespace Mosaik.Mdns.Protocol;

/// <summary>Schedules a node's mDNS queries and responses on one network interface.</summary>
/// <remarks>
/// <para>The nodes share the load. Each queries after a random delay that grows with the number of nodes, unless it receives a query first.
/// After a query, each node schedules a response at a random time, and suppresses it if two other nodes respond first. A node that has
/// responded adds a backoff for the next rounds, so that all nodes get a turn.</para> <para>The query interval is 0.7 s for 10 s after an
/// event (startup, address change or peer lookup), or for 60 s if the node has no neighbors. Otherwise it is 10 s.</para> <para>This class
/// does no I/O and reads no clock. Call <see cref="TakeDue"/> at <see cref="NextTimeout"/>.</para>
/// </remarks>
internal sealed class MdnsCore
{
    private const int Enough = 2; // 2.5 responses per second times the query interval, rounded up
    private const int MaxExtraSteps = 10;

    private static readonly TimeSpan ActiveWait = TimeSpan.FromSeconds(0.7);
    private static readonly TimeSpan ActiveSpread = ActiveWait / 10;
    private static readonly TimeSpan IdleWait = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan IdleSpread = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan AnswerSpread = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan ActiveAfterEvent = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan ActiveWhileAlone = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan ShortestLifetime = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan LongestLifetime = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan ActiveRound = TimeSpan.FromSeconds(0.735);
    private static readonly TimeSpan IdleRound = TimeSpan.FromSeconds(10.5);

    private readonly string _self;
    private readonly Func<double> _random;
    private readonly KnownNodes _known = new();
    private readonly HashSet<string> _answered = new(StringComparer.Ordinal);
    private bool _isAnswering;
    private bool _overIpv6;
    private bool _isAlone = true;
    private int _extraSteps;
    private TimeSpan _lastEvent;

    /// <summary>Schedules the first query.</summary>
    /// <param name="self">The name of this node.</param>
    /// <param name="random">Returns a random number in [0, 1).</param>
    /// <param name="now">The monotonic time.</param>
    public MdnsCore(string self, Func<double> random, TimeSpan now)
    {
        _self = self;
        _random = random;
        _lastEvent = now;
        Wait(now);
    }

    /// <summary>Whether the interface has IPv4. Queries use IPv4 if it does, and IPv6 otherwise.</summary>
    public bool HasIpv4 { get; set; }

    /// <summary>The time at which <see cref="TakeDue"/> must be called next.</summary>
    public TimeSpan NextTimeout { get; private set; }

    /// <summary>The number of other nodes known on this interface, but at least 1, because it scales the delays.</summary>
    public int Size => Math.Max(1, _known.Count);

    /// <summary>Returns how long an announcement received at <paramref name="now"/> stays valid.</summary>
    public TimeSpan LifetimeAt(TimeSpan now)
    {
        var lifetime = (IsActive(now) ? ActiveRound : IdleRound) * (1.5 * Size);
        return lifetime < ShortestLifetime ? ShortestLifetime : lifetime > LongestLifetime ? LongestLifetime : lifetime;
    }

    /// <summary>Switches to the short query interval.</summary>
    public void Hurry(TimeSpan now)
    {
        _lastEvent = now;
        if (!_isAnswering && NextTimeout > now + ActiveWait + ActiveSpread)
            Wait(now);
    }

    /// <summary>Handles a query, which may be this node's own.</summary>
    public void OnQuery(bool overIpv6, TimeSpan now)
    {
        if (!_isAnswering)
            DrawAnswer(overIpv6, now);
    }

    /// <summary>Handles a response. Returns true if the node is new or its endpoints changed.</summary>
    public bool OnAnswer(MdnsAnnouncement heard, TimeSpan now)
    {
        if (heard.Instance == _self)
            return false;
        var isNews = _known.Hear(heard, now + LifetimeAt(now));
        if (_isAnswering && _answered.Add(heard.Instance) && _answered.Count >= Enough)
        {
            _extraSteps = Math.Max(0, _extraSteps - 1);
            Wait(now);
        }

        return isNews;
    }

    /// <summary>Returns the message to send, or null if none is due.</summary>
    /// <param name="now">The monotonic time.</param>
    /// <param name="isAlone">Whether the node has no neighbors in its Mosaik network.</param>
    public MdnsSending? TakeDue(TimeSpan now, bool isAlone)
    {
        if (isAlone && !_isAlone)
            _lastEvent = now;
        _isAlone = isAlone;
        if (now < NextTimeout)
            return null;
        _known.Expire(now);
        if (_isAnswering)
        {
            _extraSteps = Math.Min(MaxExtraSteps, Size / Enough);
            Wait(now);
            return new MdnsSending(IsQuery: false, _overIpv6);
        }

        DrawAnswer(!HasIpv4, now);
        return new MdnsSending(IsQuery: true, _overIpv6);
    }

    private bool IsActive(TimeSpan now) => now - _lastEvent < (_isAlone ? ActiveWhileAlone : ActiveAfterEvent);

    private void Wait(TimeSpan now)
    {
        _isAnswering = false;
        NextTimeout = now + (IsActive(now) ? ActiveWait + (ActiveSpread * Size * _random()) : IdleWait + (IdleSpread * _random()));
    }

    private void DrawAnswer(bool overIpv6, TimeSpan now)
    {
        _isAnswering = true;
        _overIpv6 = overIpv6;
        _answered.Clear();
        NextTimeout = now + (AnswerSpread * ((_random() * Size / Enough) + _extraSteps));
    }
}
