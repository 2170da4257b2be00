using Mosaik.Quic;

namespace Mosaik.Relay.Protocol;

/// <summary>The relay's state for one authenticated connection.</summary>
internal sealed class RelayServerClient
{
    // More than a round trip of data for most nodes. The excess is dropped, which makes QUIC reduce its rate.
    private const int MaxWaiting = 512;
    private const int MaxWaitingBytes = 4 << 20;

    // Recipients beyond this limit are not notified when the client disconnects.
    private const int MaxCorrespondents = 256;

    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan WriteTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan ShortestSilence = TimeSpan.FromSeconds(16);
    private static readonly TimeSpan LongestSilence = TimeSpan.FromSeconds(20);

    private RelayId? _lastPeer;

    internal RelayServerClient(
        RelayId id, bool knowsStatus, IRelayConnection connection, RelayBudget budget, RandomSource random, TimeSpan now)
    {
        Id = id;
        KnowsStatus = knowsStatus;
        Connection = connection;
        Datagrams = new RelaySendQueue(MaxWaiting, MaxWaitingBytes, MaxWait, budget);
        // Jitter keeps clients that reconnected together after a restart from always being pinged together.
        var silence = ShortestSilence + ((LongestSilence - ShortestSilence) * random.NextDouble());
        Link = new RelayLink(Datagrams, random, silence, WriteTimeout);
        Link.ReceiveAny(now);
    }

    public RelayId Id { get; }

    /// <summary>
    /// Whether the client supports <see cref="RelayFrameType.Status"/>. Other clients get <see cref="RelayFrameType.Health"/>.
    /// </summary>
    public bool KnowsStatus { get; }

    /// <summary>Whether the connection is closed or closing. Queued frames are still written.</summary>
    public bool IsLeaving { get; internal set; }

    internal IRelayConnection Connection { get; }

    internal RelayLink Link { get; }

    /// <summary>The datagrams queued for delivery to this client.</summary>
    internal RelaySendQueue Datagrams { get; }

    /// <summary>Null if the relay has no rate limit.</summary>
    internal RelayPace? Pace { get; init; }

    /// <summary>Whether the client was notified that it is rate limited.</summary>
    internal bool IsHeldUp { get; set; }

    /// <summary>
    /// The nodes that this client has sent datagrams to. They are notified when it disconnects, so that they can stop sending.
    /// </summary>
    internal HashSet<RelayId> Correspondents { get; } = [];

    internal void SentTo(RelayId peer)
    {
        if (peer == _lastPeer)
            return; // fast path: consecutive datagrams usually have the same destination
        _lastPeer = peer;
        if (Correspondents.Count < MaxCorrespondents)
            Correspondents.Add(peer);
    }

    /// <summary>The previous connection with the same id, which becomes active again when this one closes.</summary>
    internal RelayServerClient? Older { get; set; }
}
