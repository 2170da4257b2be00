using Mosaik.Discovery.Driver;
using Mosaik.Primitives;

namespace Mosaik.Discovery;

/// <summary>A discovery operation failed.</summary>
public sealed class DiscoveryException : MosaikException
{
    private DiscoveryException(DiscoveryError error, string message, Exception? innerException = null)
        : base(message, innerException) => Error = error;

    /// <summary>The cause of the failure.</summary>
    public DiscoveryError Error { get; }

    /// <summary>
    /// The peer id that was expected, such as the id of the secret key or the entry's current id. Null if it does not
    /// apply.
    /// </summary>
    public PeerId? ExpectedPeer { get; private init; }

    /// <summary>
    /// The peer id that was found or supplied instead of <see cref="ExpectedPeer"/>. Null if it does not apply.
    /// </summary>
    public PeerId? ActualPeer { get; private init; }

    /// <summary>This node's network id for <see cref="DiscoveryError.DifferentNetwork"/>; otherwise null.</summary>
    public NetworkId? LocalNetwork { get; private init; }

    /// <summary>
    /// The peer's network id for <see cref="DiscoveryError.DifferentNetwork"/>, or all zeros if the peer did not report
    /// it.
    /// </summary>
    public NetworkId? RemoteNetwork { get; private init; }

    /// <summary>
    /// The clock skew for <see cref="DiscoveryError.ClocksDiffer"/>; otherwise null. It is positive if the peer's clock
    /// is ahead, and negative if it is behind.
    /// </summary>
    public TimeSpan? ClockDifference { get; private init; }

    /// <summary>True if a link failed and a retry may succeed. All other discovery errors are permanent.</summary>
    public override bool IsTransient => Error == DiscoveryError.Link && InnerException is not MosaikException { IsTransient: false };

    internal static DiscoveryException InvalidSecretKey(PeerId expected, PeerId actual) =>
        new(DiscoveryError.InvalidSecretKey,
            $"The secret key of {expected:S} cannot sign the peer entry of {actual:S}. Use the secret key of the entry's own node.")
        {
            ExpectedPeer = expected,
            ActualPeer = actual,
        };

    internal static DiscoveryException PeerIdChanged(PeerId currentId, PeerId newId) =>
        new(DiscoveryError.PeerIdChanged,
            $"The peer entry of {currentId:S} cannot use an address of {newId:S}. The address must have the same peer id as the entry.")
        {
            ExpectedPeer = currentId,
            ActualPeer = newId,
        };

    internal static DiscoveryException DifferentNetwork(NetworkId local, NetworkId remote) =>
        new(DiscoveryError.DifferentNetwork, remote == default
            ? $"The peer belongs to another network. This node is in network {local:S}. Use the same network name on both nodes."
            : $"The peer belongs to network {remote:S}, not to {local:S}. Use the same network name on both nodes.")
        {
            LocalNetwork = local,
            RemoteNetwork = remote,
        };

    internal static DiscoveryException ClocksDiffer(PeerId peer, TimeSpan clockSkew, TimeSpan tolerance) =>
        new(DiscoveryError.ClocksDiffer, $"The clock of {peer:N} is {ClockSkewDetector.FormatSkew(clockSkew)} that of this node. " +
            $"Nodes ignore each other when the clock skew exceeds {TimeText.Format(tolerance)}. Synchronize both clocks with NTP.")
        {
            ExpectedPeer = peer,
            ClockDifference = clockSkew,
        };

    internal static DiscoveryException IncompatibleVersion(PeerId peer, string message) =>
        new(DiscoveryError.IncompatibleVersion, message) { ExpectedPeer = peer };

    internal static DiscoveryException InvalidSignature(PeerId peer) =>
        new(DiscoveryError.InvalidSignature, $"The peer entry sent by {peer:N} has an invalid signature.") { ExpectedPeer = peer };

    internal static DiscoveryException Link(PeerId peer, string operation, Exception? innerException = null) =>
        new(DiscoveryError.Link, $"{operation} with {peer:N} failed{(innerException is null ? "." : $": {innerException.Message}")}", innerException)
        {
            ExpectedPeer = peer,
        };

    internal static DiscoveryException UnexpectedPeer(PeerId expectedPeer, PeerId actualPeer) =>
        new(DiscoveryError.Link, $"{expectedPeer:S} responded with the peer entry of a different node, {actualPeer:S}.")
        {
            ExpectedPeer = expectedPeer,
            ActualPeer = actualPeer,
        };
}
