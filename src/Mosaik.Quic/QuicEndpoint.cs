using System.Net;
using Mosaik.Quic.Crypto;
using Mosaik.Quic.Driver;
using Mosaik.Quic.Tls;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic;

/// <summary>
/// A QUIC endpoint with one identity on one or more UDP sockets. It connects to peers by address and public key, and
/// accepts incoming connections.
/// </summary>
/// <remarks>
/// This class is thread-safe. Every connection is mutually authenticated with Ed25519 keys, and authorization is left
/// to the caller. Disposing closes all connections with code 0 and waits briefly until the close packets are sent.
/// </remarks>
public sealed class QuicEndpoint : IAsyncDisposable
{
    private readonly QuicEndpointDriver _driver;

    private QuicEndpoint(QuicEndpointDriver driver) => _driver = driver;

    /// <summary>Creates an endpoint, binds its sockets and starts receiving.</summary>
    /// <exception cref="ArgumentException">An option is invalid; the message names it.</exception>
    /// <exception cref="System.Net.Sockets.SocketException">A socket cannot be bound.</exception>
    public static QuicEndpoint Bind(QuicOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        options.Validate();
        return new QuicEndpoint(new QuicEndpointDriver(options));
    }

    /// <summary>
    /// The addresses the sockets are bound to, in the order of <see cref="QuicOptions.BindEndPoints"/>.
    /// </summary>
    public IReadOnlyList<IPEndPoint> LocalEndPoints => _driver.LocalEndPoints;

    /// <summary>The 32-byte public key of this endpoint.</summary>
    public ReadOnlyMemory<byte> PublicKey => _driver.PublicKey;

    /// <summary>
    /// Connects to <paramref name="remote"/>, and completes when the peer has authenticated with
    /// <paramref name="peerKey"/>. The method makes one attempt with one address. To race several addresses, call it
    /// once for each.
    /// </summary>
    /// <param name="remote">The peer's address.</param>
    /// <param name="peerKey">The expected 32-byte public key of the peer.</param>
    /// <param name="alpn">The application protocols to offer, in order of preference. The server selects one.</param>
    /// <param name="cancellationToken">Cancels the attempt.</param>
    /// <exception cref="QuicException">
    /// The attempt failed (<see cref="QuicErrorKind.ConnectFailed"/>, with the close info), or the endpoint is closed.
    /// </exception>
    /// <exception cref="ArgumentException">The key is not a public key, or an ALPN name is invalid.</exception>
    public ValueTask<QuicConnection> ConnectAsync(
        IPEndPoint remote,
        ReadOnlyMemory<byte> peerKey,
        IReadOnlyList<string> alpn,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(remote);
        ArgumentNullException.ThrowIfNull(alpn);
        if (!Ed25519Strict.IsValidPoint(peerKey.Span))
            throw new ArgumentException("The peer key is not a valid Ed25519 public key.", nameof(peerKey));
        if (alpn.Count == 0)
            throw new ArgumentException("At least one protocol must be offered.", nameof(alpn));
        QuicOptions.ValidateAlpn(alpn, nameof(alpn));
        // Copy the arguments, because the caller may modify them later. No server name is sent, because anyone on the path could read it.
        return _driver.ConnectAsync(remote, peerKey.ToArray(), serverName: null, [.. alpn], cancellationToken);
    }

    /// <summary>
    /// Returns the public key of the peer at an address, by completing a handshake that accepts any key and then
    /// closing the connection. The result does not establish that this is the intended peer.
    /// </summary>
    /// <param name="remote">The address to contact.</param>
    /// <param name="alpn">An application protocol that the peer accepts.</param>
    /// <param name="cancellationToken">Cancels the attempt.</param>
    /// <returns>The 32-byte public key that the peer authenticated with.</returns>
    /// <exception cref="QuicException">The attempt failed, or the endpoint is closed.</exception>
    /// <exception cref="ArgumentException">The ALPN name is invalid.</exception>
    public async ValueTask<ReadOnlyMemory<byte>> IdentifyAsync(IPEndPoint remote, string alpn, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(remote);
        QuicOptions.ValidateAlpn([alpn], nameof(alpn));
        var connection = await _driver.ConnectAsync(remote, TlsClientSettings.AnyKey, null, [alpn], cancellationToken).ConfigureAwait(false);
        connection.Abort(0, "");
        return connection.PeerKey;
    }

    /// <summary>Asks an address discovery server for this endpoint's public address. The caller must verify the server's certificates.</summary>
    /// <exception cref="QuicException">The server refused the connection, or the endpoint is closed.</exception>
    internal async ValueTask<AddressReport> DiscoverAddressAsync(IPEndPoint server, string? serverName, string alpn, CancellationToken cancellationToken)
    {
        const ulong FinishedCloseCode = 1;   // the close code that the Rust library iroh uses
        var connection = await _driver.ConnectAsync(server, default, serverName, [alpn], cancellationToken).ConfigureAwait(false);
        try
        {
            return await connection.Driver.WaitObservedAddressAsync(cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            connection.Abort(FinishedCloseCode, "finished");
        }
    }

    /// <summary>
    /// Accepts the next incoming connection. Connections are returned in the order in which their handshakes completed.
    /// </summary>
    /// <remarks>
    /// Concurrent callers are served in first-in, first-out order, and each connection is returned once.
    /// </remarks>
    /// <exception cref="QuicException">The endpoint is closed.</exception>
    public ValueTask<QuicConnection> AcceptAsync(CancellationToken cancellationToken = default) =>
        _driver.Connections.AcceptAsync(cancellationToken);

    /// <summary>
    /// Replaces the list of accepted application protocols. The change applies to handshakes that start after the call.
    /// </summary>
    /// <exception cref="ArgumentException">A name is invalid.</exception>
    public void SetAcceptedAlpn(IReadOnlyList<string> alpn)
    {
        QuicOptions.ValidateAlpn(alpn, nameof(alpn));
        _driver.SetAcceptedAlpn([.. alpn]);
    }

    /// <summary>
    /// Notifies the endpoint that the host's addresses have changed. Every connection immediately sends a packet, so
    /// that its peer learns the new address. Otherwise the peer might send to the old address until the next
    /// keep-alive.
    /// </summary>
    public void NotifyNetworkChanged() => _driver.NotifyNetworkChanged();

    /// <summary>
    /// Sets the addresses at which peers may reach this endpoint without a relay. Current and future connections that started on a relay
    /// (see <see cref="QuicOptions.IsRelayed"/>) advertise these addresses to the peer and look for a direct path.
    /// </summary>
    /// <param name="addresses">
    /// The host's local and public (NAT) addresses, in order of preference. At most eight are advertised.
    /// </param>
    /// <exception cref="ArgumentException">The list contains null.</exception>
    public void SetDirectAddresses(IReadOnlyList<IPEndPoint> addresses)
    {
        ArgumentNullException.ThrowIfNull(addresses);
        if (addresses.Any(static address => address is null))
            throw new ArgumentException("The addresses must not contain null.", nameof(addresses));
        _driver.SetDirectAddresses(
            [.. addresses.Select(static e => new IPEndPoint(e.Address.IsIPv4MappedToIPv6 ? e.Address.MapToIPv4() : e.Address, e.Port)).Distinct()]);
    }

    /// <summary>
    /// Sends a non-QUIC datagram from the endpoint's port, with no delivery guarantee. Responses are passed to
    /// <see cref="QuicOptions.ForeignDatagramReceived"/>.
    /// </summary>
    /// <param name="remote">The destination.</param>
    /// <param name="datagram">The datagram, at most 1200 bytes long. Its first byte must be below 64.</param>
    /// <exception cref="ArgumentException">
    /// The datagram is empty, is too long, or could be mistaken for a QUIC packet.
    /// </exception>
    public void SendForeignDatagram(IPEndPoint remote, ReadOnlySpan<byte> datagram)
    {
        ArgumentNullException.ThrowIfNull(remote);
        if (datagram.Length is 0 or > QuicOptions.SmallestMaxDatagramSize)
            throw new ArgumentException(
                $"The datagram has {datagram.Length} bytes, but must have 1 to "
                + $"{QuicOptions.SmallestMaxDatagramSize}.", nameof(datagram));
        if (datagram[0] >= PacketHeader.FixedBit)
            throw new ArgumentException(
                $"The datagram's first byte is {datagram[0]}, but must be below {PacketHeader.FixedBit} to distinguish "
                + "it from a QUIC packet.", nameof(datagram));
        _driver.SendNonQuic(remote, datagram.ToArray());
    }

    /// <summary>
    /// Opens a separate socket at <paramref name="local"/> and uses it for all datagrams to <paramref name="remote"/>, until the socket
    /// becomes idle. This is needed when a NAT forwards packets from the remote address only to that local port.
    /// </summary>
    internal void OpenSideSocket(IPEndPoint local, IPEndPoint remote) => _driver.OpenSideSocket(local, remote);

    /// <summary>Closes all sockets opened by <see cref="OpenSideSocket"/>.</summary>
    internal void CloseSideSockets() => _driver.CloseSideSockets();

    /// <summary>
    /// Closes the endpoint immediately, without notifying peers. Pending operations fail. Use this to simulate a crash
    /// or in an emergency, and use <see cref="DisposeAsync"/> for a graceful shutdown.
    /// </summary>
    public void Abort() => _driver.Abort();

    /// <summary>
    /// Closes all connections with code 0, waits briefly until the close packets are sent, and closes the sockets.
    /// </summary>
    public ValueTask DisposeAsync() => _driver.CloseAsync();
}
