using System.Text;
using Mosaik.Quic.Crypto;

namespace Mosaik.Quic.Tls;

/// <summary>
/// The client side of the TLS handshake. Sends a ClientHello, and a second ClientHello if the server responds with HelloRetryRequest. After
/// authenticating the server, sends Certificate, CertificateVerify and Finished. For the reasons to reject a handshake, see
/// docs/protocol/quic.md#refused-handshakes.
/// </summary>
internal sealed partial class TlsClientHandshake : TlsHandshakeCore
{
    private readonly TlsClientSettings _settings;
    private readonly byte[][] _alpn;

    private State _state = State.Created; // names the message that is expected next
    private KeyExchange? _exchange;
    private byte[]? _cookie; // from a HelloRetryRequest; the second ClientHello echoes it
    private CipherSuite? _retrySuite; // from a HelloRetryRequest; the ServerHello must select the same suite
    private byte[] _peerParameters = []; // the server's QUIC transport parameters

    internal TlsClientHandshake(TlsClientSettings settings)
        : base(settings)
    {
        _settings = settings;
        _alpn = [.. settings.Alpn.Select(Encoding.UTF8.GetBytes)];
        ServerName = settings.ServerName;
    }

    private enum State
    {
        Created,
        ServerHello,
        EncryptedExtensions,
        CertificateRequest,
        Certificate,
        CertificateVerify,
        Finished,
        Complete,
    }

    internal override void Start()
    {
        if (_state != State.Created)
            throw new InvalidOperationException("The handshake has already been started.");
        _state = State.ServerHello;
        _settings.Random.Fill(ClientRandom);
        _exchange = CreateKeyExchange(_settings.Groups[0]);
        var hello = WriteClientHello(_exchange);
        Transcript.AppendBeforeSelection(hello); // the server has yet to select the hash algorithm
        SendCrypto(EncryptionLevel.Initial, hello);
    }

    private protected override void DisposeCore() => _exchange?.Dispose();

    private protected override bool ValidateMessageType(HandshakeType type, out bool skipBody)
    {
        skipBody = false;
        switch (_state)
        {
            case State.ServerHello when type == HandshakeType.ServerHello:
            case State.EncryptedExtensions when type == HandshakeType.EncryptedExtensions:
            case State.CertificateRequest when type == HandshakeType.CertificateRequest:
            case State.Certificate when type == HandshakeType.Certificate:
            case State.CertificateVerify when type == HandshakeType.CertificateVerify:
            case State.Finished when type == HandshakeType.Finished:
                return true;
            case State.Complete when type == HandshakeType.NewSessionTicket:
                // Session resumption is not supported.
                skipBody = true;
                return true;
            case State.Complete when type == HandshakeType.CertificateRequest:
                return Fail(QuicError.ProtocolViolation, "authentication after the handshake");
            case State.CertificateRequest when type == HandshakeType.Certificate:
                return Fail(TlsAlert.HandshakeFailure, "the server requests no client certificate");
            default:
                return Fail(TlsAlert.UnexpectedMessage, $"unexpected handshake message {(byte)type}");
        }
    }

    private protected override bool HandleMessage(HandshakeType type, ReadOnlySpan<byte> message) => _state switch
    {
        State.ServerHello => HandleServerHello(message),
        State.EncryptedExtensions => HandleEncryptedExtensions(message),
        State.CertificateRequest => HandleCertificateRequest(message),
        State.Certificate => HandleServerCertificate(message),
        State.CertificateVerify => HandleServerCertificateVerify(message),
        _ => HandleServerFinished(message),
    };

    // Extensions are written in ascending order, so that the message is deterministic.
    private ReadOnlyMemory<byte> WriteClientHello(KeyExchange exchange)
    {
        var writer = new TlsWriter(512);
        var message = writer.BeginMessage(HandshakeType.ClientHello);
        writer.WriteUInt16(TlsConstants.LegacyVersion);
        writer.WriteBytes(ClientRandom);
        writer.WriteByte(0); // empty legacy_session_id
        var suites = writer.BeginVector(lengthBytes: 2);
        foreach (var suite in _settings.CipherSuites)
            writer.WriteUInt16((ushort)suite);
        writer.End(suites);
        writer.WriteByte(1); // the number of compression methods
        writer.WriteByte(0); // no compression
        var extensions = writer.BeginVector(2);
        WriteServerName(writer);
        WriteNegotiationExtensions(writer);
        WriteCookieAndKeyShare(writer, exchange);
        writer.WriteExtension(ExtensionType.QuicTransportParameters, _settings.TransportParameters.Span);
        writer.End(extensions);
        writer.End(message);
        return writer.WrittenMemory;
    }

    private void WriteServerName(TlsWriter writer)
    {
        if (_settings.ServerName is not { } name)
            return;
        var extension = writer.BeginExtension(ExtensionType.ServerName);
        var list = writer.BeginVector(2);
        writer.WriteByte(0); // name type host_name
        writer.WriteVector(2, Encoding.UTF8.GetBytes(name));
        writer.End(list);
        writer.End(extension);
    }

    private void WriteNegotiationExtensions(TlsWriter writer)
    {
        writer.WriteListExtension(ExtensionType.SupportedGroups, [.. _settings.Groups.Select(static group => (ushort)group)]);
        writer.WriteListExtension(ExtensionType.SignatureAlgorithms, UsesRawPublicKeys ? [TlsConstants.Ed25519Scheme] : CertifiedKey.Schemes);

        var extension = writer.BeginExtension(ExtensionType.Alpn);
        var list = writer.BeginVector(2);
        foreach (var name in _alpn)
            writer.WriteVector(1, name);
        writer.End(list);
        writer.End(extension);

        foreach (var type in CertificateTypeExtensions)
            writer.WriteExtension(type, [1, TlsConstants.RawPublicKeyType]); // a list of length 1

        extension = writer.BeginExtension(ExtensionType.SupportedVersions);
        writer.WriteByte(2); // the length of the version list
        writer.WriteUInt16(TlsConstants.Tls13);
        writer.End(extension);
    }

    private void WriteCookieAndKeyShare(TlsWriter writer, KeyExchange exchange)
    {
        if (_cookie is not null)
        {
            var cookie = writer.BeginExtension(ExtensionType.Cookie);
            writer.WriteVector(2, _cookie);
            writer.End(cookie);
        }
        var extension = writer.BeginExtension(ExtensionType.KeyShare);
        var list = writer.BeginVector(2);
        writer.WriteUInt16((ushort)exchange.Group);
        writer.WriteVector(2, exchange.PublicShare);
        writer.End(list);
        writer.End(extension);
    }
}
