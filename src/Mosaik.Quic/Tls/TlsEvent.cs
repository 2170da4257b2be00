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
    /// <see cref="TlsEvent.Data"/> holds the peer's transport parameters. A client gets them after authenticating the server. A server gets
    /// them with the ClientHello, because they limit what it sends before the client is authenticated.
    /// </summary>
    PeerTransportParameters = 3,

    /// <summary>The peer's Finished was verified: the peer's key, the ALPN and the exporter are final.</summary>
    HandshakeComplete = 4,
}

/// <summary>An action that the TLS handshake requests from its connection.</summary>
/// <param name="Kind">What to do.</param>
/// <param name="Level">The encryption level, for the first three kinds.</param>
/// <param name="Data">Bytes to send or transport parameters; never reused by the core.</param>
/// <param name="Keys">The keys to install; the receiver disposes them.</param>
internal readonly record struct TlsEvent(
    TlsEventKind Kind,
    EncryptionLevel Level,
    ReadOnlyMemory<byte> Data,
    PacketKeys? Keys);
