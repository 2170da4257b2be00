using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;

namespace Mosaik.Streams.Driver;

/// <summary>The subsystem for streams. It registers the stream protocol with the router, and drains the streams when the node leaves.</summary>
internal sealed class StreamsSubsystem : ISubsystem
{
    private readonly LocalNode _local;
    private readonly StreamContext _context;

    public StreamsSubsystem(LocalNode local, StreamContext context)
    {
        _local = local;
        _context = context;
        Streams = new NetworkStreams(context);
    }

    /// <inheritdoc/>
    public string Name => "streams";

    public NetworkStreams Streams { get; }

    /// <inheritdoc/>
    public ValueTask StartAsync(CancellationToken cancellationToken)
    {
        var acceptor = new StreamsAcceptor(_context, Streams);
        _local.Router.Register(WireProtocol.Streams, acceptor);
        _context.InProcessLinks.Acceptor = acceptor;
        return ValueTask.CompletedTask;
    }

    /// <inheritdoc/>
    public ValueTask LeaveAsync(CancellationToken cancellationToken) => Streams.StopAsync();

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await Streams.StopAsync().ConfigureAwait(false);
        await _context.InProcessLinks.WhenServersCompletedAsync().ConfigureAwait(false);
    }
}
