namespace Mosaik.Quic.Driver;

// Unreliable datagrams (RFC 9221).
internal sealed partial class ConnectionDriver
{
    private OperationQueue<byte[]>? _pendingDatagramReads;

    public int MaxDatagramLength => ReadLocked(static core => core.MaxDatagramLength);

    public long DroppedDatagrams => ReadLocked(static core => core.DroppedDatagrams);

    public bool TrySendDatagram(ReadOnlySpan<byte> datagram)
    {
        Driver.EventLoop.Enter();
        try
        {
            return Core.TrySendDatagram(datagram);
        }
        finally
        {
            Driver.EventLoop.LeaveAfterWrite(datagram.Length);
        }
    }

    public ValueTask<byte[]> ReceiveDatagramAsync(CancellationToken cancellationToken)
    {
        if (!Driver.DatagramsEnabled)
            throw new InvalidOperationException($"{nameof(QuicOptions)}.{nameof(QuicOptions.DatagramQueueLength)} is 0, so receiving datagrams is disabled.");
        return cancellationToken.IsCancellationRequested
            ? ValueTask.FromCanceled<byte[]>(cancellationToken)
            : Driver.Start(new ReceiveDatagramOperation(this), cancellationToken);
    }

    private T ReadLocked<T>(Func<Connection.QuicConnectionCore, T> read)
    {
        Driver.EventLoop.Enter();
        try
        {
            return read(Core);
        }
        finally
        {
            Driver.EventLoop.Leave();
        }
    }

    private void OnDatagram()
    {
        while (_pendingDatagramReads is { IsEmpty: false } && Core.TryReadDatagram(out var datagram)
            && _pendingDatagramReads.TryDequeue(out var operation))
        {
            operation.SetResult(datagram);
        }
    }

    private sealed class ReceiveDatagramOperation(ConnectionDriver connection) : DriverOperation<byte[]>(connection.Driver)
    {
        protected override void CompleteOrWait()
        {
            if (connection.Core.TryReadDatagram(out var datagram))
                SetResult(datagram);
            else if (connection.ClosedError is { } error)
                SetException(error);
            else
                (connection._pendingDatagramReads ??= new OperationQueue<byte[]>()).Add(this);
        }

        protected override void RemoveFromWaitQueue() => connection._pendingDatagramReads!.Remove(this);   // created when this operation was queued
    }
}
