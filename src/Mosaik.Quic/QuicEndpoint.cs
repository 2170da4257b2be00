using System.Net;
using Mosaik.Quic.Crypto;
using Mosaik.Quic.Driver;
using Mosaik.Quic.Tls;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic;

/// <summary>
/// One identity on one or more UDP sockets: dials peers by address and public key, and accepts connections.
/// </summary>
/// <remarks>
/// Thread-safe. Both sides of every connection prove their Ed25519 key; who may do what is decided above. Disposal
/// closes all connections with code 0 and waits briefly until the close packets have left.
/// </remarks>
public sealed class QuicEndpoint : IAsyncDisposable
{
    private readonly QuicEndpointDriver _driver;

    private QuicEndpoint(QuicEndpointDriver driver) => _driver = driver;

    /// <summary>Opens the sockets and starts to receive.</summary>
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
    /// Dials <paramref name="remote"/> and completes when the handshake is complete and the peer has proved
    /// <paramref name="peerKey"/>. One attempt with one address; racing several addresses is the caller's.
    /// </summary>
    /// <param name="remote">Where the peer listens.</param>
    /// <param name="peerKey">The 32-byte public key the peer must prove.</param>
    /// <param name="alpn">Protocols offered, the wanted one first; the server picks one of them.</param>
    /// <param name="cancellationToken">Abandons the attempt.</param>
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
            throw new ArgumentException("Not an Ed25519 public key.", nameof(peerKey));
        if (alpn.Count == 0)
            throw new ArgumentException("At least one protocol must be offered.", nameof(alpn));
        QuicOptions.ValidateAlpn(alpn, nameof(alpn));
        // Copies: the caller keeps its memory and its list.
        return _driver.ConnectAsync(remote, peerKey.ToArray(), ServerNames.Of(peerKey.Span), [.. alpn], cancellationToken);
    }

    /// <summary>
    /// Finds out who listens at an address: completes a handshake in which the peer may prove any key, and closes. Nothing says that it is
    /// the peer that was meant.
    /// </summary>
    /// <param name="remote">Where somebody may listen.</param>
    /// <param name="alpn">A protocol that it accepts.</param>
    /// <param name="cancellationToken">Abandons the attempt.</param>
    /// <returns>The 32-byte public key that the peer has proved.</returns>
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

    /// <summary>Asks a server of address discovery where it sees this endpoint. Whether to believe it is for the caller to judge.</summary>
    /// <exception cref="QuicException">It has refused, or the endpoint is closed.</exception>
    internal async ValueTask<AddressReport> AskAddressAsync(IPEndPoint server, string? serverName, string alpn, CancellationToken cancellationToken)
    {
        const ulong Finished = 1;   // as iroh says it
        var connection = await _driver.ConnectAsync(server, default, serverName, [alpn], cancellationToken).ConfigureAwait(false);
        try
        {
            return await connection.Driver.WaitObservedAsync(cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            connection.Abort(Finished, "finished");
        }
    }

    /// <summary>The next incoming connection whose handshake is complete, in the order of completion.</summary>
    /// <remarks>Any number of callers may wait; each connection goes to one of them, first come first served.</remarks>
    /// <exception cref="QuicException">The endpoint is closed.</exception>
    public ValueTask<QuicConnection> AcceptAsync(CancellationToken cancellationToken = default) =>
        _driver.Connections.AcceptAsync(cancellationToken);

    /// <summary>Replaces the protocols accepted from clients whose handshake begins from now on.</summary>
    /// <exception cref="ArgumentException">A name is invalid.</exception>
    public void SetAcceptedAlpn(IReadOnlyList<string> alpn)
    {
        QuicOptions.ValidateAlpn(alpn, nameof(alpn));
        _driver.SetAcceptedAlpn([.. alpn]);
    }

    /// <summary>
    /// Says that the host's addresses have changed. Every connection sends a packet at once, by which its peer learns where
    /// to send from then on; without it a peer that only sends would do so into the void until the next keep-alive.
    /// </summary>
    public void NotifyNetworkChanged() => _driver.NotifyNetworkChanged();

    /// <summary>
    /// Says where peers may reach this endpoint without a relay. Connections that began at a relay
    /// (<see cref="QuicOptions.IsRelayed"/>) tell their peers, now and later, and look for a direct path.
    /// </summary>
    /// <param name="addresses">
    /// Those of the host and those at which a router shows it, the most promising first: a peer is told at most eight.
    /// </param>
    /// <exception cref="ArgumentException">One is null.</exception>
    public void SetDirectAddresses(IReadOnlyList<IPEndPoint> addresses)
    {
        ArgumentNullException.ThrowIfNull(addresses);
        if (addresses.Any(static address => address is null))
            throw new ArgumentException("It contains null.", nameof(addresses));
        _driver.SetDirectAddresses(
            [.. addresses.Select(static e => new IPEndPoint(e.Address.IsIPv4MappedToIPv6 ? e.Address.MapToIPv4() : e.Address, e.Port)).Distinct()]);
    }

    /// <summary>
    /// Sends a datagram of another protocol from the endpoint's port, or loses it; answers come to
    /// <see cref="QuicOptions.ForeignDatagramReceived"/>.
    /// </summary>
    /// <param name="remote">The receiver.</param>
    /// <param name="datagram">At most 1200 bytes, the first of them below 64.</param>
    /// <exception cref="ArgumentException">It is empty or too long, or could be taken for a packet of QUIC.</exception>
    public void SendForeignDatagram(IPEndPoint remote, ReadOnlySpan<byte> datagram)
    {
        ArgumentNullException.ThrowIfNull(remote);
        if (datagram.Length is 0 or > QuicOptions.SmallestMaxDatagramSize)
            throw new ArgumentException($"It has {datagram.Length} bytes; 1 to {QuicOptions.SmallestMaxDatagramSize} are allowed.", nameof(datagram));
        if (datagram[0] >= PacketHeader.FixedBit)
            throw new ArgumentException($"It begins with {datagram[0]}; only what is below {PacketHeader.FixedBit} is no packet of QUIC.", nameof(datagram));
        _driver.SendForeign(remote, datagram.ToArray());
    }

    /// <summary>
    /// All datagrams for one remote address leave from another port from now on, until nothing has come there for a while: a router lets
    /// that address in at this port alone.
    /// </summary>
    internal void OpenSideSocket(IPEndPoint local, IPEndPoint remote) => _driver.OpenSideSocket(local, remote);

    /// <summary>All leave from the endpoint's own again.</summary>
    internal void CloseSideSockets() => _driver.CloseSideSockets();

    /// <summary>
    /// Ends everything at once: connections are forgotten without a word to their peers, pending operations fail. For
    /// crash simulations and emergencies; <see cref="DisposeAsync"/> is the polite way.
    /// </summary>
    public void Abort() => _driver.Abort();

    /// <summary>
    /// Closes all connections with code 0, waits briefly until the close packets have left, closes the sockets.
    /// </summary>
    public ValueTask DisposeAsync() => _driver.CloseAsync();
}
