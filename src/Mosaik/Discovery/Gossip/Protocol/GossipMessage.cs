using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>A message between two nodes about one topic. Immutable.</summary>
internal abstract record GossipMessage(GossipMessageKind Kind)
{
    /// <summary>Whether the message belongs to the broadcast layer (PlumTree) rather than the membership layer (HyParView).</summary>
    public bool IsBroadcastLayer => (int)Kind >= 0x0100;
}

/// <summary>The first message of a node that wants to join a topic.</summary>
/// <param name="Data">The sender's encoded addresses.</param>
internal sealed record JoinMessage(PeerData? Data) : GossipMessage(GossipMessageKind.Join);

/// <summary>Propagates a join request along a random walk.</summary>
/// <param name="Peer">The joining node.</param>
/// <param name="Ttl">Hops left.</param>
internal sealed record ForwardJoinMessage(GossipPeerInfo Peer, ushort Ttl) : GossipMessage(GossipMessageKind.ForwardJoin);

/// <summary>
/// The HyParView Shuffle message, which carries a sample of known peers along a random walk. The last node of the walk replies with an
/// equally large sample of its own peers.
/// </summary>
/// <param name="Origin">The node that started the shuffle.</param>
/// <param name="Nodes">The sample. Decoding keeps at most 32 peers.</param>
/// <param name="Ttl">Hops left.</param>
internal sealed record ShuffleMessage(PeerId Origin, IReadOnlyList<GossipPeerInfo> Nodes, ushort Ttl) : GossipMessage(GossipMessageKind.Shuffle);

/// <summary>
/// The HyParView ShuffleReply message, which carries peers for the receiver's passive view (its standby peers). It is sent in reply to a
/// shuffle, and also to a neighbor that is being dropped.
/// </summary>
/// <param name="Nodes">The peers. Decoding keeps at most 32.</param>
internal sealed record ShuffleReplyMessage(IReadOnlyList<GossipPeerInfo> Nodes) : GossipMessage(GossipMessageKind.ShuffleReply);

/// <summary>A request to become neighbors, or the reply that accepts it.</summary>
/// <param name="Priority">Determines whether the request may be refused.</param>
/// <param name="Data">The sender's encoded addresses.</param>
internal sealed record NeighborMessage(NeighborPriority Priority, PeerData? Data) : GossipMessage(GossipMessageKind.Neighbor);

/// <summary>Notifies a peer that it is no longer the sender's neighbor.</summary>
/// <param name="IsAlive">Whether the sender stays in the topic and may be kept in the passive view.</param>
internal sealed record DisconnectMessage(bool IsAlive) : GossipMessage(GossipMessageKind.Disconnect)
{
    public static DisconnectMessage Read(ref PostcardReader reader)
    {
        var isAlive = reader.ReadBool();
        _ = reader.ReadBool(); // an obsolete field
        return new DisconnectMessage(isAlive);
    }
}

/// <summary>
/// The PlumTree Prune message. It asks a neighbor to send only payload ids (IHave) instead of full payloads, which removes the link from
/// the broadcast tree.
/// </summary>
internal sealed record PruneMessage() : GossipMessage(GossipMessageKind.Prune)
{
    public static PruneMessage Instance { get; } = new();
}

/// <summary>
/// The PlumTree Graft message. It asks a neighbor to send full payloads again (eager push), which adds the link to the broadcast tree. It
/// can also request one missing payload.
/// </summary>
/// <param name="Id">The id of the missing payload, or null if no payload is requested.</param>
/// <param name="Round">The hop count with which the payload was advertised.</param>
internal sealed record GraftMessage(MessageId? Id, ushort Round) : GossipMessage(GossipMessageKind.Graft);
