using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;
using Mosaik.Diagnostics;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <content>
/// Runs an established connection (link) to the producer. One task decodes messages in batches into the queue that the application reads, and
/// reports lost messages. A second task sends control messages back to the producer. A third task watches for the close of the link,
/// which the first one sees only after all messages. The channel (<see cref="ChannelInfo"/>) holds the state and counters that the application sees.
/// </content>
internal sealed partial class IncomingSubscription<T>
{
    /// <summary>
    /// Decoding this many bytes takes about as long as waking a thread. If more bytes are buffered, the application's reader is woken on
    /// another thread, so that it runs in parallel with decoding.
    /// </summary>
    private const int SmallBatchBytes = 4 * 1024;

    /// <summary>The maximum number of messages queued per lock acquisition. A batch also stops at <see cref="SmallBatchBytes"/>.</summary>
    private const int MaxBatchCount = 64;

    /// <summary>The time within which a producer must acknowledge a liveness check.</summary>
    private static readonly TimeSpan LivenessTimeout = TimeSpan.FromSeconds(1);

    private readonly List<Delivery<T>> _batch = [];
    private readonly Signal _sendSignal; // set when there is a message for the producer
    private int _isLivenessCheckPending;
    private int _isProgressReportPending;
    private long _undecodableCount;
    private int _waitSequence; // incremented before and after each wait for queue space, so it is odd during a wait
    private int _reportedWaitSequence;
    private byte[][]? _pendingWaitReport;
    private volatile Signal? _blockedWriteSignal; // non-null while a consumer that was too slow delays its reconnection

    /// <summary>
    /// Notifies the producer that the application is still reading, if received messages had to wait for queue space. Without the report,
    /// the producer would see no progress until enough data had been read to extend the flow control window. Only the consumer's loop calls
    /// this method.
    /// </summary>
    public void ReportProgress()
    {
        if (_producerAcceptsProgressReports && HasWaitedForQueueSpace(ref _reportedWaitSequence))
            SendProgressReport();
    }

    /// <summary>Tells the producer which readers a blocked write of the application waits for. A newer report replaces an unsent one.</summary>
    public void ReportWaits(byte[][] frames)
    {
        _blockedWriteSignal?.Set();
        if (_link is null || _start is null)
            return;
        Volatile.Write(ref _pendingWaitReport, frames);
        _sendSignal.Set();
    }

    /// <summary>
    /// Starts checking that the connection still works, because the producer may have restarted. If the check fails, the subscription
    /// reconnects immediately. Returns false if there is no connection.
    /// </summary>
    public bool TryStartLivenessCheck()
    {
        if (_disconnectSignal is null)
            return false;
        Volatile.Write(ref _isLivenessCheckPending, 1);
        _sendSignal.Set();
        return true;
    }

    private void SendProgressReport()
    {
        Volatile.Write(ref _isProgressReportPending, 1);
        _sendSignal.Set();
    }

    /// <summary>Whether delivery is waiting for queue space, or has waited since the previous call with the same variable.</summary>
    private bool HasWaitedForQueueSpace(ref int lastWaitSequence)
    {
        var waitSequence = Volatile.Read(ref _waitSequence);
        var hasWaited = waitSequence != lastWaitSequence || waitSequence % 2 != 0;
        lastWaitSequence = waitSequence;
        return hasWaited;
    }

    /// <summary>Receives until the link closes, and sends control messages concurrently.</summary>
    private async ValueTask ReceiveAsync(Link link, ChannelInfo channel, TimeSpan requestedAt)
    {
        using var receiveCancellation = new CancellationTokenSource();
        using var backpressure = CancellationTokenSource.CreateLinkedTokenSource(_stop.Token);

        // ReceiveHooks is set only if this consumer is part of a Broadcast, which sends its own messages back to the producer.
        var memberLink = _consumer.Options.Member?.Open(link, _sendSignal, requestedAt);
        var backChannel = memberLink ?? _consumer.Options.ReceiveHooks?.OnConnected(link, _sendSignal);
        var controlTask = _context.Scheduler.Start(() => SendControlAsync(link, backChannel, receiveCancellation.Token));
        var closeWatcher = WatchForCloseAsync(link, channel, backpressure, receiveCancellation.Token);
        _producerWatch = _context.Peers.Watch(link.Connection);
        try
        {
            await (memberLink is null
                ? DeliverMessagesAsync(link.Receiver, channel, backpressure.Token)
                : DeliverToMemberAsync(link.Receiver, channel, memberLink)).ConfigureAwait(false);
        }
        finally
        {
            _producerWatch = null;
            backChannel?.OnClosed();
            receiveCancellation.Cancel();
            await controlTask.ConfigureAwait(false);
            await closeWatcher.ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Reports a TooSlow disconnect immediately, and ends the backpressure of a closed link. Its remaining messages then enter the queue, so that
    /// the consumer can reconnect, even if the application reads on only after a write that needs the new connection.
    /// </summary>
    private async Task WatchForCloseAsync(Link link, ChannelInfo channel, CancellationTokenSource backpressure, CancellationToken receiveCancellation)
    {
        try
        {
            if ((await link.Connection.WaitClosedAsync(receiveCancellation).ConfigureAwait(false)).RemoteCode == CloseCode.TooSlow)
            {
                _hasReportedTooSlow = true;
                _consumer.SetChannelState(channel, ChannelState.Connecting);
                ReportTooSlow();

                // A consumer that does not read would only stall its producer again.
                var signal = _blockedWriteSignal = new Signal(_context.Scheduler);
                await signal.WaitAsync(receiveCancellation).ConfigureAwait(false);
            }

            if (_consumer.Options.ReceiveHooks is null)
                backpressure.Cancel();
        }
        catch (OperationCanceledException)
        {
            // The receive loop finished first, and reports the reason.
        }
    }

    private async Task SendControlAsync(Link link, IBackChannel? backChannel, CancellationToken receiveCancellation)
    {
        var isCheckingLiveness = false;
        try
        {
            while (await _sendSignal.WaitAsync(receiveCancellation).ConfigureAwait(false))
            {
                while (backChannel?.TakeMessage() is { } message)
                    await link.SendRawAsync(message, receiveCancellation).ConfigureAwait(false);
                foreach (var frame in Interlocked.Exchange(ref _pendingWaitReport, null) ?? [])
                    await link.SendRawAsync(frame, receiveCancellation).ConfigureAwait(false);
                isCheckingLiveness = Interlocked.Exchange(ref _isLivenessCheckPending, 0) != 0;
                var isReportingProgress = Interlocked.Exchange(ref _isProgressReportPending, 0) != 0;
                if (!isReportingProgress && !isCheckingLiveness)
                    continue;
                // An empty message serves as both the progress report and the liveness check.
                await link.SendRawAsync(ReadOnlyMemory<byte>.Empty, receiveCancellation).ConfigureAwait(false);
                if (!isCheckingLiveness)
                    continue;
                using var deadline = new Deadline(
                    _context.TimeProvider, LivenessTimeout, "Checking liveness", ProducerId, cancellationToken: receiveCancellation);
                await link.WaitAllAcknowledgedAsync(deadline.Token).ConfigureAwait(false);
                isCheckingLiveness = false;
            }
        }
        catch (Exception error) when (error is OperationCanceledException or MosaikException)
        {
            // The link closed, or the liveness check timed out.
            _livenessCheckFailed = isCheckingLiveness;
            link.Abort(CloseCode.Cancelled);
        }
    }

    /// <summary>Decodes and delivers messages until the link closes. A full queue pauses reading, until the token is canceled.</summary>
    private async ValueTask DeliverMessagesAsync(LinkReceiver receiver, ChannelInfo channel, CancellationToken backpressure)
    {
        receiver.MaxPayload = _consumer.MaxMessageBytes;
        if (_consumer.Options.SkipUndecodable)
        {
            receiver.OversizedMessageSkipped = size =>
            {
                _receivedCount++;
                OnTooLarge(size);
            };
        }

        while (true)
        {
            var payload = await receiver.ReceiveAsync(_stop.Token).ConfigureAwait(false);
            try
            {
                DecodeBatch(receiver, channel, payload);
                var isLittleLeftToDecode = receiver.BufferedBytes <= SmallBatchBytes; // if so, the reader may resume on this thread
                var queuedCount = _consumer.Queue.PostMany(CollectionsMarshal.AsSpan(_batch), isLittleLeftToDecode);
                for (var i = queuedCount; i < _batch.Count; i++) // the messages that did not fit
                {
                    // A Rust producer disconnects a consumer that pauses. _readsAhead then lets the queue overflow by MaxReadAheadBytes.
                    if (_consumer.TryDeliver(_batch[i], _readsAhead))
                        continue;
                    receiver.ReleasePayload(); // the wait for the application may be long
                    Volatile.Write(ref _waitSequence, _waitSequence + 1);
                    try
                    {
                        if (!await _consumer.DeliverAsync(_batch[i], _readsAhead ? _stop.Token : backpressure).ConfigureAwait(false))
                            return;
                    }
                    catch (OperationCanceledException) when (!_stop.IsCancellationRequested)
                    {
                        _readsAhead = true;
                        i--; // deliver this message again
                    }

                    Volatile.Write(ref _waitSequence, _waitSequence + 1);
                    _consumer.OnQueueSpaceFreed();
                }
            }
            finally
            {
                _batch.Clear();
            }
        }
    }

    /// <summary>Decodes a message and the buffered messages after it, up to the queue's free space.</summary>
    private void DecodeBatch(LinkReceiver receiver, ChannelInfo channel, ReadOnlyMemory<byte> payload)
    {
        var limit = Math.Min(MaxBatchCount, _consumer.Queue.FreeCapacity);
        var (count, bytes) = (0, 0L);
        try
        {
            do
            {
                _receivedCount++;
                count++;
                bytes += payload.Length;
                if (TryDecode(receiver, payload.Span, out var message) && (_filter is null || _filter.Matches(message)))
                    _batch.Add(new Delivery<T>(message, payload.Length));
            }
            while (count < limit && bytes < SmallBatchBytes && receiver.TryReceive(out payload));
        }
        catch
        {
            FlushBatch();
            throw;
        }
        finally
        {
            channel.RecordBatch(count, bytes);
            _context.Metrics.RecordArrived(_consumer.Labels, count, bytes);
        }
    }

    /// <summary>Queues the messages decoded so far, even beyond the queue's capacity, so that they precede a reported loss or error.</summary>
    private void FlushBatch()
    {
        foreach (var delivery in _batch)
            _consumer.Queue.TryPostBeyond(delivery);
        _batch.Clear();
    }

    /// <summary>Decodes a message. On failure, returns false if SkipUndecodable is set, and otherwise closes the link and throws.</summary>
    private bool TryDecode(LinkReceiver receiver, ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out T message)
    {
        Exception? failure = null;
        try
        {
            if (_codec.TryDecode(payload, out message))
                return true;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            failure = error; // the codec should have returned false; treat this as a decoding failure, not a crash
        }

        message = default;
        _undecodableCount++;
        FlushBatch();
        if (!_consumer.Options.SkipUndecodable)
        {
            var reason = DescribeDecodeFailure(failure, payload);
            _consumer.ReportLoss(ProducerId, DatumLossCause.Undecodable, reason);
            throw receiver.AbortUndecodable(new DecodeError(reason, Offset: 0));
        }

        _context.Metrics.RecordUndecodable(_consumer.Labels);
        var shouldLog = _logLimiter.ShouldLog(nameof(TryDecode), out var suppressed);
        if (!shouldLog && _consumer.Options.OnLoss is null && !_consumer.NeedsSkipMarker)
            return false;
        var problem = DescribeDecodeFailure(failure, payload);
        if (shouldLog)
        {
            StreamsLog.UndecodableSkipped(_context.Logger, _consumer.Name, ProducerId, problem, _undecodableCount, _receivedCount, suppressed);
            RecordUndecodableEvent();
        }

        _consumer.ReportLoss(ProducerId, DatumLossCause.Undecodable, problem);
        _consumer.MarkSkip(problem);
        return false;
    }

    private void RecordUndecodableEvent() => _context.RecordEvent(
        new NodeEvent(NodeEventKind.Undecodable, ProducerId) { Subject = _consumer.StreamId, SubjectName = _consumer.StreamId.Name ?? "" });

    private string DescribeDecodeFailure(Exception? failure, ReadOnlySpan<byte> payload) => (_consumer.FindAdoptedCodec(_requestedStreamId) ?? _consumer.Codec) switch
    {
        _ when failure is not null => $"the codec failed with {failure.GetType().Name}: {failure.Message}",
        PostcardDatumCodec<T> postcard =>
            $"{postcard.DescribeFailure(payload)} The producer and the consumer probably have incompatible versions of the type.",
        JsonDatumCodec<T> json when !BinaryCodec.IsBinary(payload) && json.Decode(payload, out _) is { } error => error.Message,
        _ => $"{_consumer.Codec.GetType().GetDisplayName()} could not decode it.",
    };

    private void OnTooLarge(uint size)
    {
        var problem = $"it is {size} bytes, but this consumer accepts at most {_consumer.MaxMessageBytes}. Raise MaxDatumBytes.";
        _context.Metrics.RecordUndecodable(_consumer.Labels);
        if (_logLimiter.ShouldLog(nameof(OnTooLarge), out var suppressed))
            StreamsLog.TooLargeSkipped(_context.Logger, _consumer.Name, ProducerId, problem, suppressed);
        _consumer.ReportLoss(ProducerId, DatumLossCause.TooLarge, problem);
        _consumer.MarkSkip(problem);
        if (_consumer.Options.ReceiveHooks is { } hooks)
            EnqueueMarker(hooks.CreateLossMarker(ProducerId));
    }

    private void ReportTooSlow()
    {
        const string problem = "The producer disconnected this consumer because it read too slowly. Messages sent before it "
            + "resubscribes are lost. Read faster, raise QueueSize or MaxReadAheadBytes, or make the producer wait "
            + "(LagPolicy.SlowProducer).";
        if (_logLimiter.ShouldLog(nameof(ReportTooSlow), out _))
            StreamsLog.DroppedAsTooSlow(_context.Logger, _consumer.Name, ProducerId);
        _consumer.ReportLoss(ProducerId, DatumLossCause.TooSlow, problem);
    }

    private void ReportUnfinished()
    {
        StreamsLog.LastMessagesMissed(_context.Logger, _consumer.Name, ProducerId);
        _consumer.ReportLoss(ProducerId, DatumLossCause.TooSlow, "The producer closed before this consumer had acknowledged its last messages, which may be lost.");
    }

    /// <summary>Called when an established connection has closed and all messages received on it are queued.</summary>
    private void OnDisconnected(CloseCode? code, long receivedCount)
    {
        if (_start is { } start && code != CloseCode.GracefulShutdown && code != CloseCode.TooSlow && code != CloseCode.NotAllowed)
            _consumer.OnInterrupted(ProducerId, start with { Count = start.Count + receivedCount });
        if (_consumer.Options.ReceiveHooks is { } hooks)
            EnqueueMarker(hooks.CreateDisconnectMarker(ProducerId));

        var isUnexpected = code != CloseCode.GracefulShutdown && code != CloseCode.TooSlow; // TooSlow is reported separately
        if (_consumer.Options.ReportDisconnects && isUnexpected && !_consumer.IsStopping)
        {
            _consumer.ReportLoss(
                ProducerId, DatumLossCause.Disconnected,
                    "The connection to the producer was lost. Messages that it sends before this consumer reconnects are lost.");
        }
    }

    /// <summary>
    /// Queues a marker: an item that notifies a Broadcast of a loss or a disconnect. The marker is queued even if the queue is full. Markers
    /// cannot pile up, because the producer's next message waits for space.
    /// </summary>
    private void EnqueueMarker(T marker) => _consumer.Queue.TryPostBeyond(new Delivery<T>(marker, Bytes: 0));
}
