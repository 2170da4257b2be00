using System.Net;
using Mosaik.Quic.Paths;

namespace Mosaik.Quic.Driver;

// Path operations: migration, detection of an unresponsive path, and address discovery.
internal sealed partial class ConnectionDriver
{
    private readonly List<WaitUnresponsiveOperation> _unresponsiveWaiters = [];
    private MigrateOperation? _migration;
    private WaitObservedAddressOperation? _observedAddressWaiter;
    private int _unansweredProbes;

    public int UnansweredProbes => Volatile.Read(ref _unansweredProbes);

    public ValueTask<bool> TryMoveAsync(IPEndPoint remote, CancellationToken cancellationToken)
    {
        if (!IsClient)
            throw new InvalidOperationException("Only the client side of a connection can migrate it to another path.");
        return cancellationToken.IsCancellationRequested
            ? ValueTask.FromCanceled<bool>(cancellationToken)
            : Driver.Start(new MigrateOperation(this, remote), cancellationToken);
    }

    public ValueTask WaitSilentAsync(int unansweredProbes, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(unansweredProbes);
        return cancellationToken.IsCancellationRequested
            ? ValueTask.FromCanceled(cancellationToken)
            : Driver.StartUntyped(new WaitUnresponsiveOperation(this, unansweredProbes), cancellationToken);
    }

    /// <summary>Waits for the first report from an address discovery server. Supports only one caller.</summary>
    public ValueTask<AddressReport> WaitObservedAsync(CancellationToken cancellationToken) =>
        Driver.Start(new WaitObservedAddressOperation(this), cancellationToken);

    private void OnMigrationEnded()
    {
        PublishPath();
        // A new migration may have started before this event was handled.
        if (!Core.IsMigrating)
            _migration?.Finish();
    }

    private void OnPathChanged()
    {
        _nextRttSample = TimeSpan.Zero;
        OnUnanswered();
    }

    private void OnUnanswered()
    {
        PublishPath();
        for (var i = _unresponsiveWaiters.Count - 1; i >= 0; i--)
            _unresponsiveWaiters[i].CompleteIfReady();
    }

    private void PublishPath()
    {
        var remote = Core.Path.Remote;
        if (!ReferenceEquals(_remote, remote))
            Volatile.Write(ref _remote, remote);
        if (_unansweredProbes != Core.UnansweredProbes)
            Volatile.Write(ref _unansweredProbes, Core.UnansweredProbes);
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
        // A connection has a dedicated socket when TLS key logging is enabled. Keep using that socket after the migration.
        private readonly PathAddress _to = connection.Core.Path.DedicatedSocket is var dedicated and not 0
            ? new PathAddress(remote, null, dedicated)
            : connection.Driver.PathTo(remote);

        /// <summary>Completes the operation when the migration has ended or is superseded.</summary>
        public void Finish()
        {
            connection._migration = null;
            SetResult(connection.Core.Path == _to);
        }

        protected override void Attempt()
        {
            if (connection.ClosedError is { } error)
            {
                SetException(error);
                return;
            }

            connection._migration?.Finish();
            connection._migration = this;
            connection.Core.TryMigrate(Driver.Now, _to);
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
            if (connection.Core.ObservedAddress is not { } observed)
                return;
            connection._observedAddressWaiter = null;
            SetResult(new AddressReport(observed, connection.Core.PeerCertificates));
        }

        protected override void Attempt()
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

    private sealed class WaitUnresponsiveOperation(ConnectionDriver connection, int unansweredProbes)
        : DriverOperation<bool>(connection.Driver)
    {
        public void CompleteIfReady()
        {
            if (connection.Core.UnansweredProbes < unansweredProbes)
                return;
            connection._unresponsiveWaiters.Remove(this);
            SetResult(true);
        }

        protected override void Attempt()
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
