namespace Mosaik.Diagnostics;

/// <summary>Why a node cannot reach a peer. The numeric values are part of the wire format (docs/protocol/figures.md).</summary>
internal enum ContactFaultKind : byte
{
    /// <summary>This node connected to a peer that has a different network key.</summary>
    DifferentKey = 1,

    /// <summary>This node has a network key, and connected to a peer that has none.</summary>
    PeerHasNoKey = 2,

    /// <summary>This node has no network key, and connected to a peer that requires one.</summary>
    KeyRequired = 3,

    /// <summary>
    /// This node rejected an incoming connection with a wrong or missing network key. The client is unauthenticated, so it could be anyone
    /// who can reach the port.
    /// </summary>
    CallerRefused = 4,

    /// <summary>The host name of a configured peer does not resolve.</summary>
    NameNotResolved = 5,

    /// <summary>No node answers at the addresses of a configured peer.</summary>
    NoAnswer = 6,

    /// <summary>This node connected to a peer that uses a different network name.</summary>
    DifferentNetwork = 7,

    /// <summary>A process that started later uses this node's identity. This node keeps working.</summary>
    IdentityCopied = 8,

    /// <summary>A process that started earlier uses this node's identity. This node does not join any group.</summary>
    IdentityTaken = 9,

    /// <summary>A peer cannot read the layout in which this node must publish its peer entry, so this node excludes the peer.</summary>
    OtherLayout = 10,

    /// <summary>This node received a peer entry of a future release, and cannot read it.</summary>
    UnreadableVersion = 11,

    /// <summary>This node refuses a .NET peer whose release precedes <see cref="ContactFault.OldestRelease"/>.</summary>
    UnsupportedRelease = 12,
}
