using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;

namespace Mosaik.Streams.Driver;

/// <summary>The subsystem for streams. It registers the stream protocol with the router, and drains the streams when the node leaves.</summary>
internal sealed class StreamsSubsystem(LocalNode local, StreamContext context) : ISubsystem
{
    private readonly CancellationTokenSource _endDrains = new();

    public string Name => "streams";

    public NetworkStreams Streams { get; } = new(context);

    public ValueTask StartAsync(CancellationToken cancellationToken)
    {
        context.DrainToken = _endDrains.Token;
        var acceptor = new StreamsAcceptor(context, Streams);
        local.Router.Register(WireProtocol.Streams, acceptor);
        context.InProcessLinks.Acceptor = acceptor;
        if (context.Options is { EmulatesRust: false, IsTool: false })
            local.StartBackgroundTask(context.Subscriptions.RunAsync);
        return ValueTask.CompletedTask;
    }

    public async ValueTask LeaveAsync(CancellationToken cancellationToken)
    {
        using (cancellationToken.UnsafeRegister(static source => ((CancellationTokenSource)source!).Cancel(), _endDrains)) // the state is not null
            await Streams.StopAsync().ConfigureAwait(false);
    }

    public async ValueTask DisposeAsync()
    {
        _endDrains.Cancel();
        await Streams.StopAsync().ConfigureAwait(false);
        await context.InProcessLinks.WhenServersCompletedAsync().ConfigureAwait(false);
        _endDrains.Dispose();
    }
}
