namespace Mosaik.Relay.Protocol;

/// <summary>The connection status that a relay reports. Other relays may send values that are not listed here.</summary>
internal enum RelayStatus : byte
{
    /// <summary>The connection is working normally.</summary>
    Healthy = 0,

    /// <summary>A newer connection has the same node id. The relay now forwards the node's datagrams to the newer connection.</summary>
    SameIdElsewhere = 1,

    /// <summary>The client has exceeded the relay's rate limit.</summary>
    RateLimited = 2,
}
