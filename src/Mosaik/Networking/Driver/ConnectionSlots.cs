using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Networking.Driver;

/// <summary>Enforces the per-peer and total limits on the inbound connections of one protocol.</summary>
internal sealed class ConnectionSlots(WireProtocol protocol, TaskScheduler scheduler)
{
    /// <summary>The maximum number of connections per peer that may wait for a slot. Further connections are refused.</summary>
    internal const int MaxWaitersPerPeer = 8;

    private readonly Lock _lock = new();
    private readonly Dictionary<PeerId, List<ITransportConnection>> _held = [];
    private readonly LinkedList<SlotWaiter> _waiters = [];
    private int _total;

    /// <summary>
    /// Acquires a slot. If none is free, the protocol's overflow policy applies: wait, refuse, or close the peer's oldest connection.
    /// </summary>
    /// <returns>False if the connection is refused.</returns>
    public async ValueTask<bool> EnterAsync(ITransportConnection connection, CancellationToken cancellationToken)
    {
        SlotWaiter waiter;
        LinkedListNode<SlotWaiter> node;
        ITransportConnection? replaced = null;
        lock (_lock)
        {
            if (HasFreeSlot(connection.RemoteId))
            {
                Hold(connection);
                return true;
            }

            if (protocol.WhenFull == WireProtocol.Overflow.Refuse)
                return false;
            if (protocol.WhenFull == WireProtocol.Overflow.ReplaceOldest)
            {
                if (!_held.TryGetValue(connection.RemoteId, out var peerConnections))
                    return false; // other peers hold all slots

                // Remove the oldest connection from the list without waiting for it to close, so that it is not chosen for replacement
                // twice.
                replaced = peerConnections[0];
                peerConnections.RemoveAt(0);
                peerConnections.Add(connection);
            }
            else if (_waiters.Count(w => w.Connection.RemoteId == connection.RemoteId) >= MaxWaitersPerPeer)
            {
                return false;
            }
        }

        if (replaced is not null)
        {
            replaced.Abort(protocol.RefusalCode, protocol.RefusalCode.Name);
            return true;
        }

        waiter = new SlotWaiter(connection, new Completion(scheduler));
        lock (_lock)
        {
            node = _waiters.AddLast(waiter);
            AdmitWaiters(); // a slot may have been released between the two locks
        }

        try
        {
            await waiter.Admitted.WaitAsync(cancellationToken).ConfigureAwait(false);
            return true;
        }
        catch (OperationCanceledException)
        {
            lock (_lock)
            {
                if (node.List is not null)
                    _waiters.Remove(node);
                else
                    Release(connection);
            }

            throw;
        }
    }

    public void Leave(ITransportConnection connection)
    {
        lock (_lock)
            Release(connection);
    }

    private bool HasFreeSlot(PeerId peer) =>
        _total < protocol.ConnectionsInTotal
        && (!_held.TryGetValue(peer, out var held) || held.Count < protocol.ConnectionsPerPeer);

    private void Hold(ITransportConnection connection)
    {
        if (!_held.TryGetValue(connection.RemoteId, out var held))
            _held[connection.RemoteId] = held = [];
        held.Add(connection);
        _total++;
    }

    private void Release(ITransportConnection connection)
    {
        if (!_held.TryGetValue(connection.RemoteId, out var held) || !held.Remove(connection))
            return;
        if (held.Count == 0)
            _held.Remove(connection.RemoteId);
        _total--;
        AdmitWaiters();
    }

    /// <summary>Grants free slots in FIFO order. A waiter whose peer is at its limit does not block the others.</summary>
    private void AdmitWaiters()
    {
        for (var node = _waiters.First; node is not null && _total < protocol.ConnectionsInTotal;)
        {
            var (waiter, next) = (node.Value, node.Next);
            if (HasFreeSlot(waiter.Connection.RemoteId))
            {
                _waiters.Remove(node);
                Hold(waiter.Connection);
                waiter.Admitted.TrySetResult();
            }

            node = next;
        }
    }

    private sealed record SlotWaiter(ITransportConnection Connection, Completion Admitted);
}
