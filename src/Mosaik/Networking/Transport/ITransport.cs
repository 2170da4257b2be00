using System.Net;
using Mosaik.Primitives;

namespace Mosaik.Networking.Transport;

/// <summary>
/// What a node needs from the world below: authenticated connections to peers by id. QUIC implements it, and networks
/// in memory for tests.
/// </summary>
/// <remarks>
/// Thread-safe. Both ends of every connection have proved their ids when it is handed out. Continuations run on the
/// scheduler of <see cref="TransportOptions"/>. Disposal closes all connections with code 0 and an empty reason.
/// </remarks>
public interface ITransport : IAsyncDisposable
{
    /// <summary>The id that this end proves.</summary>
    PeerId LocalId { get; }

    /// <summary>The addresses the transport is bound to; with wildcards as they are.</summary>
    IReadOnlyList<IPEndPoint> LocalEndPoints { get; }

    /// <summary>
    /// Addresses at which peers may reach this node now: the bound ones, wildcards replaced by those of the interfaces.
    /// </summary>
    IReadOnlyList<IPEndPoint> LocalAddresses { get; }

    /// <summary>The relay at which peers find this node now; null if there is none.</summary>
    TransportAddress.Relay? HomeRelay => null;

    /// <summary>
    /// Raised after <see cref="LocalAddresses"/> or <see cref="HomeRelay"/> may have changed. Handlers are quick and do not throw.
    /// </summary>
    event EventHandler? LocalAddressesChanged;

    /// <summary>Replaces the protocols accepted from peers whose handshake begins from now on.</summary>
    /// <param name="protocols">ALPN names in order of preference; empty refuses everybody.</param>
    void SetAcceptedAlpn(IReadOnlyList<string> protocols);

    /// <summary>Connects to a peer over the first address that works.</summary>
    /// <param name="peer">The id that the other end must prove.</param>
    /// <param name="addresses">Where it may be, in order of preference. Kinds the transport does not know are left
    /// out.</param>
    /// <param name="alpn">The protocol.</param>
    /// <param name="cancellationToken">Abandons the attempt.</param>
    /// <returns>A connection whose handshake is complete.</returns>
    /// <exception cref="TransportException">No address worked.</exception>
    ValueTask<ITransportConnection> ConnectAsync(
        PeerId peer, IReadOnlyList<TransportAddress> addresses, string alpn, CancellationToken cancellationToken = default);

    /// <summary>
    /// Connects for one of several protocols, of which the peer chooses. A transport that cannot offer several takes the last one.
    /// </summary>
    /// <param name="peer">The id that the other end must prove.</param>
    /// <param name="addresses">Where it may be, in order of preference.</param>
    /// <param name="protocols">ALPN names, the one that all peers know last.</param>
    /// <param name="cancellationToken">Abandons the attempt.</param>
    /// <returns>A connection whose handshake is complete.</returns>
    /// <exception cref="TransportException">No address worked.</exception>
    ValueTask<ITransportConnection> ConnectAnyAsync(
        PeerId peer, IReadOnlyList<TransportAddress> addresses, IReadOnlyList<string> protocols, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(protocols);
        return ConnectAsync(peer, addresses, protocols[^1], cancellationToken);
    }

    /// <summary>Finds out who listens at an address, by a connection that is closed at once. A transport need not be able to.</summary>
    /// <param name="at">Where somebody may listen.</param>
    /// <param name="alpn">A protocol that it accepts.</param>
    /// <param name="cancellationToken">Abandons the attempt.</param>
    /// <returns>The id that the other end has proved.</returns>
    /// <exception cref="TransportException">Nobody has answered.</exception>
    ValueTask<PeerId> IdentifyAsync(IPEndPoint at, string alpn, CancellationToken cancellationToken = default) =>
        ValueTask.FromException<PeerId>(new TransportException(TransportErrorKind.ConnectFailed,
            "This transport can connect to a peer only if its id is known. Configure the peer as ID@HOST:PORT."));

    /// <summary>The next incoming connection whose handshake is complete.</summary>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <returns>The connection; the caller owns it.</returns>
    /// <exception cref="TransportException">The transport is closed.</exception>
    ValueTask<ITransportConnection> AcceptAsync(CancellationToken cancellationToken = default);

    /// <summary>Ends everything at once, without a word to anybody: what peers see is silence.</summary>
    void Abort();
}
