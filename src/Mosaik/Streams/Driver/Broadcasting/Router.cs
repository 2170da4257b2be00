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
    private readonly List<SendingLink> _sendingLinks = [];
    private readonly List<ReceivingLink> _receivingLinks = [];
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
            foreach (var sending in _sendingLinks)
            {
                if (!sending.IsAddressable || peers.Contains(sending.Link.RemoteId))
                    recipients.Add(sending.Backlog);
            }
        }

        return recipients;
    }

    /// <summary>Returns the backlogs of the peers that may subscribe to one of the topics.</summary>
    public List<Backlog> RecipientsOf(ReadOnlySpan<Topic> topics) => Select(topics, static sending => sending.Backlog);

    /// <summary>
    /// Returns the connected peers that may subscribe to the topic. <c>IsLikely</c> is true if a peer's last known subscriptions include
    /// the topic.
    /// </summary>
    public List<(PeerId Peer, bool IsLikely)> SubscribersOf(Topic topic) =>
        Select([topic], sending => (sending.Link.RemoteId, sending.Route.WasSubscribed([topic])));

    public SendingLink AddSendingLink(Link link, Backlog backlog, bool isAddressable)
    {
        var sending = new SendingLink(link, backlog, isAddressable, new RouteCore());
        lock (_lock)
            _sendingLinks.Add(sending);
        _context.FailureDetector.Add(link, probe: null);
        return sending;
    }

    public void Remove(SendingLink sending)
    {
        lock (_lock)
            _sendingLinks.Remove(sending);
        _context.FailureDetector.Remove(sending.Link);
    }

    /// <summary>Registers this node's connection to a sender.</summary>
    public IBackChannel AddReceivingLink(Link link, Signal wake)
    {
        ReceivingLink receiving;
        lock (_lock)
        {
            _receivingLinks.Add(receiving = new ReceivingLink(this, link, wake, _subscriber?.Open()));
            ApplyEffects();
        }

        _context.FailureDetector.Add(link, receiving.Probe);
        return receiving;
    }

    /// <summary>Handles a control message. Unknown message kinds are ignored, so that later releases can add more.</summary>
    public void OnMessage(SendingLink sending, ReadOnlySpan<byte> bytes)
    {
        if (_subscriber is null || !sending.IsAddressable || ControlMessage.Decode(bytes) is not { Kind: not ControlKind.Probe } message)
            return;
        lock (_lock)
        {
            var now = _context.Now;
            if (message.Kind == ControlKind.Update)
            {
                sending.Route.OnUpdate(message);
            }
            else if (message.Kind == ControlKind.Grant)
            {
                sending.Route.OnGrant(message, now);
            }
            else if (_receivingLinks.FindLast(receiving => receiving.Link.RemoteId == sending.Link.RemoteId) is { SenderSession: { } session })
            {
                _subscriber.OnMessage(session, message, now);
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

    private List<TResult> Select<TResult>(ReadOnlySpan<Topic> topics, Func<SendingLink, TResult> select)
    {
        List<TResult> selected = [];
        lock (_lock)
        {
            var now = _context.Now;
            foreach (var sending in _sendingLinks)
            {
                if (sending.Route.MustSend(topics, now))
                    selected.Add(select(sending));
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
            _sendingLinks.ForEach(sending => sending.Route.Renew(now));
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
        foreach (var receiving in _receivingLinks)
        {
            if (receiving.SenderSession?.HasMessage == true)
                receiving.Wake.Set();
        }

        foreach (var sending in _sendingLinks)
        {
            if (sending.Route.HasMessage)
                _receivingLinks.FindLast(receiving => receiving.Link.RemoteId == sending.Link.RemoteId)?.Wake.Set();
        }

        while (_waiters.TryPeek(out _, out var version) && version <= _subscriber.Confirmed)
            _waiters.Dequeue().TrySetResult();
        if (!_isTicking && (_context.Now < _activeUntil || _subscriber.NeedsTicks))
            _isTicking = _timer?.Change(Tick, Timeout.InfiniteTimeSpan) == true;
    }

    private ControlMessage? TakeMessage(ReceivingLink receiving)
    {
        lock (_lock)
        {
            return receiving.SenderSession is null ? null
                : _sendingLinks.Find(sending => sending.Route.HasMessage && sending.Link.RemoteId == receiving.Link.RemoteId)?.Route.TakeMessage(_context.Now)
                    ?? Subscriber.TakeMessage(receiving.SenderSession);
        }
    }

    private void Remove(ReceivingLink receiving)
    {
        _context.FailureDetector.Remove(receiving.Link);
        lock (_lock)
        {
            _receivingLinks.Remove(receiving);
            if (receiving.SenderSession is { } session)
                Subscriber.Close(session, _context.Now);
            ApplyEffects();
        }
    }

    /// <summary>A connection on which this node sends.</summary>
    internal sealed record SendingLink(Link Link, Backlog Backlog, bool IsAddressable, RouteCore Route);

    /// <summary>A connection on which this node listens. Its reverse direction carries the control messages for that peer.</summary>
    private sealed class ReceivingLink(Router router, Link link, Signal wake, SubscriberCore.SenderSession? session) : IBackChannel
    {
        private int _isProbePending;

        public Link Link => link;

        public Signal Wake => wake;

        public SubscriberCore.SenderSession? SenderSession => session;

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
