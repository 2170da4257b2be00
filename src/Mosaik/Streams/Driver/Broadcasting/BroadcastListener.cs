using System.Buffers;
using Microsoft.Extensions.Logging;
using Mosaik.Networking.Driver;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol.Broadcasting;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver.Broadcasting;

/// <summary>
/// The receiving half of a broadcast, which wraps a stream consumer. The consumer queues envelopes in arrival order. An envelope holds either
/// a received frame or a marker, which has no header and records that a sender disconnected or that a message was lost.
/// <see cref="TryRead"/> turns each envelope into a message, a gap (a notice of missed messages) or nothing.
/// </summary>
/// <remarks>Only the single reader accesses the <see cref="ListenerCore"/>, which detects duplicates and gaps.</remarks>
internal sealed class BroadcastListener<T> : IReceiveHooks<BroadcastEnvelope<T>>, IAsyncDisposable
{
    private readonly StreamContext _context;
    private readonly IDatumCodec<T> _codec;
    private readonly string _name;
    private readonly TimeSpan _openedAt;
    private readonly LogLimiter _logLimiter;
    private readonly ListenerCore _core = new();
    private readonly Consumer<BroadcastEnvelope<T>> _consumer;
    private readonly BroadcastRouter _router;
    private readonly StreamParticipants _participants;
    private volatile bool _isDisposed;
    private long _batchEnd; // the number of envelopes that had arrived when the last batch started

    public BroadcastListener(
        NetworkStreams streams, StreamContext context, StreamId stream, IDatumCodec<T> codec, BroadcastOptions options, FormatMismatch? mismatch,
        BroadcastRouter router, StreamParticipants participants)
    {
        (_context, _codec, _router, _participants) = (context, codec, router, participants);
        _name = stream.Describe();
        _openedAt = context.Now;
        _logLimiter = new LogLimiter(context.TimeProvider, TimeSpan.FromMinutes(1));
        _consumer = streams.Consume(new ConsumerOptions<BroadcastEnvelope<T>>
        {
            StreamId = stream,
            SubscribeIf = options.AcceptIf,
            Tickets = options.Tickets,
            Codec = new Decoder(this, context.LocalId, codec), // only a default: GetCodec creates a decoder for each sender
            ReceiveHooks = this,
            Mismatch = mismatch,

            // Retry for as long as a peer is in the catalog, because it may send messages that this node needs.
            Backoff = static () => new ExponentialBackoff { Cap = TimeSpan.FromSeconds(1.5), MaxElapsed = Timeout.InfiniteTimeSpan },
        });
    }

    public IEnumerable<PeerId> Senders =>
        _consumer.Producers.Where(static channel => channel.IsConnected).Select(static channel => channel.ProducerId);

    public Type MessageType => typeof(T);

    public int UnreadCount => _consumer.Count;

    public bool TryRead(out BroadcastMessage<T> message)
    {
        while (_consumer.TryRead(out var envelope))
        {
            var output = envelope switch
            {
                { Header: { } header } => _core.OnMessage(envelope.Sender, header, envelope.PredatesListener),
                { IsDisconnect: false } => ListenerOutput.Gap, // a loss marker
                _ when _isDisposed || _context.IsStopping => ListenerOutput.Nothing, // this node closed the connection itself
                _ => _core.OnDisconnected(envelope.Sender),
            };
            if (output == ListenerOutput.Nothing)
                continue;
            var isGap = output != ListenerOutput.Message || !envelope.HasMessage; // an undecodable message is a gap too
            message = new(envelope.Sender, (isGap ? default : envelope.Message)!, isGap); // not null unless this is a gap
            return true;
        }

        message = default;
        return false;
    }

    /// <summary>Returns whether the message that was just read has arrived after the previous call that returned true.</summary>
    public bool StartsBatch()
    {
        if (_consumer.Datums <= _batchEnd)
            return false;
        _batchEnd = _consumer.Datums + UnreadCount;
        return true;
    }

    /// <summary>Waits for input after <see cref="TryRead"/> returned false. Returns false once the broadcast is closed.</summary>
    public ValueTask<bool> WaitToReadAsync(CancellationToken cancellationToken) => _consumer.WaitToReadAsync(cancellationToken);

    public IDatumCodec<BroadcastEnvelope<T>> GetCodec(PeerId producer)
    {
        _participants.OnAdvertised(producer); // called once when a peer appears, and again if it restarts
        return new Decoder(this, producer, _codec);
    }

    public IBackChannel OnConnected(Link link, Signal wake) => _router.AddReceivingLink(link, wake);

    public BroadcastEnvelope<T> CreateDisconnectMarker(PeerId producer) => new(producer, Header: null) { IsDisconnect = true };

    public BroadcastEnvelope<T> CreateLossMarker(PeerId producer) => new(producer, Header: null);

    public ValueTask DisposeAsync()
    {
        _isDisposed = true;
        return _consumer.DisposeAsync();
    }

    /// <summary>Decodes a message without throwing. An undecodable message is still queued, and is reported to the reader as a gap.</summary>
    private BroadcastEnvelope<T> Decode(PeerId sender, IDatumCodec<T> codec, ReadOnlySpan<byte> message)
    {
        if (!BroadcastHeader.TryRead(ref message, out var header))
        {
            LogUndecodable(sender, "it is not a broadcast message. Check whether that node produces a stream with the same name.");
            return CreateLossMarker(sender);
        }

        // A connection carries an Opening frame, recent messages (Replay), new messages (Message) and finally a Departure frame.
        // A replayed message is not decoded if it was first sent before this listener opened.
        var predatesListener = header.Kind != BroadcastFrameKind.Message && header.Age > _context.Now - _openedAt;
        var envelope = new BroadcastEnvelope<T>(sender, header) { PredatesListener = predatesListener };
        if (predatesListener || header.Kind is BroadcastFrameKind.Opening or BroadcastFrameKind.Departure)
            return envelope;
        try
        {
            if (codec.TryDecode(message, out var datum))
                return envelope with { HasMessage = true, Message = datum };
            LogUndecodable(sender,
                $"it is not a valid {typeof(T).GetDisplayName()}. Use the same type on all nodes, or a new broadcast name for the new type.");
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            LogUndecodable(sender, $"the codec failed with {error.GetType().Name}: {error.Message}");
        }

        return envelope;
    }

    private void LogUndecodable(PeerId sender, string problem)
    {
        if (_logLimiter.ShouldLog(nameof(LogUndecodable), out var suppressed))
            BroadcastLog.Undecodable(_context.Logger, _name, sender, problem, suppressed);
    }

    private sealed class Decoder(BroadcastListener<T> listener, PeerId sender, IDatumCodec<T> codec)
        : IDatumCodec<BroadcastEnvelope<T>>, ILayoutFallback<BroadcastEnvelope<T>>
    {
        public Layout? Layout => MessageLayouts.Of(codec);

        /// <summary>Returns the decoder for a sender whose schema (layout) is incompatible, or null to reject that sender.</summary>
        public IDatumCodec<BroadcastEnvelope<T>>? GetFallbackCodec(string conflict) =>
            (codec as ILayoutFallback<T>)?.GetFallbackCodec(conflict) is { } fallback ? new Decoder(listener, sender, fallback) : null;

        public void Encode(BroadcastEnvelope<T> datum, IBufferWriter<byte> writer) => throw new NotSupportedException(
            "A broadcast listener cannot send.");

        public bool TryDecode(ReadOnlySpan<byte> payload, out BroadcastEnvelope<T> datum)
        {
            datum = listener.Decode(sender, codec, payload);
            return true;
        }
    }
}

internal static partial class BroadcastLog
{
    [LoggerMessage(3040, LogLevel.Warning,
        "Stream {Stream}: a message from {Peer:N} was dropped and reported as a gap, because {Problem} ({Suppressed} "
        + "similar messages suppressed)")]
    public static partial void Undecodable(ILogger logger, string stream, PeerId peer, string problem, int suppressed);

    [LoggerMessage(3042, LogLevel.Warning,
        "Broadcast {Name} was closed before {Count} of its peers had connected, among them {Peer:N}. Those peers have not received its "
        + "recent messages. If they are still running, check that they can reach this node.")]
    public static partial void Undelivered(ILogger logger, string name, int count, PeerId peer);

    [LoggerMessage(3043, LogLevel.Warning,
        "Broadcast {Name} was closed before this node had reached any of its peers, so no other node has received its messages. "
        + "Check the addresses in Peers and the network key.")]
    public static partial void UndeliveredInIsolation(ILogger logger, string name);
}
