using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Threading.Channels;
using Mosaik.Diagnostics;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;
using Mosaik.Streams.Protocol.Sharing;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <summary>The implementation of one consumer. It subscribes to each eligible producer and delivers the messages into one queue.</summary>
/// <remarks>
/// A <i>channel</i> is the state of the subscription to one producer. The consumer is <i>online</i> while its channels meet the application's
/// OnlineWhen condition. This file contains the queue, counters and shutdown. ConsumerDriver.Candidates.cs selects the producers.
/// </remarks>
internal sealed partial class ConsumerDriver<T> : IConsumerWorker, IAsyncDisposable
{
    private const long NotConnected = long.MinValue;

    private readonly ChannelCounter _onlineCounter;
    private readonly ConditionSource _onlineSource;
    private readonly Completion _drained;
    private readonly CancellationTokenSource _stop = new();
    private readonly Action<IConsumerWorker> _unregister;
    private readonly Task _loop;
    private readonly StreamId? _alias;
    private readonly TagList _labels;
    private volatile bool _isOnline;
    private volatile bool _isClosed;
    private long _connectedSince = NotConnected;
    private long _messageCount;
    private long _bytes;
    private long _readAheadBytes;

    public ConsumerDriver(
        StreamContext context, StreamId streamId, StreamId? alias, ConsumerOptions<T> options, Action<IConsumerWorker> unregister)
    {
        _unregister = unregister;
        Context = context;
        StreamId = streamId;
        Name = streamId.Describe();
        _alias = alias;
        Options = options;
        Codec = StreamContext.GetCodecOrDefault(options.Codec);
        Matcher = CreateMatcher(options.Criteria);
        MaxMessageBytes = options.MaxDatumBytes ?? context.Options.MaxDatumBytes;
        BinaryCodec = BinaryCodec<T>.TryCreate(Codec, MaxMessageBytes);
        Queue = new Mailbox<Delivery<T>>(options.QueueSize, context.Scheduler)
        {
            CreateCanceledReadError = token => WaitReasons.CreateCanceled(WaitReason, token),
        };
        _waits = new WaitLog(context.TimeProvider, context.Logger);
        (Channels, _onlineSource) = context.CreateConditions(Name, "producer", _waits, DescribeMissingProducers);
        _labels = context.Metrics.CreateLabels(streamId);
        Rules = new PeerRules(context, Name, options.SubscribeIf, options.Tickets);
        _selection = options.MaxProducers is { } count ? new BestProducersCore(count, context.Discovery.Driver.RttProbeInterval) : null;
        _signal = new Signal(context.Scheduler, context.TimeProvider);
        _drained = new Completion(context.Scheduler);
        _key = options.Member?.Request.Key is { } key ? KeySelector<T>.TryCreate(key) : null;
        _reader = options.ReceiveHooks is null ? new(context, _signal, () => MessageCount, () => Queue.Count > 0) : null;
        var defaultCondition = new ChannelCondition(Channels);
        _onlineCounter = (options.OnlineWhen?.Invoke(defaultCondition) ?? defaultCondition).CreateCounter();
        OptionCheck.Require(
            !(_onlineCounter.RequiredCount > options.MaxProducers), nameof(options.MaxProducers), "must be at least the number that OnlineWhen requires");
        When = new StreamWhen(Channels, _onlineSource);
        Channels.Observe(_onlineCounter, OnChannelsChanged);
        context.Metrics.OnConsumerOpened(streamId, Labels); // after everything that can throw
        if (IsAdvertised)
            context.Consumers.Add(streamId, isSelective: !Rules.IsEmpty, options.IncludeOwnNode);
        if (_reader is { } reader && options.Member is null)
            context.UpdateReaders(readers => readers.Add(reader));
        _loop = context.Scheduler.Start(RunAsync);
    }

    public StreamContext Context { get; }

    public StreamId StreamId { get; }

    /// <summary>The stream's name in logs and errors.</summary>
    public string Name { get; }

    public ConsumerOptions<T> Options { get; }

    public IDatumCodec<T> Codec { get; }

    /// <summary>Reads both the JSON of <see cref="Codec"/> and its binary form. Null if there is no such form.</summary>
    public BinaryCodec<T>? BinaryCodec { get; }

    /// <summary>The message type that spans and the status show.</summary>
    public Type DisplayedType => Options.ReceiveHooks?.MessageType ?? typeof(T);

    /// <summary>Filters messages locally if a producer does not support filtering. Null if the filter matches everything.</summary>
    public CriteriaMatcher<T>? Matcher { get; }

    /// <summary>The size limit of a message. A larger message is skipped, or closes the connection if SkipUndecodable is false.</summary>
    public int MaxMessageBytes { get; }

    /// <summary>The messages that the application has not read yet.</summary>
    public Mailbox<Delivery<T>> Queue { get; }

    public ChannelSet Channels { get; }

    public StreamWhen When { get; }

    public ref readonly TagList Labels => ref _labels;

    /// <summary>Decides which producers are eligible, using the application's SubscribeIf predicate and ticket validators.</summary>
    public PeerRules Rules { get; }

    public bool IsOnline => _isOnline;

    /// <summary>The number of messages that the application has read.</summary>
    public long MessageCount => Volatile.Read(ref _messageCount);

    /// <summary>The payload bytes that the application has read.</summary>
    public long Bytes => Volatile.Read(ref _bytes);

    public StreamTrafficCounters Counters =>
        new(StreamId, DisplayedType, IsProducer: false, Channels.ConnectedCount, MessageCount, Bytes, MissedCount: 0) { IsBroadcast = Options.ReceiveHooks is not null };

    /// <summary>How long at least one producer has been continuously connected, or null if none is.</summary>
    public TimeSpan? Uptime
    {
        get
        {
            var since = Volatile.Read(ref _connectedSince);
            return since == NotConnected ? null : Context.TimeProvider.GetElapsedTime(since);
        }
    }

    // A broadcast is advertised through its producer, and a consumer that chooses among producers would keep the others waiting in vain.
    private bool IsAdvertised => Options is { ReceiveHooks: null, MaxProducers: null };

    public IBackoff CreateBackoff()
    {
        try
        {
            return (Options.Backoff ?? Context.Options.Backoff)?.Invoke() ?? new ExponentialBackoff();
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // The factory is user code, and its failure must not prevent the subscription.
            StreamsLog.BackoffFailed(Context.Logger, Name, error);
            return new ExponentialBackoff();
        }
    }

    /// <summary>Dequeues a message for the application, if one is available.</summary>
    public bool TryTake([MaybeNullWhen(false)] out T message)
    {
        if (!Queue.TryRead(out var delivery))
        {
            message = default;
            return false;
        }

        message = delivery.IsSkipMarker ? throw OnSkipMarkerDequeued() : OnDequeued(delivery);
        return true;
    }

    /// <summary>Dequeues as many available messages as fit into the buffer, and returns the count.</summary>
    public int TakeMany(Span<T> messages)
    {
        // The order of these two checks ensures that no marker is among the counted items. Unlike Count, FreeCapacity takes no lock.
        messages = messages[..Math.Min(messages.Length, Queue.Capacity - Queue.FreeCapacity)];
        if (HasSkipMarker)
            return TakeUntilSkip(messages);
        var buffer = default(InlineArray16<Delivery<T>>);
        Span<Delivery<T>> batch = buffer;
        var count = 0;
        while (count < messages.Length)
        {
            var readCount = Queue.ReadMany(batch[..Math.Min(batch.Length, messages.Length - count)]);
            if (readCount == 0)
                break;
            foreach (ref var delivery in batch[..readCount])
                messages[count++] = OnDequeued(delivery);
        }

        return count;
    }

    /// <summary>Queues a message without waiting. Returns false if there is no space.</summary>
    /// <param name="delivery">The message.</param>
    /// <param name="allowReadAhead">
    /// Whether the queue may exceed its size, for producers that disconnect slow consumers. Each extra message is charged against
    /// MaxReadAheadBytes.
    /// </param>
    public bool TryDeliver(Delivery<T> delivery, bool allowReadAhead)
    {
        if (Queue.TryPost(delivery))
            return true;
        if (!allowReadAhead || Options.QueueFullMode != QueueFullMode.Wait)
            return false;
        var readAheadBytes = Interlocked.Add(ref _readAheadBytes, delivery.ChargedBytes);
        if (readAheadBytes <= Options.MaxReadAheadBytes && Queue.TryPostBeyond(delivery with { IsReadAhead = true }))
            return true;
        Interlocked.Add(ref _readAheadBytes, -delivery.ChargedBytes);
        return false;
    }

    /// <summary>
    /// Queues a message after <see cref="TryDeliver"/> failed, by waiting for space or dropping the oldest message. Returns false if the
    /// consumer is closed.
    /// </summary>
    public ValueTask<bool> DeliverAsync(Delivery<T> delivery, CancellationToken cancellationToken)
    {
        if (Options.QueueFullMode == QueueFullMode.Wait)
            return Queue.PostAsync(delivery, cancellationToken);
        do
        {
            if (Queue.TryRead(out _))
                Context.Metrics.RecordDroppedByConsumer(Labels);
            else if (Queue.IsCompleted)
                return new ValueTask<bool>(false);
        }
        while (!Queue.TryPost(delivery));
        return new ValueTask<bool>(true);
    }

    /// <summary>Counts messages that have arrived for a member of a shared subscription, which bypass the queue.</summary>
    public void RecordShared(int count, long bytes)
    {
        Interlocked.Add(ref _messageCount, count);
        Interlocked.Add(ref _bytes, bytes);
        Context.Metrics.RecordArrived(Labels, count, bytes);
        Context.Metrics.RecordConsumed(Labels, bytes, count);
    }

    public void ReportLoss(PeerId producer, DatumLossCause cause, string message) => ReportLoss(new DatumLoss(producer, cause, message));

    private void ReportLoss(DatumLoss loss)
    {
        if (loss.Cause == DatumLossCause.Undecodable)
            _lastDecodingProblem = loss.Message;
        try
        {
            Options.OnLoss?.Invoke(loss);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // The callback is user code, and its failure must not stop the subscription.
            if (Context.LogLimiter.ShouldLog(nameof(ReportLoss), out _))
                StreamsLog.LossCallbackFailed(Context.Logger, Name, error);
        }
    }

    /// <summary>Changes a channel's state and updates the gauge of connected producers.</summary>
    public void SetChannelState(ChannelInfo channel, ChannelState state, CloseCode? reason = null)
    {
        if (Channels.SetState(channel, state, reason) is not { } previousState)
            return;
        if (state == ChannelState.Connected)
            Context.Metrics.AdjustProducerCount(StreamId, Labels, 1);
        else if (previousState == ChannelState.Connected)
            Context.Metrics.AdjustProducerCount(StreamId, Labels, -1);
    }

    public ChannelClosedException CreateClosedException() =>
        StreamClosedException.CreateChannelClosedException(StreamId, Name, Context.IsStopping, Context.GetFailure());

    /// <summary>Completes when the consumer is closed and its queue is empty.</summary>
    public Task Drained => _drained.SharedTask;

    public void BeginStop()
    {
        try
        {
            _stop.Cancel();
        }
        catch (ObjectDisposedException)
        {
            // The application disposed the consumer concurrently.
        }
    }

    public async ValueTask WhenStoppedAsync() => await _loop.ConfigureAwait(false);

    /// <summary>Stops the consumer and discards unread messages.</summary>
    public async ValueTask DisposeAsync()
    {
        BeginStop();
        await WhenStoppedAsync().ConfigureAwait(false);
        while (Queue.TryRead(out _))
        {
            // Discard the message.
        }

        CompleteIfDrained();
        _unregister(this);
        _stop.Dispose();
    }

    private static CriteriaMatcher<T>? CreateMatcher(Criteria criteria)
    {
        if (criteria.MatchesAll)
            return null;
        return CriteriaMatcher<T>.TryCompile(criteria, out var matcher, out var problem) == CriteriaOutcome.Compiled
            ? matcher
            : throw new MosaikConfigurationException(nameof(ConsumerOptions<>.Criteria), problem);
    }

    private T OnDequeued(in Delivery<T> delivery)
    {
        // Only one read is allowed at a time, so these counters need no atomic increment.
        Volatile.Write(ref _messageCount, _messageCount + 1);
        Volatile.Write(ref _bytes, _bytes + delivery.Bytes);
        Context.Metrics.RecordConsumed(Labels, delivery.Bytes);
        if (Tracing.IsEnabled)
            StreamTrace.RecordConsumeSpan(Context.NetworkId, StreamId, DisplayedType, delivery.Bytes);
        if (delivery.IsReadAhead)
            Interlocked.Add(ref _readAheadBytes, -delivery.ChargedBytes);
        if (_isClosed)
            CompleteIfDrained();
        return delivery.Message;
    }

    private void CompleteIfDrained()
    {
        if (!Queue.IsCompleted)
            return;
        if (Context.GetFailure() is null)
            _drained.TrySetResult();
        else
            _drained.TrySetException(CreateClosedException());
    }

    private void OnChannelsChanged()
    {
        _isOnline = !_isClosed && Context.IsMet(_onlineCounter, Name);
        _onlineSource.Set(_isOnline);
        var isConnected = Channels.ConnectedCount > 0;
        WatchReads(isWaiting: !isConnected && !_isClosed);
        var wasConnected = _connectedSince != NotConnected;
        if (isConnected != wasConnected)
            Volatile.Write(ref _connectedSince, isConnected ? Context.TimeProvider.GetTimestamp() : NotConnected);
    }

    /// <summary>Closes the channels and the queue after all subscriptions have stopped.</summary>
    private void Close()
    {
        _isClosed = true;
        EndScope();
        if (_reader is { } reader)
            Context.UpdateReaders(readers => readers.Remove(reader));
        Context.IgnoredLocalStreams.TryRemove(this, out _);
        if (IsAdvertised && _hasRejectedWithdrawnProducer) // a successor may accept that producer
            Context.Consumers.OnRulesChanged(StreamId);
        if (IsAdvertised)
            Context.Consumers.Remove(StreamId, isSelective: !Rules.IsEmpty, Options.IncludeOwnNode);
        Channels.Close(CloseCode.Cancelled, CreateClosedException);
        WatchReads(isWaiting: false);
        _isOnline = false; // even if the condition holds without channels
        _onlineSource.Set(false);
        _onlineSource.Fail(CreateClosedException);
        Queue.Complete(Context.GetFailure() is null ? null : CreateClosedException()); // a failure must not look like a normal end
        CompleteIfDrained();
        Context.Metrics.OnConsumerClosed(Labels);
        Options.Member?.OnConsumerClosed();
    }
}
