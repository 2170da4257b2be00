using Mosaik.Discovery.Driver;
using Mosaik.Primitives;

namespace Mosaik.Streams.Driver;

/// <summary>
/// Tracks which of the peers that advertise a broadcast or a consumer in the catalog have connected to this node
/// (docs/protocol/streams.md#joining-and-leaving). A sender can then tell whether it has all its receivers or some are still connecting.
/// Thread-safe.
/// </summary>
/// <param name="context">The node's stream context.</param>
/// <param name="getAdvertisingPeers">Lists each advertising peer once for every connection that it opens.</param>
/// <param name="rules">The access rules, if the peers that they reject must not be reported.</param>
internal sealed class StreamParticipants(StreamContext context, Func<IEnumerable<PeerId>> getAdvertisingPeers, PeerRules? rules)
{
    /// <summary>The longest time that a sender waits while <see cref="IsExpectingPeers"/> is true.</summary>
    public static readonly TimeSpan MaxWaitTime = TimeSpan.FromSeconds(2);

    /// <summary>That wait polls, because it is short and depends on the catalog, the connections and several deadlines.</summary>
    public static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);

    private readonly Lock _lock = new();
    private readonly Dictionary<PeerId, Participant> _participants = [];

    /// <summary>The end of the join period, during which the node may not have discovered the other participants yet.</summary>
    public TimeSpan JoinDeadline { get; } = context.Now + InitialSyncTracker.ResponseTimeout;

    /// <summary>Whether the node is within the join period and still waits for its first catalog (peer list) from another node.</summary>
    public bool IsAwaitingFirstCatalog => context.Now < JoinDeadline && IsIsolated;

    /// <summary>Whether the node has received no catalog and still waits for one. With seed nodes, that wait has no time limit.</summary>
    public bool IsIsolated => InitialSync.TimeSinceFirstSync is null && InitialSync.GetRemainingTime() != TimeSpan.Zero;

    /// <summary>Whether a peer may be about to connect. Until the first catalog arrives, the peers are unknown.</summary>
    public bool IsExpectingPeers => IsAwaitingFirstCatalog || GetExpectedPeers().Count > 0;

    private InitialSyncTracker InitialSync => context.Discovery.Driver.InitialSync;

    /// <summary>Called when a peer starts to advertise the broadcast, or restarts.</summary>
    public void OnAdvertised(PeerId peer)
    {
        var advertisingPeers = getAdvertisingPeers().ToHashSet();
        lock (_lock)
        {
            foreach (var (id, participant) in _participants)
            {
                if (participant.ConnectionCount == 0 && !advertisingPeers.Contains(id))
                    _participants.Remove(id);
            }

            var advertiser = GetOrAddParticipant(peer);
            advertiser.ConnectDeadline = context.Now + InitialSyncTracker.ResponseTimeout;
            advertiser.ArrivalCount = advertiser.ConnectionCount;
            advertiser.HasLeft = false;
        }
    }

    public void OnConnected(PeerId peer)
    {
        lock (_lock)
        {
            var participant = GetOrAddParticipant(peer);
            participant.ConnectionCount++;
            participant.ArrivalCount++;
            participant.HasLeft = false;
        }
    }

    /// <summary>Records that a peer's subscription was accepted or refused, for an owner that does not track open connections.</summary>
    public void OnAnswered(PeerId peer)
    {
        lock (_lock)
        {
            // A subscription can overtake its advertisement, so only the peers that have left the catalog are forgotten.
            foreach (var id in _participants.Keys.Where(id => context.FindPeer(id) is null).ToList())
                _participants.Remove(id);
            GetOrAddParticipant(peer).ArrivalCount++;
        }
    }

    public int CountArrivals(PeerId peer)
    {
        lock (_lock)
            return _participants.GetValueOrDefault(peer)?.ArrivalCount ?? 0;
    }

    public void OnDisconnected(PeerId peer, bool hasLeft)
    {
        lock (_lock)
        {
            var participant = GetOrAddParticipant(peer);
            participant.ConnectionCount--;
            participant.HasLeft = hasLeft;
        }
    }

    /// <summary>Returns the peers that have only recently advertised themselves and are still expected to connect.</summary>
    public List<PeerId> GetExpectedPeers() => FindDisconnected(participant => !participant.HasConnected && context.Now < participant.ConnectDeadline);

    /// <summary>Returns the peers that advertise the broadcast and have never connected.</summary>
    public List<PeerId> GetNeverConnectedPeers() => FindDisconnected(static participant => !participant.HasConnected);

    /// <summary>Returns the advertising peers that are disconnected without having left gracefully. They have crashed or are partitioned.</summary>
    public List<PeerId> GetUnreachablePeers() =>
        FindDisconnected(participant => !participant.HasLeft && (participant.HasConnected || context.Now >= participant.ConnectDeadline));

    private List<PeerId> FindDisconnected(Func<Participant, bool> predicate)
    {
        var advertisements = getAdvertisingPeers().CountBy(static peer => peer).ToList();
        List<PeerId> disconnectedPeers = [];
        lock (_lock)
        {
            foreach (var (peer, count) in advertisements)
            {
                var participant = GetOrAddParticipant(peer);
                participant.AdvertisedCount = count;
                if (participant.ConnectionCount == 0 && predicate(participant))
                    disconnectedPeers.Add(peer);
            }
        }

        // The rules are user code, so they run outside the lock.
        disconnectedPeers.RemoveAll(id => context.FindPeer(id) is not { } peer || rules?.Evaluate(peer.Entry, peer.Rtt).IsAllowed == false);
        return disconnectedPeers;
    }

    private Participant GetOrAddParticipant(PeerId peer)
    {
        if (!_participants.TryGetValue(peer, out var participant))
            _participants.Add(peer, participant = new Participant { ConnectDeadline = context.Now + InitialSyncTracker.ResponseTimeout });
        return participant;
    }

    private sealed class Participant
    {
        public TimeSpan ConnectDeadline { get; set; }

        public int ConnectionCount { get; set; }

        public int AdvertisedCount { get; set; }

        public int ArrivalCount { get; set; }

        public bool HasConnected => ArrivalCount >= AdvertisedCount;

        public bool HasLeft { get; set; }
    }
}
