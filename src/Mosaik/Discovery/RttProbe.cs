namespace Mosaik.Discovery;

/// <summary>Specifies which peers a node pings to measure their round-trip time.</summary>
public enum RttProbe
{
    /// <summary>No peers are pinged. Round-trip times are sampled only from existing connections.</summary>
    Never,

    /// <summary>
    /// A peer is pinged if its round-trip time is needed, for example by an access rule. All peers are pinged if
    /// <see cref="DiscoveryOptions.MaxRtt"/> is set.
    /// </summary>
    WhenNeeded,

    /// <summary>Every peer with an unexpired signed entry is pinged.</summary>
    Always,
}
