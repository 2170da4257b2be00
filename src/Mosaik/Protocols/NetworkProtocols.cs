using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Protocols.Driver;

namespace Mosaik.Protocols;

/// <summary>
/// Provides custom point-to-point protocols, such as request/reply, that share the node's port, identity and relays
/// (<c>network.Protocols</c>). This class is a lightweight, thread-safe handle.
/// </summary>
public sealed class NetworkProtocols
{
    private const string ReservedPrefix = "/mosaik/";

    private readonly ProtocolsSubsystem _subsystem;

    internal NetworkProtocols(ProtocolsSubsystem subsystem) => _subsystem = subsystem;

    /// <summary>Starts accepting links for a protocol.</summary>
    /// <typeparam name="TRequest">The type of the messages that peers send.</typeparam>
    /// <typeparam name="TResponse">The type of the messages that this node sends.</typeparam>
    /// <param name="protocol">The protocol.</param>
    /// <param name="serve">
    /// The handler, which runs in a separate task for each link once the link's first bytes arrive. When it returns,
    /// the link is closed with <see cref="CloseCode.Success"/>. If it throws, the exception is logged and the link is
    /// closed with <see cref="CloseCode.Cancelled"/>. Its token is cancelled when the listener has stopped and no
    /// longer waits for handlers.
    /// </param>
    /// <param name="options">Access rules and limits, or null to accept all nodes of the network.</param>
    /// <returns>The listener. Dispose it to stop accepting links.</returns>
    /// <exception cref="MosaikConfigurationException">
    /// An option is invalid, or the node already has a listener for this protocol name.
    /// </exception>
    /// <exception cref="NotSupportedException">A message type cannot be serialized.</exception>
    /// <exception cref="NetworkClosedException">The node is stopping.</exception>
    public ProtocolListener Listen<TRequest, TResponse>(
        ProtocolDefinition<TRequest, TResponse> protocol,
        Func<Link<TResponse, TRequest>, CancellationToken, Task> serve,
        ListenerOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(protocol);
        ArgumentNullException.ThrowIfNull(serve);
        options ??= new ListenerOptions();
        protocol.Validate();
        options.Validate();
        OptionCheck.Require(
            !protocol.Name.StartsWith(ReservedPrefix, StringComparison.Ordinal),
            nameof(protocol.Name),
            $"must not start with {ReservedPrefix}, which is reserved for the library; use the name of your application as the prefix");
        var requestCodec = new MessageCodec<TRequest>(protocol.RequestCodec);
        var responseCodec = new MessageCodec<TResponse>(protocol.ResponseCodec);

        // Layouts are the schemas of the message types. Both sides exchange them to detect incompatible types.
        var layouts = LinkLayouts.Create(protocol.Name, responseCodec.Layout, requestCodec.Layout);
        var wireProtocol = WireProtocol.CreateCustom(
            protocol.Name, protocol.MaxMessageBytes, options.MaxLinksPerPeer, options.MaxLinks, layouts is null ? [] : [layouts.Alpn]);
        var acceptor = new CustomProtocolAcceptor(
            _subsystem, wireProtocol, layouts, options, protocol.DrainTimeout,
            (link, stop) => serve(new Link<TResponse, TRequest>(link, responseCodec, requestCodec), stop));
        _subsystem.Add(acceptor);
        return new ProtocolListener(acceptor);
    }

    /// <summary>Opens a link to a node that listens for a protocol. The caller must send the first message.</summary>
    /// <remarks>
    /// The peer may still be authorizing this node when the method returns. If the peer rejects the link, the first
    /// call that waits for the peer throws.
    /// </remarks>
    /// <typeparam name="TRequest">The type of the messages that this node sends.</typeparam>
    /// <typeparam name="TResponse">The type of the messages that the peer sends.</typeparam>
    /// <param name="protocol">The protocol.</param>
    /// <param name="peer">The peer's address. A <see cref="PeerId"/> is sufficient if the peer is in the catalog.</param>
    /// <param name="options">The requirements that the peer must meet, or null to allow any node of the network.</param>
    /// <param name="cancellationToken">A token that cancels the connection attempt.</param>
    /// <returns>The link, which the caller must dispose.</returns>
    /// <exception cref="LinkException">
    /// The peer cannot be reached, does not serve the protocol, has incompatible message types, or is rejected by
    /// <paramref name="options"/>.
    /// </exception>
    /// <exception cref="DiscoveryException">
    /// The peer is not in the catalog, and it belongs to another network or cannot be reached.
    /// </exception>
    /// <exception cref="MosaikTimeoutException">The peer did not respond in time.</exception>
    /// <exception cref="NetworkClosedException">The node is stopping.</exception>
    public async ValueTask<Link<TRequest, TResponse>> DialAsync<TRequest, TResponse>(
        ProtocolDefinition<TRequest, TResponse> protocol,
        EndpointAddress peer,
        DialOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(protocol);
        ArgumentNullException.ThrowIfNull(peer);
        if (peer.Id == _subsystem.Node.Id)
            throw new ArgumentException("A node cannot connect to itself. Pass the address of another node.", nameof(peer));
        options ??= new DialOptions();
        protocol.Validate();
        OptionCheck.RequireNoNulls(options.Tickets, nameof(options.Tickets));
        var requestCodec = new MessageCodec<TRequest>(protocol.RequestCodec);
        var responseCodec = new MessageCodec<TResponse>(protocol.ResponseCodec);
        var link = await _subsystem.DialAsync(
            WireProtocol.CreateCustom(protocol.Name, protocol.MaxMessageBytes),
            LinkLayouts.Create(protocol.Name, requestCodec.Layout, responseCodec.Layout),
            peer,
            new LinkAuthorizer(_subsystem, protocol.Name, options.DialIf, options.Tickets),
            protocol.DrainTimeout,
            cancellationToken).ConfigureAwait(false);
        return new Link<TRequest, TResponse>(link, requestCodec, responseCodec);
    }
}
