namespace Mosaik.Discovery.Protocol.Readiness;

/// <summary>What a node knows about the replicas that it is not connected to.</summary>
internal enum Reach
{
    /// <summary>A configured peer may be running, and has not been reached.</summary>
    Incomplete,

    /// <summary>Nothing is left to wait for, but the peer settings cannot be the list of this node's replicas: there are none, or they omit it.</summary>
    Unverified,

    /// <summary>The node relies on mDNS or the DHT, which have found no peer. A search cannot prove that there is none.</summary>
    Searching,

    /// <summary>Every configured address belongs to this node, to a peer in the catalog, or to a host on which no node runs.</summary>
    Complete,
}
