using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Networking.Driver;

/// <summary>Enforces the per-peer and total limits on the inbound connections of one protocol.</summary>
internal sealed class ConnectionSlots(WireProtocol protocol, TaskScheduler scheduler, bool hasNetworkKey = false)
{
    /// <summary>The maximum number of connections per peer that may wait for a slot. Further connections are refused.</summary>
    internal const int MaxWaitersPerPeer = 8;

    private readonly Lock _lock = new();
    private readonly Dictionary<PeerId, List<ITransportConnection>> _connectionsByPeer = [];
    private readonly LinkedList<SlotWaiter> _waiters = [];
    private int _totalCount;

    /// <summary>
    /// Acquires a slot. If none is free, the protocol's overflow policy applies: wait, refuse, or close the peer's oldest connection.
    /// </summary>
    /// <returns>False if the connection is refused.</returns>
    public async ValueTask<bool> TryAcquireAsync(ITransportConnection connection, CancellationToken cancellationToken)
    {
        LinkedListNode<SlotWaiter> node;
        ITransportConnection? evictedConnection = null;
        lock (_lock)
        {
            if (HasFreeSlot(connection.RemoteId))
            {
                AssignSlot(connection);
                return true;
            }

            if (protocol.ConnectionOverflowPolicy == WireProtocol.OverflowPolicy.Refuse)
                return false;
            if (protocol.ConnectionOverflowPolicy == WireProtocol.OverflowPolicy.ReplaceOldest)
            {
                if (!_connectionsByPeer.TryGetValue(connection.RemoteId, out var peerConnections))
                    return false; // other peers hold all slots

                // Remove the oldest connection from the list without waiting for it to close, so that it is not chosen for replacement
                // twice.
                evictedConnection = peerConnections[0];
                peerConnections.RemoveAt(0);
                peerConnections.Add(connection);
            }
            else if (_waiters.Count(w => w.Connection.RemoteId == connection.RemoteId) >= MaxWaitersPerPeer)
            {
                return false;
            }
        }

        if (evictedConnection is not null)
        {
            evictedConnection.Abort(protocol.RefusalCode, protocol.RefusalCode.Name);
            return true;
        }

        var waiter = new SlotWaiter(connection, new Completion(scheduler));
        lock (_lock)
        {
            node = _waiters.AddLast(waiter);
            AdmitWaiters(); // a slot may have been released between the two locks
        }

        try
        {
            await waiter.Admission.WaitAsync(cancellationToken).ConfigureAwait(false);
            return true;
        }
        catch (OperationCanceledException)
        {
            lock (_lock)
            {
                if (node.List is not null)
                    _waiters.Remove(node);
                else
                    ReleaseLocked(connection); // the slot was granted concurrently with the cancellation
            }

            throw;
        }
    }

    public void ReleaseSlot(ITransportConnection connection)
    {
        lock (_lock)
            ReleaseLocked(connection);
    }

    private bool HasFreeSlot(PeerId peer) =>
        _totalCount < protocol.MaxTotalConnections
        && ((hasNetworkKey && protocol.HasNoLimitWithKey) || (_connectionsByPeer.GetValueOrDefault(peer)?.Count ?? 0) < protocol.MaxConnectionsPerPeer);

    private void AssignSlot(ITransportConnection connection)
    {
        if (!_connectionsByPeer.TryGetValue(connection.RemoteId, out var peerConnections))
            _connectionsByPeer[connection.RemoteId] = peerConnections = [];
        peerConnections.Add(connection);
        _totalCount++;
    }

    private void ReleaseLocked(ITransportConnection connection)
    {
        if (!_connectionsByPeer.TryGetValue(connection.RemoteId, out var peerConnections) || !peerConnections.Remove(connection))
            return;
        if (peerConnections.Count == 0)
            _connectionsByPeer.Remove(connection.RemoteId);
        _totalCount--;
        AdmitWaiters();
    }

    /// <summary>Grants free slots in FIFO order. A waiter whose peer is at its limit does not block the others.</summary>
    private void AdmitWaiters()
    {
        for (var node = _waiters.First; node is not null && _totalCount < protocol.MaxTotalConnections;)
        {
            var (waiter, next) = (node.Value, node.Next);
            if (HasFreeSlot(waiter.Connection.RemoteId))
            {
                _waiters.Remove(node);
                AssignSlot(waiter.Connection);
                waiter.Admission.TrySetResult();
            }

            node = next;
        }
    }

    private sealed record SlotWaiter(ITransportConnection Connection, Completion Admission);
}
