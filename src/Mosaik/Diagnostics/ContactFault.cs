using Mosaik.Primitives;

namespace Mosaik.Diagnostics;

/// <summary>A problem that currently prevents this node from communicating with a peer, usually a misconfiguration.</summary>
/// <param name="Kind">The kind of problem.</param>
/// <param name="Target">The peer's address, or the peer's entry in the configuration, verbatim.</param>
internal sealed record ContactFault(ContactFaultKind Kind, string Target)
{
    /// <summary>The oldest .NET release with which this release runs in one network (docs/protocol/discovery.md#unsupported-releases).</summary>
    public const string OldestRelease = "0.3";

    public const string ReleaseCause = $"runs a .NET release before {OldestRelease}, the oldest supported version";

    public const string ReleaseFix = $"Roll the cluster to {OldestRelease} first, or stop all nodes and start this release on their volumes.";

    public const string LayoutFix = "Run all Rust nodes on either 0.3 or 0.4. If DiscoveryOptions.EntryLayout is set, it must match.";

    public const string VersionFix = "Upgrade the .NET nodes to a release that supports that version, or run the other node on Rust mosaik 0.3 or 0.4.";

    /// <summary>The peer's id, or null if the peer has not identified itself.</summary>
    public PeerId? Peer { get; init; }

    /// <summary>The error text from the DNS lookup or connection attempt, or the versions involved, without a trailing period. May be empty.</summary>
    public string Detail { get; init; } = "";

    /// <summary>The node's uptime when the fault first occurred.</summary>
    public TimeSpan FirstSeenAt { get; init; }

    /// <summary>The node's uptime when the fault last occurred.</summary>
    public TimeSpan LastSeenAt { get; init; }

    /// <summary>Whether the two nodes do not have the same network key.</summary>
    public bool IsKeyFault => Kind is >= ContactFaultKind.DifferentKey and <= ContactFaultKind.CallerRefused;

    /// <summary>Whether another process uses this node's identity.</summary>
    public bool IsIdentityFault => Kind is ContactFaultKind.IdentityCopied or ContactFaultKind.IdentityTaken;

    /// <summary>Whether a configured peer cannot be found.</summary>
    public bool IsSeedFault => Kind is ContactFaultKind.NameNotResolved or ContactFaultKind.NoAnswer;

    /// <summary>Whether this node and a peer run versions that cannot work together.</summary>
    public bool IsVersionFault => Kind is ContactFaultKind.OtherLayout or ContactFaultKind.UnreadableVersion or ContactFaultKind.UnsupportedRelease;

    private string DetailSuffix => Detail.Length > 0 ? $" ({Detail})" : "";

    /// <summary>Describes the cause and the fix in full sentences. In the text, "this node" is the node that recorded the fault.</summary>
    public string Describe() => Kind switch
    {
        ContactFaultKind.DifferentKey => $"The node at {Target} has a different network key. Set the same Mosaik:Key on all nodes.",
        ContactFaultKind.PeerHasNoKey => $"The node at {Target} has no network key, and this node has one. Set the same Mosaik:Key on all nodes. "
            + "A Rust node cannot have a key, so a network with Rust nodes needs RustCompatible instead.",
        ContactFaultKind.KeyRequired => $"The node at {Target} requires a network key, and this node has none. Set the same Mosaik:Key on all nodes.",
        ContactFaultKind.CallerRefused => $"This node refused a connection from {Target}, which does not have the same network key (Mosaik:Key).",
        ContactFaultKind.NameNotResolved => $"The peer name {Target} does not resolve{DetailSuffix}. Correct Mosaik:Peers or the DNS record.",
        ContactFaultKind.NoAnswer => $"No node answers at the configured peer {Target}{DetailSuffix}. Check the port in Mosaik:Peers, and that UDP is allowed.",
        ContactFaultKind.DifferentNetwork => $"The node at {Target} uses a different network name. Use the same name on all nodes, or correct Mosaik:Peers.",
        ContactFaultKind.OtherLayout => $"The node {Target} is excluded, because it needs another layout of peer entries{DetailSuffix}. {LayoutFix}",
        ContactFaultKind.UnreadableVersion => $"The node {Target} sent a peer entry of version {Detail}, which this node cannot read and ignores. {VersionFix}",
        ContactFaultKind.UnsupportedRelease => $"The node {Target} is refused, because it {ReleaseCause}. {ReleaseFix}",
        ContactFaultKind.IdentityCopied => $"A process at {Target} that started later uses this node's identity. Give that process an empty data directory, or its own Mosaik:Secret.",
        _ => $"A process at {Target} that started earlier uses this node's identity, so this node stays out of all groups. "
            + "If the data directory is a copy, restart this node with an empty one; otherwise give it its own Mosaik:Secret.",
    };
}
