using System.Runtime.CompilerServices;
using Mosaik.Networking;
using Mosaik.Networking.Transport;
using Mosaik.Waiting;

namespace Mosaik.Testing;

/// <summary>One side of an in-memory stream. Data written here is delivered to <see cref="RemoteSide"/>.</summary>
/// <remarks>
/// Both sides are created together, but the peer can accept the stream only after its first message arrives. A chunk is added to the
/// receiver's queue when it is sent and marked when it arrives, so reordered chunks are still read in order. All state is guarded by the
/// network's lock.
/// </remarks>
internal sealed class InMemoryStream(
    InMemoryTransportNetwork network,
    InMemoryConnection connection,
    long id,
    TransportStreamDirection direction,
    bool isLocal) : ITransportStream
{
    private const int MaxUnsentBytes = 256 * 1024;

    private readonly InMemoryConnection _connection = connection;
    private readonly List<(long Target, Completion Done)> _ackWaiters = [];

    // Created lazily, because streams are numerous and few need both signals.
    private Signal? _readableSignal;
    private Signal? _writableSignal;

    // Send state.
    private readonly Queue<(byte[] Buffer, int Length)> _unsentBuffers = new();
    private int _unsentOffset;
    private long _unsentBytes;
    private long _writtenBytes;
    private long _acknowledgedBytes;
    private long _sendCredit = network.StreamWindow;
    private bool _finWritten;
    private bool _finSent;
    private bool _finAcknowledged;
    private bool _isSendClosed = !isLocal && direction == TransportStreamDirection.Unidirectional;
    private TransportException? _sendError;

    // Receive state.
    private readonly Queue<StreamChunk> _chunks = new();
    private int _headOffset;
    private int _bytesReadSinceGrant;
    private bool _isKnownToConnection = isLocal;
    private bool _finRead;
    private bool _isReceiveClosed = isLocal && direction == TransportStreamDirection.Unidirectional;
    private TransportException? _receiveError;

    public long Id { get; } = id;

    public TransportStreamDirection Direction { get; } = direction;

    public long? AcknowledgedBytes => Volatile.Read(ref _acknowledgedBytes);

    /// <summary>Whether this side opened the stream.</summary>
    internal bool IsLocal { get; } = isLocal;

    /// <summary>The peer's side of this stream.</summary>
    internal InMemoryStream RemoteSide { get; set; } = null!; // set by the connection right after it creates both sides

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))] // called for every message, and awaited only once
    public async ValueTask<int> ReadAsync(Memory<byte> destination, CancellationToken cancellationToken = default)
    {
        cancellationToken.ThrowIfCancellationRequested();
        while (true)
        {
            Signal readable;
            lock (network.Lock)
            {
                if (TryRead(destination.Span, out var read))
                    return read;
                readable = _readableSignal ??= CreateSignal();
            }

            await readable.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    public async ValueTask WriteAsync(
        ReadOnlyMemory<byte> data, bool completeWrites = false, CancellationToken cancellationToken = default)
    {
        cancellationToken.ThrowIfCancellationRequested();
        lock (network.Lock)
        {
            ThrowIfNotWritable();
            // Copy the data in chunks, so that each buffer can be reused as soon as it has been read.
            for (var offset = 0; offset < data.Length; offset += network.MaxChunkBytes)
                _unsentBuffers.Enqueue(CopyToPooledBuffer(data.Span.Slice(offset, Math.Min(data.Length - offset, network.MaxChunkBytes))));
            _unsentBytes += data.Length;
            _writtenBytes += data.Length;

            _finWritten |= completeWrites;
            SendPending();
        }

        while (true)
        {
            Signal writable;
            lock (network.Lock)
            {
                _connection.ThrowIfClosed();
                if (_sendError is not null)
                    throw _sendError;
                if (_unsentBytes <= MaxUnsentBytes)
                    return;
                writable = _writableSignal ??= CreateSignal();
            }

            await writable.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    public void CompleteWrites()
    {
        lock (network.Lock)
        {
            if (_isSendClosed || _finWritten || _sendError is not null || _connection.CloseInfo is not null)
                return;
            _finWritten = true;
            SendPending();
        }
    }

    public void Reset(CloseCode code)
    {
        lock (network.Lock)
        {
            if (_isSendClosed || _sendError is not null || _connection.CloseInfo is not null)
                return;
            FailSending(new TransportException(TransportErrorKind.StreamEnded, "The stream was reset locally."));
            network.Send(_connection, () => RemoteSide.OnReset(code));
        }
    }

    public void StopSending(CloseCode code)
    {
        lock (network.Lock)
        {
            if (_isReceiveClosed || _receiveError is not null || _connection.CloseInfo is not null)
                return;
            _receiveError = new TransportException(TransportErrorKind.StreamEnded,
                "Reading from the stream was stopped locally.");
            _readableSignal?.Set();
            network.Send(_connection, () => RemoteSide.OnStopped(code));
            EndReceiving();
        }
    }

    public async ValueTask WaitAllAcknowledgedAsync(CancellationToken cancellationToken = default)
    {
        Completion completion;
        lock (network.Lock)
        {
            _connection.ThrowIfClosed();
            if (_sendError is not null)
                throw _sendError;
            if (_acknowledgedBytes >= _writtenBytes)
                return;
            completion = new Completion(_connection.Transport.Options.Scheduler);
            _ackWaiters.Add((_writtenBytes, completion));
        }

        await completion.WaitAsync(cancellationToken).ConfigureAwait(false);
    }

    internal void OnConnectionEnded()
    {
        FailAckWaiters(_connection.CreateClosedException());
        _unsentBuffers.Clear();
        _readableSignal?.Set();
        _writableSignal?.Set();
    }

    private Signal CreateSignal() => new(_connection.Transport.Options.Scheduler);

    private (byte[] Buffer, int Length) CopyToPooledBuffer(ReadOnlySpan<byte> data)
    {
        var buffer = network.BufferPool.Rent(data.Length);
        data.CopyTo(buffer);
        return (buffer, data.Length);
    }

    private bool TryRead(Span<byte> destination, out int read)
    {
        read = 0;
        if (_receiveError is not null)
            throw _receiveError;
        while (!_finRead && read < destination.Length && _chunks.TryPeek(out var chunk) && chunk.HasArrived)
        {
            var unreadData = chunk.Data[_headOffset..];
            var count = Math.Min(unreadData.Length, destination.Length - read);
            unreadData[..count].CopyTo(destination[read..]);
            read += count;
            _headOffset += count;
            if (_headOffset < chunk.Length)
                break;
            _headOffset = 0;
            _chunks.Dequeue();
            _finRead = chunk.Fin;
            if (chunk.ReleaseBuffer() is { } buffer)
                network.BufferPool.Return(buffer);
        }

        if (read > 0)
        {
            GrantCredit(read);
            return true;
        }

        if (_finRead)
        {
            EndReceiving();
            return true;
        }

        _connection.ThrowIfClosed();
        return false;
    }

    /// <summary>
    /// Grants flow control credit in batches, as QUIC does. A grant is sent after half of the window has been read, or after an eighth if
    /// the sender is blocked. One grant per read would double the traffic.
    /// </summary>
    private void GrantCredit(int byteCount)
    {
        _bytesReadSinceGrant += byteCount;
        var isSenderBlocked = RemoteSide._sendCredit == 0 && RemoteSide._unsentBuffers.Count > 0;
        if (_bytesReadSinceGrant < network.StreamWindow / (isSenderBlocked ? 8 : 2) || _connection.CloseInfo is not null)
            return;
        var credit = _bytesReadSinceGrant;
        _bytesReadSinceGrant = 0;
        network.Send(_connection, () => RemoteSide.OnCredit(credit));
    }

    /// <summary>Sends as many chunks as the flow control window allows.</summary>
    private void SendPending()
    {
        while (_unsentBuffers.TryPeek(out var head) && _sendCredit > 0 && _sendError is null)
        {
            var count = (int)Math.Min(head.Length - _unsentOffset, _sendCredit);
            var start = _unsentOffset;
            _unsentOffset += count;
            var isLastInBuffer = _unsentOffset == head.Length;
            if (isLastInBuffer)
            {
                _unsentBuffers.Dequeue();
                _unsentOffset = 0;
            }

            _unsentBytes -= count;
            _sendCredit -= count;
            _finSent = _finWritten && _unsentBuffers.Count == 0;
            Send(new StreamChunk(this, head.Buffer, start, count, isLastInBuffer, _finSent));
        }

        if (_finWritten && !_finSent && _unsentBuffers.Count == 0 && _sendError is null)
        {
            _finSent = true;
            Send(new StreamChunk(this, [], 0, 0, isLastInBuffer: false, fin: true));
        }

        if (_unsentBytes <= MaxUnsentBytes)
            _writableSignal?.Set();
    }

    private void Send(StreamChunk chunk)
    {
        RemoteSide._chunks.Enqueue(chunk);
        network.Send(chunk);
    }

    private void OnArrived(StreamChunk chunk)
    {
        if (_connection.CloseInfo is not null)
        {
            _connection.RespondAfterClose();
            return;
        }

        EnsureKnownToConnection();
        _connection.OnDataArrived(chunk.Length);
        _readableSignal?.Set();
        chunk.ConvertToAcknowledgement(_connection);
        network.Send(chunk);
    }

    private void OnAcknowledged(StreamChunk chunk)
    {
        _acknowledgedBytes += chunk.Length;
        _connection.OnAcknowledged(chunk.Length);
        if (_ackWaiters.Count > 0)
            CompleteAcknowledgedWaiters();
        // Acknowledgements can be reordered, so the FIN may be acknowledged before earlier data.
        _finAcknowledged |= chunk.Fin;
        if (_finAcknowledged && _acknowledgedBytes >= _writtenBytes)
            EndSending();
    }

    private void CompleteAcknowledgedWaiters()
    {
        foreach (var (target, completion) in _ackWaiters)
        {
            if (_acknowledgedBytes >= target)
                completion.TrySetResult();
        }

        _ackWaiters.RemoveAll(a => _acknowledgedBytes >= a.Target);
    }

    private void OnCredit(int byteCount)
    {
        if (_connection.CloseInfo is not null)
            return;
        _sendCredit += byteCount;
        SendPending();
    }

    private void OnReset(CloseCode code)
    {
        if (_connection.CloseInfo is not null || _isReceiveClosed)
            return;
        EnsureKnownToConnection();
        _receiveError ??= new TransportException(
            TransportErrorKind.StreamReset, $"The peer reset the stream with {code}.")
        { StreamCode = code };
        _readableSignal?.Set();
        EndReceiving();
    }

    private void OnStopped(CloseCode code)
    {
        if (_connection.CloseInfo is not null || _isSendClosed)
            return;
        FailSending(new TransportException(
            TransportErrorKind.StreamStopped, $"The peer stopped reading with {code}.")
        { StreamCode = code });
    }

    private void EnsureKnownToConnection()
    {
        if (_isKnownToConnection)
            return;
        _isKnownToConnection = true;
        _connection.OnIncomingStream(this);
    }

    private void FailSending(TransportException error)
    {
        _sendError = error;
        _unsentBuffers.Clear();
        _unsentBytes = 0;
        FailAckWaiters(error);
        _writableSignal?.Set();
        EndSending();
    }

    private void FailAckWaiters(Exception error)
    {
        foreach (var (_, completion) in _ackWaiters)
            completion.TrySetException(error);
        _ackWaiters.Clear();
    }

    private void EndSending()
    {
        if (_isSendClosed)
            return;
        _isSendClosed = true;
        if (_isReceiveClosed)
            _connection.OnStreamEnded(this);
    }

    private void EndReceiving()
    {
        if (_isReceiveClosed)
            return;
        _isReceiveClosed = true;
        _chunks.Clear();
        if (_isSendClosed)
            _connection.OnStreamEnded(this);
    }

    private void ThrowIfNotWritable()
    {
        _connection.ThrowIfClosed();
        if (_sendError is not null)
            throw _sendError;
        if (_finWritten || _isSendClosed)
            throw new TransportException(TransportErrorKind.StreamEnded,
                "The stream was finished locally and cannot be written to.");
    }

    /// <summary>A chunk of stream data. After it arrives, the same object is sent back as its acknowledgement.</summary>
    private sealed class StreamChunk(InMemoryStream sender, byte[] buffer, int start, int length, bool isLastInBuffer, bool fin)
        : InFlightMessage(sender._connection, length)
    {
        private byte[] _buffer = buffer;

        /// <summary>The chunk's bytes. They are valid until <see cref="ReleaseBuffer"/> is called.</summary>
        public ReadOnlySpan<byte> Data => _buffer.AsSpan(start, Length);

        public int Length { get; } = length;

        public bool Fin { get; } = fin;

        /// <summary>Whether the receiver has the chunk. If true, this object now represents the acknowledgement.</summary>
        public bool HasArrived { get; private set; }

        /// <summary>Releases the buffer after the chunk was read. Returns it for reuse, or null if later chunks share it.</summary>
        public byte[]? ReleaseBuffer()
        {
            var releasedBuffer = _buffer;
            _buffer = [];
            return isLastInBuffer ? releasedBuffer : null;
        }

        public void ConvertToAcknowledgement(InMemoryConnection receiver)
        {
            HasArrived = true;
            Sender = receiver;
            ByteCount = 0;
        }

        public override void Arrive()
        {
            if (HasArrived)
                sender.OnAcknowledged(this);
            else
                sender.RemoteSide.OnArrived(this);
        }
    }
}
