using System.Collections.Concurrent;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol.Sharing;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver.Sharing;

/// <summary>This node's member of a shared subscription. It runs the application's handler for the messages that <see cref="MemberCore{T}"/> releases.</summary>
/// <remarks>An ordinary consumer finds the producers, checks their access and reconnects. Its subscriptions pass their messages to this class.</remarks>
internal sealed class MemberDriver<T> : IMemberDriver
{
    private static readonly TimeSpan DefaultDrainTimeout = TimeSpan.FromSeconds(2);

    /// <summary>How long a leaving member waits until its producers have read the last acknowledgements, and closed their links.</summary>
    private static readonly TimeSpan HandoverTimeout = TimeSpan.FromSeconds(2);

    private readonly Lock _lock = new();
    private readonly StreamContext _context;
    private readonly SharedSubscriptionOptions<T> _options;
    private readonly HandlerRunner<T> _handler;
    private readonly Action<IMemberDriver> _unregister;
    private readonly MemberCore<T> _core;
    private readonly ConsumerDriver<T> _consumer;
    private readonly Signal _changed; // a worker has exited, or a link has closed
    private readonly Completion _stopRequested;
    private readonly Completion _left;
    private readonly Completion _registered;
    private readonly LogLimiter _logLimiter;
    private readonly ConcurrentDictionary<PeerId, string> _refusingProducers = [];
    private CancellationToken _handlerToken;
    private Completion? _roomForLink;
    private volatile bool _isConsumerClosed;

    public MemberDriver(
        StreamContext context, StreamId stream, SharedSubscriptionOptions<T> options, Func<StreamMessage<T>, CancellationToken, Task> handler,
        Func<ConsumerOptions<T>, ConsumerDriver<T>> addConsumer, Action<IMemberDriver> unregister)
    {
        (_context, Stream, _options, _unregister) = (context, stream, options, unregister);
        _handler = new HandlerRunner<T>(context, stream, options.Name, handler);
        Request = new SharingRequest(
            options.Name, options.GetKeyName() is { } key ? KeySelector<T>.GetWireName(key) : null, options.Consumer.QueueSize,
            options.Consumer.MaxDatumBytes ?? context.Options.MaxDatumBytes, options.Consumer.Criteria);

        // The application's state can outlive this member, so its generations must differ from those of an earlier member.
        _core = new MemberCore<T>(Request.Key is not null, options.Concurrency, Request.Window, firstGeneration: (long)(context.Random.NextUInt64() >> 2));
        _changed = new Signal(context.Scheduler, context.TimeProvider);
        (_stopRequested, _left, _registered) = (new(context.Scheduler), new(context.Scheduler), new(context.Scheduler));
        _logLimiter = new LogLimiter(context.TimeProvider, TimeSpan.FromMinutes(1));
        _consumer = addConsumer(options.Consumer with { IncludeOwnNode = true, Member = this });
    }

    public StreamId Stream { get; }

    public string Name => _options.Name;

    public SharingRequest Request { get; }

    public IReadOnlyList<(PeerId Producer, string Problem)> RefusingProducers =>
        [.. _refusingProducers.Select(static pair => (pair.Key, pair.Value)).OrderBy(static item => item.Key)];

    /// <summary>Whether the member is stopping, and must open no further link.</summary>
    public bool IsLeaving => _stopRequested.IsCompleted;

    public bool IsIdle => Read(() => _core.WorkerCount == 0);

    public Task StartAsync(CancellationToken cancellationToken) => _context.Scheduler.Start(() => RunAsync(cancellationToken));

    public Task LeaveAsync()
    {
        _stopRequested.TrySetResult();
        return _left.WaitAsync().AsTask();
    }

    /// <summary>Called when the consumer has closed its links, which an aborted or failed node does without a drain.</summary>
    public void OnConsumerClosed()
    {
        _isConsumerClosed = true;
        _stopRequested.TrySetResult();
        _changed.Set();
    }

    /// <summary>Records why a producer cannot serve this member. Null means that it can, or that it is gone.</summary>
    public void SetRefusal(PeerId producer, string? problem)
    {
        if (problem is null)
            _refusingProducers.TryRemove(producer, out _);
        else if (_refusingProducers.TryAdd(producer, problem))
            SharingLog.ProducerCannotShare(_context.Logger, Stream.Describe(), Name, producer, problem);
    }

    /// <summary>Waits until the messages of a new link may be read.</summary>
    public async ValueTask WaitForRoomAsync(CancellationToken cancellationToken)
    {
        await _registered.WaitAsync(cancellationToken).ConfigureAwait(false); // a link can be faster than the constructor
        Completion? room;
        lock (_lock)
            room = _core.HasRoomForLink ? null : _roomForLink ??= new Completion(_context.Scheduler);
        if (room is not null)
            await room.WaitAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Registers a link. <paramref name="wake"/> is set whenever the link has a frame for its producer.</summary>
    public ProducerLink Open(Link link, Signal wake)
    {
        var opened = new ProducerLink(this, link, wake);
        lock (_lock)
            _core.Open(opened);
        wake.Set();
        return opened;
    }

    public void OnNewGeneration()
    {
        lock (_lock)
            _core.OnNewGeneration();
    }

    public void OnWaiting(PeerId producer)
    {
        if (_logLimiter.ShouldLog(nameof(OnWaiting), out _))
            SharingLog.MemberWaits(_context.Logger, _consumer.Name, Name, producer);
    }

    /// <summary>Queues the messages of one link, and starts workers for them. Returns false if the producer has exceeded the window.</summary>
    public bool TryReceive(ProducerLink link, List<(MemberCore<T>.Item Item, MessageOutcome? Outcome)> batch)
    {
        var (isWithinWindow, hasOutcome, workerCount) = (true, false, 0);
        lock (_lock)
        {
            foreach (var (item, outcome) in batch)
            {
                isWithinWindow = isWithinWindow && _core.TryReceive(item, outcome);
                hasOutcome |= outcome is not null;
            }

            while (_core.TryStartWorker())
                workerCount++;
        }

        if (hasOutcome)
            link.Wake.Set();
        for (var i = 0; i < workerCount; i++)
            _ = _context.Scheduler.StartApplicationCode(RunWorkerAsync); // the core counts the workers, and RunAsync waits for them
        return isWithinWindow;
    }

    private async Task RunAsync(CancellationToken cancellationToken)
    {
        using var handlerCancellation = new CancellationTokenSource();
        _handlerToken = handlerCancellation.Token;
        _registered.TrySetResult();
        using (cancellationToken.UnsafeRegister(static stop => ((Completion)stop!).TrySetResult(), _stopRequested)) // the state is not null
            await _stopRequested.WaitAsync(CancellationToken.None).ConfigureAwait(false);
        var cancellation = Task.CompletedTask;
        try
        {
            lock (_lock)
            {
                _core.Leave();
                foreach (var link in _core.Links.Cast<ProducerLink>())
                    link.Wake.Set();
            }

            if (!await WaitUntilAsync(() => _core.WorkerCount == 0, _options.DrainTimeout ?? DefaultDrainTimeout).ConfigureAwait(false))
                cancellation = CancelHandlersAsync(handlerCancellation);
            await WaitUntilAsync(() => _core.Links.Count == 0, HandoverTimeout).ConfigureAwait(false);
            await _consumer.DisposeAsync().ConfigureAwait(false);
        }
        finally
        {
            _left.TrySetResult();
        }

        while (Read(() => _core.WorkerCount > 0))
            await _changed.WaitAsync(CancellationToken.None).ConfigureAwait(false);
        _unregister(this); // only now, because a successor on this node could otherwise run a key concurrently
        await cancellation.ConfigureAwait(false);
        if (_context.GetFailure() is not null)
            throw _consumer.CreateClosedException();
    }

    private Task CancelHandlersAsync(CancellationTokenSource handlerCancellation)
    {
        List<(PeerId Producer, int Count)> losses;
        lock (_lock)
            losses = _core.Abort();
        foreach (var (producer, count) in losses)
            SharingLog.UnreturnedMessages(_context.Logger, _consumer.Name, Name, count, producer);

        // The token's callbacks and OnLoss are application code, which must not delay the shutdown.
        return _context.Scheduler.StartApplicationCode(() =>
        {
            foreach (var (producer, count) in losses)
                _consumer.ReportLoss(producer, DatumLossCause.Disconnected, $"The member has stopped before it had handled {count} messages of a disconnected producer.");
            handlerCancellation.Cancel();
            return Task.CompletedTask;
        });
    }

    private async ValueTask<bool> WaitUntilAsync(Func<bool> condition, TimeSpan timeout)
    {
        var deadline = _context.Now + timeout;
        while (!Read(condition))
        {
            if (_isConsumerClosed || _context.Now >= deadline)
                return false;
            await _changed.WaitAsync(_context.GetTimeUntil(deadline), CancellationToken.None).ConfigureAwait(false);
        }

        return true;
    }

    private TResult Read<TResult>(Func<TResult> read)
    {
        lock (_lock)
            return read();
    }

    private async Task RunWorkerAsync()
    {
        MemberCore<T>.Item? item = null;
        var outcome = MessageOutcome.Finished;
        while (true)
        {
            Signal? wake = null;
            Completion? room = null;
            lock (_lock)
            {
                if (item is not null && _core.Finish(item, outcome))
                    wake = ((ProducerLink)item.Link).Wake;
                item = _core.Take();
                if (_roomForLink is not null && _core.HasRoomForLink)
                    (room, _roomForLink) = (_roomForLink, null);
            }

            wake?.Set();
            room?.TrySetResult();
            if (item is null)
                break;
            outcome = await HandleAsync(new StreamMessage<T>(item.Value, item.Link.Producer, item.Generation), item.Trace).ConfigureAwait(false);
        }

        if (IsLeaving)
            _changed.Set();
    }

    private async ValueTask<MessageOutcome> HandleAsync(StreamMessage<T> message, byte[]? trace)
    {
        for (var attempt = 1; !_handlerToken.IsCancellationRequested; attempt++)
        {
            try
            {
                if (attempt > 1)
                {
                    var delay = MemberCore<T>.GetRetryDelay(_options.RetryDelay, attempt - 1);
                    await new Signal(_context.Scheduler, _context.TimeProvider).WaitAsync(delay, _handlerToken).ConfigureAwait(false);
                }

                await _handler.RunAsync(message, trace, _handlerToken).ConfigureAwait(false);

                // A canceled handler may have returned without doing its work.
                return _handlerToken.IsCancellationRequested ? MessageOutcome.Canceled : MessageOutcome.Finished;
            }
            catch (Exception error) when (_handlerToken.IsCancellationRequested || attempt < _options.MaxAttempts)
            {
                if (!_handlerToken.IsCancellationRequested && _logLimiter.ShouldLog("retry", out var suppressed))
                    SharingLog.HandlerFailed(_context.Logger, _consumer.Name, Name, attempt, _options.MaxAttempts, suppressed, error);
            }
            catch (Exception error)
            {
                if (_logLimiter.ShouldLog("skip", out var suppressed))
                    SharingLog.MessageSkipped(_context.Logger, _consumer.Name, Name, message.ProducerId, attempt, suppressed, error);
                _consumer.ReportLoss(
                    message.ProducerId, DatumLossCause.HandlerFailed, $"The handler has thrown {error.GetType().Name} in its last attempt: {error.Message}");
                return MessageOutcome.Skipped;
            }
        }

        return MessageOutcome.Canceled;
    }

    /// <summary>One connection to a producer.</summary>
    internal sealed class ProducerLink(MemberDriver<T> member, Link link, Signal wake) : MemberCore<T>.Link(link.RemoteId), IBackChannel
    {
        public MemberDriver<T> Member => member;

        public Signal Wake => wake;

        /// <summary>Whether this member has closed the link for a frame that it rejects. The producer then delivers the messages again.</summary>
        public bool IsRejected { get; set; }

        public byte[]? TakeMessage()
        {
            lock (member._lock)
                return member._core.TakeFrame(this);
        }

        public void OnClosed()
        {
            var isRedelivered = IsRejected || SharingWire.IsRedelivering(link.Connection.CloseInfo?.RemoteCode);
            lock (member._lock)
                member._core.Close(this, isRedelivered);
            member._changed.Set();
        }
    }
}
