using System.Collections.Concurrent;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol.Sharing;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver.Sharing;

/// <summary>This node's member of a shared subscription. It runs the application's handler for the messages that <see cref="MemberCore{T}"/> releases.</summary>
/// <remarks>An ordinary consumer finds the producers, checks their access and reconnects. Its subscriptions pass their messages to this class.</remarks>
internal sealed partial class MemberDriver<T> : IMemberDriver
{
    private static readonly TimeSpan DefaultDrainTimeout = TimeSpan.FromSeconds(2);

    /// <summary>How long a leaving member waits until its producers have read the last acknowledgements, and closed their links.</summary>
    private static readonly TimeSpan HandoverTimeout = TimeSpan.FromSeconds(2);

    /// <summary>Decoded messages can be larger than their payloads, and the application needs most of the heap.</summary>
    private static readonly long BudgetBytes = Math.Clamp(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 8, 8L << 20, 256L << 20);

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
        var limits = new MemberLimits(Request.Key is not null, options.Concurrency, Request.Window, BudgetBytes, options.MaxAttempts, options.RetryDelay);
        _core = new MemberCore<T>(limits, firstGeneration: (long)(context.Random.NextUInt64() >> 2));
        (_changed, _tick) = (new(context.Scheduler, context.TimeProvider), new(context.Scheduler, context.TimeProvider));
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

    public bool IsIdle => Read(() => _core is { WorkerCount: 0, UnfinishedCount: 0 });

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

    private async Task RunAsync(CancellationToken cancellationToken)
    {
        using var handlerCancellation = new CancellationTokenSource();
        _handlerToken = handlerCancellation.Token;
        _registered.TrySetResult();
        var ticks = _context.Scheduler.Start(RunTicksAsync);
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

            if (!await WaitUntilAsync(() => _core is { WorkerCount: 0, UnfinishedCount: 0 }, _options.DrainTimeout ?? DefaultDrainTimeout).ConfigureAwait(false))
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
        _hasStopped = true;
        _tick.Set();
        await ticks.ConfigureAwait(false);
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

    /// <summary>Returns the number of workers that the caller must start. The caller must hold the lock.</summary>
    private int ReserveWorkers()
    {
        var count = 0;
        while (_core.TryStartWorker())
            count++;
        return count;
    }

    private void StartWorkers(int count)
    {
        for (var i = 0; i < count; i++)
            _ = _context.Scheduler.StartApplicationCode(RunWorkerAsync); // the core counts the workers, and RunAsync waits for them
    }

    private async Task RunWorkerAsync()
    {
        PatientCaller.Mark();
        MemberCore<T>.Item? item = null;
        var outcome = MessageOutcome.Finished;
        while (true)
        {
            Signal? wake = null;
            int workerCount;
            lock (_lock)
            {
                _core.Now = _context.Now; // after a pause of this process, a worker can resume before the next tick
                if (item is not null && _core.Finish(item, outcome))
                    wake = ((ProducerLink)item.Link).Wake;
                item = _core.Take();
                workerCount = ReserveWorkers();
            }

            wake?.Set();
            StartWorkers(workerCount);
            if (outcome == MessageOutcome.Failed)
                _tick.Set(); // the retry may be due before the next tick
            if (item is null)
                break;
            var scope = _consumer.MarkHandler();
            outcome = await AttemptAsync(item).ConfigureAwait(false);
            scope?.End();
        }

        if (IsLeaving)
            _changed.Set();
    }

    private async ValueTask<MessageOutcome> AttemptAsync(MemberCore<T>.Item item)
    {
        if (_handlerToken.IsCancellationRequested)
            return MessageOutcome.Canceled;
        using var deadline = _options.Timeout is { } timeout ? new Deadline(_context.TimeProvider, timeout, "The handler", cancellationToken: _handlerToken) : null;
        Exception? failure = null;
        try
        {
            var message = new StreamMessage<T>(item.Value, item.Link.Producer, item.Generation);
            await _handler.RunAsync(message, item.Trace, deadline?.Token ?? _handlerToken).ConfigureAwait(false);
        }
        catch (Exception error)
        {
            failure = error;
        }

        // A canceled handler may have returned without doing its work.
        if (_handlerToken.IsCancellationRequested)
            return MessageOutcome.Canceled;
        failure = deadline is { IsExpired: true } ? deadline.ToException(failure) : failure;
        return failure is null ? MessageOutcome.Finished : OnAttemptFailed(item, failure);
    }

    private MessageOutcome OnAttemptFailed(MemberCore<T>.Item item, Exception error)
    {
        MessageOutcome outcome;
        lock (_lock)
        {
            _core.Now = _context.Now;
            outcome = _core.OnAttemptFailed(item);
        }

        var (producer, attempt) = (item.Link.Producer, item.Failure!.AttemptCount); // the core has recorded the failure
        if (outcome == MessageOutcome.Failed)
        {
            if (_logLimiter.ShouldLog("retry", out var suppressedRetries))
                SharingLog.HandlerFailed(_context.Logger, _consumer.Name, Name, attempt, suppressedRetries, error);
            return outcome;
        }

        if (_logLimiter.ShouldLog("skip", out var suppressed))
            SharingLog.MessageSkipped(_context.Logger, _consumer.Name, Name, producer, attempt, suppressed, error);
        _consumer.ReportLoss(producer, DatumLossCause.HandlerFailed, $"The handler has thrown {error.GetType().Name} in its last attempt: {error.Message}");
        return outcome;
    }
}
