using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Frames;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <summary>The producer's side of one pub/sub subscription: a loop that writes the queued messages to one consumer.</summary>
/// <remarks>
/// <para>The loop sends the handshake response, and then writes the <see cref="Backlog"/> in batches. It never waits for a batch to fill.</para>
/// <para>After an idle period, the publishing thread calls <see cref="WriteInline"/> while the loop sleeps, which avoids a thread switch.
/// The loop completes any such write that the transport does not accept immediately.</para>
/// <para>The subscription closes once, for the first reason that occurs: lag, revoked access, a disconnect or a drain. Closing the link
/// also aborts a pending write. Writes are never cancelled by token, because the consumer would then receive the close code Cancelled
/// instead of the real reason.</para>
/// </remarks>
internal sealed class OutgoingSubscription<T> : IBacklogOwner
{
    private const int MaxBatchBytes = 64 * 1024;
    private const int ChunkBytes = 256 * 1024;

    private readonly ProducerDriver<T> _producer;
    private readonly Link _link; // the connection to the consumer
    private readonly StreamId _requestedStreamId; // the stream's id or its alias; the handshake response must repeat it
    private readonly ChannelInfo _channel; // the subscription's state and counters, as the application sees them
    private readonly ConsumerHints _hints;
    private readonly long _start; // the number of messages that the producer had accepted before this subscription
    private readonly Signal _wake;
    private readonly Completion _closeCompletion;

    // An inline write that did not complete synchronously. The loop awaits it when the flag is set.
    private ValueTask _inlineWrite;
    private volatile bool _hasInlineWrite;

    private IFramedConnection? _protocolHooks; // lets a protocol on top of the stream, such as a broadcast, exchange its own messages
    private long _extraBytes; // sent beside the backlog: the handshake response, the first messages of the protocol hooks, and the growth of converted messages
    private int _isClosing;
    private volatile bool _awaitsConfirmation; // that the consumer can read the producer's type
    private volatile bool _isDraining;
    private volatile bool _isDrainAcknowledged;

    /// <summary>
    /// Registers the subscription for all later messages. The caller must hold the producer's lock. <paramref name="filterIndex"/> is the
    /// index of the consumer's filter in the producer's criteria table, or <c>NoFilter</c> if the producer does not filter.
    /// </summary>
    public OutgoingSubscription(
        ProducerDriver<T> producer, Link link, PeerEntry peer, FanOutCore fanOut, StreamId requestedStreamId, Criteria criteria, int filterIndex,
        ConsumerHints hints, long start)
    {
        var context = producer.Context;
        _producer = producer;
        _link = link;
        _requestedStreamId = requestedStreamId;
        _wake = new Signal(context.Scheduler, context.TimeProvider);
        _closeCompletion = new Completion(context.Scheduler);
        Flushes = new FlushWaiters(context.Scheduler);
        _channel = context.CreateChannel(producer.StreamId, producer: context.LocalId, consumer: link.RemoteId, peer, criteria);
        (_hints, _start) = (hints, start);
        JsonConverter = producer.FindJsonConverter(hints);
        Backlog = fanOut.Add(this, filterIndex, hints.IsObserver, hints.IsObserver && hints.DropsOldest);
    }

    public PeerId ConsumerId => _channel.ConsumerId;

    public bool IsObserver => _hints.IsObserver;

    /// <summary>Converts the binary messages, if the consumer cannot read them.</summary>
    public BinaryCodec? JsonConverter { get; }

    /// <summary>The messages waiting to be written.</summary>
    public Backlog Backlog { get; }

    /// <summary>The flush calls that wait until their messages have been written to the transport.</summary>
    public FlushWaiters Flushes { get; }

    /// <summary>
    /// Returns whether the stream closed before this consumer acknowledged all its messages. Returns false if the consumer left or lost its
    /// authorization, because the remaining messages were then not meant to be delivered.
    /// </summary>
    public bool IsDrainIncomplete(CloseCode reason) =>
        _isDraining && !_isDrainAcknowledged
        && reason == CloseCode.GracefulShutdown
        && _link.Connection.CloseInfo?.RemoteCode is null; // the consumer did not close the connection

    /// <summary>The backlog bytes that the consumer has acknowledged. If the transport cannot tell, all bytes count as acknowledged.</summary>
    public long AcknowledgedBytes => _link.Sender.State.Stream.AcknowledgedBytes is { } total ? total - Volatile.Read(ref _extraBytes) : long.MaxValue;

    private bool IsClosing => Volatile.Read(ref _isClosing) != 0;

    public void Wake() => _wake.Set();

    public void WriteInline()
    {
        var write = BeginWrite();
        if (!write.IsCompletedSuccessfully)
        {
            // The transport is full or the connection has closed. The loop handles both.
            _inlineWrite = write;
            _hasInlineWrite = true;
            _wake.Set();
            return;
        }

        Backlog.Batch.Release();
        var hasMoreMessages = _producer.OnBatchWritten(this);
        if (hasMoreMessages || _isDraining || IsClosing)
            _wake.Set();
    }

    public void DisconnectLagging() => Close(CloseCode.TooSlow);

    public void DisconnectSilent() => Close(FanOutCore.ConsumerSilent);

    /// <summary>Asks the failure detector, which watches neither this process nor a custom transport.</summary>
    public PeerState CheckPeer() => _producer.Context.Peers.Watch(_link.Connection)?.Check() ?? PeerState.Answering;

    /// <summary>Closes the subscription because the consumer is no longer authorized.</summary>
    public void Revoke() => Close(CloseCode.NotAllowed);

    /// <summary>Copies the backlog's dropped count to the channel. The caller must hold the producer's lock.</summary>
    /// <returns>The increase since the previous call.</returns>
    public long UpdateDropped()
    {
        var increase = Backlog.DroppedCount - _channel.Dropped;
        _channel.SetDropped(Backlog.DroppedCount);
        return increase;
    }

    /// <summary>Adds this consumer's counters to running totals. The caller must hold the producer's lock.</summary>
    public (long Datums, long Bytes, long Missed) AddToTotals(long messageCount, long bytes, long missedCount) =>
        (messageCount + _channel.Datums, bytes + _channel.Bytes, missedCount + _channel.Dropped);

    /// <summary>Starts a graceful close: writes the backlog, and then closes with GracefulShutdown.</summary>
    public void BeginDrain()
    {
        _isDraining = true;
        _wake.Set();
    }

    /// <summary>Closes with GracefulShutdown when the producer stops waiting, and tells the consumer if that discards messages.</summary>
    public void AbortDrain()
    {
        if (_producer.HasUnacknowledged(Backlog))
            _link.Connection.Abort(CloseCode.GracefulShutdown, DrainCore.UnfinishedReason);
        Close(CloseCode.GracefulShutdown);
    }

    /// <summary>Waits until everything written so far is acknowledged, or the subscription has ended.</summary>
    public async ValueTask WaitAllAcknowledgedAsync(CancellationToken cancellationToken)
    {
        try
        {
            await _link.WaitAllAcknowledgedAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (MosaikException)
        {
            // The subscription has closed, so there is nothing to wait for.
        }
    }

    /// <summary>Completes when the link is closed and the channel has terminated.</summary>
    public ValueTask WhenClosedAsync(CancellationToken cancellationToken = default) => _closeCompletion.WaitAsync(cancellationToken);

    /// <summary>Serves the consumer until either side closes.</summary>
    public async Task RunAsync()
    {
        try
        {
            Queue<byte[]> preamble = [];
            _protocolHooks = _producer.Options.Framing?.Open(_link, Backlog, preamble);
            await ServeAsync(preamble).ConfigureAwait(false);
        }
        finally
        {
            _protocolHooks?.OnClosed(_link.Connection.CloseInfo?.RemoteCode);
            _producer.EntryTracker.Remove(_channel);
            _closeCompletion.TrySetResult();
        }
    }

    private async Task ServeAsync(Queue<byte[]> preamble)
    {
        var watchTask = _producer.Context.Scheduler.Start(WatchConnectionAsync);
        try
        {
            _producer.EntryTracker.Add(_channel);
            _producer.Channels.Add(_channel);
            await RunWriteLoopAsync(preamble).ConfigureAwait(false);
            if (!IsClosing) // the loop has finished a drain
            {
                if (_protocolHooks is not null)
                {
                    var finalMessage = _protocolHooks.CreateFinalMessage(_producer.HasDiscardedMessages);
                    await _link.SendRawAsync(finalMessage, CancellationToken.None).ConfigureAwait(false);
                }

                // Wait until the consumer has acknowledged everything. AbortDrain interrupts this wait.
                await _link.WaitAllAcknowledgedAsync().ConfigureAwait(false);
                _isDrainAcknowledged = true;
                await _link.CloseAsync(CloseCode.GracefulShutdown).ConfigureAwait(false);
                Close(CloseCode.GracefulShutdown); // the link is already closed, but the producer must still be notified
            }
        }
        catch (Exception error) when (error is OperationCanceledException or MosaikException)
        {
            // The connection has closed, and its close information gives the reason.
            Close(GetCloseReason(_link.Connection.CloseInfo));
        }
        finally
        {
            Close(CloseCode.UnexpectedClose); // has an effect only if an unexpected exception is propagating
            await watchTask.ConfigureAwait(false); // before disposing, because the watcher still reads from the link
            await _link.DisposeAsync().ConfigureAwait(false);
        }
    }

    private async Task RunWriteLoopAsync(Queue<byte[]> preamble)
    {
        await _producer.WaitForOtherConsumersAsync(ConsumerId).ConfigureAwait(false);
        var handshakeResponse = _producer.EncodeHandshakeResponse(_requestedStreamId, isFiltered: Backlog.FilterIndex != Backlog.NoFilter, _start);
        var needsConfirmation = _awaitsConfirmation = _producer.NeedsConfirmation(_hints);
        _extraBytes = SharedFrame.HeaderLength + handshakeResponse.Length;
        await _link.SendRawAsync(handshakeResponse, CancellationToken.None).ConfigureAwait(false);
        while (preamble.TryDequeue(out var message))
        {
            _extraBytes += SharedFrame.HeaderLength + message.Length;
            await _link.SendRawAsync(message, CancellationToken.None).ConfigureAwait(false);
        }

        if (!needsConfirmation)
            _producer.OnSubscriptionConnected(_channel);
        _protocolHooks?.OnConnected();
        StreamsLog.ConsumerConnected(_producer.Context.Logger, _producer.Name, _link.RemoteId);
        while (true)
        {
            if (_hasInlineWrite)
            {
                _hasInlineWrite = false;
                await FinishWriteAsync(_inlineWrite).ConfigureAwait(false);
            }
            else if (IsClosing)
            {
                if (_producer.TryStopWriter(Backlog))
                    return;
                await _wake.WaitAsync().ConfigureAwait(false); // a sender is writing inline, and wakes the loop afterwards
            }
            else
            {
                // While another thread is writing inline, TakeBatch returns the negative value InlineWritePending instead of a count.
                var count = _producer.TakeBatch(Backlog, MaxBatchBytes);
                if (count > 0)
                    await FinishWriteAsync(BeginWrite()).ConfigureAwait(false);
                else if (_isDraining && count != Backlog.InlineWritePending)
                    return;
                else
                    await _wake.WaitAsync().ConfigureAwait(false);
            }
        }
    }

    /// <summary>Passes the batch to the transport. It is counted first, so that the counters include all that the consumer has received.</summary>
    private ValueTask BeginWrite()
    {
        var count = Backlog.Batch.Count;
        var bytes = Backlog.Batch.Join();
        if (JsonConverter is not null)
        {
            bytes = JsonConverter.ConvertFrames(bytes);
            Interlocked.Add(ref _extraBytes, bytes.Length - Backlog.Batch.Length);
        }

        var payloadBytes = bytes.Length - (count * SharedFrame.HeaderLength);
        _channel.RecordBatch(count, payloadBytes);
        _producer.Context.Metrics.RecordSent(_producer.Labels, count, payloadBytes);
        return bytes.Length <= ChunkBytes
            ? _link.Sender.SendFramedAsync(bytes, count, CancellationToken.None)
            : WriteChunksAsync(bytes, count);
    }

    /// <summary>Writes a large batch in chunks and reports progress after each, so that a slow path is not mistaken for a stall.</summary>
    private async ValueTask WriteChunksAsync(ReadOnlyMemory<byte> frames, int count)
    {
        for (var offset = 0; offset < frames.Length; offset += ChunkBytes)
        {
            var chunk = frames.Slice(offset, Math.Min(ChunkBytes, frames.Length - offset));
            await _link.Sender.SendFramedAsync(chunk, frameCount: offset == 0 ? count : 0, CancellationToken.None).ConfigureAwait(false);
            _producer.OnConsumerProgress(this);
        }
    }

    /// <summary>Awaits a write that the loop or an inline sender started, and releases its batch.</summary>
    private async ValueTask FinishWriteAsync(ValueTask write)
    {
        try
        {
            await write.ConfigureAwait(false);
        }
        finally
        {
            Backlog.Batch.Release();
        }

        _producer.OnBatchWritten(this);
    }

    /// <summary>Receives the consumer's control messages, and closes the subscription when the connection closes.</summary>
    private async Task WatchConnectionAsync()
    {
        try
        {
            while (true)
            {
                // An empty message reports that the consuming application is still reading.
                var message = await _link.ReceiveAsync().ConfigureAwait(false);
                if (_awaitsConfirmation)
                {
                    _awaitsConfirmation = false;
                    _producer.OnSubscriptionConnected(_channel);
                }

                if (message.IsEmpty)
                    _producer.OnConsumerProgress(this);
                else if (_producer.Options.Framing is not null)
                    _protocolHooks?.OnMessage(message.Span);
                else if (message.Span[0] == WaitReport.Kind)
                    _producer.OnWaitReport(Backlog, message.Span);
            }
        }
        catch (Exception error) when (error is OperationCanceledException or MosaikException)
        {
            // The connection has closed, and its close information gives the reason.
            Close(GetCloseReason(await _link.Connection.WaitClosedAsync().ConfigureAwait(false)));
        }
        finally
        {
            Close(CloseCode.UnexpectedClose); // after an unexpected exception, nothing else would detect the connection's close
        }
    }

    /// <summary>Returns the consumer's close code, or a fallback code if the consumer sent none.</summary>
    private CloseCode GetCloseReason(TransportCloseInfo? info) =>
        info?.RemoteCode ?? (_isDraining ? CloseCode.GracefulShutdown : CloseCode.UnexpectedClose);

    /// <summary>
    /// Closes the subscription. Only the first call has an effect. The channel is terminated before the backlog is removed, because
    /// removing the backlog can unblock a sender. If this was the last consumer, that sender must already see the producer as offline.
    /// </summary>
    private void Close(CloseCode reason)
    {
        if (Interlocked.Exchange(ref _isClosing, 1) != 0)
            return;
        try
        {
            _link.Abort(reason);
            _producer.OnSubscriptionClosed(this, _channel, reason);
        }
        finally
        {
            _wake.Set();
        }
    }
}
