using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Protocols.Driver;

namespace Mosaik.Protocols;

/// <summary>
/// Protocols of the application's own, on the node's port, identity and relays: <c>network.Protocols</c>. A cheap, thread-safe handle.
/// </summary>
public sealed class NetworkProtocols
{
    private const string Reserved = "/mosaik/";

    private readonly ProtocolsSubsystem _room;

    internal NetworkProtocols(ProtocolsSubsystem room) => _room = room;

    /// <summary>Serves a protocol from now on.</summary>
    /// <typeparam name="TRequest">What peers send.</typeparam>
    /// <typeparam name="TResponse">What this node sends.</typeparam>
    /// <param name="protocol">The protocol.</param>
    /// <param name="serve">
    /// Called for each link, in a task of its own, when its first bytes arrive. When it returns the link is closed with
    /// <see cref="CloseCode.Success"/>; when it throws, with <see cref="CloseCode.Cancelled"/>, and the exception is logged. Its token is
    /// cancelled when the listener has ended and waits no longer.
    /// </param>
    /// <param name="options">Who may dial; null = all nodes of the network.</param>
    /// <returns>What ends it.</returns>
    /// <exception cref="MosaikConfigurationException">A setting cannot work, or the node serves this name already.</exception>
    /// <exception cref="NotSupportedException">A type cannot be sent.</exception>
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
            !protocol.Name.StartsWith(Reserved, StringComparison.Ordinal),
            nameof(protocol.Name),
            $"must not start with {Reserved}, which is reserved for the library; use the name of your application as the prefix");
        var requests = new MessageCodec<TRequest>(protocol.RequestCodec);
        var responses = new MessageCodec<TResponse>(protocol.ResponseCodec);
        var acceptor = new Acceptor(
            _room,
            WireProtocol.Own(protocol.Name, protocol.MaxMessageBytes, options.MaxLinksPerPeer, options.MaxLinks),
            options,
            protocol.DrainTimeout,
            (link, stop) => serve(new Link<TResponse, TRequest>(link, responses, requests), stop));
        _room.Add(acceptor);
        return new ProtocolListener(acceptor);
    }

    /// <summary>Opens a link to a node that serves a protocol. This end sends the first message.</summary>
    /// <remarks>The peer judges this node meanwhile: its refusal is thrown by the first call that waits for it.</remarks>
    /// <typeparam name="TRequest">What this node sends.</typeparam>
    /// <typeparam name="TResponse">What the peer sends.</typeparam>
    /// <param name="protocol">The protocol.</param>
    /// <param name="peer">The node; a bare <see cref="PeerId"/> will do for one in the catalog.</param>
    /// <param name="options">What the peer must be; null = any node of the network.</param>
    /// <param name="cancellationToken">Abandons the attempt.</param>
    /// <returns>The link, to be disposed.</returns>
    /// <exception cref="LinkException">The peer cannot be reached, does not serve the protocol, or does not meet the options.</exception>
    /// <exception cref="DiscoveryException">The peer was not known, and is no node of this network or cannot be reached.</exception>
    /// <exception cref="MosaikTimeoutException">It does not answer.</exception>
    /// <exception cref="NetworkClosedException">The node is stopping.</exception>
    public async ValueTask<Link<TRequest, TResponse>> DialAsync<TRequest, TResponse>(
        ProtocolDefinition<TRequest, TResponse> protocol,
        EndpointAddress peer,
        DialOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(protocol);
        ArgumentNullException.ThrowIfNull(peer);
        if (peer.Id == _room.Node.Id)
            throw new ArgumentException("A node cannot connect to itself. Pass the address of another node.", nameof(peer));
        options ??= new DialOptions();
        protocol.Validate();
        OptionCheck.NoNulls(options.Tickets, nameof(options.Tickets));
        var requests = new MessageCodec<TRequest>(protocol.RequestCodec);
        var responses = new MessageCodec<TResponse>(protocol.ResponseCodec);
        var link = await _room.DialAsync(
            WireProtocol.Own(protocol.Name, protocol.MaxMessageBytes),
            peer,
            new Gate(_room, protocol.Name, options.DialIf, options.Tickets),
            protocol.DrainTimeout,
            cancellationToken).ConfigureAwait(false);
        return new Link<TRequest, TResponse>(link, requests, responses);
    }
}
