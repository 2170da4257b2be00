using Mosaik.Discovery;
using Mosaik.Groups.Driver.Layouts;
using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Bonds;

// Rejects members whose serialized types are incompatible with this node's types. Each side describes its types in the handshake (a
// LayoutClaim). A rejected peer still receives a response, so that both nodes learn the reason from a single handshake. This matters
// because the network may allow connections in only one direction.
internal sealed partial class BondManager
{
    private LayoutClaim? CreateLocalLayoutClaim() => _context.Layouts is { } layouts ? CreateLayoutClaim(layouts) : null;

    private bool HasCompatibleTypes(SignedPeerEntry peer, BondExtension? extension) =>
        _context.Layouts is not { } layouts || layouts.CheckCompatibility(peer, extension, CreateLayoutClaim(layouts));

    // Besides the layouts (schemas), a claim says whether this node has log entries, and counts its connected members plus itself.
    private LayoutClaim CreateLayoutClaim(LayoutGuard layouts) => layouts.CreateClaim(_observer.Progress, memberCount: All.Length + 1);

    /// <summary>Sends a handshake response to a rejected peer, and waits until the peer has read it and closed the link.</summary>
    private async ValueTask SendRejectionResponseAsync(Link link, byte[] response)
    {
        using var deadline = new Deadline(
            _context.TimeProvider, _context.NodeContext.Options.HandshakeTimeout, "A group handshake", link.RemoteId, null, CancellationToken.None);
        try
        {
            await link.SendRawAsync(response, deadline).ConfigureAwait(false);
            await link.ReceiveAsync(deadline).ConfigureAwait(false);
        }
        catch (Exception error) when (error is MosaikException or OperationCanceledException)
        {
            // The peer has closed the link as expected, or is unreachable. The handshake is rejected in either case.
        }
    }
}
