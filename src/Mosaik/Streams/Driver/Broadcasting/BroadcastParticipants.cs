using Mosaik.Discovery.Driver;
using Mosaik.Primitives;

namespace Mosaik.Streams.Driver.Broadcasting;

/// <summary>
/// Tracks which of the peers that advertise a broadcast in the catalog have connected to this node
/// (docs/protocol/streams.md#joining-and-leaving). A sender to which no peer is connected can then tell whether it is alone or its peers are
/// still connecting. Thread-safe.
/// </summary>
internal sealed class BroadcastParticipants(StreamContext context, StreamId stream, PeerRules rules)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<PeerId, Participant> _participants = [];

    /// <summary>The end of the join period, during which the node may not have discovered the other participants yet.</summary>
    public TimeSpan JoinDeadline { get; } = context.Now + InitialSyncTracker.ResponseTimeout;

    /// <summary>Whether the node is within the join period and still waits for its first catalog (peer list) from another node.</summary>
    public bool IsAwaitingFirstCatalog => context.Now < JoinDeadline && IsIsolated;

    /// <summary>Whether the node has received no catalog and still waits for one. With seed nodes, that wait has no time limit.</summary>
    public bool IsIsolated => InitialSync.TimeSinceFirstSync is null && InitialSync.GetRemainingTime() != TimeSpan.Zero;

    private InitialSyncTracker InitialSync => context.Discovery.Driver.InitialSync;

    /// <summary>Called when a peer starts to advertise the broadcast, or restarts.</summary>
    public void OnAdvertised(PeerId peer)
    {
        var advertisingPeers = GetAdvertisingPeers().ToHashSet();
        lock (_lock)
        {
            foreach (var (id, participant) in _participants)
            {
                if (participant.ConnectionCount == 0 && !advertisingPeers.Contains(id))
                    _participants.Remove(id);
            }

            var advertiser = GetOrAddParticipant(peer);
            advertiser.ConnectDeadline = context.Now + InitialSyncTracker.ResponseTimeout;
            advertiser.HasConnected = advertiser.ConnectionCount > 0;
            advertiser.HasLeft = false;
        }
    }

    public void OnConnected(PeerId peer)
    {
        lock (_lock)
        {
            var participant = GetOrAddParticipant(peer);
            participant.ConnectionCount++;
            participant.HasConnected = true;
            participant.HasLeft = false;
        }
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

    /// <summary>Returns the peers that have only recently advertised the broadcast and are still expected to connect.</summary>
    public List<PeerId> GetExpectedPeers() => FindDisconnected(participant => !participant.HasConnected && context.Now < participant.ConnectDeadline);

    /// <summary>Returns the peers that advertise the broadcast and have never connected.</summary>
    public List<PeerId> GetNeverConnectedPeers() => FindDisconnected(static participant => !participant.HasConnected);

    /// <summary>Returns the advertising peers that are disconnected without having left gracefully. They have crashed or are partitioned.</summary>
    public List<PeerId> GetUnreachablePeers() =>
        FindDisconnected(participant => !participant.HasLeft && (participant.HasConnected || context.Now >= participant.ConnectDeadline));

    private IEnumerable<PeerId> GetAdvertisingPeers() => context.Discovery.Catalog.PeersOf(stream).Select(static peer => peer.Id);

    private List<PeerId> FindDisconnected(Func<Participant, bool> predicate)
    {
        List<PeerId> disconnectedPeers = [.. GetAdvertisingPeers()];
        bool IsMatch(Participant participant) => participant.ConnectionCount == 0 && predicate(participant);
        lock (_lock)
            disconnectedPeers.RemoveAll(peer => peer == context.LocalId || !IsMatch(GetOrAddParticipant(peer)));

        // The rules are user code, so they run outside the lock.
        disconnectedPeers.RemoveAll(id => context.FindPeer(id) is not { } peer || !rules.Evaluate(peer.Entry, peer.Rtt).IsAllowed);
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

        public bool HasConnected { get; set; }

        public bool HasLeft { get; set; }
    }
}
