using System.Text;
using Mosaik.Quic.Crypto;

namespace Mosaik.Quic.Tls;

/// <summary>
/// The server side of the TLS handshake. Responds to ClientHello with all messages from ServerHello to Finished, after at most one
/// HelloRetryRequest, and then authenticates the client. For the reasons to reject a handshake, see
/// docs/protocol/quic.md#refused-handshakes. TlsServerHandshake.ClientHello.cs validates the ClientHello and calls the Send methods below.
/// </summary>
internal sealed partial class TlsServerHandshake : TlsHandshakeCore
{
    private readonly TlsServerSettings _settings;

    private State _state = State.ClientHello; // names the message that is expected next
    private NamedGroup _retryGroup;
    private byte[] _firstHello = [];

    internal TlsServerHandshake(TlsServerSettings settings)
        : base(settings)
    {
        _settings = settings;
    }

    private enum State
    {
        ClientHello,
        SecondClientHello,
        Certificate,
        CertificateVerify,
        Finished,
        Complete,
    }

    internal override void Start()
    {
        // The server waits for the ClientHello.
    }

    private protected override void DisposeCore()
    {
        // Nothing to dispose: the ephemeral key is disposed as soon as the ClientHello has been handled.
    }

    private protected override bool ValidateMessageType(HandshakeType type, out bool skipBody)
    {
        skipBody = false;
        switch (_state)
        {
            case State.ClientHello or State.SecondClientHello when type == HandshakeType.ClientHello:
            case State.Certificate when type == HandshakeType.Certificate:
            case State.CertificateVerify when type == HandshakeType.CertificateVerify:
            case State.Finished when type == HandshakeType.Finished:
                return true;
            case State.Complete when type == HandshakeType.CertificateRequest:
                return Fail(QuicError.ProtocolViolation, "authentication after the handshake");
            default:
                return Fail(TlsAlert.UnexpectedMessage, $"unexpected handshake message {(byte)type}");
        }
    }

    private protected override bool HandleMessage(HandshakeType type, ReadOnlySpan<byte> message) => _state switch
    {
        State.ClientHello or State.SecondClientHello => HandleClientHello(message),
        State.Certificate => HandleClientCertificate(message),
        State.CertificateVerify => HandleClientCertificateVerify(message),
        _ => HandleClientFinished(message),
    };

    private bool SendHelloRetryRequest(ReadOnlySpan<byte> firstHello, NamedGroup group)
    {
        _retryGroup = group;
        _firstHello = firstHello.ToArray();
        Transcript.SelectHash(CipherSuite);
        Transcript.Append(firstHello);
        Transcript.ReplaceWithMessageHash();
        SendCrypto(EncryptionLevel.Initial, WriteServerHello(TlsConstants.HelloRetryRandom, group, share: []));
        _state = State.SecondClientHello;
        return true;
    }

    /// <summary>Sends all messages from ServerHello to Finished.</summary>
    private bool SendFlight(KeyExchange exchange, ReadOnlySpan<byte> clientShare, ReadOnlySpan<byte> alpn)
    {
        Span<byte> random = stackalloc byte[TlsConstants.RandomLength];
        _settings.Random.Fill(random);
        var hello = WriteServerHello(random, exchange.Group, exchange.PublicShare);
        if (!TryDeriveHandshakeSecrets(exchange, clientShare))
            return Fail(TlsAlert.IllegalParameter, "an unusable key share");
        var schedule = KeySchedule!; // created by TryDeriveHandshakeSecrets
        SendCrypto(EncryptionLevel.Initial, hello);
        InstallWriteKeys(EncryptionLevel.Handshake, schedule.ServerHandshakeTraffic);
        InstallReadKeys(EncryptionLevel.Handshake, schedule.ClientHandshakeTraffic);

        var writer = new TlsWriter(512);
        WriteEncryptedExtensions(writer, alpn);
        if (_settings.Certificate is null)
            WriteCertificateRequest(writer); // both sides present raw public keys; with an X.509 server certificate, the client is anonymous
        WriteAuthentication(writer, signerIsServer: true, schedule.ServerHandshakeTraffic, _settings.Certificate);
        DeriveApplicationSecrets(schedule);
        SendCrypto(EncryptionLevel.Handshake, writer.WrittenMemory);
        // The server may send 1-RTT packets immediately, but must not read any until the client is authenticated (RFC 9001 §5.7).
        InstallWriteKeys(EncryptionLevel.OneRtt, schedule.ServerApplicationTraffic);
        ReadLevel = EncryptionLevel.Handshake;
        _state = UsesRawPublicKeys ? State.Certificate : State.Finished;
        return true;
    }

    /// <summary>Writes a ServerHello and adds it to the transcript. A HelloRetryRequest names a group but has no share.</summary>
    private ReadOnlyMemory<byte> WriteServerHello(ReadOnlySpan<byte> random, NamedGroup group, ReadOnlySpan<byte> share)
    {
        var writer = new TlsWriter(160);
        var message = writer.BeginMessage(HandshakeType.ServerHello);
        writer.WriteUInt16(TlsConstants.LegacyVersion);
        writer.WriteBytes(random);
        writer.WriteByte(0); // empty legacy_session_id_echo
        writer.WriteUInt16((ushort)CipherSuite);
        writer.WriteByte(0); // no compression
        var extensions = writer.BeginVector(lengthBytes: 2);
        writer.WriteExtension(ExtensionType.SupportedVersions, [TlsConstants.Tls13 >> 8, TlsConstants.Tls13 & 0xff]);
        var keyShare = writer.BeginExtension(ExtensionType.KeyShare);
        writer.WriteUInt16((ushort)group);
        if (!share.IsEmpty)
            writer.WriteVector(2, share);
        writer.End(keyShare);
        writer.End(extensions);
        writer.End(message);
        Transcript.Append(writer.WrittenMemory.Span);
        return writer.WrittenMemory;
    }

    private void WriteEncryptedExtensions(TlsWriter writer, ReadOnlySpan<byte> alpn)
    {
        var start = writer.Length;
        var message = writer.BeginMessage(HandshakeType.EncryptedExtensions);
        var extensions = writer.BeginVector(2);
        var extension = writer.BeginExtension(ExtensionType.Alpn);
        var list = writer.BeginVector(2);
        writer.WriteVector(1, alpn);
        writer.End(list);
        writer.End(extension);
        foreach (var type in CertificateTypeExtensions)
            writer.WriteExtension(type, [TlsConstants.RawPublicKeyType]);
        writer.WriteExtension(ExtensionType.QuicTransportParameters, _settings.TransportParameters.Span);
        writer.End(extensions);
        writer.End(message);
        Transcript.Append(writer.GetWrittenSpan(start));
    }

    private void WriteCertificateRequest(TlsWriter writer)
    {
        var start = writer.Length;
        var message = writer.BeginMessage(HandshakeType.CertificateRequest);
        writer.WriteByte(0); // empty certificate_request_context
        var extensions = writer.BeginVector(2);
        writer.WriteListExtension(ExtensionType.SignatureAlgorithms, TlsConstants.Ed25519Scheme);
        writer.End(extensions);
        writer.End(message);
        Transcript.Append(writer.GetWrittenSpan(start));
    }

    private bool HandleClientCertificate(ReadOnlySpan<byte> message)
    {
        if (!HandleCertificate(message, TlsAlert.CertificateRequired, out _))
            return false;
        _state = State.CertificateVerify;
        return true;
    }

    private bool HandleClientCertificateVerify(ReadOnlySpan<byte> message)
    {
        if (!HandleCertificateVerify(message, signerIsServer: false))
            return false;
        _state = State.Finished;
        return true;
    }

    private bool HandleClientFinished(ReadOnlySpan<byte> message)
    {
        var schedule = KeySchedule!; // created by SendFlight
        if (!HandleFinished(message, schedule.ClientHandshakeTraffic))
            return false;
        InstallReadKeys(EncryptionLevel.OneRtt, schedule.ClientApplicationTraffic);
        _state = State.Complete;
        Complete();
        return true;
    }

    private static string? ReadServerName(ReadOnlySpan<byte> extension)
    {
        // The name is used only for diagnostics, so a malformed name is ignored.
        var reader = new TlsReader(extension);
        if (!reader.TryReadVector16(out var list))
            return null;
        reader = new TlsReader(list);
        if (!reader.TryReadByte(out var type) || type != 0 || !reader.TryReadVector16(out var name)) // 0 = host_name
            return null;
        var isPrintable = name.Length is > 0 and <= byte.MaxValue && !name.ContainsAnyExceptInRange((byte)'!', (byte)'~');
        return isPrintable ? Encoding.ASCII.GetString(name) : null;
    }
}
