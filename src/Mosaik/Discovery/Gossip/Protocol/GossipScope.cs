namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>The audience of a broadcast: all nodes in the topic (the swarm), or direct neighbors only.</summary>
internal readonly record struct GossipScope
{
    private readonly bool _isNeighbors;

    private GossipScope(bool isNeighbors, ushort round) => (_isNeighbors, Round) = (isNeighbors, round);

    /// <summary>Delivery to all nodes, with a hop count of 0. The node that originates a broadcast uses this value.</summary>
    public static GossipScope Swarm => default;

    /// <summary>Delivery only to direct neighbors in the broadcast tree. They do not forward the message.</summary>
    public static GossipScope Neighbors => new(true, 0);

    /// <summary>Whether receivers forward the broadcast.</summary>
    public bool IsSwarm => !_isNeighbors;

    /// <summary>The hop count: how many times the broadcast has been forwarded. Always 0 for <see cref="Neighbors"/>.</summary>
    public ushort Round { get; }

    /// <summary>Returns the swarm scope with the given hop count.</summary>
    public static GossipScope FromSwarmRound(ushort round) => new(false, round);

    public override string ToString() => _isNeighbors ? "neighbors" : $"swarm, round {Round}";
}
