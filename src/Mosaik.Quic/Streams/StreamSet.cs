using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using Mosaik.Quic.Wire;
using Mosaik.Waiting;

namespace Mosaik.Quic.Streams;

/// <summary>Manages a connection's streams: creation, limits, flow control, send scheduling and application events.</summary>
/// <remarks>
/// <para>Call <see cref="ApplyPeerParameters"/> first. Frame handlers (On…), application operations and <see cref="WriteFrames"/> may then
/// be called in any order; poll the events after each batch. Report each written frame to <see cref="OnAcknowledged"/> or
/// <see cref="OnLost"/>; a loss may be followed by a late acknowledgement. After a method returns a <see cref="QuicError"/>, only
/// <see cref="Dispose"/> may be called.</para>
/// <para>Streams with frames to send are kept in three lists (control frames, retransmissions and new data), so that sending never has to
/// scan all streams and <see cref="HasPendingFrames"/> is exact. Streams have no priorities.</para>
/// <para>A stream is removed, and stops counting toward the stream limit, when its sending and receiving halves are both closed. The
/// receiving half must also be <em>consumed</em>: the application has read the end of the stream or the reset, or has called
/// <see cref="StopSending"/>. To abandon a stream, call StopSending and either Finish or Reset. Frames for removed streams are ignored.</para>
/// <para>A receive window doubles when it limits throughput. The connection window grows along with the stream windows. Code that changes
/// a connection-wide limit or counter sets <c>_connectionFramesMayBeDue</c>, so that the sender checks for frames such as MAX_DATA.</para>
/// </remarks>
internal sealed partial class StreamSet : IDisposable
{
    private readonly bool _isServer;
    private readonly TransportParameters _localParameters;
    private readonly BlockPool _pool;
    private readonly int _unsentLimit;
    private readonly int _unacknowledgedLimit;
    private readonly int _writeResumeThreshold; // blocked writers resume when the unacknowledged bytes drop to this number
    private readonly ulong _maxStreamWindow;
    private readonly ulong _maxConnectionWindow;
    private readonly Dictionary<ulong, StreamState> _streams = [];
    private readonly Queue<StreamEvent> _events = new();
    private readonly LocalStreamCounter[] _localStreamCounters = [new(), new()]; // streams that we open, indexed by GetTypeIndex
    private readonly RemoteStreamCounter[] _remoteStreamCounters; // streams that the peer opens, indexed likewise
    private TransportParameters? _peerParameters;
    private SendCredit _sendCredit; // connection-level flow control: how much the peer lets us send
    private ReceiveCredit _receiveCredit; // connection-level flow control: how much we let the peer send
    private ulong _streamWindowGrowthBudget; // the total by which stream windows may still grow
    private StreamState? _lastFoundStream;
    private int _unacknowledgedBytes;

    /// <summary>Creates an empty set. No stream can be opened and no data sent before <see cref="ApplyPeerParameters"/> is called.</summary>
    /// <param name="isServer">Whether this side is the server.</param>
    /// <param name="local">Our transport parameters, with the limits granted to the peer.</param>
    /// <param name="pool">The endpoint's pool; null creates a private pool.</param>
    /// <param name="maxUnsentPerStream">The limit on unsent bytes per stream.</param>
    /// <param name="maxUnacknowledged">The limit on unacknowledged bytes across all streams.</param>
    /// <param name="maxStreamWindow">The size to which a stream's receive window may grow; 0 disables growth.</param>
    /// <param name="maxConnectionWindow">
    /// The size to which the connection's receive window may grow, including the growth of its streams; 0 disables growth.
    /// </param>
    public StreamSet(
        bool isServer, TransportParameters local, BlockPool? pool = null,
        int maxUnsentPerStream = StreamLimits.DefaultMaxUnsentBytesPerStream, int maxUnacknowledged = StreamLimits.DefaultMaxUnacknowledgedBytes,
        ulong maxStreamWindow = 0, ulong maxConnectionWindow = 0)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(maxUnsentPerStream);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(maxUnacknowledged);
        _pool = pool ?? new BlockPool();
        _unsentLimit = maxUnsentPerStream;
        _unacknowledgedLimit = maxUnacknowledged;
        // Blocked writers resume when the free buffer space reaches the per-stream limit or half the total limit, whichever is smaller.
        _writeResumeThreshold = Math.Max(maxUnacknowledged / 2, maxUnacknowledged - maxUnsentPerStream);
        _isServer = isServer;
        _localParameters = local;
        _receiveCredit = new ReceiveCredit(Math.Min(local.InitialMaxData, StreamLimits.MaxWindow));
        _maxStreamWindow = Math.Min(maxStreamWindow, StreamLimits.MaxWindow);
        _maxConnectionWindow = Math.Clamp(maxConnectionWindow, _receiveCredit.Window, StreamLimits.MaxWindow);
        _streamWindowGrowthBudget = _maxConnectionWindow - _receiveCredit.Window;
        _remoteStreamCounters = [new(local.InitialMaxStreamsBidi), new(local.InitialMaxStreamsUni)];
    }

    /// <summary>The sum of the highest received offsets of all streams. A retransmission does not increase it.</summary>
    public ulong ReceivedBytes => _receiveCredit.ReceivedBytes;

    /// <summary>The total of received, unread bytes in all streams. Gaps before out-of-order data are included.</summary>
    public ulong BufferedReceiveBytes => _receiveCredit.ReceivedBytes - _receiveCredit.ConsumedBytes;

    /// <summary>The total of written, unacknowledged bytes in all streams.</summary>
    public ulong UnacknowledgedBytes => (ulong)_unacknowledgedBytes;

    /// <summary>Whether to stop raising the MAX_DATA limit. The endpoint sets this property while it buffers too much unread data.</summary>
    public bool IsWithholdingCredit
    {
        get;
        set
        {
            _connectionFramesMayBeDue |= field != value;
            field = value;
        }
    }

    /// <summary>The number of incoming streams that the peer reset before the application read any data.</summary>
    public ulong EarlyResetCount { get; private set; }

    /// <summary>The number of streams that have not been removed yet.</summary>
    public int Count => _streams.Count;

    /// <summary>The total size of all stream buffers, in bytes. Iterates over all streams, so use it only for tests and diagnostics.</summary>
    public long AllocatedBytes =>
        _streams.Values.Sum(static stream => (long)(stream.Send?.AllocatedBytes ?? 0) + (stream.Receive?.AllocatedBytes ?? 0));

    /// <summary>Applies the limits from the peer's transport parameters. Called once.</summary>
    public void ApplyPeerParameters(TransportParameters peer)
    {
        _peerParameters = peer;
        _sendCredit.TryRaise(peer.InitialMaxData);
        RaiseLocalStreamLimit(bidirectional: true, peer.InitialMaxStreamsBidi);
        RaiseLocalStreamLimit(bidirectional: false, peer.InitialMaxStreamsUni);
    }

    /// <summary>
    /// Opens a stream. If the peer's stream limit is reached, queues STREAMS_BLOCKED and returns false. A StreamsAvailable event follows
    /// when the peer raises the limit.
    /// </summary>
    public bool TryOpen(bool bidirectional, out StreamId id)
    {
        _connectionFramesMayBeDue = true;
        var opened = _localStreamCounters[GetTypeIndex(bidirectional)].TryOpen(out var index);
        id = opened ? StreamId.Create(index, _isServer, bidirectional) : default;
        if (opened)
            Add(id);
        return opened;
    }

    public bool TryPollEvent(out StreamEvent streamEvent) => _events.TryDequeue(out streamEvent);

    /// <summary>Releases all send buffers. Nothing can be sent afterwards.</summary>
    public void ReleaseSendBuffers()
    {
        foreach (var stream in _streams.Values)
            stream.Send?.Release();
        _unacknowledgedBytes = 0;
    }

    /// <summary>Returns all buffers to the pool.</summary>
    public void Dispose()
    {
        foreach (var stream in _streams.Values)
        {
            stream.Send?.Release();
            stream.Receive?.DiscardUnread(ref _receiveCredit);
        }
        _streams.Clear();
        _lastFoundStream = null;
        _controlStreams.Clear();
        _retransmitStreams.Clear();
        _newDataStreams.Clear();
        _blockedWriters.Clear();
        _unacknowledgedBytes = 0;
    }

    [Conditional("CHECKED")]
    public void CheckInvariants()
    {
        Invariant.Holds(
            _receiveCredit.ConsumedBytes <= _receiveCredit.ReceivedBytes && _receiveCredit.ReceivedBytes <= _receiveCredit.Limit,
            "consumed bytes <= received bytes <= the receive limit");
        Invariant.Holds(_receiveCredit.Limit - _receiveCredit.ConsumedBytes <= _maxConnectionWindow, "credit stays within the largest window");
        Invariant.Holds(_sendCredit.UsedBytes <= _sendCredit.Limit, "nothing is sent without credit");
        Invariant.Holds(_unacknowledgedBytes >= 0 && _unacknowledgedBytes <= _unacknowledgedLimit, "unacknowledged bytes are within the limit");
    }

    private static int GetTypeIndex(bool bidirectional) => bidirectional ? 0 : 1;

    private bool IsLocal(StreamId id) => id.IsServerInitiated == _isServer;

    private bool TryFind(ulong id, [NotNullWhen(true)] out StreamState? stream)
    {
        stream = _lastFoundStream;
        if (stream is not null && stream.Id == id)
            return true;
        if (!_streams.TryGetValue(id, out stream))
            return false;
        _lastFoundStream = stream;
        return true;
    }

    /// <summary>
    /// Finds the stream that a frame refers to. A new incoming stream is opened implicitly, along with all lower-numbered streams of the
    /// same type (RFC 9000 §3.2). If the stream was already removed, returns no error and sets <paramref name="stream"/> to null.
    /// </summary>
    private QuicError? FindOrOpenStream(ulong rawId, bool isForReceivingHalf, out StreamState? stream)
    {
        if (TryFind(rawId, out stream))
            return HalfExists(stream.Id, isForReceivingHalf) ? null : QuicError.StreamStateError;
        var id = new StreamId(rawId);
        if (!HalfExists(id, isForReceivingHalf))
            return QuicError.StreamStateError;
        if (IsLocal(id)) // we have either never opened this stream, which is an error, or already removed it
            return id.Index >= _localStreamCounters[GetTypeIndex(id.IsBidirectional)].OpenedCount ? QuicError.StreamStateError : null;
        var counter = _remoteStreamCounters[GetTypeIndex(id.IsBidirectional)];
        if (id.Index >= counter.Limit)
            return QuicError.StreamLimitError;
        _connectionFramesMayBeDue = true;
        while (counter.OpenedCount <= id.Index)
        {
            stream = Add(StreamId.Create(counter.OpenedCount++, id.IsServerInitiated, id.IsBidirectional));
            _events.Enqueue(new StreamEvent(StreamEventKind.Opened, stream.Id));
        }
        return null;
    }

    // A unidirectional stream has only a sending half if we opened it, and only a receiving half if the peer did.
    private bool HalfExists(StreamId id, bool receiving) => id.IsBidirectional || IsLocal(id) != receiving;

    /// <summary>Returns the initial flow control limit that a stream's receiver grants in its transport parameters.</summary>
    private static ulong GetInitialLimit(TransportParameters receiver, StreamId id, bool isOpenedByReceiver)
    {
        if (!id.IsBidirectional)
            return receiver.InitialMaxStreamDataUni;
        return isOpenedByReceiver ? receiver.InitialMaxStreamDataBidiLocal : receiver.InitialMaxStreamDataBidiRemote;
    }

    private StreamState Add(StreamId id)
    {
        var sendLimit = _peerParameters is null ? 0 : GetInitialLimit(_peerParameters, id, isOpenedByReceiver: !IsLocal(id));
        var receiveLimit = GetInitialLimit(_localParameters, id, isOpenedByReceiver: IsLocal(id));
        var send = HalfExists(id, receiving: false) ? new SendStream(sendLimit, _pool) : null;
        var receive = HalfExists(id, receiving: true) ? new ReceiveStream(receiveLimit, _pool) : null;
        var stream = new StreamState(id, send, receive);
        _streams.Add(id, stream);
        return stream;
    }

    /// <summary>Removes a stream and raises its Finished event, if the stream is terminal: closed in both directions, and consumed.</summary>
    private void RemoveIfTerminal(StreamState stream)
    {
        if (!stream.IsTerminal || !_streams.Remove(stream.Id))
            return;
        _connectionFramesMayBeDue = true;
        stream.Send?.Release();
        stream.Receive?.DiscardUnread(ref _receiveCredit);
        _streamWindowGrowthBudget += stream.Receive?.WindowGrowth ?? 0;
        stream.PendingControlFrames = StreamControl.None;
        Unlink(stream.ControlNode);
        Unlink(stream.RetransmitNode);
        Unlink(stream.NewDataNode);
        Unlink(stream.BlockedWriterNode);
        if (_lastFoundStream == stream)
            _lastFoundStream = null;
        if (!IsLocal(stream.Id))
            _remoteStreamCounters[GetTypeIndex(stream.Id.IsBidirectional)].FinishedCount++;
        _events.Enqueue(new StreamEvent(StreamEventKind.Finished, stream.Id));
    }

    private void RaiseLocalStreamLimit(bool bidirectional, ulong limit)
    {
        // The event's stream id is a placeholder that only tells whether bidirectional or unidirectional streams became available.
        if (_localStreamCounters[GetTypeIndex(bidirectional)].RaiseLimit(limit))
            _events.Enqueue(new StreamEvent(StreamEventKind.StreamsAvailable, StreamId.Create(0, serverInitiated: false, bidirectional)));
    }
}
