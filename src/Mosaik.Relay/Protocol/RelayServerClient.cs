using Mosaik.Quic;

namespace Mosaik.Relay.Protocol;

/// <summary>The relay's state for one authenticated connection.</summary>
internal sealed class RelayServerClient
{
    // For most nodes, this exceeds the data sent in one round trip. Further datagrams are dropped, which makes the QUIC sender slow down.
    private const int MaxQueuedDatagrams = 512;
    private const int MaxQueuedBytes = 4 << 20;

    // Recipients beyond this limit are not notified when the client disconnects.
    private const int MaxRecipients = 256;

    private static readonly TimeSpan MaxQueueTime = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan WriteTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan MinIdleTimeBeforePing = TimeSpan.FromSeconds(16);
    private static readonly TimeSpan MaxIdleTimeBeforePing = TimeSpan.FromSeconds(20);

    private RelayId? _lastRecipient;

    internal RelayServerClient(
        RelayId id, bool supportsStatus, IRelayConnection connection, RelayMemoryBudget budget, RandomSource random, TimeSpan now)
    {
        Id = id;
        SupportsStatus = supportsStatus;
        Connection = connection;
        SendQueue = new RelaySendQueue(MaxQueuedDatagrams, MaxQueuedBytes, MaxQueueTime, budget);
        // Jitter keeps clients that reconnected together after a restart from always being pinged together.
        var idleTimeBeforePing = MinIdleTimeBeforePing + ((MaxIdleTimeBeforePing - MinIdleTimeBeforePing) * random.NextDouble());
        Link = new RelayLink(SendQueue, random, idleTimeBeforePing, WriteTimeout);
        Link.RecordActivity(now);
    }

    public RelayId Id { get; }

    /// <summary>
    /// Whether the client supports <see cref="RelayFrameType.Status"/>. Other clients get <see cref="RelayFrameType.Health"/>.
    /// </summary>
    public bool SupportsStatus { get; }

    /// <summary>Whether the connection is closed or closing. Queued frames are still written.</summary>
    public bool IsClosing { get; internal set; }

    internal IRelayConnection Connection { get; }

    /// <summary>Chooses the next frame to write to <see cref="Connection"/>, and detects failures with pings and write timeouts.</summary>
    internal RelayLink Link { get; }

    /// <summary>The datagrams queued for delivery to this client.</summary>
    internal RelaySendQueue SendQueue { get; }

    /// <summary>Null if the relay has no rate limit.</summary>
    internal RelayRateLimiter? RateLimiter { get; init; }

    /// <summary>Whether the client was notified that it is rate limited.</summary>
    internal bool IsRateLimitReported { get; set; }

    /// <summary>
    /// The nodes that this client has sent datagrams to. These nodes are notified when the client disconnects, so that they stop sending to
    /// the client.
    /// </summary>
    internal HashSet<RelayId> Recipients { get; } = [];

    internal void RecordRecipient(RelayId peer)
    {
        if (peer == _lastRecipient)
            return; // fast path: consecutive datagrams usually have the same destination
        _lastRecipient = peer;
        if (Recipients.Count < MaxRecipients)
            Recipients.Add(peer);
    }

    /// <summary>The previous connection with the same id, which becomes active again when this one closes.</summary>
    internal RelayServerClient? Previous { get; set; }
}
