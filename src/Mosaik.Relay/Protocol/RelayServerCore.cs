using Mosaik.Quic;

namespace Mosaik.Relay.Protocol;

/// <summary>Forwards datagrams between a relay's authenticated clients by node id, and detects dead connections.</summary>
/// <remarks>
/// If several connections have the same node id, datagrams for that id go to the newest connection. The older connections are notified, but
/// stay open and can still send. When the newest connection closes, the previous connection takes over. Datagrams for nodes that are not
/// connected are dropped.
/// </remarks>
/// <param name="random">Generates ping payloads and ping jitter.</param>
/// <param name="maxQueuedBytes">The limit for all send queues together.</param>
/// <param name="bytesPerSecond">The rate limit per client, or null for none.</param>
internal sealed class RelayServerCore(RandomSource random, long maxQueuedBytes, int? bytesPerSecond = null)
{
    private static readonly TimeSpan TimeoutCheckInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan ReconnectDelay = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxRestartDuration = TimeSpan.FromSeconds(10);

    private readonly Dictionary<RelayId, RelayServerClient> _active = [];
    private readonly HashSet<RelayServerClient> _clients = [];
    private readonly RelayBudget _budget = new(maxQueuedBytes);
    private TimeSpan _nextCheckAt;

    public RelayServerCounters Counters { get; } = new();

    public int Connections => _clients.Count;

    /// <summary>The number of distinct node ids that are connected.</summary>
    public int Nodes => _active.Count;

    /// <summary>The total size of all send queues.</summary>
    public long QueuedBytes => _budget.ReservedBytes;

    /// <summary>The time at which <see cref="HandleTimeout"/> must be called next.</summary>
    public TimeSpan NextTimeout => _clients.Count == 0 ? TimeSpan.MaxValue : _nextCheckAt;

    /// <summary>
    /// Registers a client and queues its authentication confirmation. Doing both together guarantees that the client is reachable by the
    /// time it receives the confirmation.
    /// </summary>
    /// <param name="id">The authenticated node id.</param>
    /// <param name="supportsStatus">Whether the client uses protocol version 2.</param>
    /// <param name="connection">The client's transport.</param>
    /// <param name="now">The time.</param>
    public RelayServerClient Add(RelayId id, bool supportsStatus, IRelayConnection connection, TimeSpan now)
    {
        var client = new RelayServerClient(id, supportsStatus, connection, _budget, random, now)
        {
            RateLimiter = bytesPerSecond is { } rate ? new RelayRateLimiter(rate) : null,
        };
        if (_clients.Count == 0)
            _nextCheckAt = now + TimeoutCheckInterval;
        _clients.Add(client);
        client.Link.SendControl(RelayFrameWriter.ConfirmsAuth());
        if (_active.TryGetValue(id, out var older))
        {
            client.Previous = older;
            SendStatus(older, RelayStatus.SameIdElsewhere);
        }

        _active[id] = client;
        return client;
    }

    /// <summary>Unregisters a closed connection.</summary>
    public void Remove(RelayServerClient client)
    {
        client.IsClosing = true;
        if (!_clients.Remove(client))
            return;
        client.Datagrams.Clear();
        client.Link.OnClosed();
        var newest = _active[client.Id];
        if (newest != client)
        {
            while (newest.Previous != client)
                newest = newest.Previous!; // not null: the client is in this list
            newest.Previous = client.Previous;
        }
        else if (client.Previous is { } older)
        {
            _active[client.Id] = older;
            foreach (var peer in client.Recipients)
                older.RecordRecipient(peer);
            SendStatus(older, RelayStatus.Healthy);
        }
        else
        {
            _active.Remove(client.Id);
            SendEndpointGone(client);
        }
    }

    /// <summary>Handles a client's message and takes ownership of it.</summary>
    /// <returns>How long to wait before reading more from this client.</returns>
    public TimeSpan Receive(RelayServerClient from, RelayMessage message, TimeSpan now)
    {
        from.Link.RecordActivity(now);
        var pause = from.RateLimiter?.Consume(message.Length, now) ?? TimeSpan.Zero;
        if (pause > TimeSpan.Zero && !from.IsRateLimitReported)
        {
            from.IsRateLimitReported = true;
            SendStatus(from, RelayStatus.RateLimited);
        }

        if (!RelayFrame.TryRead(message.Span, out var frame))
        {
            Counters.Malformed++;
            if (from.Link.ReceiveMalformed() is { } reason)
                from.Connection.Abort(reason);
        }
        else if (frame.Type is RelayFrameType.ClientToRelayDatagram or RelayFrameType.ClientToRelayDatagramBatch)
        {
            Forward(from, frame, message, now);
            return pause;
        }
        else if (frame.Type == RelayFrameType.Ping)
        {
            from.Link.ReplyIfPing(frame);
            from.Connection.Wake();
        }

        message.Release();
        return pause;
    }

    /// <summary>Dequeues the next message for a client. Call <see cref="OnWritten"/> when the write completes.</summary>
    public static bool TryTake(RelayServerClient client, TimeSpan now, out RelayMessage message) => client.Link.TryTake(now, out message);

    public static void OnWritten(RelayServerClient client) => client.Link.OnWritten();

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
            client.Link.SendControl(RelayFrameWriter.Restarting(ReconnectDelay, MaxRestartDuration));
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
            if (!_active.TryGetValue(peer, out var other) || other.IsClosing)
                continue;
            other.Link.SendControl(RelayFrameWriter.EndpointGone(id));
            other.Connection.Wake();
        }
    }

    private void Forward(RelayServerClient from, RelayFrame frame, RelayMessage message, TimeSpan now)
    {
        if (!_active.TryGetValue(RelayId.Of(frame.Id), out var to) || to.IsClosing)
        {
            Counters.UnknownDestination++;
            message.Release();
            return;
        }

        var (bytes, datagrams) = (frame.Payload.Length, frame.SegmentSize == 0 ? 1 : ((frame.Payload.Length - 1) / frame.SegmentSize) + 1);
        if (!to.Datagrams.TryAdd(message.RewriteForForwarding(from.Id), datagrams, now))
        {
            Counters.Overflowed++;
            return;
        }

        from.RecordRecipient(to.Id);
        Counters.Frames++;
        Counters.Bytes += bytes;
        to.Connection.Wake();
    }

    private static void SendStatus(RelayServerClient client, RelayStatus status)
    {
        if (client.SupportsStatus)
            client.Link.SendControl(RelayFrameWriter.Status(status));
        else if (status == RelayStatus.SameIdElsewhere)
            client.Link.SendControl(RelayFrameWriter.Health("another endpoint with the same id connected"));
        client.Connection.Wake();
    }
}
