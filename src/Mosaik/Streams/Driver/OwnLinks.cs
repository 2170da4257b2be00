using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Streams.Driver;

/// <summary>Does for consumers of a node's own streams what transport and router do for others: a link, and a task at its far end.</summary>
internal sealed class OwnLinks(LinkContext links, PeerId node)
{
    private readonly TaskSet _serving = new(links.Scheduler);

    /// <summary>Who serves the far ends; given before the first link is opened.</summary>
    public IProtocolHandler? Acceptor { get; set; }

    /// <summary>Opens a link to this node's producers.</summary>
    public ValueTask<Link> OpenAsync(CancellationToken cancellationToken)
    {
        var acceptor = Acceptor ?? throw new InvalidOperationException("Streams have not been started.");
        var (near, far) = OwnConnection.Pair(node, links.Scheduler);
        var inbound = new InboundConnection(links, WireProtocol.Streams, far, links.TimeProvider.GetTimestamp());
        _serving.Start(() => acceptor.ServeAsync(inbound, links.Termination).AsTask());
        return Link.OpenAsync(links, WireProtocol.Streams, near, links.Termination, cancellationToken);
    }

    /// <summary>Completes when no far end is served any more.</summary>
    public ValueTask WhenEndedAsync() => _serving.WhenEmptyAsync();
}
