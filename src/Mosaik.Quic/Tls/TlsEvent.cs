using Mosaik.Quic.Crypto;

namespace Mosaik.Quic.Tls;

/// <summary>The actions that the TLS handshake requests from its connection; see <see cref="TlsHandshakeCore.TryPollEvent"/>.</summary>
internal enum TlsEventKind
{
    /// <summary>Send <see cref="TlsEvent.Data"/> as CRYPTO at <see cref="TlsEvent.Level"/>.</summary>
    SendCrypto = 0,

    /// <summary>Encrypt packets of <see cref="TlsEvent.Level"/> with <see cref="TlsEvent.Keys"/>.</summary>
    InstallWriteKeys = 1,

    /// <summary>Decrypt packets of <see cref="TlsEvent.Level"/> with <see cref="TlsEvent.Keys"/>.</summary>
    InstallReadKeys = 2,

    /// <summary>
    /// <see cref="TlsEvent.Data"/> holds the peer's transport parameters. On a client, this event follows server authentication. On a
    /// server, it follows the ClientHello, because the server must respect the client's limits even before the client is authenticated.
    /// </summary>
    PeerTransportParameters = 3,

    /// <summary>The peer's Finished was verified: the peer's key, the ALPN and the exporter are final.</summary>
    HandshakeComplete = 4,
}

/// <summary>An action that the TLS handshake requests from its connection.</summary>
/// <param name="Kind">What to do.</param>
/// <param name="Level">The encryption level, for SendCrypto, InstallWriteKeys and InstallReadKeys.</param>
/// <param name="Data">The bytes to send, or the transport parameters. The handshake never overwrites this memory.</param>
/// <param name="Keys">The keys to install. The connection must dispose them.</param>
internal readonly record struct TlsEvent(
    TlsEventKind Kind,
    EncryptionLevel Level,
    ReadOnlyMemory<byte> Data,
    PacketKeys? Keys);
