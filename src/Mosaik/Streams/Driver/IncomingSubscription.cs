using Microsoft.Extensions.Logging;
using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;
using Mosaik.Streams.Protocol.Sharing;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <summary>The consumer's side of one subscription. It connects to one producer, receives messages, and reconnects after failures.</summary>
/// <remarks>
/// <para>Each attempt opens a connection (<see cref="Link"/>), sends the handshake, validates the producer's StartStream response, and
/// receives until the connection closes. The close reason and the connection's health determine the delay before the next attempt
/// (<see cref="ReconnectCore"/>). The loop runs until the consumer stops the subscription, and never throws.</para>
/// <para>The application sees the subscription as a <i>channel</i> (<see cref="ChannelInfo"/>). The channel survives transient failures, and
/// is terminated by persistent ones.</para>
/// </remarks>
internal sealed partial class IncomingSubscription<T> : IAsyncDisposable
{
    // A connection was healthy if it delivered a message or lasted at least this long.
    private static readonly TimeSpan MinHealthyDuration = TimeSpan.FromSeconds(5);

    private readonly ConsumerDriver<T> _consumer;
    private readonly StreamContext _context;
    private readonly IDatumCodec<T> _defaultCodec;
    private readonly ReconnectCore _reconnectSchedule;
    private readonly Signal _retrySignal;
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _previousStopTask;
    private readonly LogLimiter _logLimiter;
    private readonly Task _loop;

    private PeerEntry _producerEntry; // the record in which the producer publishes its address and streams
    private IDatumCodec<T> _codec; // the codec for the current connection
    private volatile ChannelInfo? _channel; // the public view of this subscription, listed in Consumer.Producers
    private CriteriaMatcher<T>? _filter; // set if the consumer has a filter that the producer does not apply
    private string? _layoutConflict; // why the producer's type was incompatible in the latest handshake
    private string? _reachedLimit; // the limit on subscriptions that has refused the latest attempt
    private long _receivedCount;
    private StreamPosition? _start; // where the current connection starts, if its producer says so
    private ConsumerHints _sentHints;
    private volatile Link? _link; // non-null while connected
    private volatile bool _hasRawKeysOnly;
    private PeerEntry? _outdatedEntry; // an entry that listed the stream although the latest attempt did not find it
    private bool _isRepeatedFailure;
    private bool _needsRttCheck;
    private bool _readsAhead; // the producer applies no backpressure (Rust), so the consumer must keep reading
    private bool _producerAcceptsProgressReports;
    private bool _livenessCheckFailed; // the connection failed while this node was checking that the producer is alive
    private bool _hasReportedTooSlow; // reset after each attempt
    private StreamId _requestedStreamId; // a Rust producer may know the stream under another id
    private volatile Signal? _disconnectSignal; // non-null while connected; signaled on disconnect
    private volatile bool _isStopping;
    private volatile bool _hasLink;
    private volatile SubscriptionStatus _status;

    /// <summary>Starts the subscription as soon as the previous subscription to the same producer has closed its link.</summary>
    /// <param name="consumer">The owning consumer.</param>
    /// <param name="entry">The producer's peer entry.</param>
    /// <param name="previousStopTask">Completes when the previous subscription has stopped.</param>
    /// <param name="needsRttCheck">
    /// Whether the access rules depend on a round-trip time that is not known yet. If so, they are evaluated again after connecting.
    /// </param>
    public IncomingSubscription(ConsumerDriver<T> consumer, PeerEntry entry, Task previousStopTask, bool needsRttCheck)
    {
        _previousStopTask = previousStopTask;
        _needsRttCheck = needsRttCheck;
        _logLimiter = new LogLimiter(consumer.Context.TimeProvider, TimeSpan.FromMinutes(1));
        _consumer = consumer;
        _context = consumer.Context;
        _producerEntry = entry;
        ProducerStart = entry.Version.Start;

        // ReceiveHooks is set only if this consumer is part of a Broadcast.
        _codec = _defaultCodec = consumer.Options.ReceiveHooks?.GetCodec(entry.Id) ?? consumer.Codec;
        _reconnectSchedule = new ReconnectCore(consumer.CreateBackoff(), _context.Random);
        _retrySignal = new Signal(_context.Scheduler, _context.TimeProvider);
        _sendSignal = new Signal(_context.Scheduler, _context.TimeProvider);
        _loop = _context.Scheduler.Start(RunAsync);
    }

    /// <summary>Updates the producer's peer entry. Changed content triggers an early reconnection attempt.</summary>
    public void Update(PeerEntry entry, bool contentChanged)
    {
        Interlocked.Exchange(ref _producerEntry, entry); // a channel that is being created concurrently reads the new entry itself
        if (_channel is { } channel)
            _consumer.Channels.UpdatePeer(channel, entry);
        if (contentChanged || IsStreamListedAgain())
            TriggerRetry();
    }

    // A stream that is withdrawn and created again can leave the content of the entry unchanged. A Rust node may list a stream that is gone.
    private bool IsStreamListedAgain() =>
        Volatile.Read(ref _outdatedEntry) is { IsRustPeer: false } outdatedEntry && Volatile.Read(ref _producerEntry).IsNewerThan(outdatedEntry);

    /// <summary>Triggers an early attempt, because the cause of a refusal may have changed.</summary>
    public void TriggerRetry() => _retrySignal.Set();

    /// <summary>
    /// Stops reconnecting, gives the producer time to close the current connection, and then stops permanently. Call this once, instead of
    /// <see cref="DisposeAsync"/>.
    /// </summary>
    /// <param name="gracePeriod">How long to wait for the producer.</param>
    /// <param name="consumerStopToken">Cancels the wait.</param>
    public async Task StopGracefullyAsync(TimeSpan gracePeriod, CancellationToken consumerStopToken)
    {
        _isStopping = true;
        try
        {
            if (_disconnectSignal is { } disconnectSignal && gracePeriod > TimeSpan.Zero)
                await disconnectSignal.WaitAsync(gracePeriod, consumerStopToken).ConfigureAwait(false);

            // The producer counts the messages that this node has acknowledged as delivered, however long the application needs for them.
            if (_consumer.Options.ReceiveHooks is null && _link?.Connection.CloseInfo?.RemoteCode == CloseCode.GracefulShutdown && _disconnectSignal is { } delivery)
                await delivery.WaitAsync(consumerStopToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // The consumer is stopping, so the remaining messages are not needed.
        }

        await DisposeAsync().ConfigureAwait(false);
    }

    /// <summary>Stops permanently, and completes when the link is closed. Call this only once.</summary>
    public async ValueTask DisposeAsync()
    {
        _stop.Cancel();
        await _loop.ConfigureAwait(false);
        _consumer.SetFailure(ProducerId, problem: null);
        _stop.Dispose();
    }

    public PeerId ProducerId => _producerEntry.Id;

    /// <summary>The start time in the entry for which the subscription was created.</summary>
    public long ProducerStart { get; }

    /// <summary>Whether the current attempt has opened its link, so that the producer may be sending messages to it.</summary>
    public bool HasLink => _hasLink;

    /// <summary>Whether the producer's latest handshake has shown that it cannot normalize keys.</summary>
    public bool HasRawKeysOnly => _hasRawKeysOnly;

    /// <summary>Replaces a connection whose producer hashes keys in the other way.</summary>
    public void ReconnectUnless(bool normalizesKeys)
    {
        if (_link is { } link && !_hasRawKeysOnly && _sentHints.NormalizesKeys != normalizesKeys)
            link.Abort(CloseCode.Cancelled);
    }

    public SubscriptionStatus Status
    {
        get => _status;
        private set
        {
            _status = value;
            _consumer.OnStatusChanged();
        }
    }

    private async Task RunAsync()
    {
        await _previousStopTask.ConfigureAwait(false);

        // Add the first channel to Consumer.Producers immediately, unless the round-trip time check may still reject the producer. After
        // that channel terminates, a new channel is added only once it is connected, so that a producer that keeps refusing does not
        // repeatedly appear and disappear.
        if (!_stop.IsCancellationRequested && !_needsRttCheck)
            GetOrAddChannel();
        while (!_stop.IsCancellationRequested && _consumer.Options.Member?.IsLeaving != true)
        {
            Volatile.Write(ref _outdatedEntry, null);
            await _retrySignal.WaitAsync(TimeSpan.Zero).ConfigureAwait(false); // clear earlier triggers, which this attempt covers
            var entry = Volatile.Read(ref _producerEntry);
            var initialReceivedCount = _receivedCount;
            var (outcome, code, wasHealthy) = await AttemptAsync().ConfigureAwait(false);
            if (outcome == SubscriptionEndReason.ClosedByPeer && code == CloseCode.StreamNotFound)
                Interlocked.Exchange(ref _outdatedEntry, entry);
            if (IsStreamListedAgain()) // the newer entry has overtaken the refusal
                TriggerRetry();
            if (_disconnectSignal is { } disconnectSignal) // the attempt had connected
            {
                (_disconnectSignal, _link) = (null, null);
                disconnectSignal.Set();
                OnDisconnected(code, _receivedCount - initialReceivedCount);
            }

            if (_isStopping)
            {
                TerminateChannel(code ?? CloseCode.Cancelled);
                return;
            }

            // Unsuitable means that CheckEligibility has rejected the producer.
            if (_stop.IsCancellationRequested || outcome == SubscriptionEndReason.Unsuitable)
                break;
            var nextAttempt = ReportFailureAndPlanRetry(outcome, code, wasHealthy);
            UpdateChannelAfterDisconnect(nextAttempt.TerminatesChannel, code);

            // A producer refuses nodes that are not in its catalog (membership list). A catalog sync introduces this node.
            if (nextAttempt.NeedsCatalogSync && !await TrySyncCatalogAsync().ConfigureAwait(false))
            {
                nextAttempt = PlanNextAttempt(() => _reconnectSchedule.OnSyncFailed(_context.Now));
                UpdateChannelAfterDisconnect(nextAttempt.TerminatesChannel, code);
            }

            if (!nextAttempt.NeedsCatalogSync) // an introduction is part of the first attempt
                Status = SubscriptionStatus.Failed;
            if (_hasLink)
            {
                _hasLink = false;
                _consumer.OnLinkClosed();
            }

            await WaitForRetryAsync(nextAttempt).ConfigureAwait(false);
        }

        TerminateChannel(CloseCode.Cancelled);
    }

    private NextAttempt ReportFailureAndPlanRetry(SubscriptionEndReason outcome, CloseCode? code, bool wasHealthy)
    {
        var nextAttempt = PlanNextAttempt(() => _reconnectSchedule.OnAttemptEnded(_context.Now, outcome, code, wasHealthy));
        if (_livenessCheckFailed)
            nextAttempt = nextAttempt with { Delay = TimeSpan.Zero }; // the producer has restarted
        _livenessCheckFailed = false;

        var logLevel = _isRepeatedFailure ? LogLevel.Debug : LogLevel.Information;
        StreamsLog.ProducerLost(_context.Logger, logLevel, _consumer.Name, ProducerId, outcome, code, nextAttempt.Delay);
        _isRepeatedFailure = true;
        var refusal = outcome == SubscriptionEndReason.ClosedByPeer && _consumer.Options.Member is not null
            ? code == KeyLayouts.Conflict ? KeyLayouts.ConflictText : DescribeRefusal(code)
            : null;
        _consumer.Options.Member?.SetRefusal(ProducerId, refusal);
        _consumer.SetFailure(ProducerId, outcome switch
        {
            SubscriptionEndReason.ClosedByPeer when refusal is not null => $"cannot serve a shared subscription. {refusal.TrimEnd('.')}",
            SubscriptionEndReason.ClosedByPeer when _reachedLimit is not null => $"cannot serve this consumer: {code}. {_reachedLimit}",
            SubscriptionEndReason.ClosedByPeer => $"has closed the subscription: {code}",
            SubscriptionEndReason.Refused when _layoutConflict is not null => $"has an incompatible type. {_layoutConflict.TrimEnd('.')}",
            SubscriptionEndReason.Refused => $"has sent data that this consumer rejects: {code}",
            _ => "cannot be reached",
        }, isNotAllowed: outcome == SubscriptionEndReason.ClosedByPeer && code == CloseCode.NotAllowed, _layoutConflict);
        if (code == CloseCode.TooSlow && !_hasReportedTooSlow)
            ReportTooSlow();
        _hasReportedTooSlow = false;
        return nextAttempt;
    }

    /// <summary>Runs a scheduling decision. The backoff may be user code, and if it throws, it is treated as exhausted.</summary>
    private NextAttempt PlanNextAttempt(Func<NextAttempt> decision)
    {
        try
        {
            return decision();
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            StreamsLog.BackoffFailed(_context.Logger, _consumer.Name, error);
            return _reconnectSchedule.OnBackoffFailed();
        }
    }

    private bool HasCustomBackoff => (_consumer.Options.Backoff ?? _context.Options.Backoff) is not null;

    // An application's backoff counts failed attempts, so its attempts must not queue behind others without a limit.
    private async ValueTask WaitForTurnAsync(Completion<bool> turn) => _ = await (HasCustomBackoff
        ? Deadline.RunAsync(_context.TimeProvider, _context.Options.ConnectTimeout, "Connecting", ProducerId, turn.WaitAsync, _stop.Token)
        : turn.WaitAsync(_stop.Token)).ConfigureAwait(false);

    private async Task<(SubscriptionEndReason End, CloseCode? Code, bool Healthy)> AttemptAsync()
    {
        Link? link = null;
        long? connectedAt = null;
        var initialReceivedCount = _receivedCount;
        var isBroadcast = _consumer.Options.ReceiveHooks is not null;
        IDisposable? slot = null;
        (_reachedLimit, _layoutConflict) = (null, null);
        try
        {
            var turn = new Completion<bool>(_context.Scheduler);
            if (!isBroadcast && !_context.Limits.Dials.TryAdmit(ProducerId, this, () => turn.TrySetResult(true)))
                await WaitForTurnAsync(turn).ConfigureAwait(false);
            slot = _context.Limits.TryAcquire(ProducerId, isInbound: false, isBroadcast, out var limit);
            if (slot is null)
            {
                _reachedLimit = limit;
                return (SubscriptionEndReason.ClosedByPeer, CloseCode.NoCapacity, Healthy: false);
            }

            link = await Deadline.RunAsync(
                _context.TimeProvider, _context.Options.ConnectTimeout, "Connecting", ProducerId,
                OpenLinkAsync, _stop.Token).ConfigureAwait(false);
            _hasLink = true;
            _context.Limits.Dials.Remove(ProducerId, this);
            if (_needsRttCheck && !CheckEligibility(link.Rtt))
            {
                await link.CloseAsync(CloseCode.Cancelled).ConfigureAwait(false);
                _consumer.OnIneligible(this);
                return (SubscriptionEndReason.Unsuitable, Code: null, Healthy: false);
            }

            var requestedAt = _context.Now;
            await link.SendRawAsync(PrepareHandshake(), _stop.Token).ConfigureAwait(false);
            if (await ReadStartAndFindErrorAsync(link).ConfigureAwait(false) is { } errorCode)
            {
                await link.CloseAsync(errorCode).ConfigureAwait(false);
                return (SubscriptionEndReason.Refused, errorCode, Healthy: false);
            }

            connectedAt = _context.TimeProvider.GetTimestamp();
            if (ProducerId != _context.LocalId)
                _context.Discovery.Driver.Node.RefundDial();
            var channel = GetOrAddChannel();
            _isRepeatedFailure = false;
            _disconnectSignal = new Signal(_context.Scheduler, _context.TimeProvider);
            _link = link;
            _consumer.OnHandshakeRead();
            if (_start is { } start)
                _consumer.ReportGap(ProducerId, start);
            _consumer.SetFailure(ProducerId, problem: null);
            _consumer.SetChannelState(channel, ChannelState.Connected);
            Status = SubscriptionStatus.Connected;
            StreamsLog.ProducerConnected(_context.Logger, _consumer.Name, ProducerId);
            await ReceiveAsync(link, channel, requestedAt).ConfigureAwait(false);
            return (SubscriptionEndReason.Lost, CloseCode.Cancelled, IsHealthy());
        }
        catch (OperationCanceledException)
        {
            return (SubscriptionEndReason.Lost, CloseCode.Cancelled, IsHealthy());
        }
        catch (LinkException error) when (error.Kind == LinkErrorKind.Decode)
        {
            // A message could not be decoded, and the link has closed with ProtocolViolation.
            _context.Metrics.RecordUndecodable(_consumer.Labels);
            StreamsLog.Undecodable(_context.Logger, _consumer.Name, ProducerId, error.Message);
            RecordUndecodableEvent();
            return (SubscriptionEndReason.Refused, CloseCode.ProtocolViolation, IsHealthy());
        }
        catch (MosaikTimeoutException) when (link is null && (isBroadcast || !HasCustomBackoff) && _context.IsSilent(ProducerId))
        {
            return (SubscriptionEndReason.Silent, Code: null, Healthy: false);
        }
        catch (MosaikException error)
        {
            // The producer's close code may be in the exception or on the connection.
            var code = (error as LinkException)?.RemoteCode ?? link?.Connection.CloseInfo?.RemoteCode;
            if (code == CloseCode.NoCapacity && link?.Connection.CloseInfo?.Reason is { Length: > 0 } reason && reason != CloseCode.NoCapacity.Name)
                _reachedLimit = SettingText.EscapeAndTruncate(reason, SubscriptionLimits.MaxReasonLength);
            if (code == CloseCode.GracefulShutdown && link?.Connection.CloseInfo?.Reason == DrainCore.UnfinishedReason && !isBroadcast)
                ReportUnfinished();
            return (code is null ? SubscriptionEndReason.Lost : SubscriptionEndReason.ClosedByPeer, code, IsHealthy());
        }
        finally
        {
            _context.Limits.Dials.Remove(ProducerId, this);
            slot?.Dispose();
            if (link is not null)
                await link.DisposeAsync().ConfigureAwait(false);
        }

        bool IsHealthy() => _receivedCount > initialReceivedCount
            || (connectedAt is { } at && _context.TimeProvider.GetElapsedTime(at) >= MinHealthyDuration);
    }

    private ValueTask<Link> OpenLinkAsync(CancellationToken cancellationToken) => ProducerId == _context.LocalId
        ? _context.InProcessLinks.OpenAsync(cancellationToken)
        : _context.OpenLinkAsync(_producerEntry.Address, cancellationToken);

    /// <summary>Selects the stream id to request, and encodes the handshake, which normally carries the consumer's filter (criteria).</summary>
    private byte[] PrepareHandshake()
    {
        _requestedStreamId = _consumer.GetRequestedStreamId(Volatile.Read(ref _producerEntry));
        var binaryHash = _context.Options.EmulatesRust || _consumer.FindAdoptedCodec(_requestedStreamId) is not null ? 0 : _consumer.BinaryCodec?.Hash ?? 0;
        if (_consumer.Options.Member is { } member)
        {
            _sentHints = _consumer.MemberHints with { BinaryHash = binaryHash };
            return new StreamHandshake(SharingRequest.GetHandshakeId(_context.NetworkId), _requestedStreamId).Encode(_sentHints.AppendTo(member.Request.Encode()));
        }

        var schema = ((_consumer.FindAdoptedCodec(_requestedStreamId) ?? _defaultCodec) as JsonDatumCodec<T>)?.MessageLayout;
        var dropsOldest = _consumer.Options.QueueFullMode == QueueFullMode.DropOldest;
        _sentHints = _context.Options.EmulatesRust
            ? default
            : new(_consumer.Options.IsObserver || dropsOldest, NormalizesKeys: false, StreamLayout.GetHash(schema), KeyLayout: null) { DropsOldest = dropsOldest, BinaryHash = binaryHash };

        // A Broadcast sends AddressingMarker instead of a filter, which lets the producer omit messages that are addressed to other nodes.
        // In simulations, EmulatesRust disables such .NET extensions.
        var announcesAddressing = _consumer.Options.ReceiveHooks is not null && !_context.Options.EmulatesRust;
        return new StreamHandshake(_context.NetworkId, _requestedStreamId).Encode(
            announcesAddressing ? StreamHandshake.AddressingMarker : _sentHints.AppendTo(_consumer.Options.Criteria.Encoded.Span));
    }

    /// <summary>Checks the round-trip time limit and the access rules before the handshake, now that the round-trip time is known.</summary>
    private bool CheckEligibility(TimeSpan? rtt)
    {
        var smoothedRtt = _context.Discovery.PreviewSmoothedRtt(ProducerId, rtt); // the average, including the new sample
        if (rtt is { } sample)
            _context.Discovery.RecordRttSample(ProducerId, sample);
        if ((_context.MaxRtt is { } limit && smoothedRtt > limit)
            || !_consumer.Rules.Evaluate(Volatile.Read(ref _producerEntry), smoothedRtt).IsAllowed)
        {
            StreamsLog.ProducerIneligible(_context.Logger, _consumer.Name, ProducerId);
            return false;
        }

        _needsRttCheck = false;
        GetOrAddChannel();
        return true;
    }

    /// <summary>Reads and validates StartStream. Returns the code to close with, or null if it is acceptable.</summary>
    private async ValueTask<CloseCode?> ReadStartAndFindErrorAsync(Link link)
    {
        using var deadline = new Deadline(
            _context.TimeProvider, _context.Options.StartTimeout, "The subscription handshake", ProducerId,
            cancellationToken: _stop.Token);
        var payload = await link.ReceiveAsync(deadline).ConfigureAwait(false);
        if (!StreamHandshake.TryDecode(payload.Span, out var start))
            return CloseCode.ProtocolViolation;
        if (start.Network != _context.NetworkId)
            return CloseCode.DifferentNetwork;
        if (start.Stream != _requestedStreamId)
            return CloseCode.StreamNotFound;

        // The producer appends a marker (a fixed byte string) for each optional feature that it supports. The marker BlockPrefix confirms
        // that it applies the consumer's filter. Otherwise it sends everything, and the consumer filters locally.
        var extension = payload.Span[StreamHandshake.Size..];
        _filter = StreamHandshake.TryConsumeMarker(ref extension, CriteriaCodec.BlockPrefix) ? null : _consumer.Matcher;
        _readsAhead = !StreamHandshake.TryConsumeMarker(ref extension, StreamHandshake.BackpressureMarker);
        _producerAcceptsProgressReports = StreamHandshake.TryConsumeMarker(ref extension, StreamHandshake.ProgressReportsMarker);
        _start = _context.Options.EmulatesRust ? null : StreamPosition.Find(extension);
        _hasRawKeysOnly = _start is null;
        return CheckLayoutCompatibility(extension) ? null : CloseCode.NotAllowed;
    }

    /// <summary>
    /// Returns whether this node can read messages with the producer's layout (schema). For an incompatible layout, some codecs offer a
    /// fallback that decodes messages partially. A producer that sends no layout is assumed to be compatible.
    /// </summary>
    private bool CheckLayoutCompatibility(ReadOnlySpan<byte> layoutBlock)
    {
        var codec = _consumer.FindAdoptedCodec(_requestedStreamId) ?? _defaultCodec;
        _codec = _sentHints.BinaryHash != 0 && _consumer.BinaryCodec is { } binary ? binary : codec;
        if (StreamLayout.Decode(layoutBlock) is not { } producerLayout)
            return true;
        if (MessageLayouts.FindConflict(MessageLayouts.Of(codec), producerLayout) is not { } conflict)
        {
            if (StreamLayout.NeedsConfirmation(_sentHints, producerLayout))
                SendProgressReport();
            return true;
        }

        if ((codec as ILayoutFallback<T>)?.GetFallbackCodec(conflict) is { } fallback)
        {
            _codec = fallback;
            return true;
        }

        if (_consumer.Options.OnIncompatibleProducer is { } report)
        {
            report();
            return false;
        }

        if (_logLimiter.ShouldLog(nameof(CheckLayoutCompatibility), out _))
        {
            StreamsLog.ProducerIncompatible(_context.Logger, _consumer.Name, ProducerId, conflict);
            RecordUndecodableEvent();
        }

        _layoutConflict = conflict;
        _consumer.ReportLoss(ProducerId, DatumLossCause.Undecodable, $"The producer has an incompatible type. {conflict}");
        return false;
    }

    private async ValueTask<bool> TrySyncCatalogAsync()
    {
        try
        {
            await _context.Discovery.SyncIgnoringClockSkewAsync(_producerEntry.Address, _stop.Token).ConfigureAwait(false);
            return true;
        }
        catch (OperationCanceledException)
        {
            return false;
        }
        catch (MosaikException error)
        {
            StreamsLog.SyncFailed(_context.Logger, ProducerId, error.Message);
            return false;
        }
    }

    private async ValueTask WaitForRetryAsync(NextAttempt nextAttempt)
    {
        try
        {
            if (nextAttempt.Delay <= TimeSpan.Zero)
                return;
            var wasTriggered = await _retrySignal.WaitAsync(nextAttempt.Delay, _stop.Token).ConfigureAwait(false);
            if (wasTriggered) // TriggerRetry replaces the rest of the delay with a short random one
                await _retrySignal.WaitAsync(_reconnectSchedule.OnTriggered(), _stop.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // The subscription is stopping, which the loop detects from the token.
        }
    }

    private ChannelInfo GetOrAddChannel()
    {
        if (_channel is { } existing)
            return existing;
        var channel = _context.CreateChannel(_consumer.StreamId, ProducerId, _context.LocalId, _producerEntry, _consumer.Options.Criteria);
        _channel = channel;
        _consumer.Channels.Add(channel);
        _consumer.Channels.UpdatePeer(channel, Volatile.Read(ref _producerEntry));
        return channel;
    }

    private void UpdateChannelAfterDisconnect(bool isTerminated, CloseCode? code)
    {
        if (isTerminated)
            TerminateChannel(code);
        else if (_channel is not null)
            _consumer.SetChannelState(_channel, ChannelState.Connecting);
    }

    private void TerminateChannel(CloseCode? code)
    {
        if (_channel is not null)
            _consumer.SetChannelState(_channel, ChannelState.Terminated, code);
        _channel = null;
    }
}
