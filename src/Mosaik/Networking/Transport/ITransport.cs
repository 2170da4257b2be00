using System.ComponentModel;
using System.Net;
using Mosaik.Primitives;

namespace Mosaik.Networking.Transport;

/// <summary>
/// Provides a node with authenticated connections to peers, which are identified by id. It is implemented by the QUIC
/// transport and by in-memory networks for tests.
/// </summary>
/// <remarks>
/// Implementations are thread-safe, and return a connection only after mutual authentication. Continuations run on the
/// scheduler in <see cref="TransportOptions"/>. Disposal closes all connections with code 0 and an empty reason.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public interface ITransport : IAsyncDisposable
{
    /// <summary>The id with which this transport authenticates to peers.</summary>
    PeerId LocalId { get; }

    /// <summary>The addresses that the transport is bound to, which may include wildcard addresses.</summary>
    IReadOnlyList<IPEndPoint> LocalEndPoints { get; }

    /// <summary>
    /// The addresses at which peers can currently reach this node. These are the bound addresses, with wildcards
    /// replaced by the addresses of the network interfaces.
    /// </summary>
    IReadOnlyList<IPEndPoint> LocalAddresses { get; }

    /// <summary>The relay through which peers can currently reach this node, or null if there is none.</summary>
    TransportAddress.Relay? HomeRelay => null;

    /// <summary>
    /// Raised when <see cref="LocalAddresses"/> or <see cref="HomeRelay"/> may have changed. Handlers must return
    /// quickly and must not throw.
    /// </summary>
    event EventHandler? LocalAddressesChanged;

    /// <summary>
    /// Sets the protocols that the transport accepts. The list applies to handshakes that start after this call.
    /// </summary>
    /// <param name="protocols">The ALPN names in order of preference. An empty list rejects all connections.</param>
    void SetAcceptedAlpn(IReadOnlyList<string> protocols);

    /// <summary>Connects to a peer, using the first address that works.</summary>
    /// <param name="peer">The id with which the peer must authenticate.</param>
    /// <param name="addresses">
    /// The peer's addresses in order of preference. Unsupported kinds of address are ignored.
    /// </param>
    /// <param name="alpn">The protocol name (ALPN).</param>
    /// <param name="cancellationToken">A token that cancels the connection attempt.</param>
    /// <returns>A connection whose handshake is complete.</returns>
    /// <exception cref="TransportException">The peer could not be reached at any address.</exception>
    ValueTask<ITransportConnection> ConnectAsync(
        PeerId peer, IReadOnlyList<TransportAddress> addresses, string alpn, CancellationToken cancellationToken = default);

    /// <summary>
    /// Connects to a peer and lets it choose among several protocols. A transport that cannot offer several protocols
    /// uses the last one.
    /// </summary>
    /// <param name="peer">The id with which the peer must authenticate.</param>
    /// <param name="addresses">The peer's addresses in order of preference.</param>
    /// <param name="protocols">The ALPN names. The last one must be a protocol that all peers support.</param>
    /// <param name="cancellationToken">A token that cancels the connection attempt.</param>
    /// <returns>A connection whose handshake is complete.</returns>
    /// <exception cref="TransportException">The peer could not be reached at any address.</exception>
    ValueTask<ITransportConnection> ConnectAnyAsync(
        PeerId peer, IReadOnlyList<TransportAddress> addresses, IReadOnlyList<string> protocols, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(protocols);
        return ConnectAsync(peer, addresses, protocols[^1], cancellationToken);
    }

    /// <summary>
    /// Determines the id of the node that listens at an address, by opening a connection and closing it immediately.
    /// Implementing this method is optional.
    /// </summary>
    /// <param name="at">The address to probe.</param>
    /// <param name="alpn">A protocol name (ALPN) that the node accepts.</param>
    /// <param name="cancellationToken">A token that cancels the connection attempt.</param>
    /// <returns>The authenticated id of the node.</returns>
    /// <exception cref="TransportException">
    /// No node responded, or the transport does not support this operation.
    /// </exception>
    ValueTask<PeerId> IdentifyAsync(IPEndPoint at, string alpn, CancellationToken cancellationToken = default) =>
        ValueTask.FromException<PeerId>(new TransportException(TransportErrorKind.ConnectFailed,
            "This transport can connect to a peer only if its id is known. Configure the peer as ID@HOST:PORT."));

    /// <summary>Waits for the next incoming connection whose handshake is complete.</summary>
    /// <param name="cancellationToken">A token that cancels the wait.</param>
    /// <returns>The connection; the caller owns it.</returns>
    /// <exception cref="TransportException">The transport is closed.</exception>
    ValueTask<ITransportConnection> AcceptAsync(CancellationToken cancellationToken = default);

    /// <summary>Stops the transport immediately without notifying peers, as if the process had crashed.</summary>
    void Abort();
}
