using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;

namespace Mosaik.Streams.Driver;

/// <summary>The subsystem for streams. It registers the stream protocol with the router, and drains the streams when the node leaves.</summary>
internal sealed class StreamsSubsystem(LocalNode local, StreamContext context) : ISubsystem
{
    public string Name => "streams";

    public NetworkStreams Streams { get; } = new(context);

    public ValueTask StartAsync(CancellationToken cancellationToken)
    {
        var acceptor = new StreamsAcceptor(context, Streams);
        local.Router.Register(WireProtocol.Streams, acceptor);
        context.InProcessLinks.Acceptor = acceptor;
        return ValueTask.CompletedTask;
    }

    public ValueTask LeaveAsync(CancellationToken cancellationToken) => Streams.StopAsync();

    public async ValueTask DisposeAsync()
    {
        await Streams.StopAsync().ConfigureAwait(false);
        await context.InProcessLinks.WhenServersCompletedAsync().ConfigureAwait(false);
    }
}
