using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>
/// A timer that the gossip state machine has scheduled for a topic. The state machine receives it back when it is due. Timers are never
/// canceled.
/// </summary>
internal abstract record GossipTimer
{
    private GossipTimer()
    {
    }

    /// <summary>Starts the next HyParView shuffle, which exchanges known peers with a random node.</summary>
    public sealed record DoShuffle : GossipTimer;

    /// <summary>A neighbor request to a peer from the passive view times out.</summary>
    public sealed record NeighborRequestTimeout(PeerId Peer) : GossipTimer;

    /// <summary>Requests an advertised payload if it has not arrived.</summary>
    public sealed record SendGraft(MessageId Id) : GossipTimer;

    /// <summary>Sends the batched IHave messages, which advertise the ids of payloads.</summary>
    public sealed record Dispatch : GossipTimer;

    /// <summary>Removes expired payloads and message ids.</summary>
    public sealed record Sweep : GossipTimer;
}
