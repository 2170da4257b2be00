using Mosaik.Discovery.Gossip.Protocol;
using Mosaik.Networking;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Use = Mosaik.Discovery.Gossip.Driver.GossipConnection.Use;

namespace Mosaik.Discovery.Gossip.Driver;

// This part of the driver manages each peer's connections and pending messages. At most one connection per peer is used for sending. A
// superseded connection only receives. A lingering connection is no longer needed, and closes after a short idle timeout.
internal sealed partial class GossipDriver
{
    internal const int MaxConnectionsPerPeer = 4;

    private const string UnneededReason = "close from disconnect";

    private static readonly TimeSpan LingerTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(120);
    private static readonly TimeSpan FullQueueTimeout = TimeSpan.FromSeconds(5);

    private readonly Dictionary<PeerId, GossipPeer> _peers = [];
    private readonly Dictionary<long, GossipConnection> _connections = [];

    private void Send(PeerId id, TopicId topic, GossipMessage message)
    {
        var frame = Encode(message);
        var length = frame.Length - GossipCodec.PrefixLength;
        if (!GossipCodec.MaySend(length, _context.Options.MaxMessageSize))
        {
            _context.Metrics.OnDropped("oversized");
            if (_limiter.TryPass("gossip oversized", out var suppressed))
                GossipLog.Oversized(_context.Logger, id, length, suppressed);
            return;
        }

        var outgoing = new Outgoing(topic, message.Kind, frame);
        if (!_peers.TryGetValue(id, out var peer))
        {
            if (_leaving)
                return;
            _peers[id] = peer = new GossipPeer(id);
        }

        peer.IsReleased = false;
        PromoteConnection(peer);
        if (peer.Sending is { } connection)
            Enqueue(connection, outgoing);
        else
            WaitForConnection(peer, outgoing);
    }

    /// <summary>If no connection to the peer is used for sending, selects the newest open connection.</summary>
    private void PromoteConnection(GossipPeer peer)
    {
        if (peer.Sending is not null || peer.Others.FindLast(static c => c.Transport.CloseInfo is null) is not { } newest)
            return;
        peer.Others.Remove(newest);
        SetSendingConnection(peer, newest);
    }

    private void WaitForConnection(GossipPeer peer, Outgoing message)
    {
        if (_leaving)
            return; // no new connections during shutdown
        if (peer.Dial is null && !TryDial(peer))
        {
            RemoveIfEmpty(peer);
            _disconnected.Enqueue(peer.Id);
            return;
        }

        peer.Waiting.Enqueue(message);
        if (peer.Waiting.Count < _context.Options.SendQueueCapacity)
            return;
        CancelDial(peer);
        DropPending(peer);
        _disconnected.Enqueue(peer.Id);
    }

    /// <summary>Drops a Join that is waiting for a connection, and cancels the dial if no other message needs it.</summary>
    private void WithdrawJoin(TopicId topic, PeerId id)
    {
        if (!_peers.TryGetValue(id, out var peer) || peer.Waiting.Count == 0)
            return;
        Outgoing[] others = [.. peer.Waiting.Where(m => m.Kind != GossipMessageKind.Join || m.Topic != topic)];
        if (others.Length == peer.Waiting.Count)
            return;
        peer.Waiting.Clear();
        foreach (var message in others)
            peer.Waiting.Enqueue(message);
        if (others.Length > 0)
            return;
        CancelDial(peer);
        RemoveIfEmpty(peer);
        _disconnected.Enqueue(id);
    }

    private void Enqueue(GossipConnection connection, Outgoing message)
    {
        _context.Metrics.OnSent(message.Kind);
        connection.LastActivity = Now;
        if (!connection.Queue.Enqueue(message))
            _context.Metrics.OnDropped("queue-full");
        if (connection.Queue.IsFull && !connection.IsQueueWatched)
        {
            connection.IsQueueWatched = true;
            WatchQueue(connection);
        }
    }

    /// <summary>Closes the connection if its queue stays full without progress for 5 s.</summary>
    private void WatchQueue(GossipConnection connection)
    {
        var dequeued = connection.Queue.DequeuedCount;
        SetTimer(connection.Transport.Id, Now + FullQueueTimeout, connection =>
        {
            if (!connection.Queue.IsFull)
            {
                connection.IsQueueWatched = false;
            }
            else if (connection.Queue.DequeuedCount != dequeued)
            {
                WatchQueue(connection);
            }
            else
            {
                if (_limiter.TryPass("gossip queue full", out var suppressed))
                    GossipLog.QueueFull(_context.Logger, connection.Peer, FullQueueTimeout, suppressed);
                connection.Transport.Abort(CloseCode.None, UnneededReason);
            }
        });
    }

    /// <summary>Registers an inbound or outbound connection. The newest connection is used for sending.</summary>
    private void OnEstablished(ITransportConnection transport, bool isDialled)
    {
        if (_leaving)
        {
            transport.Abort(CloseCode.None, "");
            return;
        }

        if (!_peers.TryGetValue(transport.RemoteId, out var peer))
            _peers[transport.RemoteId] = peer = new GossipPeer(transport.RemoteId);
        var connection = new GossipConnection(transport, _context, _inbox, _limiter);
        _connections.Add(transport.Id, connection);
        _context.Metrics.SetConnections(_connections.Count);
        _tasks.Start(connection.RunAsync);
        SetSendingConnection(peer, connection);
        while (peer.Waiting.TryDequeue(out var waiting))
            Enqueue(connection, waiting);
        if (peer.IsReleased && (isDialled || peer.Dial is not null))
            StartLingering(peer);
        if (peer.Dial is null)
            peer.IsReleased = false;
        if (peer.Others.Count + (peer.Sending is null ? 0 : 1) > MaxConnectionsPerPeer)
            peer.Others[0].Transport.Abort(CloseCode.None, UnneededReason);
    }

    private void OnConnectionClosed(GossipConnection connection)
    {
        _connections.Remove(connection.Transport.Id);
        _context.Metrics.SetConnections(_connections.Count);
        connection.IdleCheckAt = null;
        if (!_peers.TryGetValue(connection.Peer, out var peer))
            return;
        if (peer.Sending == connection)
        {
            peer.Sending = null;
            foreach (var other in peer.Others)
                SetUse(other, Use.Lingering);
            RemoveIfEmpty(peer);
            Run((core, _) => core.OnPeerDisconnected(connection.Peer));
        }
        else if (peer.Others.Remove(connection) && RemoveIfEmpty(peer))
        {
            Run((core, _) => core.OnConnectionsEnded(connection.Peer));
        }
    }

    /// <summary>Called when no topic needs a peer anymore. The peer's connections send their queued messages and then start lingering.</summary>
    private void ReleasePeer(PeerId id)
    {
        if (!_peers.TryGetValue(id, out var peer))
            return;
        peer.IsReleased = peer.Dial is not null;
        StartLingering(peer);
    }

    private void StartLingering(GossipPeer peer)
    {
        if (peer.Sending is not { } connection)
            return;
        peer.Sending = null;
        peer.Others.Add(connection);
        connection.Queue.Finish();
        foreach (var other in peer.Others)
            SetUse(other, Use.Lingering);
    }

    /// <summary>Selects the connection to use for sending. The previously selected connection continues to receive.</summary>
    private void SetSendingConnection(GossipPeer peer, GossipConnection connection)
    {
        if (peer.Sending is { } former)
        {
            former.Queue.Finish();
            peer.Others.Add(former);
            SetUse(former, Use.Superseded);
        }

        foreach (var other in peer.Others)
        {
            if (other.CurrentUse == Use.Lingering)
                SetUse(other, Use.Superseded);
        }

        peer.Sending = connection;
        SetUse(connection, Use.Sending);
    }

    private void SetUse(GossipConnection connection, Use use)
    {
        connection.CurrentUse = use;
        connection.LastActivity = Now;
        ScheduleIdleCheck(connection, Now + TimeoutFor(use));
    }

    private static TimeSpan TimeoutFor(Use use) => use == Use.Lingering ? LingerTimeout : IdleTimeout;

    /// <summary>Schedules an idle check, unless an earlier check is pending.</summary>
    private void ScheduleIdleCheck(GossipConnection connection, TimeSpan at)
    {
        if (connection.IdleCheckAt <= at || connection.Transport.CloseInfo is not null)
            return;
        connection.IdleCheckAt = at;
        SetTimer(connection.Transport.Id, at, connection =>
        {
            if (connection.IdleCheckAt != at)
                return;
            connection.IdleCheckAt = null;
            CheckIdle(connection);
        });
    }

    /// <summary>
    /// Sets a timer for a connection. Timers cannot be canceled, so the timer captures only the connection id. Capturing the connection
    /// would keep it in memory after it closes.
    /// </summary>
    private void SetTimer(long id, TimeSpan at, Action<GossipConnection> action) => _timers.Set(at, () =>
    {
        if (_connections.TryGetValue(id, out var connection))
            action(connection);
    });

    private void CheckIdle(GossipConnection connection)
    {
        if (connection.Transport.CloseInfo is not null || !_peers.TryGetValue(connection.Peer, out var peer))
            return;
        var limit = TimeoutFor(connection.CurrentUse);
        var isIdle = Now - connection.LastActivity >= limit;
        if (!isIdle || (connection.CurrentUse == Use.Superseded && connection.OpenInbound > 0))
        {
            ScheduleIdleCheck(connection, isIdle ? Now + limit : connection.LastActivity + limit);
            return;
        }

        if (connection.CurrentUse != Use.Sending)
        {
            connection.Transport.Abort(CloseCode.None, UnneededReason);
        }
        else if (_core.IsNeighbor(connection.Peer))
        {
            ScheduleIdleCheck(connection, Now + limit);
        }
        else
        {
            // The peer is idle and never became a neighbor.
            StartLingering(peer);
            Run((core, _) => core.OnPeerDisconnected(connection.Peer));
        }
    }

    private bool RemoveIfEmpty(GossipPeer peer) => peer.IsEmpty && _peers.Remove(peer.Id);

    /// <summary>Drops a peer's pending messages, and removes the peer if it has no connection or dial.</summary>
    private void DropPending(GossipPeer peer)
    {
        peer.Waiting.Clear();
        RemoveIfEmpty(peer);
    }
}
