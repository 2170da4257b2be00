using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;
using Mosaik.Streams.Protocol.Broadcasting;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver.Broadcasting;

/// <summary>
/// Manages the connections of one broadcast. It selects each message's recipients, exchanges topic subscriptions and leases, and registers
/// the connections with the failure detector. A lease is a period during which a sender may rely on its copy of a peer's subscriptions.
/// Thread-safe.
/// </summary>
/// <remarks>Lock order: the broadcast sender's lock, then this lock.</remarks>
internal sealed class Router
{
    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(250);

    /// <summary>How long this node keeps renewing its leases after it last published to a topic.</summary>
    private static readonly TimeSpan ActiveTime = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private readonly StreamContext _context;
    private readonly List<Outlet> _outlets = [];
    private readonly List<Inlet> _inlets = [];
    private readonly PriorityQueue<Completion, ulong> _waiters = new();
    private readonly SubscriberCore? _subscriber;
    private readonly ITimer? _timer;
    private TimeSpan _activeUntil;
    private bool _isTicking, _isClosed;

    public Router(StreamContext context, bool hasTopics)
    {
        _context = context;
        if (!hasTopics)
            return;
        _subscriber = new SubscriberCore(context.Random.NextUInt64());
        _timer = context.TimeProvider.StartTimer(static self => ((Router)self!).OnTick(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    private SubscriberCore Subscriber => _subscriber ?? throw new InvalidOperationException("The broadcast was opened without topics.");

    /// <summary>Subscribes to a topic. Completes once every sender is guaranteed to send this node the topic's messages.</summary>
    public ValueTask SubscribeAsync(Topic topic)
    {
        lock (_lock)
        {
            var version = Subscriber.Add(topic, _context.Now);
            ApplyEffects();
            if (version <= Subscriber.Confirmed || _isClosed)
                return default;
            var confirmed = new Completion(_context.Scheduler);
            _waiters.Enqueue(confirmed, version);
            return confirmed.WaitAsync();
        }
    }

    public void Unsubscribe(Topic topic)
    {
        lock (_lock)
        {
            Subscriber.Remove(topic);
            ApplyEffects();
        }
    }

    /// <summary>
    /// Returns the send queues (backlogs) of the given peers. Nodes that run earlier releases are always included, because they must
    /// receive every message.
    /// </summary>
    public List<Backlog> RecipientsOf(PeerId[] peers)
    {
        List<Backlog> recipients = [];
        lock (_lock)
        {
            foreach (var outlet in _outlets)
            {
                if (!outlet.IsAddressable || peers.Contains(outlet.Link.RemoteId))
                    recipients.Add(outlet.Backlog);
            }
        }

        return recipients;
    }

    /// <summary>Returns the backlogs of the peers that may subscribe to one of the topics.</summary>
    public List<Backlog> RecipientsOf(ReadOnlySpan<Topic> topics) => Select(topics, static outlet => outlet.Backlog);

    /// <summary>
    /// Returns the connected peers that may subscribe to the topic. <c>IsLikely</c> is true if a peer's last known subscriptions include
    /// the topic.
    /// </summary>
    public List<(PeerId Peer, bool IsLikely)> SubscribersOf(Topic topic) =>
        Select([topic], outlet => (outlet.Link.RemoteId, outlet.Route.WasSubscribed([topic])));

    public Outlet AddOutlet(Link link, Backlog backlog, bool isAddressable)
    {
        var outlet = new Outlet(link, backlog, isAddressable, new RouteCore());
        lock (_lock)
            _outlets.Add(outlet);
        _context.FailureDetector.Add(link, probe: null);
        return outlet;
    }

    public void Remove(Outlet outlet)
    {
        lock (_lock)
            _outlets.Remove(outlet);
        _context.FailureDetector.Remove(outlet.Link);
    }

    /// <summary>Registers this node's connection to a sender.</summary>
    public IBackChannel AddInlet(Link link, Signal wake)
    {
        Inlet inlet;
        lock (_lock)
        {
            _inlets.Add(inlet = new Inlet(this, link, wake, _subscriber?.Open()));
            ApplyEffects();
        }

        _context.FailureDetector.Add(link, inlet.Probe);
        return inlet;
    }

    /// <summary>Handles a control message. Unknown message kinds are ignored, so that later releases can add more.</summary>
    public void OnMessage(Outlet outlet, ReadOnlySpan<byte> bytes)
    {
        if (_subscriber is null || !outlet.IsAddressable || ControlMessage.Decode(bytes) is not { Kind: not ControlKind.Probe } message)
            return;
        lock (_lock)
        {
            var now = _context.Now;
            if (message.Kind == ControlKind.Update)
            {
                outlet.Route.OnUpdate(message);
            }
            else if (message.Kind == ControlKind.Grant)
            {
                outlet.Route.OnGrant(message, now);
            }
            else if (_inlets.FindLast(inlet => inlet.Link.RemoteId == outlet.Link.RemoteId) is { Feed: { } feed })
            {
                _subscriber.OnMessage(feed, message, now);
            }

            ApplyEffects();
        }
    }

    /// <summary>Stops the timer and completes pending subscriptions, because no more messages will be received.</summary>
    public void Close()
    {
        lock (_lock)
        {
            _isClosed = true;
            _timer?.Dispose();
            while (_waiters.TryDequeue(out var waiter, out _))
                waiter.TrySetResult();
        }
    }

    private List<TResult> Select<TResult>(ReadOnlySpan<Topic> topics, Func<Outlet, TResult> select)
    {
        List<TResult> selected = [];
        lock (_lock)
        {
            var now = _context.Now;
            foreach (var outlet in _outlets)
            {
                if (outlet.Route.MustSend(topics, now))
                    selected.Add(select(outlet));
            }

            var wasIdle = now >= _activeUntil;
            _activeUntil = now + ActiveTime;
            if (wasIdle)
                Renew(now);
        }

        return selected;
    }

    private void OnTick()
    {
        lock (_lock)
        {
            _isTicking = false;
            Subscriber.OnTick(_context.Now);
            Renew(_context.Now);
        }
    }

    private void Renew(TimeSpan now)
    {
        if (now < _activeUntil)
            _outlets.ForEach(outlet => outlet.Route.Renew(now));
        ApplyEffects();
    }

    /// <summary>
    /// Wakes the writers that have a control message, completes confirmed subscriptions and starts the timer. The caller must hold the
    /// lock.
    /// </summary>
    private void ApplyEffects()
    {
        if (_subscriber is null || _isClosed)
            return;
        foreach (var inlet in _inlets)
        {
            if (inlet.Feed?.HasMessage == true)
                inlet.Wake.Set();
        }

        foreach (var outlet in _outlets)
        {
            if (outlet.Route.HasMessage)
                _inlets.FindLast(inlet => inlet.Link.RemoteId == outlet.Link.RemoteId)?.Wake.Set();
        }

        while (_waiters.TryPeek(out _, out var version) && version <= _subscriber.Confirmed)
            _waiters.Dequeue().TrySetResult();
        if (!_isTicking && (_context.Now < _activeUntil || _subscriber.NeedsTicks))
            _isTicking = _timer?.Change(Tick, Timeout.InfiniteTimeSpan) == true;
    }

    private ControlMessage? TakeMessage(Inlet inlet)
    {
        lock (_lock)
        {
            return inlet.Feed is null ? null
                : _outlets.Find(outlet => outlet.Route.HasMessage && outlet.Link.RemoteId == inlet.Link.RemoteId)?.Route.TakeMessage(_context.Now)
                    ?? Subscriber.TakeMessage(inlet.Feed);
        }
    }

    private void Remove(Inlet inlet)
    {
        _context.FailureDetector.Remove(inlet.Link);
        lock (_lock)
        {
            _inlets.Remove(inlet);
            if (inlet.Feed is { } feed)
                Subscriber.Close(feed, _context.Now);
            ApplyEffects();
        }
    }

    /// <summary>A connection on which this node sends.</summary>
    internal sealed record Outlet(Link Link, Backlog Backlog, bool IsAddressable, RouteCore Route);

    /// <summary>A connection on which this node listens. Its reverse direction carries the control messages for that peer.</summary>
    private sealed class Inlet(Router router, Link link, Signal wake, SubscriberCore.Feed? feed) : IBackChannel
    {
        private int _isProbePending;

        public Link Link => link;

        public Signal Wake => wake;

        public SubscriberCore.Feed? Feed => feed;

        public void Probe()
        {
            Volatile.Write(ref _isProbePending, 1);
            wake.Set();
        }

        public byte[]? TakeMessage() =>
            (Interlocked.Exchange(ref _isProbePending, 0) != 0 ? new ControlMessage(ControlKind.Probe, 0, 0) : router.TakeMessage(this))?.Encode();

        public void OnEnded() => router.Remove(this);
    }
}
