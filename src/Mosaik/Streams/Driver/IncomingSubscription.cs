using Microsoft.Extensions.Logging;
using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <summary>The consumer's side of one subscription. It connects to one producer, receives messages, and reconnects after failures.</summary>
/// <remarks>
/// Each attempt connects to the producer's current address, sends the handshake, validates the StartStream response, and receives until the
/// connection closes. The close reason and the connection's health determine the delay before the next attempt
/// (<see cref="ReconnectCore"/>). The loop runs until the consumer stops the subscription, and never throws.
/// </remarks>
internal sealed partial class IncomingSubscription<T> : IAsyncDisposable
{
    private static readonly TimeSpan HealthyAfter = TimeSpan.FromSeconds(5);

    private readonly ConsumerDriver<T> _consumer;
    private readonly StreamContext _context;
    private readonly IDatumCodec<T> _defaultCodec;
    private readonly ReconnectCore _schedule;
    private readonly Signal _trigger;
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _previous;
    private readonly LogLimiter _undecodableLog;
    private readonly Task _loop;

    private PeerEntry _entry;
    private IDatumCodec<T> _codec; // the codec for the current connection
    private volatile ChannelInfo? _channel;
    private CriteriaMatcher<T>? _filter;
    private long _received;
    private bool _isRepeatedFailure;
    private bool _checksRtt;
    private bool _readsAhead;
    private bool _acceptsProgressReports;
    private bool _livenessCheckFailed;
    private bool _hasReportedTooSlow; // reset after each attempt
    private StreamId _requestedStreamId;
    private volatile Signal? _connected; // non-null while connected; signaled on disconnect
    private volatile bool _isLeaving;

    /// <summary>Starts the subscription as soon as the previous subscription to the same producer has closed its link.</summary>
    /// <param name="consumer">The owning consumer.</param>
    /// <param name="entry">The producer's peer entry.</param>
    /// <param name="previous">Completes when the previous subscription has stopped.</param>
    /// <param name="checksRtt">
    /// Whether the access rules depend on a round-trip time that is not known yet. If so, they are evaluated again after connecting.
    /// </param>
    public IncomingSubscription(ConsumerDriver<T> consumer, PeerEntry entry, Task previous, bool checksRtt)
    {
        _previous = previous;
        _checksRtt = checksRtt;
        _undecodableLog = new LogLimiter(consumer.Context.TimeProvider, TimeSpan.FromMinutes(1));
        _consumer = consumer;
        _context = consumer.Context;
        _entry = entry;
        _codec = _defaultCodec = consumer.Options.ReceiveHooks?.CodecOf(entry.Id) ?? consumer.Codec;
        _schedule = new ReconnectCore(consumer.NewBackoff(), _context.Random);
        _trigger = new Signal(_context.Scheduler, _context.TimeProvider);
        _sendSignal = new Signal(_context.Scheduler, _context.TimeProvider);
        _loop = _context.Scheduler.Start(RunAsync);
    }

    /// <summary>Updates the producer's peer entry. Changed content triggers an early reconnection attempt.</summary>
    public void Update(PeerEntry entry, bool contentChanged)
    {
        Interlocked.Exchange(ref _entry, entry); // a channel that is being created concurrently reads the new entry itself
        if (_channel is { } channel)
            _consumer.Channels.UpdatePeer(channel, entry);
        if (contentChanged)
            Trigger();
    }

    /// <summary>Triggers an early attempt, because the cause of a refusal may have changed.</summary>
    public void Trigger() => _trigger.Set();

    /// <summary>
    /// Stops reconnecting, gives the producer time to close the current connection, and then stops permanently. Call this once, instead of
    /// <see cref="DisposeAsync"/>.
    /// </summary>
    /// <param name="gracePeriod">How long to wait for the producer.</param>
    /// <param name="consumerStops">Cancels the wait.</param>
    public async Task LeaveAsync(TimeSpan gracePeriod, CancellationToken consumerStops)
    {
        _isLeaving = true;
        try
        {
            if (_connected is { } connected && gracePeriod > TimeSpan.Zero)
                await connected.WaitAsync(gracePeriod, consumerStops).ConfigureAwait(false);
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
        _stop.Dispose();
    }

    public PeerId ProducerId => _entry.Id;

    private async Task RunAsync()
    {
        await _previous.ConfigureAwait(false);

        // Add the first channel to Consumer.Producers immediately, unless the round-trip time check may still reject the producer. After
        // that channel terminates, a new channel is added only once it is connected, so that a producer that keeps refusing does not
        // repeatedly appear and disappear.
        if (!_stop.IsCancellationRequested && !_checksRtt)
            GetOrAddChannel();
        while (!_stop.IsCancellationRequested)
        {
            await _trigger.WaitAsync(TimeSpan.Zero).ConfigureAwait(false); // clear earlier triggers, which this attempt covers
            var (end, code, healthy) = await AttemptAsync().ConfigureAwait(false);
            var connected = _connected;
            _connected = null;
            connected?.Set();
            if (connected is not null)
                OnDisconnected(code);
            if (_isLeaving)
            {
                TerminateChannel(code ?? CloseCode.Cancelled);
                return;
            }

            if (_stop.IsCancellationRequested || end == AttemptEnd.Unsuitable)
                break;
            var next = Decide(() => _schedule.OnEnded(_context.Now, end, code, healthy));
            if (_livenessCheckFailed)
                next = next with { Delay = TimeSpan.Zero }; // the producer has restarted
            _livenessCheckFailed = false;
            StreamsLog.ProducerLost(
                _context.Logger, _isRepeatedFailure ? LogLevel.Debug : LogLevel.Information, _consumer.Name, ProducerId,
                end, code, next.Delay);
            _isRepeatedFailure = true;
            if (code == CloseCode.TooSlow && !_hasReportedTooSlow)
                ReportTooSlow();
            _hasReportedTooSlow = false;
            EndConnection(next.Terminated, code);
            if (next.SyncFirst && !await SyncAsync().ConfigureAwait(false))
            {
                next = Decide(() => _schedule.OnSyncFailed(_context.Now));
                EndConnection(next.Terminated, code);
            }

            await WaitAsync(next).ConfigureAwait(false);
        }

        TerminateChannel(CloseCode.Cancelled);
    }

    /// <summary>Runs a scheduling decision. The backoff may be user code, and if it throws, it is treated as exhausted.</summary>
    private NextAttempt Decide(Func<NextAttempt> decision)
    {
        try
        {
            return decision();
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            StreamsLog.BackoffFailed(_context.Logger, _consumer.Name, error);
            return _schedule.OnBackoffFailed();
        }
    }

    private async Task<(AttemptEnd End, CloseCode? Code, bool Healthy)> AttemptAsync()
    {
        Link? link = null;
        long? connectedAt = null;
        var before = _received;
        try
        {
            link = await Deadline.RunAsync(
                _context.TimeProvider, _context.Options.ConnectTimeout, "Connecting", ProducerId,
                OpenLinkAsync, _stop.Token).ConfigureAwait(false);
            if (_checksRtt && !IsSuitable(link.Rtt))
            {
                await link.CloseAsync(CloseCode.Cancelled).ConfigureAwait(false);
                _consumer.OnUnsuitable(this);
                return (AttemptEnd.Unsuitable, null, false);
            }

            _requestedStreamId = _consumer.StreamIdFor(Volatile.Read(ref _entry));
            var handshake = StreamHandshake.Encode(
                _context.NetworkId, _requestedStreamId,
                _consumer.Options.ReceiveHooks is null || _context.Options.EmulatesRust ? _consumer.Options.Criteria.Encoded.Span : StreamHandshake.AddressedMark);
            await link.SendRawAsync(handshake, _stop.Token).ConfigureAwait(false);
            if (await ReadStartAsync(link).ConfigureAwait(false) is { } errorCode)
            {
                await link.CloseAsync(errorCode).ConfigureAwait(false);
                return (AttemptEnd.Refused, errorCode, false);
            }

            connectedAt = _context.TimeProvider.GetTimestamp();
            var channel = GetOrAddChannel();
            _isRepeatedFailure = false;
            _connected = new Signal(_context.Scheduler, _context.TimeProvider);
            _consumer.SetState(channel, ChannelState.Connected);
            StreamsLog.ProducerConnected(_context.Logger, _consumer.Name, ProducerId);
            await ReceiveAsync(link, channel).ConfigureAwait(false);
            return (AttemptEnd.Lost, CloseCode.Cancelled, IsHealthy());
        }
        catch (OperationCanceledException)
        {
            return (AttemptEnd.Lost, CloseCode.Cancelled, IsHealthy());
        }
        catch (LinkException error) when (error.Kind == LinkErrorKind.Decode)
        {
            // A message could not be decoded, and the link has closed with code 400.
            _context.Metrics.Undecodable(_consumer.Labels);
            StreamsLog.Undecodable(_context.Logger, _consumer.Name, ProducerId, error.Message);
            RecordUndecodable();
            return (AttemptEnd.Refused, CloseCode.ProtocolViolation, IsHealthy());
        }
        catch (MosaikException error)
        {
            // The producer's close code may be in the exception or on the connection.
            var code = (error as LinkException)?.RemoteCode ?? link?.Connection.CloseInfo?.RemoteCode;
            return (code is null ? AttemptEnd.Lost : AttemptEnd.ClosedByPeer, code, IsHealthy());
        }
        finally
        {
            if (link is not null)
                await link.DisposeAsync().ConfigureAwait(false);
        }

        bool IsHealthy() => _received > before
            || (connectedAt is { } at && _context.TimeProvider.GetElapsedTime(at) >= HealthyAfter);
    }

    private ValueTask<Link> OpenLinkAsync(CancellationToken cancellationToken) => ProducerId == _context.LocalId
        ? _context.InProcessLinks.OpenAsync(cancellationToken)
        : _context.OpenLinkAsync(_entry.Address, cancellationToken);

    /// <summary>Evaluates the producer with this connection's round-trip time, before the handshake is sent.</summary>
    private bool IsSuitable(TimeSpan? rtt)
    {
        var smoothed = _context.Discovery.RttWith(ProducerId, rtt);
        if (rtt is { } sample)
            _context.Discovery.SampleRtt(ProducerId, sample);
        if ((_context.MaxRtt is { } limit && smoothed > limit)
            || !_consumer.Rules.Evaluate(Volatile.Read(ref _entry), smoothed).IsAllowed)
        {
            StreamsLog.ProducerUnsuitable(_context.Logger, _consumer.Name, ProducerId);
            return false;
        }

        _checksRtt = false;
        GetOrAddChannel();
        return true;
    }

    /// <summary>Reads and validates StartStream. Returns the code to close with, or null if it is acceptable.</summary>
    private async ValueTask<CloseCode?> ReadStartAsync(Link link)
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

        // A producer that does not evaluate criteria sends everything.
        var extension = payload.Span[StreamHandshake.Size..];
        _filter = StreamHandshake.TryTake(ref extension, CriteriaCodec.Mark) ? null : _consumer.Matcher;
        _readsAhead = !StreamHandshake.TryTake(ref extension, StreamHandshake.BackpressureMark);
        _acceptsProgressReports = StreamHandshake.TryTake(ref extension, StreamHandshake.ProgressReportsMark);
        return CanRead(extension) ? null : CloseCode.NotAllowed;
    }

    /// <summary>
    /// Returns whether the producer's message layout is compatible. A producer that sends no layout is assumed to be compatible.
    /// </summary>
    private bool CanRead(ReadOnlySpan<byte> layoutBlock)
    {
        _codec = _defaultCodec;
        if (_defaultCodec is not ILayoutSource { Layout: { } localLayout } || StreamLayout.Decode(layoutBlock) is not { } sent
            || localLayout.FindConflict(sent) is not { } conflict)
            return true;
        if ((_defaultCodec as ILayoutFallback<T>)?.CodecFor(conflict) is { } fallback)
        {
            _codec = fallback;
            return true;
        }

        if (_undecodableLog.TryPass(nameof(CanRead), out _))
        {
            StreamsLog.ProducerIncompatible(_context.Logger, _consumer.Name, ProducerId, conflict);
            RecordUndecodable();
        }

        _consumer.ReportLoss(ProducerId, DatumLossCause.Undecodable, $"The producer has an incompatible type. {conflict}");
        return false;
    }

    private async ValueTask<bool> SyncAsync()
    {
        try
        {
            await _context.Discovery.SyncIgnoringClockSkewAsync(_entry.Address, _stop.Token).ConfigureAwait(false);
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

    private async ValueTask WaitAsync(NextAttempt next)
    {
        try
        {
            if (next.Delay <= TimeSpan.Zero)
                return;
            if (await _trigger.WaitAsync(next.Delay, _stop.Token).ConfigureAwait(false))
                await _trigger.WaitAsync(_schedule.OnTriggered(), _stop.Token).ConfigureAwait(false);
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
        var channel = _context.NewChannel(_consumer.StreamId, ProducerId, _context.LocalId, _entry, _consumer.Options.Criteria);
        _channel = channel;
        _consumer.Channels.Add(channel);
        _consumer.Channels.UpdatePeer(channel, Volatile.Read(ref _entry));
        return channel;
    }

    private void EndConnection(bool terminated, CloseCode? code)
    {
        if (terminated)
            TerminateChannel(code);
        else if (_channel is not null)
            _consumer.SetState(_channel, ChannelState.Connecting);
    }

    private void TerminateChannel(CloseCode? code)
    {
        if (_channel is not null)
            _consumer.SetState(_channel, ChannelState.Terminated, code);
        _channel = null;
    }
}
