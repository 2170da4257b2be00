using System.Buffers;
using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Driver.Peers;
using Mosaik.Networking.Frames;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;
using Mosaik.Streams.Protocol.Sharing;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver.Sharing;

/// <summary>The producer's end of the link to one member of a shared subscription. One loop writes messages, and another reads acknowledgements.</summary>
internal sealed class OutgoingMember<T>
{
    private const int MaxBatchBytes = 64 * 1024;

    private readonly ProducerDriver<T> _producer;
    private readonly Link _link;
    private readonly IPeerWatch? _watch; // null within this process, and with a custom transport
    private readonly Signal _wake;
    private readonly Completion _closed;
    private int _isClosing;

    public OutgoingMember(ProducerDriver<T> producer, Link link, PeerEntry peer, SharingRule<T> rule, BinaryCodec? jsonConverter)
    {
        var context = producer.Context;
        (_producer, _link, _watch) = (producer, link, context.Peers.Watch(link.Connection));
        _wake = new Signal(context.Scheduler, context.TimeProvider);
        _closed = new Completion(context.Scheduler);
        Member = new SharedMember(link.RemoteId, rule) { JsonConverter = jsonConverter };
        Channel = context.CreateChannel(producer.StreamId, producer: context.LocalId, consumer: link.RemoteId, peer, rule.Request.Criteria);
        Channel.SharedSubscription = rule.Request.Name;
    }

    public SharedMember Member { get; }

    public ChannelInfo Channel { get; }

    public PeerState CheckPeer() => _watch?.Check() ?? PeerState.Answering;

    public void Wake() => _wake.Set();

    public ValueTask WhenClosedAsync() => _closed.WaitAsync();

    /// <summary>Serves the member until either side closes the link.</summary>
    public async Task RunAsync(SharingCore core, byte[] handshakeResponse)
    {
        _producer.EntryTracker.Add(Channel);
        _producer.Channels.Add(Channel);
        var reader = _producer.Context.Scheduler.Start(() => RunUntilClosedAsync(() => ReadAsync(core)));
        try
        {
            await RunUntilClosedAsync(() => WriteAsync(handshakeResponse)).ConfigureAwait(false);
        }
        finally
        {
            await reader.ConfigureAwait(false);

            // Only now, because the reader may still find acknowledgements that arrived before the link closed.
            _producer.OnMemberClosed(this, core, _link.Connection.CloseInfo?.RemoteCode ?? Reason);
            _producer.EntryTracker.Remove(Channel);
            _closed.TrySetResult();
        }
    }

    /// <summary>Closes the link. Only the first call has an effect.</summary>
    public void Close(CloseCode reason)
    {
        if (Interlocked.Exchange(ref _isClosing, 1) != 0)
            return;
        Reason = reason;
        _link.Abort(reason);
        _wake.Set();
    }

    private CloseCode Reason { get; set; } = CloseCode.UnexpectedClose;

    private async Task RunUntilClosedAsync(Func<Task> loop)
    {
        try
        {
            await loop().ConfigureAwait(false);
        }
        catch (Exception error) when (error is OperationCanceledException or MosaikException)
        {
            // The link has closed, and its close information gives the reason.
        }
        finally
        {
            Close(CloseCode.UnexpectedClose);
        }
    }

    private async Task WriteAsync(byte[] handshakeResponse)
    {
        await _producer.WaitForOtherConsumersAsync(Member.Id).ConfigureAwait(false);
        await _link.SendRawAsync(handshakeResponse, CancellationToken.None).ConfigureAwait(false);
        _producer.OnSubscriptionConnected(Channel);
        StreamsLog.ConsumerConnected(_producer.Context.Logger, _producer.Name, Member.Id);
        var batch = new ArrayBufferWriter<byte>();
        while (Volatile.Read(ref _isClosing) == 0)
        {
            var (count, bytes) = _producer.TakeBatch(Member, batch, MaxBatchBytes);
            if (batch.WrittenCount == 0)
            {
                await _wake.WaitAsync().ConfigureAwait(false);
                continue;
            }

            Channel.RecordBatch(count, bytes);
            _producer.Context.Metrics.RecordSent(_producer.Labels, count, bytes);
            await _link.Sender.SendFramedAsync(batch.WrittenMemory, count, CancellationToken.None).ConfigureAwait(false);
            batch.ResetWrittenCount();
            if (batch.Capacity > 4 * MaxBatchBytes) // one large message must not occupy memory for the life of the link
                batch = new ArrayBufferWriter<byte>();
        }
    }

    private async Task ReadAsync(SharingCore core)
    {
        _link.Receiver.MaxPayload = SharingWire.MaxMemberFrameBytes;
        List<SharedFrame> finished = [];
        while (true)
        {
            // An empty frame only checks that the connection is alive.
            var frame = await _link.ReceiveAsync().ConfigureAwait(false);
            if (frame.Span is [WaitReport.Kind, ..])
            {
                _producer.OnWaitReport(core, frame.Span);
            }
            else if (!frame.IsEmpty && !_producer.TryHandleMemberFrame(core, Member, frame.Span, finished))
            {
                Close(CloseCode.ProtocolViolation);
                return;
            }
        }
    }
}
