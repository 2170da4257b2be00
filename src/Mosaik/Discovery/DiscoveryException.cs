using Mosaik.Discovery.Driver;
using Mosaik.Primitives;

namespace Mosaik.Discovery;

/// <summary>A discovery operation failed.</summary>
public sealed class DiscoveryException : MosaikException
{
    private DiscoveryException(DiscoveryError error, string message, Exception? innerException = null)
        : base(message, innerException) => Error = error;

    /// <summary>What happened.</summary>
    public DiscoveryError Error { get; }

    /// <summary>The id that was expected (of the key) or that the entry had before.</summary>
    public PeerId? ExpectedPeer { get; private init; }

    /// <summary>The id that was found in the entry, or attempted.</summary>
    public PeerId? ActualPeer { get; private init; }

    /// <summary>Our network, for <see cref="DiscoveryError.DifferentNetwork"/>.</summary>
    public NetworkId? LocalNetwork { get; private init; }

    /// <summary>The other node's network; zero if it did not say.</summary>
    public NetworkId? RemoteNetwork { get; private init; }

    /// <summary>
    /// For <see cref="DiscoveryError.ClocksDiffer"/>: by how much the peer's clock is ahead, below zero if it is behind.
    /// </summary>
    public TimeSpan? ClockDifference { get; private init; }

    /// <summary>A failed link may work later; the rest stays as it is.</summary>
    public override bool IsTransient => Error == DiscoveryError.Link && InnerException is not MosaikException { IsTransient: false };

    internal static DiscoveryException InvalidSecretKey(PeerId expected, PeerId actual) =>
        new(DiscoveryError.InvalidSecretKey,
            $"The secret key of {expected:S} cannot sign the peer entry of {actual:S}. Use the secret key of the entry's own node.")
        {
            ExpectedPeer = expected,
            ActualPeer = actual,
        };

    internal static DiscoveryException PeerIdChanged(PeerId was, PeerId attempted) =>
        new(DiscoveryError.PeerIdChanged,
            $"The peer entry of {was:S} cannot use an address of {attempted:S}. The address must have the same peer id as the entry.")
        {
            ExpectedPeer = was,
            ActualPeer = attempted,
        };

    internal static DiscoveryException DifferentNetwork(NetworkId local, NetworkId remote) =>
        new(DiscoveryError.DifferentNetwork, remote == default
            ? $"The peer belongs to another network. This node is in network {local:S}. Use the same network name on both nodes."
            : $"The peer belongs to network {remote:S}, not to {local:S}. Use the same network name on both nodes.")
        {
            LocalNetwork = local,
            RemoteNetwork = remote,
        };

    internal static DiscoveryException ClocksDiffer(PeerId peer, TimeSpan ahead, TimeSpan tolerance) =>
        new(DiscoveryError.ClocksDiffer, $"The clock of {peer:N} is {PeerClocks.Describe(ahead)} that of this node. " +
            $"Nodes ignore each other when the clock skew exceeds {TimeText.Of(tolerance)}. Synchronize both clocks with NTP.")
        {
            ExpectedPeer = peer,
            ClockDifference = ahead,
        };

    internal static DiscoveryException InvalidSignature(PeerId peer) =>
        new(DiscoveryError.InvalidSignature, $"The peer entry sent by {peer:N} has an invalid signature.") { ExpectedPeer = peer };

    internal static DiscoveryException Link(PeerId peer, string what, Exception? innerException = null) =>
        new(DiscoveryError.Link, $"{what} with {peer:N} failed{(innerException is null ? "." : $": {innerException.Message}")}", innerException)
        {
            ExpectedPeer = peer,
        };

    internal static DiscoveryException UnexpectedPeer(PeerId dialled, PeerId answered) =>
        new(DiscoveryError.Link, $"{dialled:S} responded with the peer entry of a different node, {answered:S}.")
        {
            ExpectedPeer = dialled,
            ActualPeer = answered,
        };
}
