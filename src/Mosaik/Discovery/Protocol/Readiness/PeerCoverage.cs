namespace Mosaik.Discovery.Protocol.Readiness;

/// <summary>Describes whether a node has reached all other running replicas.</summary>
internal enum PeerCoverage
{
    /// <summary>A configured peer may be running, and has not been reached.</summary>
    Incomplete,

    /// <summary>
    /// The node is not waiting for any configured peer, but other replicas may exist. The configured peer list cannot be complete, because
    /// it is empty or does not include this node.
    /// </summary>
    Unverified,

    /// <summary>The node relies on mDNS or DHT discovery and has found no peer yet. These mechanisms cannot prove that no peer exists.</summary>
    Searching,

    /// <summary>Every configured address belongs to this node, to a peer in the catalog, or to a host on which no node runs.</summary>
    Complete,
}
