using System.Buffers;
using System.Buffers.Binary;
using Mosaik.Quic.Connection;
using Mosaik.Quic.Crypto;
using Mosaik.Quic.Paths;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Endpoint;

// Routes each received datagram to a connection by its destination connection id. If the id is unknown, an Initial packet may start a new
// connection: HandleFirstInitial checks the endpoint's limits, validates the client's address, test-decrypts the packet, and only then
// creates the connection.
internal sealed partial class QuicEndpointCore
{
    /// <summary>The minimum destination id length in a client's first Initial packet (RFC 9000 §7.2).</summary>
    private const int MinFirstDestinationLength = 8;

    /// <summary>Handles one datagram, overwriting its bytes, and outputs the connection that received it, if any.</summary>
    public DatagramOutcome HandleDatagram(
        TimeSpan now, in PathAddress path, Ecn ecn, Span<byte> datagram, out QuicConnectionCore? connection)
    {
        connection = null;
        if (datagram.IsEmpty)
        {
            Statistics.EmptyDatagrams++;
            return DatagramOutcome.Dropped;
        }
        if ((datagram[0] & PacketHeader.LongHeaderBit) != 0)
            return RouteLongHeader(now, path, ecn, datagram, out connection);
        if (datagram.Length < 1 + ConnectionId.LocalLength)
            return DatagramOutcome.Dropped;
        var id = BinaryPrimitives.ReadUInt64BigEndian(datagram[1..]);
        if (_byIssuedConnectionId.TryGetValue(id, out connection))
        {
            connection.HandleDatagram(now, path, ecn, datagram);
            return DatagramOutcome.Routed;
        }
        if (TryHandleStatelessReset(now, datagram, out connection))
            return DatagramOutcome.Routed;
        if (datagram[0] < PacketHeader.FixedBit)
            return DatagramOutcome.NonQuic; // RFC 9443 §2
        return TryQueueStatelessReset(now, path, ConnectionId.FromUInt64(id), datagram.Length)
            ? DatagramOutcome.Replied
            : DatagramOutcome.Dropped;
    }

    private bool TryHandleStatelessReset(TimeSpan now, ReadOnlySpan<byte> datagram, out QuicConnectionCore? connection)
    {
        connection = null;
        if (datagram.Length < StatelessResetToken.MinDatagramLength || _byResetToken.Count == 0)
            return false;
        var key = _resetTokenHash.Compute(datagram[^StatelessResetToken.Length..]);
        if (!_byResetToken.TryGetValue(key, out var candidates))
            return false;
        // Iterate backward, because handling a reset can remove the connection from the list.
        for (var i = candidates.Count - 1; i >= 0; i--)
        {
            connection = candidates[i];
            connection.HandleStatelessReset(now, datagram);
        }
        return true;
    }

    private DatagramOutcome RouteLongHeader(
        TimeSpan now, in PathAddress path, Ecn ecn, Span<byte> datagram, out QuicConnectionCore? connection)
    {
        connection = null;
        if (!PacketHeader.TryParse(datagram, 0, out var header))
            return DatagramOutcome.Dropped;
        var destination = header.DestinationConnectionId;
        if ((destination.Length == ConnectionId.LocalLength && _byIssuedConnectionId.TryGetValue(destination.AsUInt64, out connection))
            || _byClientChosenConnectionId.TryGetValue(destination, out connection))
        {
            connection.HandleDatagram(now, path, ecn, datagram);
            return DatagramOutcome.Routed;
        }
        return header.Type switch
        {
            PacketType.UnknownVersion => TryQueueVersionNegotiation(now, path, datagram, header),
            // A socket that is dedicated to one outgoing connection (nonzero id) accepts no connections.
            PacketType.Initial when path.DedicatedSocketId == 0 => HandleFirstInitial(now, path, ecn, datagram, header, out connection),
            _ => DatagramOutcome.Dropped,
        };
    }

    private DatagramOutcome HandleFirstInitial(
        TimeSpan now, in PathAddress path, Ecn ecn, Span<byte> datagram, in PacketHeader header,
        out QuicConnectionCore? connection)
    {
        connection = null;
        var acceptsConnections = AcceptedAlpn.Count > 0;
        if (!acceptsConnections || datagram.Length < PacketHeader.MinInitialDatagramSize)
            return DatagramOutcome.Dropped;
        if (header.DestinationConnectionId.Length < MinFirstDestinationLength || !header.HasSample)
            return DatagramOutcome.Dropped; // without the ciphertext sample, header protection cannot be removed (RFC 9001 §5.4.2)
        if (UnfinishedHandshakeCount >= _settings.MaxUnfinishedHandshakes)
        {
            Statistics.HandshakesDropped++;
            return DatagramOutcome.Dropped;
        }
        if (_connectionsByNumber.Count >= _settings.MaxConnections || AwaitingAcceptCount >= _settings.AcceptQueueCapacity)
            return TryQueueClose(path, header, QuicError.ConnectionRefused);

        var originalDestination = header.DestinationConnectionId;
        ConnectionId? retrySource = null;
        ReadOnlySpan<byte> token = datagram.Slice(header.TokenRange.Offset, header.TokenRange.Length);
        // The token can come from an earlier connection's NEW_TOKEN frame or from a Retry packet. Either validates the address.
        var isValidatedByNewToken = TryRedeemToken(now, path, token);
        switch (RetryToken.Validate(
            _addressValidationKey, now, path.Remote, header.DestinationConnectionId, token, out var tokenDestination))
        {
            case RetryTokenStatus.Valid:
                originalDestination = tokenDestination;
                retrySource = header.DestinationConnectionId;
                break;
            case RetryTokenStatus.AddressMismatch:
                return DatagramOutcome.Dropped;
            case RetryTokenStatus.Stale:
                // The client has already followed a Retry. If we ignored the token, our transport parameters would omit that Retry and the
                // client would reject them.
                return TryQueueClose(path, header, QuicError.InvalidToken);
            case RetryTokenStatus.Unknown when !isValidatedByNewToken && UnfinishedHandshakeCount >= _settings.HandshakePressureThreshold:
                return TryQueueRetry(now, path, header);
        }

        // Limit the handshakes per source (an IPv4 address or IPv6 /64 prefix). Only validated addresses count, because others can be spoofed.
        SourceKey? source = isValidatedByNewToken || retrySource is not null ? SourceKey.FromAddress(path.Remote.Address) : null;
        if (source is { } validatedSource && IsSourceAtLimit(validatedSource))
        {
            Statistics.HandshakesDropped++;
            return DatagramOutcome.Dropped;
        }

        Span<byte> id = stackalloc byte[ConnectionId.MaxLength];
        id = id[..header.DestinationConnectionId.CopyTo(id)];
        var clientKeys = InitialKeys.DeriveClient(id);
        if (!CanDecrypt(clientKeys, datagram[header.Start..header.End], header.PacketNumberOffset - header.Start))
        {
            // Do not allocate a connection for an Initial that cannot be decrypted.
            clientKeys.Dispose();
            return DatagramOutcome.Dropped;
        }

        connection = QuicConnectionCore.Accept(
            _settings.Connection, this, ++_lastConnectionNumber, now, path, AcceptedAlpn,
            originalDestination, (clientKeys, InitialKeys.DeriveServer(id)), retrySource, isValidatedByNewToken);
        connection.HandleDatagram(now, path, ecn, datagram);
        if (!connection.HasReceivedAuthenticPacket)
        {
            // The packet decrypted but failed the basic header checks, so keep no state for it.
            connection.Discard(now);
            _byIssuedConnectionId.Remove(connection.InitialLocalId.AsUInt64);
            connection = null;
            return DatagramOutcome.Dropped;
        }
        RegisterIncomingHandshake(connection, header.DestinationConnectionId, source);
        return DatagramOutcome.Accepted;
    }

    private void RegisterIncomingHandshake(QuicConnectionCore connection, in ConnectionId clientChosenId, SourceKey? source)
    {
        Register(connection);
        connection.Bookkeeping.FirstDestination = clientChosenId;
        _byClientChosenConnectionId.Add(clientChosenId, connection);
        connection.Bookkeeping.IsUnfinishedHandshake = true;
        connection.Bookkeeping.Source = source;
        UnfinishedHandshakeCount++;
        if (source is { } sourceKey)
            _handshakeCountBySource[sourceKey] = _handshakeCountBySource.GetValueOrDefault(sourceKey) + 1;
        Statistics.IncomingHandshakesStarted++;
    }

    /// <summary>Checks whether a packet decrypts with these keys, without modifying it.</summary>
    private static bool CanDecrypt(PacketKeys keys, ReadOnlySpan<byte> packet, int numberOffset)
    {
        var copy = ArrayPool<byte>.Shared.Rent(packet.Length);
        try
        {
            var bytes = copy.AsSpan(0, packet.Length);
            packet.CopyTo(bytes);
            if (!PacketProtection.TryRemoveHeaderProtection(
                    keys.HeaderProtection, bytes, numberOffset, out var numberLength, out var truncatedNumber))
            {
                return false;
            }
            var headerLength = numberOffset + numberLength;
            var packetNumber = PacketNumber.Decode(truncatedNumber, numberLength, largestReceived: null);
            return keys.TryOpen(packetNumber, bytes[..headerLength], bytes[headerLength..]);
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(copy);
        }
    }

    private bool IsSourceAtLimit(SourceKey source) =>
        UnfinishedHandshakeCount >= _settings.HandshakePressureThreshold
        && _handshakeCountBySource.GetValueOrDefault(source) >= _settings.MaxUnfinishedHandshakesPerSource;
}
