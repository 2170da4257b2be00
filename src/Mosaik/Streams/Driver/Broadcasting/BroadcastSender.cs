using System.Buffers;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;
using Mosaik.Streams.Protocol.Broadcasting;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver.Broadcasting;

/// <summary>
/// The sending half of a broadcast. It wraps a producer and adds a sequence number to each message. Every other participating node
/// connects to the producer as a listener. Recent messages stay in a replay buffer, and are sent first to each listener that connects. The
/// buffer may grow larger during the initial join period, while this node is still discovering the other participants.
/// </summary>
/// <remarks>
/// Lock order: this class's lock, then the producer's lock. The producer never calls <see cref="IConnectionFraming"/> methods while it
/// holds its lock.
/// </remarks>
internal sealed class BroadcastSender<T> : IConnectionFraming, IDatumCodec<ArraySegment<byte>>, ILayoutSource
{
    // A message of this size uses a pooled array, which is returned when the replay buffer evicts the message. The upper limit is far below
    // that buffer's size, so a new message cannot be evicted before the producer has copied it.
    private const int MinPooledBytes = 1024, MaxPooledBytes = BroadcastSenderCore.MaxReplayBytes / 16;

    private readonly Lock _lock = new();
    private readonly StreamContext _context;
    private readonly IDatumCodec<T> _codec;
    private readonly BroadcastSenderCore _core;
    private readonly BroadcastRouter _router;
    private readonly StreamParticipants _participants;
    private readonly ITimer _joinTimer;

    public BroadcastSender(
        NetworkStreams streams, StreamContext context, StreamId stream, IDatumCodec<T> codec, BroadcastOptions options,
        BroadcastRouter router, StreamParticipants participants)
    {
        (_context, _codec, _router, _participants) = (context, codec, router, participants);
        _core = new BroadcastSenderCore(session: context.Random.NextUInt64())
        {
            JoinLimits = (participants.JoinDeadline, options.BufferSize, options.MaxBufferedBytes),
            OnDiscarded = ReturnToPool,
        };
        var producerOptions = new ProducerOptions<ArraySegment<byte>>
        {
            StreamId = stream,
            BufferSize = options.BufferSize,
            MaxBufferedBytes = options.MaxBufferedBytes,
            Lagging = LagPolicy.Disconnect, // a slow listener gets a gap, and delays no other listener
            StallTimeout = options.StallTimeout,
            DrainTimeout = context.Options.DrainTimeout,
            AcceptIf = options.AcceptIf,
            Tickets = options.Tickets,
            OnlineWhen = static listeners => listeners.AtLeast(0), // always online
            Codec = this, // passes the bytes through, because SendAsync has already encoded the message
            Framing = this, // the producer calls Open for each listener
        };
        if (!streams.TryProduceNew(producerOptions, out var producer))
        {
            producer.TryComplete();
            throw new InvalidOperationException(
                $"This node has already joined the broadcast {stream.Describe()}. Share the existing Broadcast object, "
                + "or dispose it first.");
        }

        Producer = producer;
        var trimDelay = context.GetTimeUntil(participants.JoinDeadline) + TimeSpan.FromSeconds(1); // safely after the join period
        _joinTimer = context.TimeProvider.StartTimer(
            static self => ((BroadcastSender<T>)self!).OnJoinPeriodElapsed(), this, trimDelay, Timeout.InfiniteTimeSpan);
    }

    public Producer<ArraySegment<byte>> Producer { get; }

    public Type MessageType => typeof(T);

    public Layout? Layout => MessageLayouts.Of(_codec);

    /// <summary>Whether a message was sent recently enough to be replayed to a new listener.</summary>
    public bool HasRecentMessages
    {
        get
        {
            lock (_lock)
                return _core.HasRecentMessages(_context.Now);
        }
    }

    /// <summary>
    /// Sends a message to <paramref name="peers"/>, to the subscribers of <paramref name="topics"/>, or to all nodes if both are null.
    /// </summary>
    /// <remarks>The send cannot be cancelled, because the message is in the replay buffer from the start.</remarks>
    public ValueTask SendAsync(T datum, PeerId[]? peers, Topic[]? topics)
    {
        var message = EncodeMessage(datum);
        lock (_lock)
        {
            // A listener that connects later receives the message as a replay. Replays are filtered by peer, but not by topic.
            _core.Append(message, _context.Now, peers);
            if (peers is not null)
                return Producer.WriteToAsync(_router.GetRecipients(peers), message);
            return Producer.WriteToAsync(topics is null ? null : _router.GetRecipients(topics), message);
        }
    }

    /// <summary>Closes the producer, which drains in the background.</summary>
    public void Complete()
    {
        _joinTimer.Dispose();
        Producer.TryComplete();
    }

    /// <summary>
    /// Registers a listener's connection, and adds the messages to replay to <paramref name="preamble"/>, which the producer sends first.
    /// </summary>
    public IFramedConnection Open(Link link, Backlog backlog, Queue<byte[]> preamble)
    {
        lock (_lock)
        {
            _core.CreatePreamble(_context.Now, link.RemoteId).ForEach(preamble.Enqueue);
            return new Connection(this, _router.AddSendingLink(link, backlog));
        }
    }

    public void Encode(ArraySegment<byte> datum, IBufferWriter<byte> writer) => writer.Write(datum.AsSpan());

    public bool TryDecode(ReadOnlySpan<byte> payload, out ArraySegment<byte> datum)
    {
        datum = payload.ToArray();
        return true;
    }

    private static bool IsPooled(int length) => length is >= MinPooledBytes and <= MaxPooledBytes;

    private static void ReturnToPool(ArraySegment<byte> message)
    {
        if (message.Array is { } array && IsPooled(message.Count))
            ArrayPool<byte>.Shared.Return(array);
    }

    /// <summary>Trims the replay buffer after the join period, so that the memory is freed even if nothing more is sent.</summary>
    private void OnJoinPeriodElapsed()
    {
        lock (_lock)
            _core.Trim(_context.Now);
    }

    private ArraySegment<byte> EncodeMessage(T datum)
    {
        // The size limit allows for the longer header of a replay. The array starts with space for the normal header, which Append fills in.
        var frame = _context.Frames.Encode(datum, _codec, _context.Options.MaxDatumBytes - BroadcastHeader.ReplayHeaderLength);
        var length = BroadcastHeader.MessageHeaderLength + frame.PayloadLength;
        var message = new ArraySegment<byte>(IsPooled(length) ? ArrayPool<byte>.Shared.Rent(length) : new byte[length], 0, length);
        frame.Payload.Span.CopyTo(message.AsSpan(BroadcastHeader.MessageHeaderLength));
        frame.Release();
        return message;
    }

    private byte[] CreateDepartureFrame(bool isComplete)
    {
        lock (_lock)
            return _core.CreateDepartureFrame(isComplete);
    }

    private sealed class Connection(BroadcastSender<T> sender, BroadcastRouter.SendingLink sendingLink) : IFramedConnection
    {
        private bool _isConnected;

        public void OnConnected()
        {
            _isConnected = true;
            sender._participants.OnConnected(sendingLink.Link.RemoteId);
        }

        public void OnMessage(ReadOnlySpan<byte> message) => sender._router.OnMessage(sendingLink, message);

        // With isComplete, the listener knows that any sequence numbers it did not receive were for other nodes, and reports no gap.
        public byte[] CreateFinalMessage(bool hasDiscardedMessages) => sender.CreateDepartureFrame(isComplete: !hasDiscardedMessages);

        public void OnClosed(CloseCode? remoteCode)
        {
            sender._router.Remove(sendingLink);
            if (_isConnected)
                sender._participants.OnDisconnected(sendingLink.Link.RemoteId, hasLeft: remoteCode is not null);
        }
    }
}
