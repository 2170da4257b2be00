using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Streams.Driver;

/// <summary>
/// Connects consumers to producers on the same node. It opens an in-process link and runs the link's server side, bypassing the transport
/// and the protocol router.
/// </summary>
internal sealed class InProcessLinks(LinkContext links, PeerId node)
{
    private readonly TaskSet _serving = new(links.Scheduler);

    /// <summary>The handler for the server side. Must be set before the first link is opened.</summary>
    public IProtocolHandler? Acceptor { get; set; }

    /// <summary>Opens a link to this node's producers.</summary>
    public ValueTask<Link> OpenAsync(CancellationToken cancellationToken)
    {
        var acceptor = Acceptor ?? throw new InvalidOperationException("Streams have not been started.");
        var (client, server) = InProcessConnection.CreatePair(node, links.Scheduler);
        var inbound = new InboundConnection(links, WireProtocol.Streams, server, links.TimeProvider.GetTimestamp());
        _serving.Start(() => acceptor.ServeAsync(inbound, links.Termination).AsTask());
        return Link.OpenAsync(links, WireProtocol.Streams, client, links.Termination, cancellationToken);
    }

    /// <summary>Completes when all server tasks have finished.</summary>
    public ValueTask WhenEndedAsync() => _serving.WhenEmptyAsync();
}
