using System.Net;
using Mosaik.Quic.Paths;

namespace Mosaik.Quic.Driver;

// Path operations: migration, detection of an unresponsive path, and discovery of our public address.
internal sealed partial class ConnectionDriver
{
    private readonly List<WaitUnresponsiveOperation> _unresponsiveWaiters = [];
    private MigrateOperation? _migration;
    private WaitObservedAddressOperation? _observedAddressWaiter;
    private int _probeTimeoutCount;

    /// <summary>The number of consecutive probe timeouts (PTOs, RFC 9002 §6.2) without an acknowledgement.</summary>
    public int ProbeTimeoutCount => Volatile.Read(ref _probeTimeoutCount);

    /// <summary>Reads two counters of the core without the lock. A stale result is only an earlier count.</summary>
    public (long Acknowledgements, long ReceivedBytes) Counters => ((long)Core.Statistics.PacketsAcknowledged, (long)Core.ReceivedStreamBytes);

    /// <inheritdoc cref="Counters"/>
    public long TransferredBytes => (long)(Core.Statistics.StreamBytesAcknowledged + Core.ReceivedStreamBytes);

    public void Ping() => Driver.EventLoop.Run(static core => core.Ping(), Core);

    public ValueTask<bool> TryMigrateAsync(IPEndPoint remote, CancellationToken cancellationToken)
    {
        if (!IsClient)
            throw new InvalidOperationException("Only the client side of a connection can migrate it to another path.");
        if (cancellationToken.IsCancellationRequested)
            return ValueTask.FromCanceled<bool>(cancellationToken);
        return Driver.Start(new MigrateOperation(this, remote), cancellationToken);
    }

    public ValueTask WaitUnresponsiveAsync(int minProbeTimeouts, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(minProbeTimeouts);
        return Driver.StartUntyped(new WaitUnresponsiveOperation(this, minProbeTimeouts), cancellationToken);
    }

    /// <summary>Waits for the first report from an address discovery server. Supports only one caller.</summary>
    public ValueTask<AddressReport> WaitObservedAddressAsync(CancellationToken cancellationToken) =>
        Driver.Start(new WaitObservedAddressOperation(this), cancellationToken);

    private void OnMigrationEnded()
    {
        PublishPathState();
        // A new migration may have started before this event was handled.
        if (!Core.IsMigrating)
            _migration?.Finish();
    }

    private void OnPathChanged()
    {
        _nextRttSampleAt = TimeSpan.Zero; // sample the new path's RTT without delay
        OnProbeTimeoutCountChanged();
    }

    private void OnProbeTimeoutCountChanged()
    {
        PublishPathState();
        for (var i = _unresponsiveWaiters.Count - 1; i >= 0; i--)
            _unresponsiveWaiters[i].CompleteIfReady();
    }

    // Copies the core's path state to fields that other threads can read without a lock.
    private void PublishPathState()
    {
        var remote = Core.Path.Remote;
        if (!ReferenceEquals(_remote, remote))
            Volatile.Write(ref _remote, remote);
        if (_probeTimeoutCount != Core.ProbeTimeoutCount)
            Volatile.Write(ref _probeTimeoutCount, Core.ProbeTimeoutCount);
    }

    private void FailPathOperations(QuicException error)
    {
        _migration?.SetException(error);
        _migration = null;
        _observedAddressWaiter?.SetException(error);
        _observedAddressWaiter = null;
        foreach (var operation in _unresponsiveWaiters)
            operation.SetException(error);
        _unresponsiveWaiters.Clear();
    }

    private sealed class MigrateOperation(ConnectionDriver connection, IPEndPoint remote) : DriverOperation<bool>(connection.Driver)
    {
        // With TLS key logging, each outgoing connection has its own socket, so that Wireshark can tell them apart. Keep that socket.
        private readonly PathAddress _target = connection.Core.Path.DedicatedSocketId is var socketId and not 0
            ? new PathAddress(remote, local: null, socketId)
            : connection.Driver.SelectPath(remote);

        /// <summary>Completes the operation when the migration has ended or is superseded.</summary>
        public void Finish()
        {
            connection._migration = null;
            SetResult(connection.Core.Path == _target);
        }

        protected override void CompleteOrWait()
        {
            if (connection.ClosedError is { } error)
            {
                SetException(error);
                return;
            }

            connection._migration?.Finish();
            connection._migration = this;
            connection.Core.BeginMigration(Driver.Now, _target);
            if (connection.Core.IsMigrating)
                Driver.EventLoop.RequestTurn();
            else
                Finish();
        }

        protected override void RemoveFromWaitQueue()
        {
            connection._migration = null;
            connection.Core.CancelMigration();
        }
    }

    private sealed class WaitObservedAddressOperation(ConnectionDriver connection) : DriverOperation<AddressReport>(connection.Driver)
    {
        public void CompleteIfReady()
        {
            if (connection.Core.ObservedAddress is not { } observedAddress)
                return;
            connection._observedAddressWaiter = null;
            SetResult(new AddressReport(observedAddress, connection.Core.PeerCertificates));
        }

        protected override void CompleteOrWait()
        {
            if (connection.ClosedError is { } error)
            {
                SetException(error);
                return;
            }

            connection._observedAddressWaiter = this;
            CompleteIfReady();
        }

        protected override void RemoveFromWaitQueue() => connection._observedAddressWaiter = null;
    }

    private sealed class WaitUnresponsiveOperation(ConnectionDriver connection, int minProbeTimeouts)
        : DriverOperation<bool>(connection.Driver)
    {
        public void CompleteIfReady()
        {
            if (connection.Core.ProbeTimeoutCount < minProbeTimeouts)
                return;
            connection._unresponsiveWaiters.Remove(this);
            SetResult(true);
        }

        protected override void CompleteOrWait()
        {
            if (connection.ClosedError is { } error)
            {
                SetException(error);
                return;
            }

            connection._unresponsiveWaiters.Add(this);
            CompleteIfReady();
        }

        protected override void RemoveFromWaitQueue() => connection._unresponsiveWaiters.Remove(this);
    }
}
