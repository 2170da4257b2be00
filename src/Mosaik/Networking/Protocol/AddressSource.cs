

namespace Mosaik.Networking.Protocol;

/// <summary>The origin of an address. Addresses are tried in this order.</summary>
internal enum AddressSource
{
    /// <summary>The bootstrap configuration or an explicit connect call. The address never expires.</summary>
    Explicit,

    /// <summary>A signed peer entry. The address expires 5 minutes after the entry leaves the catalog.</summary>
    Signed,

    /// <summary>An inbound connection. The address expires 10 minutes after the connection closes.</summary>
    Inbound,

    /// <summary>An mDNS announcement. The address expires after the announced lifetime, at most 5 minutes.</summary>
    Mdns,

    /// <summary>A hint in a gossip message. The address expires 5 minutes after the last hint.</summary>
    Gossip,

    /// <summary>A DHT record. The address expires after 600 s.</summary>
    Dht,
}
