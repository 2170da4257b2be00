using System.Runtime.CompilerServices;
using Mosaik.Discovery.Gossip.Protocol;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Gossip.Driver;

// This part of the connection reads the peer's QUIC streams. A stream starts with a header that names its gossip topic, followed by
// length-prefixed messages, which are posted to the driver's inbox. Each stream has its own task, so a stalled stream blocks no other.
internal sealed partial class GossipConnection
{
    /// <summary>The maximum number of inbound streams whose header has not arrived yet. Accepting streams pauses at this limit.</summary>
    internal const int MaxStreamsAwaitingHeader = 16;

    /// <summary>How long a new stream has to deliver its header.</summary>
    internal static readonly TimeSpan HeaderTimeout = TimeSpan.FromSeconds(5);

    // Receive buffers start small, because most messages are short and a node has many gossip streams.
    private const int MinBufferSize = 512;
    private const int MaxBufferSize = 8 * 1024;

    private readonly Signal _headerSlotSignal = new(context.Scheduler);
    private int _awaitingHeaderCount;
    private int _inboundStreamCount;

    private async Task AcceptAsync()
    {
        try
        {
            while (true)
            {
                while (Volatile.Read(ref _awaitingHeaderCount) >= MaxStreamsAwaitingHeader)
                    await _headerSlotSignal.WaitAsync().ConfigureAwait(false);
                var stream = await Transport
                    .AcceptStreamAsync(TransportStreamDirection.Unidirectional).ConfigureAwait(false);
                Interlocked.Increment(ref _awaitingHeaderCount);
                Interlocked.Increment(ref _inboundStreamCount);
                _tasks.Start(() => ReceiveAsync(stream));
            }
        }
        catch (TransportException)
        {
            // The connection has closed. RunAsync reports that.
        }
    }

    private async Task ReceiveAsync(ITransportStream stream)
    {
        using var buffer = new FrameBuffer(pool: null, MinBufferSize, MaxBufferSize);
        try
        {
            if (await ReceiveHeaderAsync(stream, buffer).ConfigureAwait(false) is not { } topic)
                return;
            while (await ReadFrameAsync(stream, buffer, default).ConfigureAwait(false) is { } payload)
            {
                if (!GossipCodec.TryDecode(payload.Span, out var message))
                {
                    context.Metrics.OnDropped("undecodable");
                    AbortForViolation("a message cannot be decoded");
                    return;
                }

                context.Metrics.OnReceived(message.Kind);
                if (!await inbox.PostAsync(new InboundGossip(this, topic, message)).ConfigureAwait(false))
                    return;
            }
        }
        catch (TransportException e)
        {
            GossipLog.StreamEnded(context.Logger, Peer, e.Message);
        }
        finally
        {
            Interlocked.Decrement(ref _inboundStreamCount);
        }
    }

    /// <summary>Reads a stream's topic. Returns null on end of stream, timeout or protocol violation.</summary>
    private async ValueTask<TopicId?> ReceiveHeaderAsync(ITransportStream stream, FrameBuffer buffer)
    {
        using var deadline = new Deadline(context.TimeProvider, HeaderTimeout, "The header of a gossip stream", Peer);
        try
        {
            if (await ReadFrameAsync(stream, buffer, deadline.Token).ConfigureAwait(false) is not { } payload)
                return null;
            if (GossipCodec.TryDecodeHeader(payload.Span, out var topic))
                return topic;
            context.Metrics.OnDropped("undecodable");
            AbortForViolation("a stream has no topic header");
            return null;
        }
        catch (OperationCanceledException) when (deadline.IsExpired)
        {
            GossipLog.StreamEnded(context.Logger, Peer, "the header did not arrive in time");
            stream.StopSending(CloseCode.None);
            return null;
        }
        finally
        {
            Interlocked.Decrement(ref _awaitingHeaderCount);
            _headerSlotSignal.Set();
        }
    }

    /// <summary>
    /// Reads the next frame's payload, which is valid until the next call. Returns null at the end of the stream or on a protocol
    /// violation.
    /// </summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))] // pooled: called per message and awaited once
    private async ValueTask<ReadOnlyMemory<byte>?> ReadFrameAsync(
        ITransportStream stream, FrameBuffer buffer, CancellationToken cancellationToken)
    {
        while (true)
        {
            switch (buffer.TryRead(context.Options.MaxMessageSize, out var payload))
            {
                case FrameStatus.Complete:
                    return payload;
                case FrameStatus.TooLarge:
                    context.Metrics.OnDropped("undecodable");
                    AbortForViolation("a message is too long");
                    return null;
            }

            var bytesRead = await stream.ReadAsync(buffer.GetMemory(), cancellationToken).ConfigureAwait(false);
            buffer.Advance(bytesRead);
            if (bytesRead > 0)
                continue;
            var hasLengthPrefix = buffer.BufferedBytes >= FrameBuffer.HeaderLength;
            if (hasLengthPrefix)
            {
                context.Metrics.OnDropped("undecodable");
                AbortForViolation("a stream closed in the middle of a message");
            }

            return null;
        }
    }
}
