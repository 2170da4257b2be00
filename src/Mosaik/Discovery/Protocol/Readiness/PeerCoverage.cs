namespace Mosaik.Discovery.Protocol.Readiness;

/// <summary>Describes whether a node has reached all other running replicas.</summary>
internal enum PeerCoverage
{
    /// <summary>A configured peer may be running, and has not been reached.</summary>
    Incomplete,

    /// <summary>
    /// No peer is pending, but the configured peers cannot be the full replica list, because the list is empty or omits this node.
    /// </summary>
    Unverified,

    /// <summary>The node relies on mDNS or the DHT, which have found no peer. A search cannot prove that there is none.</summary>
    Searching,

    /// <summary>Every configured address belongs to this node, to a peer in the catalog, or to a host on which no node runs.</summary>
    Complete,
}
