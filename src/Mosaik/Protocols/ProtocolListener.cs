using Mosaik.Protocols.Driver;

namespace Mosaik.Protocols;

/// <summary>
/// Accepts links for a custom protocol until it is disposed or the node stops. This class is thread-safe.
/// </summary>
public sealed class ProtocolListener : IAsyncDisposable
{
    private readonly CustomProtocolAcceptor _acceptor;

    internal ProtocolListener(CustomProtocolAcceptor acceptor) => _acceptor = acceptor;

    /// <summary>The name of the protocol.</summary>
    public string Name => _acceptor.Protocol.Alpn;

    /// <summary>The number of links that are currently being served.</summary>
    public int LinkCount => _acceptor.LinkCount;

    /// <summary>
    /// Stops accepting links. Each handler can finish its current message, and then its link is closed with
    /// <see cref="Networking.CloseCode.GracefulShutdown"/>. Handlers that are still running after
    /// <see cref="ProtocolDefinition{TRequest, TResponse}.DrainTimeout"/> are cancelled and not awaited.
    /// </summary>
    /// <returns>A task that completes when all links are closed.</returns>
    public ValueTask DisposeAsync() => _acceptor.StopAsync();
}
