using System.Buffers.Binary;
using Mosaik.Quic.Connection.Multipath;
using Mosaik.Quic.Crypto;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Streams;
using Mosaik.Quic.Tls;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection;

/// <summary>
/// The handshake state of a connection: TLS, transport parameters, initial connection ids and tokens, and the server's HANDSHAKE_DONE and
/// NEW_TOKEN frames (RFC 9000 §6, §7, §17.2.5; RFC 9001 §4).
/// </summary>
/// <param name="settings">The endpoint's connection settings.</param>
/// <param name="isClient">Whether this side is the client.</param>
/// <param name="alpn">The application protocols, in order of preference.</param>
/// <param name="originalDestination">The destination id of the client's very first Initial.</param>
/// <param name="retrySource">On a server, the source id of its Retry.</param>
/// <param name="token">On a client, the token of an earlier connection.</param>
internal sealed class ConnectionHandshake(
    ConnectionSettings settings, bool isClient, IReadOnlyList<string> alpn, in ConnectionId originalDestination,
    ConnectionId? retrySource = null, byte[]? token = null) : IDisposable
{
    private TlsHandshakeCore? _tls;
    private ConnectionId? _retrySource = retrySource;
    private ConnectionId? _peerInitialId;
    private bool _hasNewTlsInput;
    private bool _handshakeDonePending;
    private byte[]? _newToken;              // kept until the client acknowledges NEW_TOKEN
    private bool _newTokenPending;

    public bool IsClient { get; } = isClient;

    /// <summary>Whether our parameters offer multipath and NAT traversal.</summary>
    public bool OffersMultipath { get; init; }

    /// <summary>Whether the connection serves only to tell an anonymous client its public address (address discovery).</summary>
    public bool IsAddressDiscovery { get; init; }

    /// <summary>The server's certificates, on an address discovery client.</summary>
    public IReadOnlyList<byte[]> PeerCertificates => _tls?.PeerCertificates ?? [];

    /// <summary>The negotiated extensions, once the peer's parameters are known.</summary>
    public FrameExtensions Extensions { get; private set; }

    /// <summary>The destination id of the client's very first Initial.</summary>
    public ConnectionId OriginalDestination { get; } = originalDestination;

    /// <summary>The address validation token that a client sends in its Initial packets.</summary>
    public byte[] Token { get; private set; } = token ?? [];

    /// <summary>The peer's transport parameters, once they are known.</summary>
    public TransportParameters? PeerParameters { get; private set; }

    public bool IsComplete { get; private set; }

    /// <summary>Whether any packet from the peer has been authenticated.</summary>
    public bool HasReceivedAuthenticPacket => _peerInitialId is not null;

    /// <summary>The authenticated key of the peer; empty before the handshake is complete.</summary>
    public ReadOnlyMemory<byte> PeerPublicKey => IsComplete && _tls is not null ? _tls.PeerPublicKey : default;

    /// <summary>On a client, the server's key if it differs from the expected key.</summary>
    public ReadOnlyMemory<byte> UnexpectedPeerKey => _tls is null ? default : _tls.UnexpectedPeerKey;

    /// <summary>The application protocol agreed on; empty before the handshake is complete.</summary>
    public string Alpn => IsComplete ? _tls?.Alpn ?? "" : "";

    public bool HasPendingFrames => _handshakeDonePending || _newTokenPending;

    /// <summary>Starts TLS as a client that expects the server to have <paramref name="peerKey"/>.</summary>
    public void StartClient(ConnectionIds ids, ReadOnlyMemory<byte> peerKey, string? serverName)
    {
        _tls = TlsHandshakeCore.CreateClient(new TlsClientSettings
        {
            Identity = settings.Identity,
            Alpn = alpn,
            TransportParameters = EncodeParameters(ids),
            Random = settings.Random,
            CipherSuites = settings.CipherSuites,
            Groups = settings.Groups,
            KeyLog = settings.KeyLog,
            FixedX25519PrivateKey = settings.TestOptions.FixedX25519PrivateKey,
            ExpectedPeerKey = peerKey,
            IsAnonymous = IsAddressDiscovery,
            ServerName = settings.TestOptions.OmitServerName ? null : serverName,
        });
        _tls.Start();
    }

    /// <summary>Whether a long header has a different source id than the peer's first packet. RFC 9000 §7.2 forbids such a change.</summary>
    public bool IsSourceIdMismatch(in PacketHeader header) => _peerInitialId is { } initialId && header.SourceConnectionId != initialId;

    /// <summary>Records the source id of the first authenticated packet. Returns false for later packets.</summary>
    public bool TryAdoptPeerId(in ConnectionId id)
    {
        if (HasReceivedAuthenticPacket)
            return false;
        _peerInitialId = id;
        return true;
    }

    /// <summary>
    /// Adopts the source id and token of a Retry packet. Returns false if the packet is invalid, if a Retry or an authenticated packet was
    /// already received, or if the source id equals the original destination id (RFC 9000 §17.2.5.2).
    /// </summary>
    public bool TryAcceptRetry(in IncomingPacket packet)
    {
        if (!IsAwaitingServer || packet.Header.SourceConnectionId == OriginalDestination
            || !RetryIntegrityTag.Verify(OriginalDestination.ToArray(), packet.Bytes))
        {
            return false;
        }
        _retrySource = packet.Header.SourceConnectionId;
        Token = packet.Datagram.Slice(packet.Header.TokenRange.Offset, packet.Header.TokenRange.Length).ToArray();
        return true;
    }

    /// <summary>
    /// Whether a Version Negotiation packet is valid and therefore ends this connection attempt. A packet that lists our version is ignored
    /// (RFC 9000 §6.2).
    /// </summary>
    public bool IsValidVersionNegotiation(in IncomingPacket packet)
    {
        if (!IsAwaitingServer || packet.Header.SourceConnectionId != OriginalDestination)
            return false;
        (var offset, var length) = packet.Header.VersionsRange;
        for (var versions = packet.Datagram.Slice(offset, length); !versions.IsEmpty; versions = versions[sizeof(uint)..])
        {
            if (BinaryPrimitives.ReadUInt32BigEndian(versions) == settings.InitialVersion)
                return false;
        }
        return true;
    }

    /// <summary>Passes contiguous CRYPTO data to TLS. Returns the alert as an error if TLS rejects the data.</summary>
    public QuicError? Receive(ConnectionIds ids, EncryptionLevel level, CryptoStream crypto, out string reason)
    {
        var tls = _tls ?? StartServer(ids);
        while (!crypto.ReadableSpan.IsEmpty)
        {
            var chunk = crypto.ReadableSpan;
            var accepted = tls.Receive(level, chunk);
            crypto.Advance(chunk.Length);
            if (!accepted)
            {
                reason = tls.Reason ?? "";
                return (QuicError)tls.ErrorCode;
            }
        }
        _hasNewTlsInput = true;
        reason = "";
        return null;
    }

    /// <summary>Returns whether TLS has received data since the last call.</summary>
    public bool ConsumeNewTlsInputFlag()
    {
        if (!_hasNewTlsInput)
            return false;
        _hasNewTlsInput = false;
        return true;
    }

    public bool TryPollTlsEvent(out TlsEvent e)
    {
        e = default;
        return _tls is not null && _tls.TryPollEvent(out e);
    }

    /// <summary>Parses and validates the peer's transport parameters. Returns null if they are invalid.</summary>
    public TransportParameters? TryAcceptParameters(ReadOnlySpan<byte> encoded, out string reason)
    {
        var parameters = TransportParameters.TryParse(encoded, out var error);
        error ??= parameters?.Validate(senderIsServer: IsClient, _peerInitialId.GetValueOrDefault(), OriginalDestination, _retrySource);
        if (OffersMultipath && parameters?.InitialMaxPathId is not null)
        {
            // Multipath requires non-empty connection ids, because the destination id identifies a packet's path.
            error ??= _peerInitialId is { IsEmpty: false } ? null : "multipath without connection ids";
            Extensions = FrameExtensions.Multipath | (parameters.MaxPeerAddresses > 0 ? FrameExtensions.NatTraversal : FrameExtensions.None);
        }
        // Address discovery needs one side that requests the address and one that provides it, so the roles must differ.
        if (IsAddressDiscovery && parameters?.AddressDiscovery is { } role && role != LocalAddressDiscoveryRole)
            Extensions |= FrameExtensions.ObservedAddress;
        reason = error ?? "transport parameters"; // used only if null is returned
        if (error is not null)
            return null;
        PeerParameters = parameters;
        return parameters;
    }

    public void OnComplete() => IsComplete = true;

    /// <summary>On a server, queues HANDSHAKE_DONE and a NEW_TOKEN for the client's next connection.</summary>
    public void Confirm(byte[] newToken)
    {
        _handshakeDonePending = true;
        _newToken = newToken;
        _newTokenPending = true;
    }

    public void WriteFrames(ref FrameWriter writer, ref SentFrameList frames)
    {
        if (_handshakeDonePending && writer.TryWriteHandshakeDone())
        {
            _handshakeDonePending = false;
            frames.Add(new SentFrame(SentFrameKind.HandshakeDone));
        }
        if (_newTokenPending && writer.TryWriteNewToken(_newToken))
        {
            _newTokenPending = false;
            frames.Add(new SentFrame(SentFrameKind.NewToken));
        }
    }

    public void OnNewTokenAcknowledged() => _newToken = null;

    /// <summary>Schedules a lost HANDSHAKE_DONE or NEW_TOKEN frame for retransmission.</summary>
    public void OnLost(SentFrameKind kind)
    {
        if (kind == SentFrameKind.HandshakeDone)
            _handshakeDonePending = true;
        else
            _newTokenPending = _newToken is not null;
    }

    /// <summary>Exports keying material (RFC 8446 §7.5); false before the handshake is complete.</summary>
    public bool ExportKeyingMaterial(ReadOnlySpan<byte> label, ReadOnlySpan<byte> context, Span<byte> output) =>
        IsComplete && _tls is not null && _tls.ExportKeyingMaterial(label, context, output);

    public void Dispose() => _tls?.Dispose();

    private AddressDiscoveryRole LocalAddressDiscoveryRole => IsClient ? AddressDiscoveryRole.Requester : AddressDiscoveryRole.Provider;

    private bool IsAwaitingServer => IsClient && _retrySource is null && !HasReceivedAuthenticPacket;

    /// <summary>
    /// Starts TLS as a server. Called only when CRYPTO data arrives, to avoid the setup cost for Initial packets that contain no CRYPTO
    /// data.
    /// </summary>
    private TlsHandshakeCore StartServer(ConnectionIds ids)
    {
        _tls = TlsHandshakeCore.CreateServer(new TlsServerSettings
        {
            Identity = settings.Identity,
            Alpn = alpn,
            TransportParameters = EncodeParameters(ids),
            Random = settings.Random,
            CipherSuites = settings.CipherSuites,
            Groups = settings.Groups,
            KeyLog = settings.KeyLog,
            FixedX25519PrivateKey = settings.TestOptions.FixedX25519PrivateKey,
            Certificate = settings.CertificateProvider?.Invoke(),
        });
        _tls.Start();
        return _tls;
    }

    private byte[] EncodeParameters(ConnectionIds ids)
    {
        var encoded = (settings.CreateStreamLimits() with
        {
            OriginalDestinationConnectionId = IsClient ? null : OriginalDestination,
            MaxIdleTimeoutMilliseconds = (ulong)settings.IdleTimeout.TotalMilliseconds,
            StatelessResetToken = IsClient ? default : ids.GetInitialResetToken(),
            MaxUdpPayloadSize = settings.MaxUdpPayloadSize,
            ActiveConnectionIdLimit = (ulong)settings.ActiveConnectionIdLimit,
            InitialSourceConnectionId = ids.InitialLocalId,
            RetrySourceConnectionId = IsClient ? null : _retrySource,
            MaxDatagramFrameSize = settings.DatagramQueueLength > 0 ? ushort.MaxValue : 0ul,
            InitialMaxPathId = OffersMultipath ? PathTable.MaxPaths - 1 : null,
            AddressDiscovery = IsAddressDiscovery ? LocalAddressDiscoveryRole : null,
            MaxPeerAddresses = OffersMultipath ? AddressExchange.MaxPeerAddresses : default,
        }).Encode();
        return settings.TestOptions.RewriteTransportParameters?.Invoke(encoded) ?? encoded;
    }
}
