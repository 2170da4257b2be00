using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;
using Mosaik.Streams.Protocol.Broadcasting;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver.Broadcasting;

/// <summary>
/// Selects the recipients of each message of one broadcast, and registers its connections (links) with <see cref="BroadcastPeers"/>. Thread-safe.
/// </summary>
/// <remarks>
/// <para>A sender may skip a peer that does not subscribe to a topic, but its copy of the peer's subscriptions (the <i>route</i>) may be
/// outdated. The subscriber therefore grants the sender a <i>lease</i>: permission to trust the route for a short time. Without a lease, the
/// sender sends everything. A new subscription is confirmed once each sender has acknowledged it or holds no older lease.</para>
/// <para>Every node is both a sender and a subscriber, so it has two links to each peer. The control messages of both roles flow opposite
/// to the data: this node writes them to its receiving link, and reads them from its sending link.</para>
/// <para>Lock order: the broadcast sender's lock, then this lock.</para>
/// </remarks>
internal sealed class BroadcastRouter
{
    private static readonly TimeSpan TickInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>How long this node keeps renewing its leases after it last published to a topic or looked up its subscribers.</summary>
    private static readonly TimeSpan LeaseRenewalWindow = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private readonly StreamContext _context;
    private readonly List<SendingLink> _sendingLinks = [];
    private readonly List<ReceivingLink> _receivingLinks = [];
    private readonly PriorityQueue<Completion, ulong> _confirmationsByVersion = new(); // each new subscription gets the next version
    private readonly SubscriberCore? _subscriber; // this node's subscriptions, with one session per sender; null without topics
    private readonly ITimer? _timer;
    private TimeSpan _renewLeasesUntil;
    private bool _isTicking, _isClosed;

    public BroadcastRouter(StreamContext context, bool hasTopics)
    {
        _context = context;
        if (!hasTopics)
            return;
        _subscriber = new SubscriberCore(context.Random.NextUInt64());
        _timer = context.TimeProvider.StartTimer(
            static self => ((BroadcastRouter)self!).OnTick(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    private SubscriberCore Subscriber => _subscriber ?? throw new InvalidOperationException("The broadcast was opened without topics.");

    /// <summary>Subscribes to a topic. Completes once every sender is guaranteed to send this node the topic's messages.</summary>
    public ValueTask SubscribeAsync(Topic topic)
    {
        lock (_lock)
        {
            var version = Subscriber.Subscribe(topic, _context.Now);
            ApplyEffects();
            if (version <= Subscriber.ConfirmedVersion || _isClosed)
                return default;
            var confirmation = new Completion(_context.Scheduler);
            _confirmationsByVersion.Enqueue(confirmation, version);
            return confirmation.WaitAsync();
        }
    }

    public void Unsubscribe(Topic topic)
    {
        lock (_lock)
        {
            Subscriber.Unsubscribe(topic);
            ApplyEffects();
        }
    }

    /// <summary>Returns the send queues (backlogs) of the given peers.</summary>
    public List<Backlog> GetRecipients(PeerId[] peers)
    {
        List<Backlog> recipients = [];
        lock (_lock)
        {
            foreach (var sendingLink in _sendingLinks)
            {
                if (peers.Contains(sendingLink.Link.RemoteId))
                    recipients.Add(sendingLink.Backlog);
            }
        }

        return recipients;
    }

    /// <summary>Returns the backlogs of the peers that may subscribe to one of the topics.</summary>
    public List<Backlog> GetRecipients(ReadOnlySpan<Topic> topics) => SelectRecipients(topics, static sendingLink => sendingLink.Backlog);

    /// <summary>
    /// Returns the connected peers that may subscribe to the topic. <c>IsLikely</c> is true if a peer's last known subscriptions include
    /// the topic.
    /// </summary>
    public List<(PeerId Peer, bool IsLikely)> GetSubscribers(Topic topic) =>
        SelectRecipients([topic], sendingLink => (sendingLink.Link.RemoteId, sendingLink.Route.IsLikelySubscribed([topic])));

    public SendingLink AddSendingLink(Link link, Backlog backlog)
    {
        var sendingLink = new SendingLink(link, backlog, new RouteCore());
        lock (_lock)
            _sendingLinks.Add(sendingLink);
        _context.BroadcastPeers.Add(link, probe: null); // a probe is a control message, so only a receiving link can send one
        return sendingLink;
    }

    public void Remove(SendingLink sendingLink)
    {
        lock (_lock)
            _sendingLinks.Remove(sendingLink);
        _context.BroadcastPeers.Remove(sendingLink.Link);
    }

    /// <summary>Registers a link from a sender. <paramref name="wake"/> is set when the returned channel has a control message to write.</summary>
    public IBackChannel AddReceivingLink(Link link, Signal wake)
    {
        ReceivingLink receivingLink;
        lock (_lock)
        {
            receivingLink = new ReceivingLink(this, link, wake, _subscriber?.OpenSession());
            _receivingLinks.Add(receivingLink);
            ApplyEffects();
        }

        _context.BroadcastPeers.Add(link, receivingLink.Probe);
        return receivingLink;
    }

    /// <summary>Handles a control message. Unknown message kinds are ignored, so that later releases can add more.</summary>
    public void OnMessage(SendingLink sendingLink, ReadOnlySpan<byte> bytes)
    {
        if (_subscriber is null)
            return;
        if (ControlMessage.Decode(bytes) is not { } message || message.Kind == ControlKind.Probe)
            return; // the transport acknowledges a failure detector's probe
        lock (_lock)
        {
            var now = _context.Now;

            // Subscription updates and lease grants are for this node as a sender. All other kinds are for this node as a subscriber.
            if (message.Kind == ControlKind.Update)
                sendingLink.Route.OnBitmapUpdate(message);
            else if (message.Kind == ControlKind.LeaseGrant)
                sendingLink.Route.OnLeaseGrant(message, now);
            else if (FindReceivingLink(sendingLink.Link.RemoteId) is { SenderSession: { } session })
                _subscriber.OnMessage(session, message, now); // an acknowledgement or a lease request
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
            while (_confirmationsByVersion.TryDequeue(out var waiter, out _))
                waiter.TrySetResult();
        }
    }

    private List<TResult> SelectRecipients<TResult>(ReadOnlySpan<Topic> topics, Func<SendingLink, TResult> selector)
    {
        List<TResult> results = [];
        lock (_lock)
        {
            var now = _context.Now;
            foreach (var sendingLink in _sendingLinks)
            {
                if (sendingLink.Route.MustSend(topics, now))
                    results.Add(selector(sendingLink));
            }

            // Leases are renewed only while topics are in use. Resume the renewals immediately after an idle period.
            var wasIdle = now >= _renewLeasesUntil;
            _renewLeasesUntil = now + LeaseRenewalWindow;
            if (wasIdle)
                RenewLeases(now);
        }

        return results;
    }

    private void OnTick()
    {
        lock (_lock)
        {
            _isTicking = false;
            Subscriber.OnTick(_context.Now);
            RenewLeases(_context.Now);
        }
    }

    private void RenewLeases(TimeSpan now)
    {
        if (now < _renewLeasesUntil)
            _sendingLinks.ForEach(sendingLink => sendingLink.Route.RenewLease(now));
        ApplyEffects();
    }

    /// <summary>Wakes the links that have a control message, completes confirmed subscriptions and starts the timer. Requires the lock.</summary>
    private void ApplyEffects()
    {
        if (_subscriber is null || _isClosed)
            return;
        foreach (var receivingLink in _receivingLinks)
        {
            if (receivingLink.SenderSession is { HasMessage: true })
                receivingLink.Wake.Set();
        }

        foreach (var sendingLink in _sendingLinks)
        {
            if (sendingLink.Route.HasControlMessage)
                FindReceivingLink(sendingLink.Link.RemoteId)?.Wake.Set();
        }

        while (_confirmationsByVersion.TryPeek(out _, out var version) && version <= _subscriber.ConfirmedVersion)
            _confirmationsByVersion.Dequeue().TrySetResult();
        if (_isTicking || _timer is null)
            return;
        if (_context.Now < _renewLeasesUntil || _subscriber.NeedsTicks)
            _isTicking = _timer.Change(TickInterval, Timeout.InfiniteTimeSpan);
    }

    private ReceivingLink? FindReceivingLink(PeerId peer) => _receivingLinks.FindLast(receivingLink => receivingLink.Link.RemoteId == peer);

    /// <summary>Returns the next control message for a peer: first from this node as a sender, then from this node as a subscriber.</summary>
    private ControlMessage? TakeMessage(ReceivingLink receivingLink)
    {
        lock (_lock)
        {
            if (receivingLink.SenderSession is not { } session)
                return null; // the broadcast has no topics
            var sendingLink = _sendingLinks.Find(other => other.Route.HasControlMessage && other.Link.RemoteId == receivingLink.Link.RemoteId);
            return sendingLink?.Route.TakeControlMessage(_context.Now) ?? Subscriber.TakeMessage(session);
        }
    }

    private void Remove(ReceivingLink receivingLink)
    {
        _context.BroadcastPeers.Remove(receivingLink.Link);
        lock (_lock)
        {
            _receivingLinks.Remove(receivingLink);
            if (receivingLink.SenderSession is { } session)
                Subscriber.CloseSession(session, _context.Now);
            ApplyEffects();
        }
    }

    /// <summary>A connection on which this node sends.</summary>
    internal sealed record SendingLink(Link Link, Backlog Backlog, RouteCore Route);

    /// <summary>A connection on which this node listens. Its reverse direction carries the control messages for that peer.</summary>
    private sealed class ReceivingLink(BroadcastRouter router, Link link, Signal wake, SubscriberCore.SenderSession? session) : IBackChannel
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

        public byte[]? TakeMessage()
        {
            var mustProbe = Interlocked.Exchange(ref _isProbePending, 0) != 0;
            var message = mustProbe ? new ControlMessage(ControlKind.Probe, Epoch: 0, Value: 0) : router.TakeMessage(this);
            return message?.Encode();
        }

        public void OnClosed() => router.Remove(this);
    }
}
