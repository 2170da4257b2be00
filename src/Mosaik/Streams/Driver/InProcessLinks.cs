using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Streams.Driver;

/// <summary>
/// Connects consumers to producers on the same node. It opens an in-process link and runs the link's server side, bypassing the transport
/// and the protocol router.
/// </summary>
internal sealed class InProcessLinks(LinkContext context, PeerId localId)
{
    private readonly TaskSet _serverTasks = new(context.Scheduler);

    /// <summary>The handler for the server side. Must be set before the first link is opened.</summary>
    public IProtocolHandler? Acceptor { get; set; }

    /// <summary>Opens a link to this node's producers.</summary>
    public ValueTask<Link> OpenAsync(CancellationToken cancellationToken)
    {
        var acceptor = Acceptor ?? throw new InvalidOperationException("Streams have not been started.");
        var (client, server) = InProcessConnection.CreatePair(localId, context.Scheduler);
        var inbound = new InboundConnection(context, WireProtocol.Streams, server, context.TimeProvider.GetTimestamp());
        _serverTasks.Start(() => acceptor.ServeAsync(inbound, context.Termination).AsTask());
        return Link.OpenAsync(context, WireProtocol.Streams, client, context.Termination, cancellationToken);
    }

    /// <summary>Completes when all server tasks have finished.</summary>
    public ValueTask WhenServersCompletedAsync() => _serverTasks.WhenEmptyAsync();
}
