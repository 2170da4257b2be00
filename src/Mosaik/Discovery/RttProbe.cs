namespace Mosaik.Discovery;

/// <summary>Specifies which peers a node pings to measure their round-trip time.</summary>
public enum RttProbe
{
    /// <summary>No peers are pinged. Round-trip times are sampled only from existing connections.</summary>
    Never,

    /// <summary>
    /// All peers are pinged if <see cref="DiscoveryOptions.MaxRtt"/> is set. Otherwise, no peer is pinged periodically.
    /// </summary>
    WhenNeeded,

    /// <summary>Every peer with an unexpired signed entry is pinged.</summary>
    Always,
}
