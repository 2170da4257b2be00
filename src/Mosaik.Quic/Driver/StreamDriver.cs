using Mosaik.Quic.Connection;
using Mosaik.Quic.Streams;

namespace Mosaik.Quic.Driver;

/// <summary>
/// Connects a <see cref="QuicStream"/> to the protocol core. Tracks the pending read and write, and how each direction closed.
/// </summary>
/// <remarks>
/// The methods that <see cref="QuicStream"/> calls are safe on any thread. All other members require the <see cref="DriverLock"/>. A read or
/// write that completes synchronously does not need an operation object. Bytes are copied directly between the caller's memory and the
/// core's buffers, even when another thread runs the operation.
/// </remarks>
internal sealed class StreamDriver
{
    private readonly ConnectionDriver _connection;
    private readonly EndpointEventLoop _eventLoop;
    private ReadOperation? _read;
    private WriteOperation? _write;
    private OperationQueue<bool>? _acknowledgements;

    // The core removes a stream when both directions have closed, so their final status is kept here.
    private StreamResult _finalReadResult;
    private QuicException? _writeError;
    private SendStream? _sendingHalf;
    private bool _isRemoved;
    private int _reading;
    private int _writing;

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
    public long AcknowledgedBytes => (long)(_sendingHalf?.AcknowledgedEnd ?? 0);

    /// <summary>This stream's node in the connection's stream list, which is ordered oldest first.</summary>
    public LinkedListNode<StreamDriver>? ListNode { get; set; }

    private QuicConnectionCore Core => _connection.Core;

    public ValueTask<int> ReadAsync(Memory<byte> destination, CancellationToken cancellationToken)
    {
        if (!CanRead)
            throw new InvalidOperationException("An outgoing unidirectional stream cannot be read.");
        if (cancellationToken.IsCancellationRequested)
            return ValueTask.FromCanceled<int>(cancellationToken);
        if (destination.IsEmpty)
            return new ValueTask<int>(0);
        if (Interlocked.Exchange(ref _reading, 1) != 0)
            throw new InvalidOperationException("Another read on this stream is in progress.");

        var operation = _read;
        if (_eventLoop.TryEnter())
        {
            var isTurnPending = _eventLoop.IsTurnPending;
            int read;
            QuicException? error;
            try
            {
                if (TryRead(destination.Span, out read, out error))
                {
                    Volatile.Write(ref _reading, 0);
                }
                else
                {
                    operation ??= _read = new ReadOperation(this);
                    operation.Arm(destination, cancellationToken);
                    operation.BeginWaiting();
                    read = -1;
                }
            }
            finally
            {
                _eventLoop.LeaveAfterRead(isTurnPending);
            }

            if (error is not null)
                return ValueTask.FromException<int>(error);
            if (read >= 0)
                return new ValueTask<int>(read);
        }
        else
        {
            operation ??= _read = new ReadOperation(this);
            operation.Arm(destination, cancellationToken);
            _eventLoop.Post(operation);
        }

        // Both branches above create the operation. Get its task first, because it may complete at any moment.
        var task = operation!.Task;
        operation.RegisterCancellation();
        return task;
    }

    public ValueTask WriteAsync(ReadOnlyMemory<byte> data, bool complete, CancellationToken cancellationToken)
    {
        if (!CanWrite)
            throw new InvalidOperationException("An incoming unidirectional stream cannot be written to.");
        if (cancellationToken.IsCancellationRequested)
            return ValueTask.FromCanceled(cancellationToken);
        if (Interlocked.Exchange(ref _writing, 1) != 0)
            throw new InvalidOperationException("Another write on this stream is in progress.");

        var operation = _write;
        var length = data.Length;
        if (_eventLoop.TryEnterToWrite(length))
        {
            bool done;
            QuicException? error;
            try
            {
                done = TryWrite(ref data, complete, out error);
                if (done)
                {
                    Volatile.Write(ref _writing, 0);
                }
                else
                {
                    operation ??= _write = new WriteOperation(this);
                    operation.Arm(data, complete, cancellationToken);
                    operation.BeginWaiting();
                }
            }
            finally
            {
                _eventLoop.LeaveAfterWrite(length);
            }

            if (done)
                return error is null ? ValueTask.CompletedTask : ValueTask.FromException(error);
        }
        else
        {
            operation ??= _write = new WriteOperation(this);
            operation.Arm(data, complete, cancellationToken);
            _eventLoop.Post(operation);
        }

        // Both branches above create the operation.
        var task = operation!.UntypedTask;
        operation.RegisterCancellation();
        return task;
    }

    public void CompleteWrites()
    {
        RequireWritable();
        if (Volatile.Read(ref _writing) != 0)
            throw new InvalidOperationException("A write on this stream is still in progress.");
        _eventLoop.Run(static stream => stream.Core.Finish(stream.Id), this);
    }

    public void Reset(ulong code)
    {
        RequireWritable();
        CheckCode(code);
        _eventLoop.Run(static state => state.Stream.AbortWrite(state.Code), (Stream: this, Code: code));
    }

    public void StopSending(ulong code)
    {
        if (!CanRead)
            throw new InvalidOperationException("An outgoing unidirectional stream cannot be read.");
        CheckCode(code);
        _eventLoop.Run(static state => state.Stream.AbortRead(state.Code), (Stream: this, Code: code));
    }

    public ValueTask WaitAllAcknowledgedAsync(CancellationToken cancellationToken)
    {
        RequireWritable();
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
        if (_read is { IsWaiting: true } operation)
            operation.Continue();
    }

    public void OnWritable()
    {
        if (_write is { IsWaiting: true } operation)
            operation.Continue();
    }

    /// <summary>Handles the peer's STOP_SENDING.</summary>
    public void OnSendStopped(ulong code)
    {
        _writeError ??= StoppedError(code);
        OnWritable();
        _acknowledgements?.FailAll(_writeError);
    }

    /// <summary>Completes the operations that wait for all written data to be acknowledged.</summary>
    public void OnAllAcknowledged()
    {
        while (_acknowledgements is not null && _acknowledgements.TryTake(out var operation))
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
        _acknowledgements?.FailAll(_connection.ClosedError!);
    }

    /// <summary>Returns true if the read completed or failed.</summary>
    private bool TryRead(Span<byte> destination, out int read, out QuicException? error)
    {
        var result = _finalReadResult.Status == StreamStatus.Open ? Core.Read(Id, destination) : _finalReadResult;
        read = result.Count;
        if (result.Status == StreamStatus.Open)
        {
            error = read > 0 ? null : _connection.ClosedError;
            return read > 0 || error is not null;
        }
        _finalReadResult = result with { Count = 0 };
        error = result.Status switch
        {
            StreamStatus.Finished => null,
            StreamStatus.Aborted => new QuicException(
                QuicErrorKind.StreamReset, $"The peer reset stream {Id} with code {result.Code}.", result.Code),
            _ => AlreadyClosedError(),
        };
        return true;
    }

    /// <summary>Returns true if the write completed or failed. Otherwise <paramref name="data"/> holds the unwritten remainder.</summary>
    private bool TryWrite(ref ReadOnlyMemory<byte> data, bool complete, out QuicException? error)
    {
        error = _writeError ?? _connection.ClosedError;
        if (error is not null)
            return true;
        _sendingHalf ??= Core.SendingHalf(Id);
        var result = Core.Write(Id, data.Span);
        data = data[result.Count..];
        switch (result.Status)
        {
            case StreamStatus.Open when data.IsEmpty:
                if (complete)
                    Core.Finish(Id);
                return true;
            case StreamStatus.Open or StreamStatus.ConnectionEnded:
                return false;   // resumed when buffer space is free or the connection closes
            default:
                error = result.Status == StreamStatus.Aborted ? StoppedError(result.Code) : AlreadyClosedError();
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
        _acknowledgements?.FailAll(_writeError);
    }

    private void AbortRead(ulong code)
    {
        if (_finalReadResult.Status != StreamStatus.Open || _connection.ClosedError is not null)
            return;
        // If the peer has already reset the stream, later reads report that reset instead of the local abort.
        _finalReadResult = Core.Read(Id, []) is { Status: StreamStatus.Aborted } reset ? reset : new StreamResult(StreamStatus.Ended);
        Core.StopSending(Id, code);
        OnReadable();
    }

    private QuicException StoppedError(ulong code) =>
        new(QuicErrorKind.StreamStopped, $"The peer stopped reading stream {Id} with code {code}.", code);

    private QuicException AlreadyClosedError() => new(QuicErrorKind.StreamEnded,
        $"This direction of stream {Id} is already closed.");

    private void RequireWritable()
    {
        if (!CanWrite)
            throw new InvalidOperationException("An incoming unidirectional stream cannot be written to.");
    }

    private static void CheckCode(ulong code) => ArgumentOutOfRangeException.ThrowIfGreaterThan(code, (1UL << 62) - 1);

    /// <summary>The stream's single, reusable read operation.</summary>
    private sealed class ReadOperation(StreamDriver stream) : DriverOperation<int>(stream._connection.Driver)
    {
        private Memory<byte> _destination;

        public void Arm(Memory<byte> destination, CancellationToken cancellationToken)
        {
            _destination = destination;
            Token = cancellationToken;
        }

        public void Continue() => Attempt();

        protected override void Attempt()
        {
            if (!stream.TryRead(_destination.Span, out var read, out var error))
                return;
            if (error is null)
                SetReceivedResult(read);
            else
                SetException(error);
        }

        protected override void RemoveFromWaitQueue()
        {
        }

        protected override void OnReleased()
        {
            base.OnReleased();
            _destination = default;
            Volatile.Write(ref stream._reading, 0);
        }
    }

    /// <summary>The stream's single, reusable write operation.</summary>
    private sealed class WriteOperation(StreamDriver stream) : DriverOperation<bool>(stream._connection.Driver)
    {
        private ReadOnlyMemory<byte> _data;
        private bool _complete;

        public void Arm(ReadOnlyMemory<byte> data, bool complete, CancellationToken cancellationToken)
        {
            _data = data;
            _complete = complete;
            Token = cancellationToken;
        }

        public void Continue() => Attempt();

        protected override void Attempt()
        {
            if (!stream.TryWrite(ref _data, _complete, out var error))
                return;
            if (error is null)
                SetResult(true);
            else
                SetException(error);
        }

        protected override void RemoveFromWaitQueue()
        {
        }

        protected override void OnReleased()
        {
            _data = default;
            Volatile.Write(ref stream._writing, 0);
        }
    }

    /// <summary>Waits until all written data is acknowledged.</summary>
    private sealed class AcknowledgementOperation(StreamDriver stream) : DriverOperation<bool>(stream._connection.Driver)
    {
        protected override void Attempt()
        {
            if (stream._writeError is { } error)
                SetException(error);
            else if (stream._isRemoved)
                SetResult(true);
            else if (stream._connection.ClosedError is { } closed)
                SetException(closed);
            else if (stream.Core.NotifyWhenAcknowledged(stream.Id))
                SetResult(true);
            else
                (stream._acknowledgements ??= new OperationQueue<bool>()).Add(this);
        }

        protected override void RemoveFromWaitQueue() => stream._acknowledgements?.Remove(this);
    }
}
