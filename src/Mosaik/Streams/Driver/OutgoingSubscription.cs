using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Frames;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <summary>
/// The producer's side of one subscription: the long-lived loop that writes to one consumer.
/// </summary>
/// <remarks>
/// <para>StartStream first, then: take everything that waits, lay it back to back, one write, until the first reason to
/// end. A non-empty backlog is never delayed. Statistics are updated before the bytes are handed over, so that a
/// consumer that has a datum can rely on the counters.</para>
/// <para>It ends exactly once, whoever is first: lag, the consumer, the connection, the drain. Ending closes the link
/// with the reason, which is what stops a write that is under way; no write is ever cancelled by token, because that
/// would close with 102.</para>
/// <para>While the loop sleeps, a sender whose datum comes after a lull writes it on its own thread, which spares the
/// datum the way over the loop's thread. What the transport does not take at once is left to the loop.</para>
/// </remarks>
internal sealed class OutgoingSubscription<T> : IBacklogOwner
{
    private const int MaxBatchBytes = 64 * 1024;
    private const int PartBytes = 256 * 1024;

    private readonly ProducerDriver<T> _producer;
    private readonly Link _link;
    private readonly StreamId _asked;
    private readonly ChannelInfo _channel;
    private readonly Signal _wake;
    private readonly Completion _ended;

    // A write that a sender began and the transport has not taken yet; for the loop when the flag is set.
    private ValueTask _begun;
    private volatile bool _hasBegun;

    private IFramedConnection? _framed;
    private int _startBytes;
    private int _ending;
    private volatile bool _draining;
    private volatile bool _isDrained;

    /// <summary>Registers the subscription: it is given what is published from now on. Under the producer's lock.</summary>
    /// <param name="producer">Its producer.</param>
    /// <param name="link">The link to the consumer.</param>
    /// <param name="peer">The consumer's entry.</param>
    /// <param name="core">Where to register.</param>
    /// <param name="asked">The id by which the consumer knows the stream.</param>
    /// <param name="criteria">What the consumer asked for.</param>
    /// <param name="filter">The place of these criteria in the producer's table, if this end evaluates them.</param>
    public OutgoingSubscription(
        ProducerDriver<T> producer, Link link, PeerEntry peer, FanOutCore core, StreamId asked, Criteria criteria, int filter)
    {
        var context = producer.Context;
        _producer = producer;
        _link = link;
        _asked = asked;
        _wake = new Signal(context.Scheduler, context.TimeProvider);
        _ended = new Completion(context.Scheduler);
        Flushes = new FlushLine(context.Scheduler);
        _channel = context.NewChannel(producer.StreamId, producer: context.LocalId, consumer: link.RemoteId, peer, criteria);
        Backlog = core.Add(this, filter);
    }

    /// <summary>The node that consumes.</summary>
    public PeerId ConsumerId => _channel.ConsumerId;

    /// <summary>What waits to be written.</summary>
    public Backlog Backlog { get; }

    /// <summary>Who waits for what was given to be handed over.</summary>
    public FlushLine Flushes { get; }

    /// <summary>
    /// Whether the stream was closed before this consumer had acknowledged everything that was accepted for it. One that leaves by
    /// itself, or is sent away by the rules, does not want the rest or may not have it.
    /// </summary>
    public bool IsCutShort(CloseCode reason) =>
        _draining && !_isDrained && reason == CloseCode.GracefulShutdown && _link.Connection.CloseInfo?.RemoteCode is null;

    /// <inheritdoc/>
    public long AcknowledgedBytes => (_link.Sender.State.Stream.AcknowledgedBytes - _startBytes) ?? long.MaxValue;

    private bool IsEnding => Volatile.Read(ref _ending) != 0;

    /// <inheritdoc/>
    public void Wake() => _wake.Set();

    /// <inheritdoc/>
    public void WriteLent()
    {
        var write = BeginWrite();
        if (!write.IsCompletedSuccessfully)
        {
            // No room, or the connection has ended: either way the loop sees to it.
            _begun = write;
            _hasBegun = true;
            _wake.Set();
            return;
        }

        Backlog.Batch.Release();
        if (_producer.HandedOver(this) || _draining || IsEnding)
            _wake.Set();
    }

    /// <inheritdoc/>
    public void DropLagging() => End(CloseCode.TooSlow);

    /// <summary>The rules do not allow the consumer any more.</summary>
    public void Revoke() => End(CloseCode.NotAllowed);

    /// <summary>Shows in the channel how much the consumer has missed. Under the producer's lock.</summary>
    /// <returns>How much of that is new.</returns>
    public long ShowDropped()
    {
        var more = Backlog.Dropped - _channel.Dropped;
        _channel.SetDropped(Backlog.Dropped);
        return more;
    }

    /// <summary>Adds what this consumer was sent to sums. Under the producer's lock.</summary>
    public (long Datums, long Bytes, long Missed) AddTo(long datums, long bytes, long missed) =>
        (datums + _channel.Datums, bytes + _channel.Bytes, missed + _channel.Dropped);

    /// <summary>The stream is being closed: write what waits, within the drain time, then end with 204.</summary>
    public void BeginDrain()
    {
        _draining = true;
        _wake.Set();
    }

    /// <summary>The drain time is over: ends with 204, whatever still waits.</summary>
    public void EndDrain() => End(CloseCode.GracefulShutdown);

    /// <summary>Waits until everything written so far is acknowledged, or the subscription has ended.</summary>
    public async ValueTask WaitAllAcknowledgedAsync(CancellationToken cancellationToken)
    {
        try
        {
            await _link.WaitAllAcknowledgedAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (MosaikException)
        {
            // It has ended: nobody is left to wait for.
        }
    }

    /// <summary>Completes when the link is closed and the channel has terminated.</summary>
    public ValueTask EndedAsync(CancellationToken cancellationToken = default) => _ended.WaitAsync(cancellationToken);

    /// <summary>Serves the consumer until one side ends.</summary>
    public async Task RunAsync(bool isAddressable)
    {
        try
        {
            Queue<byte[]> first = [];
            _framed = _producer.Options.Framing?.Open(_link, Backlog, isAddressable, first);
            await ServeAsync(first).ConfigureAwait(false);
        }
        finally
        {
            _framed?.OnEnded(_link.Connection.CloseInfo?.RemoteCode);
            _producer.Entries.Remove(_channel);
            _ended.TrySetResult();
        }
    }

    private async Task ServeAsync(Queue<byte[]> first)
    {
        var watch = _producer.Context.Scheduler.Start(WatchConnectionAsync);
        try
        {
            _producer.Entries.Add(_channel);
            _producer.Channels.Add(_channel);
            await WriteAsync(first).ConfigureAwait(false);
            if (!IsEnding)
            {
                if (_framed is not null)
                    await _link.SendRawAsync(_framed.Close(_producer.HasWithdrawn), CancellationToken.None).ConfigureAwait(false);

                // Everything is written: wait until the consumer has acknowledged it. The end of the drain time ends that too.
                await _link.WaitAllAcknowledgedAsync().ConfigureAwait(false);
                _isDrained = true;
                await _link.CloseAsync(CloseCode.GracefulShutdown).ConfigureAwait(false);
                End(CloseCode.GracefulShutdown);
            }
        }
        catch (Exception error) when (error is OperationCanceledException or MosaikException)
        {
            // The connection has ended, and its end says why.
            End(ReasonOf(_link.Connection.CloseInfo));
        }
        finally
        {
            End(CloseCode.UnexpectedClose); // nothing, unless something unforeseen is on its way to the caller
            await watch.ConfigureAwait(false); // first: between two messages it would find the link disposed
            await _link.DisposeAsync().ConfigureAwait(false);
        }
    }

    private async Task WriteAsync(Queue<byte[]> first)
    {
        var context = _producer.Context;
        var start = StreamHandshake.Encode(
            context.NetworkId, _asked,
            context.Options.IsPlain ? []
                : [.. Backlog.Filter == Backlog.Everything ? [] : CriteriaCodec.Mark, .. StreamHandshake.KeepsMark,
                    .. StreamHandshake.HearsMark, .. _producer.LayoutBlock]);
        _startBytes = SharedFrame.HeaderLength + start.Length;
        await _link.SendRawAsync(start, CancellationToken.None).ConfigureAwait(false);
        while (first.TryDequeue(out var message))
        {
            _startBytes += SharedFrame.HeaderLength + message.Length;
            await _link.SendRawAsync(message, CancellationToken.None).ConfigureAwait(false);
        }

        _producer.Connected(_channel);
        _framed?.OnConnected();
        StreamsLog.ConsumerConnected(context.Logger, _producer.Name, _link.RemoteId);
        while (true)
        {
            int count;
            if (_hasBegun)
            {
                _hasBegun = false;
                await FinishWriteAsync(_begun).ConfigureAwait(false);
            }
            else if (IsEnding)
            {
                if (_producer.TryRetire(Backlog))
                    return;
                await _wake.WaitAsync().ConfigureAwait(false);
            }
            else if ((count = _producer.Take(Backlog, MaxBatchBytes)) > 0)
            {
                await FinishWriteAsync(BeginWrite()).ConfigureAwait(false);
            }
            else if (_draining && count != Backlog.Lent)
            {
                return;
            }
            else
            {
                await _wake.WaitAsync().ConfigureAwait(false);
            }
        }
    }

    /// <summary>Counts the batch and hands it to the transport.</summary>
    private ValueTask BeginWrite()
    {
        var batch = Backlog.Batch;
        var (count, payload, bytes) = (batch.Count, batch.PayloadLength, batch.Join());
        _channel.Count(count, payload);
        _producer.Context.Metrics.Sent(_producer.Labels, count, payload);
        return bytes.Length <= PartBytes
            ? _link.Sender.SendFramedAsync(bytes, count, CancellationToken.None)
            : WritePartsAsync(bytes);
    }

    /// <summary>
    /// Hands over a large datum part by part: it may take a slow path longer than the stall timeout, and moves all the same.
    /// </summary>
    private async ValueTask WritePartsAsync(ReadOnlyMemory<byte> frame)
    {
        for (var at = 0; at < frame.Length; at += PartBytes)
        {
            var part = frame.Slice(at, Math.Min(PartBytes, frame.Length - at));
            await _link.Sender.SendFramedAsync(part, at == 0 ? 1 : 0, CancellationToken.None).ConfigureAwait(false);
            _producer.Taken(this);
        }
    }

    /// <summary>The loop waits for a write, its own or one that a sender began.</summary>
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

        _producer.HandedOver(this);
    }

    /// <summary>Hears what the consumer says, and ends the subscription when the connection does.</summary>
    private async Task WatchConnectionAsync()
    {
        try
        {
            while (true)
            {
                // An empty frame says that the application takes datums. Others are for the layer above.
                var message = await _link.ReceiveAsync().ConfigureAwait(false);
                if (message.IsEmpty)
                    _producer.Taken(this);
                else
                    _framed?.OnMessage(message.Span);
            }
        }
        catch (Exception error) when (error is OperationCanceledException or MosaikException)
        {
            // The connection has ended, and its end says why.
            End(ReasonOf(await _link.Connection.WaitClosedAsync().ConfigureAwait(false)));
        }
        finally
        {
            End(CloseCode.UnexpectedClose); // as in the loop: nobody would notice the end of the connection any more
        }
    }

    /// <summary>The consumer's code; without one 204 if the stream was being closed anyway, else 103.</summary>
    private CloseCode ReasonOf(TransportCloseInfo? info) =>
        info?.RemoteCode ?? (_draining ? CloseCode.GracefulShutdown : CloseCode.UnexpectedClose);

    /// <summary>
    /// The first reason wins. The channel goes before the place in the fan-out: a sender that finds room because this
    /// was the last consumer must find the producer offline too.
    /// </summary>
    private void End(CloseCode reason)
    {
        if (Interlocked.Exchange(ref _ending, 1) != 0)
            return;
        try
        {
            _link.Abort(reason);
            _producer.Ended(this, _channel, reason);
        }
        finally
        {
            _wake.Set();
        }
    }
}
