using System.Diagnostics;
using System.Threading.Channels;
using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <summary>
/// The one fan-out of a stream on this node, shared by all its producer handles.
/// </summary>
/// <remarks>
/// <para>Publishing happens on the sender's thread: encode, enter the lock, hand a reference to every active
/// subscription, leave, wake the idle writers, or write in the place of one of them. One writer loop per subscription
/// (<see cref="OutgoingSubscription{T}"/>) takes what waits and writes it in one piece. Senders that find no room wait in a
/// first-in-first-out line and are served by whoever makes room. Which subscription gets what is decided by
/// <see cref="FanOutCore"/>; this class adds the lock, the line of senders, the online flag and the life cycle.</para>
/// <para>Life: one handle from the beginning; <see cref="MarkClosed"/>, then <see cref="CloseAsync"/>, once
/// each.</para>
/// <para>Lock order: the channel set's lock may be held when <see cref="_lock"/> is taken, never the other way
/// round. No user code and no await under the lock.</para>
/// </remarks>
internal sealed partial class ProducerDriver<T> : ProducerDriver
{
    private readonly Lock _lock = new();
    private readonly StreamContext _context;
    private readonly ProducerOptions<T> _options;
    private readonly IDatumCodec<T> _codec;
    private readonly int _maxDatumBytes;
    private readonly ChannelTally _onlineWhen;
    private readonly ConditionSource _onlineSource;
    private readonly FanOutCore _core;
    private readonly CriteriaTable<T> _criteria = new();
    private readonly ConsumerGate? _gate;
    private readonly LogLimiter _undeliveredLog;
    private readonly LinkedList<PendingSend<T>> _line = [];
    private readonly List<OutgoingSubscription<T>> _subscriptions = [];
    private readonly Signal _attention;
    private readonly Completion _whenClosed;
    private readonly Task _watch;

    private volatile bool _online;
    private volatile bool _closed;
    private int _handles = 1;
    private (long Datums, long Bytes, long Missed) _past; // of the subscriptions that have ended

    /// <summary>A stream with one open handle.</summary>
    public ProducerDriver(StreamContext context, StreamId streamId, StreamId? alias, ProducerOptions<T> options)
    {
        _context = context;
        _options = options;
        _codec = StreamContext.CodecOf(options.Codec);
        _maxDatumBytes = options.MaxDatumBytes ?? context.Options.MaxDatumBytes;
        StreamId = streamId;
        Name = streamId.Describe();
        Alias = alias;
        _core = new FanOutCore(
            options.BufferSize, options.MaxBufferedBytes, options.Lagging, options.StallTimeout);
        _attention = new Signal(context.Scheduler, context.TimeProvider);
        _whenClosed = new Completion(context.Scheduler);
        Labels = context.Metrics.LabelsOf(streamId);
        (Channels, _onlineSource) = context.NewConditions(Name);
        Entries = new ConsumerEntries(context, Channels, _attention);
        _undeliveredLog = new LogLimiter(context.TimeProvider, TimeSpan.FromMinutes(1));
        var fresh = new ChannelCondition(Channels);
        _onlineWhen = (options.OnlineWhen?.Invoke(fresh) ?? fresh).NewTally();
        When = new StreamWhen(Channels, _onlineSource);
        Channels.Observe(_onlineWhen, OnChannelsChanged);
        var rules = new PeerRules(context, Name, options.AcceptIf, options.Tickets);
        _gate = rules.AreEmpty ? null : new ConsumerGate(context, rules, Revoke);
        context.Metrics.BeginProducing(streamId, Labels); // after the last that may fail
        _watch = context.Scheduler.Start(WatchAsync);
    }

    /// <inheritdoc/>
    public override StreamId StreamId { get; }

    /// <inheritdoc/>
    public override string Name { get; }

    /// <inheritdoc/>
    public override StreamId? Alias { get; }

    /// <inheritdoc/>
    public override Type ElementType => typeof(T);

    /// <inheritdoc/>
    public override StreamTally Tally
    {
        get
        {
            lock (_lock)
            {
                var (datums, bytes, missed) = _past;
                foreach (var subscription in _subscriptions)
                    (datums, bytes, missed) = subscription.AddTo(datums, bytes, missed);
                return new StreamTally(StreamId, typeof(T), IsProducer: true, Channels.ConnectedCount, datums, bytes, missed);
            }
        }
    }

    /// <summary>The channels of all consumers.</summary>
    public ChannelSet Channels { get; }

    /// <summary>Whether the online condition holds.</summary>
    public bool IsOnline => _online;

    /// <summary>What conditions know of the consumers.</summary>
    internal ConsumerEntries Entries { get; }

    /// <summary>Metric labels, built once.</summary>
    internal TagList Labels { get; }

    /// <summary>What all streams of the node share.</summary>
    internal StreamContext Context => _context;

    /// <summary>The conditions to wait for.</summary>
    public StreamWhen When { get; }

    /// <summary>The settings of the one who made the stream.</summary>
    public ProducerOptions<T> Options => _options;

    /// <summary>Counts a further handle; false when the last one was closed already.</summary>
    public bool TryOpenHandle()
    {
        lock (_lock)
        {
            if (_closed || _handles == 0)
                return false;
            _handles++;
            return true;
        }
    }

    /// <summary>A handle is gone; true when it was the last one.</summary>
    public bool CloseHandle()
    {
        lock (_lock)
            return --_handles == 0;
    }

    /// <inheritdoc/>
    public override async Task ServeAsync(Link link, PeerInfo peer, StreamId asked, Criteria criteria, bool isAddressable)
    {
        CriteriaMatcher<T>? matcher = null;
        var refusal = _core.ActiveCount >= _options.MaxConsumers ? CloseCode.NoCapacity : Prepare(criteria, out matcher);
        if (refusal is null && _gate?.Enter(peer) == false)
            refusal = CloseCode.NotAllowed;
        else if (refusal is null)
            refusal = await ServeAllowedAsync(link, peer.Entry, asked, criteria, matcher, isAddressable).ConfigureAwait(false);
        if (refusal is not { } code)
            return;
        _context.Metrics.SubscriptionRejected(Labels);
        if (_context.LogLimiter.TryPass(code.Name, out var suppressed))
            StreamsLog.ConsumerRefused(_context.Logger, Name, link.RemoteId, code, suppressed);
        await link.CloseAsync(code).ConfigureAwait(false);
    }

    /// <summary>Judges all consumers again.</summary>
    public void Reevaluate() => _gate?.ReevaluateAll();

    /// <summary>How long consumers have to take what was accepted, once the stream is closed.</summary>
    public TimeSpan DrainTimeout => _options.DrainTimeout ?? _context.Options.DrainTimeout;

    /// <summary>Whether datums that waited for buffer space were discarded when the stream or a handle was closed.</summary>
    public bool HasWithdrawn { get; private set; }

    /// <summary>Whether the last handle was disposed or the network has stopped.</summary>
    public bool IsClosed => _closed;

    /// <summary>Completes when a closed stream has drained and all its links are closed.</summary>
    public ValueTask WhenClosedAsync() => _whenClosed.WaitAsync();

    /// <summary>What calls on a closed stream fail with.</summary>
    public ChannelClosedException ClosedException() => StreamClosedException.Of(StreamId, Name, _context.IsStopping, _context.Failure());

    /// <summary>Waits until the consumers subscribed now have acknowledged what was accepted before the call.</summary>
    public async ValueTask FlushAsync(CancellationToken cancellationToken)
    {
        List<(OutgoingSubscription<T> Subscription, Completion? HandedOver)> waits = [];
        lock (_lock)
        {
            foreach (var subscription in _subscriptions)
                waits.Add((subscription, subscription.Backlog.Count > 0 ? subscription.Flushes.WaitFor(subscription.Backlog.Given) : null));
        }

        foreach (var (subscription, handedOver) in waits)
        {
            if (handedOver is not null)
                await handedOver.WaitAsync(cancellationToken).ConfigureAwait(false);
            await subscription.WaitAllAcknowledgedAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    /// <inheritdoc/>
    public override void MarkClosed()
    {
        List<PendingSend<T>> waiting = [];
        lock (_lock)
        {
            if (_closed)
                return;
            _closed = true;
            _online = false;
            _onlineSource.Set(false);
            _onlineSource.Fail(ClosedException);
            HasWithdrawn |= _line.Count > 0;
            while (_line.First is { } first)
                waiting.Add(Withdraw(first.Value));
        }

        foreach (var pending in waiting)
            pending.Completion.TrySetException(ClosedException());
    }

    /// <inheritdoc/>
    public override async Task CloseAsync(Action unlist)
    {
        try
        {
            await DrainAsync().ConfigureAwait(false);
            unlist();
        }
        finally
        {
            await StopAsync().ConfigureAwait(false);
        }
    }

    /// <summary>The writer of a subscription asks for its next batch.</summary>
    internal int Take(Backlog backlog, int maxBytes)
    {
        lock (_lock)
            return backlog.Take(maxBytes);
    }

    /// <summary>The writer ends; false while a sender is writing.</summary>
    internal bool TryRetire(Backlog backlog)
    {
        lock (_lock)
            return backlog.TryRetire();
    }

    /// <summary>The transport has accepted a batch: there may be room for waiting senders.</summary>
    /// <returns>Whether more waits for this subscription.</returns>
    internal bool HandedOver(OutgoingSubscription<T> subscription)
    {
        bool hasMore, hasLine;
        lock (_lock)
        {
            hasMore = _core.HandedOver(subscription.Backlog, _context.Now);
            subscription.Flushes.OnHandedOver(subscription.Backlog.Given - subscription.Backlog.Count);
            hasLine = _line.Count > 0;
        }

        if (hasLine)
            ServeLine();
        return hasMore;
    }

    /// <summary>The consumer says that its application takes datums, or the transport has taken a part of one.</summary>
    internal void Taken(OutgoingSubscription<T> subscription)
    {
        lock (_lock)
            _core.NoteTaken(subscription.Backlog, _context.Now);
    }

    /// <summary>StartStream is written: datums flow.</summary>
    internal void Connected(ChannelInfo channel)
    {
        if (Channels.SetState(channel, ChannelState.Connected) is not null)
            _context.Metrics.ConsumersConnected(StreamId, Labels, 1);
    }

    /// <summary>
    /// A subscription has ended: its channel terminates, its place is free, what waited for it is released.
    /// </summary>
    internal void Ended(OutgoingSubscription<T> subscription, ChannelInfo channel, CloseCode reason)
    {
        var before = Channels.SetState(channel, ChannelState.Terminated, reason);
        long missed;
        lock (_lock)
        {
            missed = _core.Remove(subscription.Backlog);
            if (_options.Lagging != LagPolicy.Skip)
                missed += subscription.Backlog.Dropped; // skipped ones were counted when they were skipped
            var lost = reason == CloseCode.TooSlow ? subscription.Backlog.Unacknowledged() : default;
            channel.TakeBack(lost.Count, lost.Bytes);
            missed += lost.Count;
            _criteria.Remove(subscription.Backlog.Filter);
            _subscriptions.Remove(subscription);
            channel.SetDropped(reason == CloseCode.TooSlow ? missed : subscription.Backlog.Dropped);
            _past = subscription.AddTo(_past.Datums + lost.Count, _past.Bytes + lost.Bytes, _past.Missed); // sums never fall
            subscription.Flushes.End();
            if (reason == CloseCode.TooSlow)
                NoteMissed(channel.ConsumerId, missed);
        }

        _gate?.Leave(channel.ConsumerId);
        if (before == ChannelState.Connected)
            _context.Metrics.ConsumersConnected(StreamId, Labels, -1);
        StreamsLog.ConsumerLeft(_context.Logger, Name, channel.ConsumerId, reason);
        if (reason == CloseCode.TooSlow)
        {
            _context.Metrics.Dropped(Labels, missed);
            StreamsLog.ConsumerLagging(_context.Logger, Name, channel.ConsumerId, missed);
        }
        else if (subscription.IsCutShort(reason))
        {
            _context.Metrics.CutShort(Labels, missed);
            StreamsLog.DrainCutShort(_context.Logger, Name, channel.ConsumerId, missed, DrainTimeout);
        }

        ServeLine();
    }

    /// <summary>Gives consumers the drain time to take what was accepted; all have ended afterwards.</summary>
    private async Task DrainAsync()
    {
        OutgoingSubscription<T>[] subscriptions;
        lock (_lock)
            subscriptions = [.. _subscriptions];
        using (var deadline = new Deadline(_context.TimeProvider, DrainTimeout, "Draining"))
        {
            foreach (var subscription in subscriptions)
                subscription.BeginDrain();
            try
            {
                foreach (var subscription in subscriptions)
                    await subscription.EndedAsync(deadline.Token).ConfigureAwait(false);
            }
            catch (OperationCanceledException)
            {
                // A consumer that does not take its data in time does not hold up the others' 204.
                foreach (var subscription in subscriptions)
                    subscription.EndDrain();
            }
        }

        foreach (var subscription in subscriptions)
            await subscription.EndedAsync().ConfigureAwait(false);
    }

    /// <summary>Ends the loops, and every wait, whatever has failed before.</summary>
    private async Task StopAsync()
    {
        try
        {
            _attention.Set();
            Channels.Close(CloseCode.GracefulShutdown, ClosedException);
            if (_gate is not null)
                await _gate.StopAsync().ConfigureAwait(false);
            await _watch.ConfigureAwait(false);
        }
        finally
        {
            Entries.Dispose();
            _whenClosed.TrySetResult();
        }
    }

    /// <summary>
    /// Prepares criteria; null when it can serve them. Those it cannot evaluate are left to the consumer, by not
    /// confirming them; those that make no sense break the protocol.
    /// </summary>
    private static CloseCode? Prepare(Criteria criteria, out CriteriaMatcher<T>? matcher)
    {
        matcher = null;
        return !criteria.MatchesAll
            && CriteriaMatcher<T>.TryPrepare(criteria, out matcher, out _) == CriteriaOutcome.Malformed
            ? CloseCode.ProtocolViolation
            : null;
    }

    /// <summary>Step 9 and the whole subscription; a code if it was refused for good.</summary>
    private async Task<CloseCode?> ServeAllowedAsync(
        Link link, PeerEntry peer, StreamId asked, Criteria criteria, CriteriaMatcher<T>? matcher, bool isAddressable)
    {
        OutgoingSubscription<T> subscription;
        lock (_lock)
        {
            // Life and capacity are checked again, now for good.
            CloseCode? refusal = _closed ? CloseCode.StreamNotFound
                : _core.ActiveCount >= _options.MaxConsumers ? CloseCode.NoCapacity
                : null;
            if (refusal is not null)
            {
                _gate?.Leave(link.RemoteId);
                return refusal;
            }

            var filter = _criteria.Add(matcher);
            _subscriptions.Add(subscription = new OutgoingSubscription<T>(this, link, peer, _core, asked, criteria, filter));
        }

        _context.Metrics.SubscriptionAccepted(Labels);
        if (_gate?.IsRevoked(link.RemoteId) == true)
            subscription.Revoke(); // the rules have said no since they said yes
        ServeLine(); // the newcomer has room
        await subscription.RunAsync(isAddressable).ConfigureAwait(false);
        return null;
    }

    /// <summary>The rules no longer allow a peer: its subscriptions end with 10403.</summary>
    private void Revoke(PeerId peer)
    {
        OutgoingSubscription<T>[] revoked;
        lock (_lock)
            revoked = [.. _subscriptions.Where(s => s.ConsumerId == peer)];
        foreach (var subscription in revoked)
            subscription.Revoke();
    }

    /// <summary>Called by the channel set, under its lock, after every change.</summary>
    private void OnChannelsChanged()
    {
        var isMet = _context.IsMet(_onlineWhen, Name);
        lock (_lock)
        {
            if (_closed || isMet == _online)
                return;
            _online = isMet;
            _onlineSource.Set(isMet);
        }

        // Serving runs user code, such as the sink of undelivered datums: not under the channel set's lock.
        if (isMet)
            _attention.Set();
    }

    /// <summary>Under the lock: a sender finds no room, so the stall clock runs.</summary>
    private void NoteBlocked()
    {
        if (_core.StallDeadline is not null)
            return;
        _core.NoteBlocked(_context.Now);
        if (_core.StallDeadline is not null)
            _attention.Set();
    }

    /// <summary>Serves the line when the producer comes online, ends stalls, and follows the entries of consumers.</summary>
    private async Task WatchAsync()
    {
        while (!_closed)
        {
            Entries.Renew();
            PublishEffects effects = default;
            TimeSpan? wait;
            lock (_lock)
            {
                _core.OnStallCheck(_context.Now, ref effects);
                wait = _core.StallDeadline - _context.Now;
            }

            effects.Run();
            ServeLine();
            if (wait is { } left)
                await _attention.WaitAsync(left > TimeSpan.Zero ? left : TimeSpan.FromMilliseconds(1)).ConfigureAwait(false);
            else
                await _attention.WaitAsync().ConfigureAwait(false);
        }
    }
}
