using Mosaik.Protocols.Driver;

namespace Mosaik.Protocols;

/// <summary>A protocol that this node serves, until this is disposed or the node leaves. Thread-safe.</summary>
public sealed class ProtocolListener : IAsyncDisposable
{
    private readonly Acceptor _acceptor;

    internal ProtocolListener(Acceptor acceptor) => _acceptor = acceptor;

    /// <summary>The name of the protocol.</summary>
    public string Name => _acceptor.Protocol.Alpn;

    /// <summary>How many links are being served.</summary>
    public int LinkCount => _acceptor.LinkCount;

    /// <summary>
    /// Accepts no more. Each handler may finish the message that it has; then its link is closed with
    /// <see cref="Networking.CloseCode.GracefulShutdown"/>. Those that are not done after
    /// <see cref="ProtocolDefinition{TRequest, TResponse}.DrainTimeout"/> are cancelled, and not waited for.
    /// </summary>
    /// <returns>A task that completes when all links are closed.</returns>
    public ValueTask DisposeAsync() => _acceptor.StopAsync();
}
