using System.Buffers.Binary;
using Mosaik.Quic.Connection.Multipath;
using Mosaik.Quic.Crypto;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Streams;
using Mosaik.Quic.Tls;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection;

/// <summary>
/// What both ends agree on and how far they are: TLS, transport parameters, the ids and tokens of the first packets, and the
/// frames with which a server ends the handshake (RFC 9000 §6, §7, §17.2.5; RFC 9001 §4).
/// </summary>
internal sealed class ConnectionHandshake : IDisposable
{
    private readonly ConnectionSettings _settings;
    private readonly bool _isClient;
    private readonly IReadOnlyList<string> _alpn;
    private TlsHandshakeCore? _tls;
    private ConnectionId? _retrySource;
    private ConnectionId? _peerInitialId;
    private bool _hasTlsNews;
    private bool _handshakeDonePending;
    private byte[]? _newToken;              // for the client, until it has it
    private bool _newTokenPending;

    /// <summary>A handshake that has not begun.</summary>
    /// <param name="settings">What all connections share.</param>
    /// <param name="isClient">Our role.</param>
    /// <param name="alpn">Protocols by preference.</param>
    /// <param name="originalDestination">The destination id of the client's very first Initial.</param>
    /// <param name="retrySource">On a server, the source id of its Retry.</param>
    /// <param name="token">On a client, the token of an earlier connection.</param>
    public ConnectionHandshake(
        ConnectionSettings settings, bool isClient, IReadOnlyList<string> alpn, in ConnectionId originalDestination,
        ConnectionId? retrySource = null, byte[]? token = null)
    {
        _settings = settings;
        _isClient = isClient;
        _alpn = alpn;
        OriginalDestination = originalDestination;
        _retrySource = retrySource;
        Token = token ?? [];
    }

    /// <summary>Our role.</summary>
    public bool IsClient => _isClient;

    /// <summary>Whether our parameters offer multipath and NAT traversal.</summary>
    public bool OffersMultipath { get; init; }

    /// <summary>Whether the connection is one of address discovery: with an anonymous client, and for nothing else.</summary>
    public bool DiscoversAddress { get; init; }

    /// <summary>On the client of such a one: the certificates of the server.</summary>
    public IReadOnlyList<byte[]> PeerCertificates => _tls?.PeerCertificates ?? [];

    /// <summary>What both ends have agreed on, once the peer's parameters are known.</summary>
    public FrameExtensions Extensions { get; private set; }

    /// <summary>The destination id of the client's very first Initial.</summary>
    public ConnectionId OriginalDestination { get; }

    /// <summary>What a client shows in its Initial packets.</summary>
    public byte[] Token { get; private set; }

    /// <summary>The peer's transport parameters, once they are known.</summary>
    public TransportParameters? PeerParameters { get; private set; }

    /// <summary>Whether TLS is done.</summary>
    public bool IsComplete { get; private set; }

    /// <summary>Whether any packet of the peer was authentic.</summary>
    public bool HasHeardPeer => _peerInitialId is not null;

    /// <summary>The authenticated key of the peer; empty before the handshake is complete.</summary>
    public ReadOnlyMemory<byte> PeerPublicKey => IsComplete && _tls is not null ? _tls.PeerPublicKey : default;

    /// <summary>On a client that was answered by another key than the dialled one: that key.</summary>
    public ReadOnlyMemory<byte> UnexpectedPeerKey => _tls is null ? default : _tls.UnexpectedPeerKey;

    /// <summary>The application protocol agreed on; empty before the handshake is complete.</summary>
    public string Alpn => IsComplete ? _tls?.Alpn ?? "" : "";

    /// <summary>Whether HANDSHAKE_DONE or NEW_TOKEN waits to be written.</summary>
    public bool HasPendingFrames => _handshakeDonePending || _newTokenPending;

    /// <summary>Begins as the client of the peer with this key.</summary>
    public void StartClient(ConnectionIds ids, ReadOnlyMemory<byte> peerKey, string? serverName)
    {
        _tls = TlsHandshakeCore.Client(new TlsClientSettings
        {
            Identity = _settings.Identity,
            Alpn = _alpn,
            TransportParameters = EncodeParameters(ids),
            Random = _settings.Random,
            CipherSuites = _settings.CipherSuites,
            Groups = _settings.Groups,
            KeyLog = _settings.KeyLog,
            FixedX25519PrivateKey = _settings.Knobs.FixedX25519PrivateKey,
            ExpectedPeerKey = peerKey,
            IsAnonymous = DiscoversAddress,
            ServerName = _settings.Knobs.OmitServerName ? null : serverName,
        });
        _tls.Start();
    }

    /// <summary>Whether a long header has another source id than the peer's first packet, which fixes it (RFC 9000 §7.2).</summary>
    public bool IsOtherSource(in PacketHeader header) => _peerInitialId is { } known && header.SourceConnectionId != known;

    /// <summary>Notes the source id of an authentic packet; true if it is the first.</summary>
    public bool TryAdoptPeerId(in ConnectionId id)
    {
        if (HasHeardPeer)
            return false;
        _peerInitialId = id;
        return true;
    }

    /// <summary>
    /// Takes id and token of a Retry; false if it has to be ignored. It counts once, before anything authentic has arrived, and
    /// never with the id that we use already (RFC 9000 §17.2.5.2).
    /// </summary>
    public bool TryFollowRetry(in IncomingPacket packet)
    {
        Span<byte> original = stackalloc byte[ConnectionId.MaxLength];
        original = original[..OriginalDestination.CopyTo(original)];
        if (!IsUnansweredClient || packet.Header.SourceConnectionId == OriginalDestination
            || !RetryIntegrityTag.Verify(original, packet.Bytes))
        {
            return false;
        }
        _retrySource = packet.Header.SourceConnectionId;
        Token = packet.Datagram.Slice(packet.Header.TokenRange.Offset, packet.Header.TokenRange.Length).ToArray();
        return true;
    }

    /// <summary>Whether a Version Negotiation packet answers us. A list with the version we use does not (RFC 9000 §6.2).</summary>
    public bool IsRefusedBy(in IncomingPacket packet)
    {
        if (!IsUnansweredClient || packet.Header.SourceConnectionId != OriginalDestination)
            return false;
        (var offset, var length) = packet.Header.VersionsRange;
        for (var list = packet.Datagram.Slice(offset, length); !list.IsEmpty; list = list[4..])
        {
            if (BinaryPrimitives.ReadUInt32BigEndian(list) == _settings.InitialVersion)
                return false;
        }
        return true;
    }

    /// <summary>Gives the CRYPTO data that is in order to TLS; returns its alert if it refuses.</summary>
    public QuicError? Receive(ConnectionIds ids, EncryptionLevel level, CryptoStream crypto, out string reason)
    {
        var tls = _tls ?? StartServer(ids);
        while (!crypto.Readable.IsEmpty)
        {
            var chunk = crypto.Readable;
            var accepted = tls.Receive(level, chunk);
            crypto.Advance(chunk.Length);
            if (!accepted)
            {
                reason = tls.Reason ?? "";
                return (QuicError)tls.ErrorCode;
            }
        }
        _hasTlsNews = true;
        reason = "";
        return null;
    }

    /// <summary>Whether TLS has received something since this was last asked.</summary>
    public bool TakeTlsNews()
    {
        if (!_hasTlsNews)
            return false;
        _hasTlsNews = false;
        return true;
    }

    /// <summary>What TLS wants done next.</summary>
    public bool TryPollTlsEvent(out TlsEvent e)
    {
        e = default;
        return _tls is not null && _tls.TryPollEvent(out e);
    }

    /// <summary>Reads and checks the peer's transport parameters; null if they are wrong.</summary>
    public TransportParameters? TryAcceptParameters(ReadOnlySpan<byte> encoded, out string reason)
    {
        var parameters = TransportParameters.TryParse(encoded, out var wrong);
        wrong ??= parameters?.Validate(senderIsServer: _isClient, _peerInitialId.GetValueOrDefault(), OriginalDestination, _retrySource);
        if (OffersMultipath && parameters?.InitialMaxPathId is not null)
        {
            // Nothing but the destination id tells on which path a packet is.
            wrong ??= _peerInitialId is { IsEmpty: false } ? null : "multipath without connection ids";
            Extensions = FrameExtensions.Multipath | (parameters.MaxPeerAddresses > 0 ? FrameExtensions.NatTraversal : FrameExtensions.None);
        }
        if (DiscoversAddress && parameters?.AddressDiscovery is { } role && role != OwnRole)
            Extensions |= FrameExtensions.ObservedAddress;
        reason = wrong ?? "transport parameters";
        return wrong is null ? PeerParameters = parameters : null;
    }

    /// <summary>TLS is done.</summary>
    public void OnComplete() => IsComplete = true;

    /// <summary>A server tells its client that the handshake is confirmed, and gives it a token for the next one.</summary>
    public void Confirm(byte[] newToken)
    {
        _handshakeDonePending = true;
        _newToken = newToken;
        _newTokenPending = true;
    }

    /// <summary>Writes what fits of HANDSHAKE_DONE and NEW_TOKEN.</summary>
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

    /// <summary>The client has its token.</summary>
    public void OnNewTokenAcknowledged() => _newToken = null;

    /// <summary>HANDSHAKE_DONE or NEW_TOKEN is to be sent again.</summary>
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

    /// <inheritdoc/>
    public void Dispose() => _tls?.Dispose();

    private AddressDiscoveryRole OwnRole => _isClient ? AddressDiscoveryRole.Asks : AddressDiscoveryRole.Tells;

    private bool IsUnansweredClient => _isClient && _retrySource is null && !HasHeardPeer;

    /// <summary>With the first CRYPTO data: an Initial without any is not worth it.</summary>
    private TlsHandshakeCore StartServer(ConnectionIds ids)
    {
        _tls = TlsHandshakeCore.Server(new TlsServerSettings
        {
            Identity = _settings.Identity,
            Alpn = _alpn,
            TransportParameters = EncodeParameters(ids),
            Random = _settings.Random,
            CipherSuites = _settings.CipherSuites,
            Groups = _settings.Groups,
            KeyLog = _settings.KeyLog,
            FixedX25519PrivateKey = _settings.Knobs.FixedX25519PrivateKey,
            Certificate = _settings.Certificate?.Invoke(),
        });
        _tls.Start();
        return _tls;
    }

    private byte[] EncodeParameters(ConnectionIds ids)
    {
        var encoded = new TransportParameters
        {
            OriginalDestinationConnectionId = _isClient ? null : OriginalDestination,
            MaxIdleTimeoutMilliseconds = (ulong)_settings.IdleTimeout.TotalMilliseconds,
            StatelessResetToken = _isClient ? default : ids.InitialResetToken(),
            MaxUdpPayloadSize = _settings.MaxUdpPayloadSize,
            InitialMaxData = _settings.ConnectionReceiveWindow,
            InitialMaxStreamDataBidiLocal = _settings.StreamReceiveWindow,
            InitialMaxStreamDataBidiRemote = _settings.StreamReceiveWindow,
            InitialMaxStreamDataUni = _settings.StreamReceiveWindow,
            InitialMaxStreamsBidi = _settings.MaxBidirectionalStreams,
            InitialMaxStreamsUni = _settings.MaxUnidirectionalStreams,
            ActiveConnectionIdLimit = (ulong)_settings.ActiveConnectionIdLimit,
            InitialSourceConnectionId = ids.LocalInitial,
            RetrySourceConnectionId = _isClient ? null : _retrySource,
            MaxDatagramFrameSize = _settings.DatagramQueueLength > 0 ? ushort.MaxValue : 0ul,
            InitialMaxPathId = OffersMultipath ? PathTable.MaxPaths - 1 : null,
            AddressDiscovery = DiscoversAddress ? OwnRole : null,
            MaxPeerAddresses = OffersMultipath ? AddressExchange.MaxPeerAddresses : default,
        }.Encode();
        return _settings.Knobs.TransportParameters?.Invoke(encoded) ?? encoded;
    }
}
