namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>How far a broadcast goes: through the whole swarm, or to direct neighbors only.</summary>
internal readonly record struct GossipScope
{
    private readonly bool _isNeighbors;

    private GossipScope(bool isNeighbors, ushort round) => (_isNeighbors, Round) = (isNeighbors, round);

    /// <summary>Delivery to all nodes, at round 0. The originator uses this value.</summary>
    public static GossipScope Swarm => default;

    /// <summary>Delivery to the eager neighbors only, without forwarding.</summary>
    public static GossipScope Neighbors => new(true, 0);

    /// <summary>Whether receivers forward the broadcast.</summary>
    public bool IsSwarm => !_isNeighbors;

    /// <summary>The number of hops before the current one; 0 for the neighbor scope.</summary>
    public ushort Round { get; }

    /// <summary>Returns the swarm scope with the given hop count.</summary>
    public static GossipScope SwarmAt(ushort round) => new(false, round);

    /// <inheritdoc/>
    public override string ToString() => _isNeighbors ? "neighbors" : $"swarm, round {Round}";
}
