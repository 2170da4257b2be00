using Mosaik.Quic;

namespace Mosaik.Relay.Protocol;

/// <summary>Forwards datagrams between a relay's authenticated clients by node id, and detects dead connections.</summary>
/// <remarks>
/// If several connections have the same id, the newest receives its datagrams. The others are notified, stay connected and can still send.
/// When the newest closes, the previous one takes over. Datagrams for nodes that are not connected are dropped.
/// </remarks>
/// <param name="random">Generates ping payloads and ping jitter.</param>
/// <param name="maxWaitingBytes">The limit for all send queues together.</param>
/// <param name="bytesPerSecond">The rate limit per client, or null for none.</param>
internal sealed class RelayServerCore(RandomSource random, long maxWaitingBytes, int? bytesPerSecond = null)
{
    private static readonly TimeSpan LookInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan RestartIn = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan RestartFor = TimeSpan.FromSeconds(10);

    private readonly Dictionary<RelayId, RelayServerClient> _active = [];
    private readonly HashSet<RelayServerClient> _clients = [];
    private readonly RelayBudget _budget = new(maxWaitingBytes);
    private TimeSpan _lookAt;

    public RelayServerCounters Counters { get; } = new();

    public int Connections => _clients.Count;

    /// <summary>The number of distinct node ids that are connected.</summary>
    public int Nodes => _active.Count;

    /// <summary>The total size of all send queues.</summary>
    public long WaitingBytes => _budget.Taken;

    /// <summary>The time at which <see cref="HandleTimeout"/> must be called next.</summary>
    public TimeSpan NextTimeout => _clients.Count == 0 ? TimeSpan.MaxValue : _lookAt;

    /// <summary>
    /// Registers a client and queues the authentication confirmation as its first frame, so a confirmed client is already reachable.
    /// </summary>
    /// <param name="id">The authenticated node id.</param>
    /// <param name="knowsStatus">Whether the client uses protocol version 2.</param>
    /// <param name="connection">The client's transport.</param>
    /// <param name="now">The time.</param>
    public RelayServerClient Add(RelayId id, bool knowsStatus, IRelayConnection connection, TimeSpan now)
    {
        var client = new RelayServerClient(id, knowsStatus, connection, _budget, random, now)
        {
            Pace = bytesPerSecond is { } rate ? new RelayPace(rate) : null,
        };
        if (_clients.Count == 0)
            _lookAt = now + LookInterval;
        _clients.Add(client);
        client.Link.Send(RelayFrameWriter.ConfirmsAuth());
        if (_active.TryGetValue(id, out var older))
        {
            client.Older = older;
            Tell(older, RelayStatus.SameIdElsewhere);
        }

        _active[id] = client;
        return client;
    }

    /// <summary>Unregisters a closed connection.</summary>
    public void Remove(RelayServerClient client)
    {
        client.IsLeaving = true;
        if (!_clients.Remove(client))
            return;
        client.Datagrams.Clear();
        client.Link.End();
        var newest = _active[client.Id];
        if (newest != client)
        {
            while (newest.Older != client)
                newest = newest.Older!; // not null: the client is in this list
            newest.Older = client.Older;
        }
        else if (client.Older is { } older)
        {
            _active[client.Id] = older;
            foreach (var peer in client.Correspondents)
                older.SentTo(peer);
            Tell(older, RelayStatus.Healthy);
        }
        else
        {
            _active.Remove(client.Id);
            TellGone(client);
        }
    }

    /// <summary>Handles a client's message and takes ownership of it.</summary>
    /// <returns>How long to wait before reading more from this client.</returns>
    public TimeSpan Receive(RelayServerClient from, RelayMessage message, TimeSpan now)
    {
        from.Link.ReceiveAny(now);
        var pause = from.Pace?.Take(message.Length, now) ?? TimeSpan.Zero;
        if (pause > TimeSpan.Zero && !from.IsHeldUp)
        {
            from.IsHeldUp = true;
            Tell(from, RelayStatus.RateLimited);
        }

        if (!RelayFrame.TryRead(message.Span, out var frame))
        {
            Counters.Malformed++;
            if (from.Link.ReceiveMalformed() is { } reason)
                from.Connection.Abort(reason);
        }
        else if (frame.Type is RelayFrameType.ClientToRelayDatagram or RelayFrameType.ClientToRelayDatagramBatch)
        {
            PassOn(from, frame, message, now);
            return pause;
        }
        else if (frame.Type == RelayFrameType.Ping)
        {
            from.Link.Answer(frame);
            from.Connection.Wake();
        }

        message.Release();
        return pause;
    }

    /// <summary>Dequeues the next message for a client. Call <see cref="Written"/> when the write completes.</summary>
    public static bool TryTake(RelayServerClient client, TimeSpan now, out RelayMessage message) => client.Link.TryTake(now, out message);

    public static void Written(RelayServerClient client) => client.Link.Written();

    /// <summary>Pings idle clients and disconnects unresponsive ones.</summary>
    public void HandleTimeout(TimeSpan now)
    {
        if (now < _lookAt)
            return;
        _lookAt = now + LookInterval;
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
    public void Restart()
    {
        foreach (var client in _clients)
        {
            client.Link.Send(RelayFrameWriter.Restarting(RestartIn, RestartFor));
            client.IsLeaving = true;
            client.Connection.Wake();
        }
    }

    /// <summary>Notifies the recipients of a node that has stopped or switched relays, so that they need not wait for a timeout.</summary>
    private void TellGone(RelayServerClient client)
    {
        Span<byte> id = stackalloc byte[RelayFrame.IdLength];
        client.Id.CopyTo(id);
        foreach (var peer in client.Correspondents)
        {
            if (!_active.TryGetValue(peer, out var other) || other.IsLeaving)
                continue;
            other.Link.Send(RelayFrameWriter.Gone(id));
            other.Connection.Wake();
        }
    }

    private void PassOn(RelayServerClient from, RelayFrame frame, RelayMessage message, TimeSpan now)
    {
        if (!_active.TryGetValue(RelayId.Of(frame.Id), out var to) || to.IsLeaving)
        {
            Counters.Unknown++;
            message.Release();
            return;
        }

        var (bytes, datagrams) = (frame.Payload.Length, frame.SegmentSize == 0 ? 1 : ((frame.Payload.Length - 1) / frame.SegmentSize) + 1);
        if (!to.Datagrams.TryAdd(message.From(from.Id), datagrams, now))
        {
            Counters.Overflowed++;
            return;
        }

        from.SentTo(to.Id);
        Counters.Frames++;
        Counters.Bytes += bytes;
        to.Connection.Wake();
    }

    private static void Tell(RelayServerClient client, RelayStatus status)
    {
        if (client.KnowsStatus)
            client.Link.Send(RelayFrameWriter.Status(status));
        else if (status == RelayStatus.SameIdElsewhere)
            client.Link.Send(RelayFrameWriter.Health("another endpoint with the same id connected"));
        client.Connection.Wake();
    }
}
