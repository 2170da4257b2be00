

namespace Mosaik.Discovery;

/// <summary>The cause of a <see cref="DiscoveryException"/>.</summary>
public enum DiscoveryError
{
    /// <summary>The secret key does not match the id in the peer entry.</summary>
    InvalidSecretKey,

    /// <summary>The other node belongs to another network.</summary>
    DifferentNetwork,

    /// <summary>A peer entry is not validly signed by the node that it describes.</summary>
    InvalidSignature,

    /// <summary>The operation would change the id of a peer entry, which is not allowed.</summary>
    PeerIdChanged,

    /// <summary>The link to the peer failed. The inner exception has the details.</summary>
    Link,

    /// <summary>
    /// The clock skew between the two nodes exceeds <see cref="DiscoveryOptions.MaxTimeDrift"/>, so they ignore each
    /// other's announcements.
    /// </summary>
    ClocksDiffer,

    /// <summary>One of the two nodes cannot read the other's peer entry, because of its version or its <see cref="EntryLayout"/>.</summary>
    IncompatibleVersion,
}
