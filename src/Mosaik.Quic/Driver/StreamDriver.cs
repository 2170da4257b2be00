using Mosaik.Quic.Connection;
using Mosaik.Quic.Streams;

namespace Mosaik.Quic.Driver;

/// <summary>
/// Implements the asynchronous reads and writes of a <see cref="QuicStream"/> on top of the <em>core</em>, the connection's synchronous
/// protocol state machine.
/// </summary>
/// <remarks>
/// <para>The core is guarded by the event loop's <see cref="DriverLock"/>. The methods that <see cref="QuicStream"/> calls are safe on any
/// thread. All other members require the lock.</para>
/// <para>If the lock is free, a read or write runs on the calling thread. If the lock is held, the request is stored in a reusable,
/// awaitable <em>operation</em> and posted to the event loop. A request that lacks data or buffer space also waits as an operation, until
/// OnReadable or OnWritable retries it. Bytes are always copied directly between the caller's memory and the core's buffers.</para>
/// </remarks>
internal sealed class StreamDriver
{
    private readonly ConnectionDriver _connection;
    private readonly EndpointEventLoop _eventLoop;
    private ReadOperation? _readOperation;
    private WriteOperation? _writeOperation;
    private OperationQueue<bool>? _ackWaiters;

    // The core removes a stream when both directions have closed, so these fields keep what later calls need.
    private StreamResult _finalReadResult; // its status is Open until the read direction has closed
    private QuicException? _writeError;
    private SendStream? _sendStream; // the core's send state, for AcknowledgedBytes
    private bool _isRemoved;
    private int _isReading;
    private int _isWriting;

    public StreamDriver(ConnectionDriver connection, ulong id, bool isLocal)
    {
        _connection = connection;
        _eventLoop = connection.Driver.EventLoop;
        Id = id;
        IsLocal = isLocal;
        Stream = new QuicStream(this);
    }

    public ulong Id { get; }

    public bool IsLocal { get; }

    public bool IsBidirectional => new StreamId(Id).IsBidirectional;

    public bool CanRead => IsBidirectional || !IsLocal;

    public bool CanWrite => IsBidirectional || IsLocal;

    public QuicStream Stream { get; }

    /// <summary>See <see cref="QuicStream.AcknowledgedBytes"/>. Read without the lock: the value only grows and may be slightly stale.</summary>
    public long AcknowledgedBytes => (long)(_sendStream?.AcknowledgedEnd ?? 0);

    /// <summary>This stream's node in the connection's stream list, which is ordered oldest first.</summary>
    public LinkedListNode<StreamDriver>? ListNode { get; set; }

    private QuicConnectionCore Core => _connection.Core;

    public ValueTask<int> ReadAsync(Memory<byte> destination, CancellationToken cancellationToken)
    {
        ThrowIfNotReadable();
        if (cancellationToken.IsCancellationRequested)
            return ValueTask.FromCanceled<int>(cancellationToken);
        if (destination.IsEmpty)
            return new ValueTask<int>(0);
        if (Interlocked.Exchange(ref _isReading, 1) != 0)
            throw new InvalidOperationException("Another read on this stream is in progress.");

        var operation = _readOperation;
        if (_eventLoop.TryEnter())
        {
            // A read can produce packets to send, such as flow control updates. Who sends them depends on whether a run of the event loop
            // (a turn) was already scheduled.
            var isTurnPending = _eventLoop.IsTurnPending;
            bool isDone;
            int bytesRead;
            QuicException? error;
            try
            {
                isDone = TryRead(destination.Span, out bytesRead, out error);
                if (isDone)
                {
                    Volatile.Write(ref _isReading, 0);
                }
                else
                {
                    operation ??= _readOperation = new ReadOperation(this);
                    operation.Initialize(destination, cancellationToken);
                    operation.BeginWaiting();
                }
            }
            finally
            {
                _eventLoop.LeaveAfterRead(isTurnPending);
            }

            if (isDone)
                return error is null ? new ValueTask<int>(bytesRead) : ValueTask.FromException<int>(error);
        }
        else
        {
            operation ??= _readOperation = new ReadOperation(this);
            operation.Initialize(destination, cancellationToken);
            _eventLoop.Post(operation);
        }

        // The operation is now waiting or posted. Get its task first, because the operation may complete at any moment.
        var task = operation!.Task;
        operation.RegisterCancellation();
        return task;
    }

    public ValueTask WriteAsync(ReadOnlyMemory<byte> data, bool completeWrites, CancellationToken cancellationToken)
    {
        ThrowIfNotWritable();
        if (cancellationToken.IsCancellationRequested)
            return ValueTask.FromCanceled(cancellationToken);
        if (Interlocked.Exchange(ref _isWriting, 1) != 0)
            throw new InvalidOperationException("Another write on this stream is in progress.");

        var operation = _writeOperation;
        var length = data.Length;
        if (_eventLoop.TryEnterToWrite(length)) // a small write spins briefly for the lock
        {
            bool isDone;
            QuicException? error;
            try
            {
                isDone = TryWrite(ref data, completeWrites, out error);
                if (isDone)
                {
                    Volatile.Write(ref _isWriting, 0);
                }
                else
                {
                    operation ??= _writeOperation = new WriteOperation(this);
                    operation.Initialize(data, completeWrites, cancellationToken);
                    operation.BeginWaiting();
                }
            }
            finally
            {
                _eventLoop.LeaveAfterWrite(length);
            }

            if (isDone)
                return error is null ? ValueTask.CompletedTask : ValueTask.FromException(error);
        }
        else
        {
            operation ??= _writeOperation = new WriteOperation(this);
            operation.Initialize(data, completeWrites, cancellationToken);
            _eventLoop.Post(operation);
        }

        // Both branches above create the operation.
        var task = operation!.UntypedTask;
        operation.RegisterCancellation();
        return task;
    }

    public void CompleteWrites()
    {
        ThrowIfNotWritable();
        if (Volatile.Read(ref _isWriting) != 0)
            throw new InvalidOperationException("A write on this stream is still in progress.");
        _eventLoop.Run(static stream => stream.Core.Finish(stream.Id), this);
    }

    public void Reset(ulong code)
    {
        ThrowIfNotWritable();
        ValidateErrorCode(code);
        _eventLoop.Run(static state => state.Stream.AbortWrite(state.Code), (Stream: this, Code: code));
    }

    public void StopSending(ulong code)
    {
        ThrowIfNotReadable();
        ValidateErrorCode(code);
        _eventLoop.Run(static state => state.Stream.AbortRead(state.Code), (Stream: this, Code: code));
    }

    public ValueTask WaitAllAcknowledgedAsync(CancellationToken cancellationToken)
    {
        ThrowIfNotWritable();
        if (cancellationToken.IsCancellationRequested)
            return ValueTask.FromCanceled(cancellationToken);
        var operation = new AcknowledgementOperation(this) { Token = cancellationToken };
        _eventLoop.Post(operation);
        var task = operation.UntypedTask;
        operation.RegisterCancellation();
        return task;
    }

    /// <summary>Resumes a pending read after data, FIN or a reset has arrived.</summary>
    public void OnReadable()
    {
        if (_readOperation is { IsWaiting: true } operation)
            operation.Attempt();
    }

    public void OnWritable()
    {
        if (_writeOperation is { IsWaiting: true } operation)
            operation.Attempt();
    }

    /// <summary>Handles the peer's STOP_SENDING.</summary>
    public void OnSendStopped(ulong code)
    {
        _writeError ??= CreateStoppedError(code);
        OnWritable();
        _ackWaiters?.FailAll(_writeError);
    }

    /// <summary>Completes the operations that wait for all written data to be acknowledged.</summary>
    public void OnAllAcknowledged()
    {
        while (_ackWaiters is not null && _ackWaiters.TryDequeue(out var operation))
            operation.SetResult(true);
    }

    /// <summary>Called when both directions have closed and the core has removed the stream.</summary>
    public void OnFinished()
    {
        _isRemoved = true;
        OnReadable();
        OnWritable();
        OnAllAcknowledged();
    }

    /// <summary>Completes or fails all pending operations.</summary>
    public void OnConnectionClosed()
    {
        OnReadable();
        OnWritable();
        // The connection sets ClosedError before this call.
        _ackWaiters?.FailAll(_connection.ClosedError!);
    }

    /// <summary>Returns true if the read completed or failed.</summary>
    private bool TryRead(Span<byte> destination, out int bytesRead, out QuicException? error)
    {
        var result = _finalReadResult.Status == StreamStatus.Open ? Core.Read(Id, destination) : _finalReadResult;
        bytesRead = result.Count;
        if (result.Status == StreamStatus.Open)
        {
            error = bytesRead > 0 ? null : _connection.ClosedError;
            return bytesRead > 0 || error is not null;
        }
        _finalReadResult = result with { Count = 0 };
        error = result.Status switch
        {
            StreamStatus.Finished => null,
            StreamStatus.Aborted => new QuicException(
                QuicErrorKind.StreamReset, $"The peer reset stream {Id} with code {result.Code}.", result.Code),
            _ => CreateAlreadyClosedError(),
        };
        return true;
    }

    /// <summary>Returns true if the write completed or failed. Otherwise <paramref name="data"/> holds the unwritten remainder.</summary>
    private bool TryWrite(ref ReadOnlyMemory<byte> data, bool completeWrites, out QuicException? error)
    {
        error = _writeError ?? _connection.ClosedError;
        if (error is not null)
            return true;
        _sendStream ??= Core.FindSendStream(Id);
        var result = Core.Write(Id, data.Span);
        data = data[result.Count..];
        switch (result.Status)
        {
            case StreamStatus.Open when data.IsEmpty:
                if (completeWrites)
                    Core.Finish(Id);
                return true;
            case StreamStatus.Open or StreamStatus.ConnectionClosed:
                return false;   // OnWritable retries the write, or OnConnectionClosed fails it
            default:
                error = result.Status == StreamStatus.Aborted ? CreateStoppedError(result.Code) : CreateAlreadyClosedError();
                return true;
        }
    }

    private void AbortWrite(ulong code)
    {
        if (_isRemoved || _writeError is not null || _connection.ClosedError is not null)
            return;
        _writeError = new QuicException(QuicErrorKind.StreamEnded, $"Stream {Id} was reset with code {code}.");
        Core.Reset(Id, code);
        OnWritable();
        _ackWaiters?.FailAll(_writeError);
    }

    private void AbortRead(ulong code)
    {
        if (_finalReadResult.Status != StreamStatus.Open || _connection.ClosedError is not null)
            return;
        // If the peer has already reset the stream, later reads report that reset instead of the local abort.
        var peeked = Core.Read(Id, []);
        _finalReadResult = peeked.Status == StreamStatus.Aborted ? peeked : new StreamResult(StreamStatus.AlreadyClosed);
        Core.StopSending(Id, code);
        OnReadable();
    }

    private QuicException CreateStoppedError(ulong code) =>
        new(QuicErrorKind.StreamStopped, $"The peer stopped reading stream {Id} with code {code}.", code);

    private QuicException CreateAlreadyClosedError() => new(QuicErrorKind.StreamEnded,
        $"This direction of stream {Id} is already closed.");

    private void ThrowIfNotReadable()
    {
        if (!CanRead)
            throw new InvalidOperationException("An outgoing unidirectional stream cannot be read.");
    }

    private void ThrowIfNotWritable()
    {
        if (!CanWrite)
            throw new InvalidOperationException("An incoming unidirectional stream cannot be written to.");
    }

    // A code must fit in a QUIC varint.
    private static void ValidateErrorCode(ulong code) => ArgumentOutOfRangeException.ThrowIfGreaterThan(code, (1UL << 62) - 1);

    /// <summary>The stream's single, reusable read operation.</summary>
    private sealed class ReadOperation(StreamDriver stream) : DriverOperation<int>(stream._connection.Driver)
    {
        private Memory<byte> _destination;

        public void Initialize(Memory<byte> destination, CancellationToken cancellationToken)
        {
            _destination = destination;
            Token = cancellationToken;
        }

        protected override void CompleteOrWait()
        {
            if (!stream.TryRead(_destination.Span, out var bytesRead, out var error))
                return;
            if (error is null)
                SetReceivedResult(bytesRead); // like SetResult, but the reader may continue on the receive thread
            else
                SetException(error);
        }

        protected override void RemoveFromWaitQueue()
        {
            // This operation waits in _readOperation, not in a queue.
        }

        // Called when the caller has fetched the result, so that the operation can be reused.
        protected override void OnReleased()
        {
            base.OnReleased();
            _destination = default;
            Volatile.Write(ref stream._isReading, 0);
        }
    }

    /// <summary>The stream's single, reusable write operation.</summary>
    private sealed class WriteOperation(StreamDriver stream) : DriverOperation<bool>(stream._connection.Driver)
    {
        private ReadOnlyMemory<byte> _data;
        private bool _completeWrites;

        public void Initialize(ReadOnlyMemory<byte> data, bool completeWrites, CancellationToken cancellationToken)
        {
            _data = data;
            _completeWrites = completeWrites;
            Token = cancellationToken;
        }

        protected override void CompleteOrWait()
        {
            if (!stream.TryWrite(ref _data, _completeWrites, out var error))
                return;
            if (error is null)
                SetResult(true);
            else
                SetException(error);
        }

        protected override void RemoveFromWaitQueue()
        {
            // This operation waits in _writeOperation, not in a queue.
        }

        protected override void OnReleased()
        {
            _data = default;
            Volatile.Write(ref stream._isWriting, 0);
        }
    }

    /// <summary>Waits until all written data is acknowledged.</summary>
    private sealed class AcknowledgementOperation(StreamDriver stream) : DriverOperation<bool>(stream._connection.Driver)
    {
        protected override void CompleteOrWait()
        {
            // NotifyWhenAcknowledged returns true if all data is already acknowledged, and otherwise requests an event.
            if (stream._writeError is { } error)
                SetException(error);
            else if (stream._isRemoved)
                SetResult(true);
            else if (stream._connection.ClosedError is { } closedError)
                SetException(closedError);
            else if (stream.Core.NotifyWhenAcknowledged(stream.Id))
                SetResult(true);
            else
                (stream._ackWaiters ??= new OperationQueue<bool>()).Add(this);
        }

        protected override void RemoveFromWaitQueue() => stream._ackWaiters?.Remove(this);
    }
}
