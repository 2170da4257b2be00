using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Networking.Driver;

/// <summary>Enforces the per-peer and total limits on the inbound connections of one protocol.</summary>
internal sealed class ConnectionSlots(WireProtocol protocol, TaskScheduler scheduler)
{
    /// <summary>The maximum number of connections per peer that may wait for a slot. Further connections are refused.</summary>
    internal const int WaitingPerPeer = 8;

    private readonly Lock _lock = new();
    private readonly Dictionary<PeerId, List<ITransportConnection>> _held = [];
    private readonly LinkedList<Waiting> _waiting = [];
    private int _total;

    /// <summary>
    /// Acquires a slot. If none is free, the protocol's overflow policy applies: wait, refuse, or close the peer's oldest connection.
    /// </summary>
    /// <returns>False if the connection is refused.</returns>
    public async ValueTask<bool> EnterAsync(ITransportConnection connection, CancellationToken cancellationToken)
    {
        Waiting waiting;
        LinkedListNode<Waiting> node;
        ITransportConnection? replaced = null;
        lock (_lock)
        {
            if (HasRoom(connection.RemoteId))
            {
                Hold(connection);
                return true;
            }

            if (protocol.WhenFull == WireProtocol.Overflow.Refuse)
                return false;
            if (protocol.WhenFull == WireProtocol.Overflow.ReplaceOldest)
            {
                if (!_held.TryGetValue(connection.RemoteId, out var own))
                    return false; // other peers hold all slots

                // Remove the oldest connection before it has closed, so that the next new connection replaces a different one.
                replaced = own[0];
                own.RemoveAt(0);
                own.Add(connection);
            }
            else if (_waiting.Count(w => w.Connection.RemoteId == connection.RemoteId) >= WaitingPerPeer)
            {
                return false;
            }
        }

        if (replaced is not null)
        {
            replaced.Abort(protocol.RefusalCode, protocol.RefusalCode.Name);
            return true;
        }

        waiting = new Waiting(connection, new Completion(scheduler));
        lock (_lock)
        {
            node = _waiting.AddLast(waiting);
            Admit(); // a slot may have been released between the two locks
        }

        try
        {
            await waiting.Admitted.WaitAsync(cancellationToken).ConfigureAwait(false);
            return true;
        }
        catch (OperationCanceledException)
        {
            lock (_lock)
            {
                if (node.List is not null)
                    _waiting.Remove(node);
                else
                    Release(connection);
            }

            throw;
        }
    }

    /// <summary>Releases the connection's slot.</summary>
    public void Leave(ITransportConnection connection)
    {
        lock (_lock)
            Release(connection);
    }

    private bool HasRoom(PeerId peer) =>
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
        Admit();
    }

    /// <summary>Grants free slots in FIFO order. A waiter whose peer is at its limit does not block the others.</summary>
    private void Admit()
    {
        for (var node = _waiting.First; node is not null && _total < protocol.ConnectionsInTotal;)
        {
            var (waiting, next) = (node.Value, node.Next);
            if (HasRoom(waiting.Connection.RemoteId))
            {
                _waiting.Remove(node);
                Hold(waiting.Connection);
                waiting.Admitted.TrySetResult();
            }

            node = next;
        }
    }

    private sealed record Waiting(ITransportConnection Connection, Completion Admitted);
}
