using Mosaik.Quic;

namespace Mosaik.Relay.Protocol;

/// <summary>Forwards datagrams between a relay's authenticated clients by node id, and detects dead connections.</summary>
/// <remarks>
/// If several connections have the same node id, datagrams for that id go to the newest connection. The older connections are notified, but
/// stay open and can still send. When the newest connection closes, the previous connection takes over. Datagrams for nodes that are not
/// connected are dropped.
/// <para>This class performs no I/O. A client's <c>Link</c> queues its outgoing frames and tracks its timeouts. Its <c>Connection</c> is the
/// transport, which writes the queued frames after a call to <c>Wake</c>.</para>
/// </remarks>
/// <param name="random">Generates ping payloads and ping jitter.</param>
/// <param name="maxQueuedBytes">The limit for all send queues together.</param>
/// <param name="bytesPerSecond">The rate limit per client, or null for none.</param>
internal sealed class RelayServerCore(RandomSource random, long maxQueuedBytes, int? bytesPerSecond = null)
{
    private static readonly TimeSpan TimeoutCheckInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan ReconnectDelay = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxRestartDuration = TimeSpan.FromSeconds(10);

    private readonly Dictionary<RelayId, RelayServerClient> _activeClientsById = [];
    private readonly HashSet<RelayServerClient> _clients = [];
    private readonly RelayMemoryBudget _budget = new(maxQueuedBytes);
    private TimeSpan _nextCheckAt;

    public RelayServerCounters Counters { get; } = new();

    public int ConnectionCount => _clients.Count;

    /// <summary>The number of distinct node ids that are connected.</summary>
    public int NodeCount => _activeClientsById.Count;

    /// <summary>The total size of all send queues.</summary>
    public long QueuedBytes => _budget.ReservedBytes;

    /// <summary>The time at which <see cref="HandleTimeout"/> must be called next.</summary>
    public TimeSpan NextTimeout => _clients.Count == 0 ? TimeSpan.MaxValue : _nextCheckAt;

    /// <summary>
    /// Registers a client and queues its authentication confirmation. Doing both together guarantees that the client is reachable by the
    /// time it receives the confirmation.
    /// </summary>
    /// <param name="id">The authenticated node id.</param>
    /// <param name="supportsStatus">Whether the client understands Status frames, which protocol version 2 added.</param>
    /// <param name="connection">The client's transport.</param>
    /// <param name="now">The current monotonic time.</param>
    public RelayServerClient Add(RelayId id, bool supportsStatus, IRelayConnection connection, TimeSpan now)
    {
        var client = new RelayServerClient(id, supportsStatus, connection, _budget, random, now)
        {
            RateLimiter = bytesPerSecond is { } rate ? new RelayRateLimiter(rate) : null,
        };
        if (_clients.Count == 0)
            _nextCheckAt = now + TimeoutCheckInterval;
        _clients.Add(client);
        client.Link.SendControl(RelayFrameWriter.EncodeAuthConfirmation());
        if (_activeClientsById.TryGetValue(id, out var previousClient))
        {
            client.Previous = previousClient;
            SendStatus(previousClient, RelayStatus.SameIdElsewhere);
        }

        _activeClientsById[id] = client;
        return client;
    }

    /// <summary>Unregisters a closed connection.</summary>
    public void Remove(RelayServerClient client)
    {
        client.IsClosing = true;
        if (!_clients.Remove(client))
            return;
        client.SendQueue.Clear();
        client.Link.OnClosed();
        var activeClient = _activeClientsById[client.Id];
        if (activeClient != client)
        {
            // The connections with one id form a linked list from newest (active) to oldest. Unlink this connection.
            var newerClient = activeClient;
            while (newerClient.Previous != client)
                newerClient = newerClient.Previous!; // not null: the client is in this list
            newerClient.Previous = client.Previous;
        }
        else if (client.Previous is { } previousClient)
        {
            _activeClientsById[client.Id] = previousClient;
            foreach (var peer in client.Recipients)
                previousClient.RecordRecipient(peer);
            SendStatus(previousClient, RelayStatus.Healthy);
        }
        else
        {
            _activeClientsById.Remove(client.Id);
            SendEndpointGone(client);
        }
    }

    /// <summary>Handles a client's message and takes ownership of it.</summary>
    /// <returns>How long to wait before reading more from this client.</returns>
    public TimeSpan Receive(RelayServerClient sender, RelayMessage message, TimeSpan now)
    {
        sender.Link.RecordActivity(now);
        var pause = sender.RateLimiter?.Consume(message.Length, now) ?? TimeSpan.Zero;
        if (pause > TimeSpan.Zero && !sender.IsRateLimitReported)
        {
            sender.IsRateLimitReported = true;
            SendStatus(sender, RelayStatus.RateLimited);
        }

        if (!RelayFrame.TryRead(message.Span, out var frame))
        {
            Counters.MalformedFrames++;
            if (sender.Link.ReceiveMalformed() is { } reason)
                sender.Connection.Abort(reason);
        }
        else if (frame.Type is RelayFrameType.ClientToRelayDatagram or RelayFrameType.ClientToRelayDatagramBatch)
        {
            Forward(sender, frame, message, now);
            return pause;
        }
        else if (frame.Type == RelayFrameType.Ping)
        {
            sender.Link.ReplyIfPing(frame);
            sender.Connection.Wake();
        }

        message.Release();
        return pause;
    }

    /// <summary>Pings idle clients and disconnects unresponsive ones.</summary>
    public void HandleTimeout(TimeSpan now)
    {
        if (now < _nextCheckAt)
            return;
        _nextCheckAt = now + TimeoutCheckInterval;
        foreach (var client in _clients)
        {
            if (now < client.Link.NextTimeout)
                continue;
            if (client.Link.HandleTimeout(now) is { } reason)
                client.Connection.Abort(reason);
            else
                client.Connection.Wake();
        }
    }

    /// <summary>On shutdown, asks all clients to reconnect soon. Each connection closes after its queue is written.</summary>
    public void AnnounceRestart()
    {
        foreach (var client in _clients)
        {
            client.Link.SendControl(RelayFrameWriter.EncodeRestarting(ReconnectDelay, MaxRestartDuration));
            client.IsClosing = true;
            client.Connection.Wake();
        }
    }

    /// <summary>
    /// Reports a client's disconnection to the nodes that the client has sent datagrams to, so that these nodes do not have to wait for a
    /// timeout.
    /// </summary>
    private void SendEndpointGone(RelayServerClient client)
    {
        Span<byte> id = stackalloc byte[RelayFrame.IdLength];
        client.Id.CopyTo(id);
        foreach (var peer in client.Recipients)
        {
            if (!_activeClientsById.TryGetValue(peer, out var recipient) || recipient.IsClosing)
                continue;
            recipient.Link.SendControl(RelayFrameWriter.EncodeEndpointGone(id));
            recipient.Connection.Wake();
        }
    }

    private void Forward(RelayServerClient sender, RelayFrame frame, RelayMessage message, TimeSpan now)
    {
        if (!_activeClientsById.TryGetValue(RelayId.FromBytes(frame.Id), out var destination) || destination.IsClosing)
        {
            Counters.UnknownDestinationDrops++;
            message.Release();
            return;
        }

        var bytes = frame.Payload.Length;
        var datagramCount = frame.SegmentSize == 0 ? 1 : ((bytes - 1) / frame.SegmentSize) + 1;
        if (!destination.SendQueue.TryAdd(message.RewriteForForwarding(sender.Id), datagramCount, now))
        {
            Counters.QueueFullDrops++;
            return;
        }

        sender.RecordRecipient(destination.Id); // for SendEndpointGone
        Counters.ForwardedFrames++;
        Counters.ForwardedBytes += bytes;
        destination.Connection.Wake();
    }

    private static void SendStatus(RelayServerClient client, RelayStatus status)
    {
        if (client.SupportsStatus)
            client.Link.SendControl(RelayFrameWriter.EncodeStatus(status));
        else if (status == RelayStatus.SameIdElsewhere)
            client.Link.SendControl(RelayFrameWriter.EncodeHealth("another endpoint with the same id connected"));
        client.Connection.Wake();
    }
}
