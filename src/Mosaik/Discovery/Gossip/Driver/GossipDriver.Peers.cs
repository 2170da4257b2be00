using Mosaik.Discovery.Gossip.Protocol;
using Mosaik.Networking;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Use = Mosaik.Discovery.Gossip.Driver.GossipConnection.Use;

namespace Mosaik.Discovery.Gossip.Driver;

// This part of the driver manages each peer's connections. Messages for a peer without a connection are pending until a dial (an outbound
// connection attempt) succeeds. Both sides may dial, so a peer can have several connections. Each connection has one Use:
// - Sending: the newest connection, which carries all outgoing messages.
// - Superseded: an older connection, which only receives.
// - Lingering: the gossip state machine (the core) has "released" the peer, because no topic needs it anymore. The connection closes
//   after a short idle timeout, unless a new message reuses it.
//
// A peer that turns out to be unreachable is added to _disconnectsToReport. The core is notified after its current output has been processed.
internal sealed partial class GossipDriver
{
    internal const int MaxConnectionsPerPeer = 4;

    private const string DisconnectReason = "close from disconnect";

    private static readonly TimeSpan LingerTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(120);
    private static readonly TimeSpan FullQueueTimeout = TimeSpan.FromSeconds(5);

    private readonly Dictionary<PeerId, GossipPeer> _peers = [];
    private readonly Dictionary<long, GossipConnection> _connections = [];

    private void Send(PeerId id, TopicId topic, GossipMessage message)
    {
        var frame = Encode(message);
        var length = frame.Length - GossipCodec.PrefixLength;
        if (!GossipCodec.IsWithinSendLimit(length, _context.Options.MaxMessageSize))
        {
            _context.Metrics.OnDropped("oversized");
            if (_logLimiter.ShouldLog("gossip oversized", out var suppressed))
                GossipLog.Oversized(_context.Logger, id, length, suppressed);
            return;
        }

        var outgoing = new OutboundGossip(topic, message.Kind, frame);
        if (!_peers.TryGetValue(id, out var peer))
        {
            if (_isLeaving)
                return;
            _peers[id] = peer = new GossipPeer(id);
        }

        peer.WasReleasedWhileDialing = false; // the core needs the peer again
        SelectSendingConnectionIfNone(peer);
        if (peer.SendingConnection is { } connection)
            Enqueue(connection, outgoing);
        else
            QueueUntilConnected(peer, outgoing);
    }

    /// <summary>If no connection to the peer is used for sending, selects the newest open connection.</summary>
    private void SelectSendingConnectionIfNone(GossipPeer peer)
    {
        if (peer.SendingConnection is not null || peer.ReceiveOnlyConnections.FindLast(static c => c.Transport.CloseInfo is null) is not { } newest)
            return;
        peer.ReceiveOnlyConnections.Remove(newest);
        SetSendingConnection(peer, newest);
    }

    private void QueueUntilConnected(GossipPeer peer, OutboundGossip message)
    {
        if (_isLeaving)
            return; // no new connections during shutdown
        if (peer.Dial is null && !TryDial(peer))
        {
            RemoveIfEmpty(peer);
            _disconnectsToReport.Enqueue(peer.Id);
            return;
        }

        peer.PendingMessages.Enqueue(message);
        if (peer.PendingMessages.Count >= _context.Options.SendQueueCapacity)
            AbandonDial(peer);
    }

    /// <summary>Cancels the dial, drops the messages that wait for it, and reports the peer to the core as disconnected.</summary>
    private void AbandonDial(GossipPeer peer)
    {
        CancelDial(peer);
        RemoveIfEmpty(peer);
        _disconnectsToReport.Enqueue(peer.Id);
    }

    /// <summary>Drops a Join that is waiting for a connection, and cancels the dial if no other message needs it.</summary>
    private void CancelJoin(TopicId topic, PeerId id)
    {
        if (!_peers.TryGetValue(id, out var peer) || peer.PendingMessages.Count == 0)
            return;
        OutboundGossip[] remainingMessages = [.. peer.PendingMessages.Where(m => m.Kind != GossipMessageKind.Join || m.Topic != topic)];
        if (remainingMessages.Length == peer.PendingMessages.Count)
            return;
        peer.PendingMessages.Clear();
        foreach (var message in remainingMessages)
            peer.PendingMessages.Enqueue(message);
        if (remainingMessages.Length == 0)
            AbandonDial(peer);
    }

    private void Enqueue(GossipConnection connection, OutboundGossip message)
    {
        _context.Metrics.OnSent(message.Kind);
        connection.LastActivityAt = Now;
        if (!connection.SendQueue.Enqueue(message))
            _context.Metrics.OnDropped("queue-full");
        if (connection.SendQueue.IsFull && !connection.IsStallTimerRunning)
        {
            connection.IsStallTimerRunning = true;
            StartStallTimer(connection);
        }
    }

    /// <summary>Closes the connection if its queue stays full without progress for 5 s.</summary>
    private void StartStallTimer(GossipConnection connection)
    {
        var dequeuedCount = connection.SendQueue.DequeuedCount;
        SetTimer(connection.Transport.Id, Now + FullQueueTimeout, connection =>
        {
            if (!connection.SendQueue.IsFull)
            {
                connection.IsStallTimerRunning = false;
            }
            else if (connection.SendQueue.DequeuedCount != dequeuedCount)
            {
                StartStallTimer(connection);
            }
            else
            {
                if (_logLimiter.ShouldLog("gossip queue full", out var suppressed))
                    GossipLog.QueueFull(_context.Logger, connection.Peer, FullQueueTimeout, suppressed);
                connection.Transport.Abort(CloseCode.None, DisconnectReason);
            }
        });
    }

    /// <summary>Registers an inbound or outbound connection. The newest connection is used for sending.</summary>
    private void OnEstablished(ITransportConnection transport, bool isOutbound)
    {
        if (_isLeaving)
        {
            transport.Abort(CloseCode.None, "");
            return;
        }

        if (!_peers.TryGetValue(transport.RemoteId, out var peer))
            _peers[transport.RemoteId] = peer = new GossipPeer(transport.RemoteId);
        var connection = new GossipConnection(transport, _context, _inbox, _logLimiter);
        _connections.Add(transport.Id, connection);
        _context.Metrics.SetConnections(_connections.Count);
        _tasks.Start(connection.RunAsync);
        SetSendingConnection(peer, connection);
        while (peer.PendingMessages.TryDequeue(out var pendingMessage))
            Enqueue(connection, pendingMessage);

        // A peer that was released during the dial needed the connection only for its pending messages.
        var wasDialing = isOutbound || peer.Dial is not null;
        if (peer.WasReleasedWhileDialing && wasDialing)
            StartLingering(peer);
        if (peer.Dial is null)
            peer.WasReleasedWhileDialing = false;
        if (peer.ReceiveOnlyConnections.Count + (peer.SendingConnection is null ? 0 : 1) > MaxConnectionsPerPeer)
            peer.ReceiveOnlyConnections[0].Transport.Abort(CloseCode.None, DisconnectReason); // the oldest
    }

    private void OnConnectionClosed(GossipConnection connection)
    {
        _connections.Remove(connection.Transport.Id);
        _context.Metrics.SetConnections(_connections.Count);
        connection.IdleCheckAt = null;
        if (!_peers.TryGetValue(connection.Peer, out var peer))
            return;
        if (peer.SendingConnection == connection)
        {
            peer.SendingConnection = null;
            foreach (var other in peer.ReceiveOnlyConnections)
                SetUse(other, Use.Lingering);
            RemoveIfEmpty(peer);
            RunCoreStep((core, _) => core.OnPeerDisconnected(connection.Peer));
        }
        else if (peer.ReceiveOnlyConnections.Remove(connection) && RemoveIfEmpty(peer))
        {
            RunCoreStep((core, _) => core.OnLastConnectionClosed(connection.Peer));
        }
    }

    /// <summary>Called when no topic needs a peer anymore. The peer's connections send their queued messages and then start lingering.</summary>
    private void ReleasePeer(PeerId id)
    {
        if (!_peers.TryGetValue(id, out var peer))
            return;
        peer.WasReleasedWhileDialing = peer.Dial is not null;
        StartLingering(peer);
    }

    private void StartLingering(GossipPeer peer)
    {
        if (peer.SendingConnection is not { } connection)
            return;
        peer.SendingConnection = null;
        peer.ReceiveOnlyConnections.Add(connection);
        connection.SendQueue.EnqueueFinishMarker(); // closes the outbound streams after the queued messages
        foreach (var other in peer.ReceiveOnlyConnections)
            SetUse(other, Use.Lingering);
    }

    /// <summary>Selects the connection to use for sending. The previously selected connection continues to receive.</summary>
    private void SetSendingConnection(GossipPeer peer, GossipConnection connection)
    {
        if (peer.SendingConnection is { } previousConnection)
        {
            previousConnection.SendQueue.EnqueueFinishMarker();
            peer.ReceiveOnlyConnections.Add(previousConnection);
            SetUse(previousConnection, Use.Superseded);
        }

        foreach (var other in peer.ReceiveOnlyConnections)
        {
            if (other.CurrentUse == Use.Lingering)
                SetUse(other, Use.Superseded);
        }

        peer.SendingConnection = connection;
        SetUse(connection, Use.Sending);
    }

    private void SetUse(GossipConnection connection, Use use)
    {
        connection.CurrentUse = use;
        connection.LastActivityAt = Now;
        ScheduleIdleCheck(connection, Now + GetIdleTimeout(use));
    }

    private static TimeSpan GetIdleTimeout(Use use) => use == Use.Lingering ? LingerTimeout : IdleTimeout;

    /// <summary>Schedules an idle check, unless an earlier check is pending.</summary>
    private void ScheduleIdleCheck(GossipConnection connection, TimeSpan dueAt)
    {
        if ((connection.IdleCheckAt is { } pendingCheckAt && pendingCheckAt <= dueAt) || connection.Transport.CloseInfo is not null)
            return;
        connection.IdleCheckAt = dueAt;
        SetTimer(connection.Transport.Id, dueAt, connection =>
        {
            if (connection.IdleCheckAt != dueAt)
                return;
            connection.IdleCheckAt = null;
            CheckIdle(connection);
        });
    }

    /// <summary>
    /// Sets a timer for a connection. Timers cannot be canceled, so the timer captures only the connection id. Capturing the connection
    /// would keep it in memory after it closes.
    /// </summary>
    private void SetTimer(long id, TimeSpan dueAt, Action<GossipConnection> action) => _timers.Set(dueAt, () =>
    {
        if (_connections.TryGetValue(id, out var connection))
            action(connection);
    });

    private void CheckIdle(GossipConnection connection)
    {
        if (connection.Transport.CloseInfo is not null || !_peers.TryGetValue(connection.Peer, out var peer))
            return;
        var timeout = GetIdleTimeout(connection.CurrentUse);
        var isIdle = Now - connection.LastActivityAt >= timeout;
        var isPeerStillSending = connection.CurrentUse == Use.Superseded && connection.InboundStreamCount > 0;
        if (!isIdle || isPeerStillSending)
        {
            ScheduleIdleCheck(connection, isIdle ? Now + timeout : connection.LastActivityAt + timeout);
            return;
        }

        if (connection.CurrentUse != Use.Sending)
        {
            connection.Transport.Abort(CloseCode.None, DisconnectReason);
        }
        else if (_core.IsNeighbor(connection.Peer))
        {
            ScheduleIdleCheck(connection, Now + timeout);
        }
        else
        {
            // The connection is idle, and no topic has the peer as a neighbor (in its HyParView active view).
            StartLingering(peer);
            RunCoreStep((core, _) => core.OnPeerDisconnected(connection.Peer));
        }
    }

    private bool RemoveIfEmpty(GossipPeer peer) => peer.IsEmpty && _peers.Remove(peer.Id);
}
