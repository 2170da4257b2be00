using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Bonds;

/// <summary>An action that <see cref="BondTableCore"/> requests from its driver.</summary>
/// <param name="Peer">The peer.</param>
internal abstract record BondEffect(PeerId Peer)
{
    /// <summary>Connect to the peer and perform the handshake.</summary>
    internal sealed record StartDial(PeerId Peer, long DialNumber) : BondEffect(Peer);

    /// <summary>Abort a connection attempt that is no longer needed.</summary>
    internal sealed record AbortDial(PeerId Peer, long DialNumber, CloseCode Code) : BondEffect(Peer);

    /// <summary>Close a bond (the connection to another member) that a newer connection has replaced.</summary>
    internal sealed record CloseBond(PeerId Peer, long BondNumber, CloseCode Code) : BondEffect(Peer);
}
