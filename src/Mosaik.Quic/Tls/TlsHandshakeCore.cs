using System.Security.Cryptography;
using Mosaik.Quic.Crypto;

namespace Mosaik.Quic.Tls;

/// <summary>The sans-I/O state machine of one TLS 1.3 handshake, client or server.</summary>
/// <remarks>
/// <para>Implements TLS 1.3 (RFC 8446) over QUIC (RFC 9001). Both sides authenticate with raw public keys (RFC 7250). The client sends
/// ClientHello. The server responds with ServerHello at the Initial level, then EncryptedExtensions, CertificateRequest, Certificate,
/// CertificateVerify and Finished at the Handshake level. The client responds with Certificate, CertificateVerify and Finished. One
/// HelloRetryRequest is allowed. Keys are emitted as events as early as possible, except that a server emits its 1-RTT read keys only after
/// authenticating the client.</para>
/// <para>Call <see cref="Start"/>, then pass CRYPTO data to <see cref="Receive"/> in order, in chunks of any size. Drain
/// <see cref="TryPollEvent"/> after each call. If Receive returns false, the failure is permanent and the connection closes with
/// <see cref="ErrorCode"/>. Disposing zeroes the secrets. The caller owns the emitted keys.</para>
/// <para>Resumption, session tickets, 0-RTT, the record layer and TLS key updates are not implemented. QUIC key updates are in
/// <see cref="PacketKeys"/>. A client checks that the server has the expected key; all other authorization is left to the caller. Address
/// discovery connections are a special case: the server presents X.509 certificates and the client is anonymous.</para>
/// </remarks>
internal abstract partial class TlsHandshakeCore : IDisposable
{
    private readonly TlsSettings _settings;
    private readonly Queue<TlsEvent> _events = new();
    private readonly byte[] _peerKey = new byte[Ed25519Strict.PublicKeyLength];

    // Buffers a fragmented message. It grows only as data arrives, up to the maximum message size.
    private byte[] _partialMessage = [];
    private int _partialLength;
    private int _bytesToSkip;
    private bool _disposed;

    private protected TlsHandshakeCore(TlsSettings settings)
    {
        TlsSettings.Validate(settings);
        _settings = settings;
    }

    internal static TlsHandshakeCore CreateClient(TlsClientSettings settings) => new TlsClientHandshake(settings);

    internal static TlsHandshakeCore CreateServer(TlsServerSettings settings) => new TlsServerHandshake(settings);

    /// <summary>Whether both Finished messages were exchanged and verified.</summary>
    internal bool IsComplete { get; private set; }

    /// <summary>The error to close with: 0x100 + alert, or PROTOCOL_VIOLATION. NoError unless the handshake failed.</summary>
    internal QuicError ErrorCode { get; private set; }

    /// <summary>A one-line description of the failure, or null.</summary>
    internal string? Reason { get; private set; }

    /// <summary>The negotiated suite; valid once the first keys are emitted.</summary>
    internal CipherSuite CipherSuite { get; private protected set; }

    /// <summary>The negotiated group; valid once the first keys are emitted.</summary>
    internal NamedGroup Group { get; private protected set; }

    /// <summary>The negotiated application protocol; null before it is known.</summary>
    internal string? Alpn { get; private protected set; }

    /// <summary>
    /// The peer's authenticated raw public key. Empty until the handshake is complete, and always empty in an X.509 handshake.
    /// </summary>
    internal ReadOnlyMemory<byte> PeerPublicKey => IsComplete && UsesRawPublicKeys ? _peerKey : default(ReadOnlyMemory<byte>);

    /// <summary>
    /// On an anonymous client, the server's certificate chain. A completed handshake proves that the server holds the leaf certificate's
    /// private key.
    /// </summary>
    internal IReadOnlyList<byte[]> PeerCertificates { get; private protected set; } = [];

    /// <summary>Whether both sides authenticate with raw public keys, as all connections between nodes do.</summary>
    private protected bool UsesRawPublicKeys =>
        _settings is not (TlsClientSettings { IsAnonymous: true } or TlsServerSettings { Certificate: not null });

    /// <summary>The extensions that negotiate raw public keys; empty for X.509.</summary>
    private protected ReadOnlySpan<ushort> CertificateTypeExtensions => UsesRawPublicKeys ? RawKeyExtensions : [];

    /// <summary>On a client, the server's key if it differs from the expected key; otherwise empty.</summary>
    internal ReadOnlyMemory<byte> UnexpectedPeerKey { get; private protected set; }

    /// <summary>The SNI name that was sent or received, if printable. For diagnostics only.</summary>
    internal string? ServerName { get; private protected set; }

    private static ReadOnlySpan<ushort> RawKeyExtensions => [ExtensionType.ClientCertificateType, ExtensionType.ServerCertificateType];

    /// <summary>The level at which the next message of the peer is expected.</summary>
    private protected EncryptionLevel ReadLevel { get; set; }

    private protected TlsTranscript Transcript { get; } = new();

    /// <summary>The key schedule, available after ServerHello. After the handshake it retains only the exporter secret.</summary>
    internal TlsKeySchedule? KeySchedule { get; private protected set; }

    /// <summary>The random field of the ClientHello, which identifies the connection in the key log.</summary>
    private protected byte[] ClientRandom { get; } = new byte[TlsConstants.RandomLength];

    /// <summary>Starts the handshake: a client queues its ClientHello, a server has nothing to do.</summary>
    internal abstract void Start();

    /// <summary>Processes the next CRYPTO bytes of a level. Returns false if the handshake has failed; see <see cref="ErrorCode"/>.</summary>
    internal bool Receive(EncryptionLevel level, ReadOnlySpan<byte> data)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        while (ErrorCode == QuicError.NoError && !data.IsEmpty)
        {
            // This check also rejects extra data that follows the last message of an encryption level.
            if (level != ReadLevel)
                return Fail(TlsAlert.UnexpectedMessage, "handshake data at the wrong encryption level");
            ReceiveNextMessage(ref data);
        }
        return ErrorCode == QuicError.NoError;
    }

    internal bool TryPollEvent(out TlsEvent e) => _events.TryDequeue(out e);

    /// <summary>
    /// Exports keying material, which is identical on both sides (RFC 8446 §7.5). Returns false before the handshake is complete.
    /// </summary>
    /// <exception cref="ArgumentOutOfRangeException">The label does not have 1 to 249 bytes.</exception>
    internal bool ExportKeyingMaterial(ReadOnlySpan<byte> label, ReadOnlySpan<byte> context, Span<byte> output)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        ArgumentOutOfRangeException.ThrowIfZero(label.Length, nameof(label));
        ArgumentOutOfRangeException.ThrowIfGreaterThan(label.Length, HkdfLabel.MaxLabelLength, nameof(label));
        if (!IsComplete || KeySchedule is null)
            return false;
        KeySchedule.Export(label, context, output);
        return true;
    }

    /// <summary>Zeroes secrets and disposes the keys of unpolled events.</summary>
    public void Dispose()
    {
        if (_disposed)
            return;
        _disposed = true;
        DiscardEvents();
        KeySchedule?.Dispose();
        Transcript.Dispose();
        DisposeCore();
    }

    private protected abstract void DisposeCore();

    /// <summary>
    /// Checks a message's type before its body is buffered. For an unexpected type, fails the handshake and returns false. Sets
    /// <paramref name="skipBody"/> if the body should be discarded as it arrives.
    /// </summary>
    private protected abstract bool ValidateMessageType(HandshakeType type, out bool skipBody);

    /// <summary>Handles a complete message of an expected type. Returns false if the handshake has failed.</summary>
    private protected abstract bool HandleMessage(HandshakeType type, ReadOnlySpan<byte> message);

    private protected bool Fail(TlsAlert alert, string reason) => Fail(QuicError.CryptoError + (ulong)alert, reason);

    private protected bool Fail(QuicError error, string reason)
    {
        ErrorCode = error;
        Reason = reason;
        DiscardEvents();
        return false;
    }

    private protected void SendCrypto(EncryptionLevel level, ReadOnlyMemory<byte> data) =>
        _events.Enqueue(new TlsEvent(TlsEventKind.SendCrypto, level, data, Keys: null));

    private protected void InstallReadKeys(EncryptionLevel level, ReadOnlySpan<byte> secret) =>
        _events.Enqueue(new TlsEvent(TlsEventKind.InstallReadKeys, level, default, PacketKeys.FromSecret(CipherSuite, secret)));

    private protected void InstallWriteKeys(EncryptionLevel level, ReadOnlySpan<byte> secret) =>
        _events.Enqueue(new TlsEvent(TlsEventKind.InstallWriteKeys, level, default, PacketKeys.FromSecret(CipherSuite, secret)));

    private protected void ReportTransportParameters(ReadOnlySpan<byte> parameters) =>
        _events.Enqueue(new TlsEvent(
            TlsEventKind.PeerTransportParameters, ReadLevel, parameters.ToArray(), Keys: null));

    private protected void Complete()
    {
        IsComplete = true;
        KeySchedule?.ClearAllButExporter();
        ReadLevel = EncryptionLevel.OneRtt;
        _events.Enqueue(new TlsEvent(TlsEventKind.HandshakeComplete, EncryptionLevel.OneRtt, default, Keys: null));
    }

    private protected KeyExchange CreateKeyExchange(NamedGroup group) =>
        group == NamedGroup.X25519 && !_settings.FixedX25519PrivateKey.IsEmpty
            ? X25519Exchange.FromPrivateKey(_settings.FixedX25519PrivateKey.Span)
            : KeyExchange.Create(group, _settings.Random);

    /// <summary>Derives the handshake secrets after ServerHello. Returns false if the peer's key share is invalid.</summary>
    private protected bool TryDeriveHandshakeSecrets(KeyExchange exchange, ReadOnlySpan<byte> peerShare)
    {
        Span<byte> secret = stackalloc byte[KeyExchange.SharedSecretLength];
        if (!exchange.TryDeriveSharedSecret(peerShare, secret))
            return false;
        Group = exchange.Group;
        KeySchedule = new TlsKeySchedule(CipherSuite);
        Span<byte> hash = stackalloc byte[TlsKeySchedule.MaxHashLength];
        KeySchedule.DeriveHandshakeSecrets(secret, Transcript.GetCurrentHash(hash));
        CryptographicOperations.ZeroMemory(secret);
        LogSecret("CLIENT_HANDSHAKE_TRAFFIC_SECRET", KeySchedule.ClientHandshakeTraffic);
        LogSecret("SERVER_HANDSHAKE_TRAFFIC_SECRET", KeySchedule.ServerHandshakeTraffic);
        return true;
    }

    /// <summary>Derives the application secrets. The last message in the transcript must be the server's Finished.</summary>
    private protected void DeriveApplicationSecrets(TlsKeySchedule schedule)
    {
        Span<byte> hash = stackalloc byte[TlsKeySchedule.MaxHashLength];
        schedule.DeriveApplicationSecrets(Transcript.GetCurrentHash(hash));
        LogSecret("CLIENT_TRAFFIC_SECRET_0", schedule.ClientApplicationTraffic);
        LogSecret("SERVER_TRAFFIC_SECRET_0", schedule.ServerApplicationTraffic);
        LogSecret("EXPORTER_SECRET", schedule.ExporterMaster);
    }

    private void LogSecret(string label, ReadOnlySpan<byte> secret) =>
        _settings.KeyLog?.Invoke($"{label} {Convert.ToHexStringLower(ClientRandom)} {Convert.ToHexStringLower(secret)}");

    // Consumes one message, or as much of it as has arrived. A complete message is handled in place; ReceiveFragment buffers any other.
    private void ReceiveNextMessage(ref ReadOnlySpan<byte> data)
    {
        if (_bytesToSkip > 0)
        {
            var skippedBytes = Math.Min(_bytesToSkip, data.Length);
            _bytesToSkip -= skippedBytes;
            data = data[skippedBytes..];
            return;
        }
        if (_partialLength == 0 && data.Length >= TlsConstants.HeaderLength)
        {
            if (!TryReadHeader(data, out var totalLength, out var skipBody))
                return;
            if (skipBody)
            {
                _bytesToSkip = totalLength - TlsConstants.HeaderLength;
                data = data[TlsConstants.HeaderLength..];
                return;
            }
            if (data.Length >= totalLength)
            {
                var message = data[..totalLength];
                data = data[totalLength..];
                HandleMessage((HandshakeType)message[0], message);
                return;
            }
        }
        ReceiveFragment(ref data);
    }

    private void ReceiveFragment(ref ReadOnlySpan<byte> data)
    {
        if (_partialLength < TlsConstants.HeaderLength)
            BufferFragment(ref data, TlsConstants.HeaderLength);
        if (_partialLength < TlsConstants.HeaderLength)
            return;
        if (!TryReadHeader(_partialMessage, out var totalLength, out var skipBody))
            return;
        if (skipBody)
        {
            _bytesToSkip = totalLength - TlsConstants.HeaderLength;
            _partialLength = 0;
            return;
        }
        BufferFragment(ref data, totalLength);
        if (_partialLength < totalLength)
            return;
        _partialLength = 0;
        HandleMessage((HandshakeType)_partialMessage[0], _partialMessage.AsSpan(0, totalLength));
    }

    private void BufferFragment(ref ReadOnlySpan<byte> data, int targetLength)
    {
        var count = Math.Min(targetLength - _partialLength, data.Length);
        if (_partialMessage.Length < _partialLength + count)
            Array.Resize(ref _partialMessage, Math.Max(_partialLength + count, Math.Min(2 * _partialMessage.Length, targetLength)));
        data[..count].CopyTo(_partialMessage.AsSpan(_partialLength));
        _partialLength += count;
        data = data[count..];
    }

    private bool TryReadHeader(ReadOnlySpan<byte> header, out int totalLength, out bool skipBody)
    {
        var length = (header[1] << 16) | (header[2] << 8) | header[3];
        totalLength = TlsConstants.HeaderLength + length;
        if (!ValidateMessageType((HandshakeType)header[0], out skipBody))
            return false;
        return length <= TlsConstants.MaxMessageLength
            || Fail(TlsAlert.DecodeError, "a handshake message is longer than 16384 bytes");
    }

    private void DiscardEvents()
    {
        while (_events.TryDequeue(out var e))
            e.Keys?.Dispose();
    }
}
