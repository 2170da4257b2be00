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
        new(DiscoveryError.InvalidSecretKey, $"The key of {expected:S} cannot sign the entry of {actual:S}.")
        {
            ExpectedPeer = expected,
            ActualPeer = actual,
        };

    internal static DiscoveryException PeerIdChanged(PeerId was, PeerId attempted) =>
        new(DiscoveryError.PeerIdChanged, $"The entry of {was:S} cannot take an address of {attempted:S}.")
        {
            ExpectedPeer = was,
            ActualPeer = attempted,
        };

    internal static DiscoveryException DifferentNetwork(NetworkId local, NetworkId remote) =>
        new(DiscoveryError.DifferentNetwork, remote == default
            ? $"The peer belongs to another network than this node, which is in {local:S}: do both give it the same name?"
            : $"The peer belongs to network {remote:S}, not to {local:S}: do both give it the same name?")
        {
            LocalNetwork = local,
            RemoteNetwork = remote,
        };

    internal static DiscoveryException ClocksDiffer(PeerId peer, TimeSpan ahead, TimeSpan tolerance) =>
        new(DiscoveryError.ClocksDiffer, $"The clock of {peer:N} is {PeerClocks.Describe(ahead)} that of this node. " +
            $"Beyond {TimeText.Of(tolerance)} they do not hear each other: set both by a time server (NTP).")
        {
            ExpectedPeer = peer,
            ClockDifference = ahead,
        };

    internal static DiscoveryException InvalidSignature(PeerId peer) =>
        new(DiscoveryError.InvalidSignature, $"The entry sent by {peer:N} is not validly signed.") { ExpectedPeer = peer };

    internal static DiscoveryException Link(PeerId peer, string what, Exception? innerException = null) =>
        new(DiscoveryError.Link, $"{what} with {peer:N} failed{(innerException is null ? "." : $": {innerException.Message}")}", innerException)
        {
            ExpectedPeer = peer,
        };

    internal static DiscoveryException UnexpectedPeer(PeerId dialled, PeerId answered) =>
        new(DiscoveryError.Link, $"{dialled:S} answered with the entry of {answered:S}.")
        {
            ExpectedPeer = dialled,
            ActualPeer = answered,
        };
}
