using Mosaik.Quic.Paths;
using Mosaik.Quic.Tls;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection;

// The receive path: splits datagrams into packets, decrypts them and drops duplicates (RFC 9000 §12, RFC 9001 §5).
internal sealed partial class QuicConnectionCore
{
    /// <summary>
    /// The maximum number of sent ACK-only packets that the peer has not acknowledged. A PING is added to about every 30th such packet to
    /// request an ACK, so a correct peer never approaches this limit.
    /// </summary>
    private const int MaxUnconfirmedAcks = 32_768;

    /// <summary>The limit on buffered packets that arrived before their keys (RFC 9001 §5.7).</summary>
    private const int MaxPacketsAwaitingKeys = 8;

    private List<(PathAddress Path, Ecn Ecn, byte[] Bytes, int DatagramLength)>? _packetsAwaitingKeys;       // created on demand during the handshake

    /// <summary>The number of packets that are buffered until their keys are available. For tests.</summary>
    public int AwaitingKeysCount => _packetsAwaitingKeys?.Count ?? 0;

    /// <summary>
    /// Processes a datagram and overwrites its bytes. <see cref="PollTransmit"/> later produces the responses for all processed datagrams
    /// together.
    /// </summary>
    public void HandleDatagram(TimeSpan now, in PathAddress address, Ecn ecn, Span<byte> datagram)
    {
        Statistics.BytesReceived += (ulong)datagram.Length;
        if (datagram.IsEmpty || State is ConnectionState.Draining or ConnectionState.Drained)
            return;
        SignalWork();
        var arrivalPath = _multipath is null ? _activePath : FindPath(_multipath, address, datagram);
        var packet = new IncomingPacket(now, arrivalPath ?? _activePath, address, ecn, datagram, datagram.Length);
        if (_closeSender is { } closeSender)
            OnDatagramWhileClosing(closeSender, packet);
        else if (arrivalPath is not null && arrivalPath.Addresses.TryAcceptDatagram(ref packet))
            HandlePackets(ref packet);
        else
            _trace?.OnPacketDropped(now, PacketDropReason.UnexpectedPath, datagram.Length);
        CheckInvariants();
    }

    /// <summary>Checks whether a datagram that could not be routed or decrypted is a stateless reset.</summary>
    public void HandleStatelessReset(TimeSpan now, ReadOnlySpan<byte> datagram)
    {
        var isReset = _ids.IsStatelessReset(datagram);
        foreach (var slot in PathSlots)
            isReset |= slot.Path is not null && slot.Ids.IsStatelessReset(datagram);
        if (IsAlive && isReset)
            EnterDraining(now, QuicCloseKind.StatelessReset);
        CheckInvariants();
    }

    private void HandlePackets(ref IncomingPacket packet)
    {
        var datagram = packet.Datagram;
        ConnectionId firstDestinationId = default;
        var anyDecrypted = false;
        for (var offset = 0; offset < datagram.Length && IsAlive; offset = packet.Header.End)
        {
            if (!PacketHeader.TryParse(datagram, offset, out packet.Header))
            {
                _trace?.OnPacketDropped(packet.Now, PacketDropReason.HeaderInvalid, datagram.Length - offset);
                break;
            }
            if (offset == 0)
                firstDestinationId = packet.Header.DestinationConnectionId;
            // RFC 9000 §12.2: ignore coalesced packets with a different destination id.
            if (offset == 0 || packet.Header.DestinationConnectionId == firstDestinationId)
                anyDecrypted |= HandlePacket(ref packet);
            else
                Drop(packet, PacketDropReason.ConnectionIdMismatch);
        }
        if (!anyDecrypted && (datagram[0] & PacketHeader.LongHeaderBit) == 0)
            HandleStatelessReset(packet.Now, datagram);
    }

    /// <summary>Returns true if the packet was authenticated.</summary>
    private bool HandlePacket(ref IncomingPacket packet)
    {
        switch (packet.Header.Type)
        {
            case PacketType.OneRtt:
                return HandleProtectedPacket(ref packet, EncryptionLevel.OneRtt);
            // Only clients may send tokens (RFC 9000 §17.2.2), and clients must pad Initial datagrams (§14.1).
            case PacketType.Initial when IsClient && packet.Header.TokenRange.Length != 0:
            case PacketType.Initial when !IsClient && packet.DatagramLength < PacketHeader.MinInitialDatagramSize:
                Drop(packet, PacketDropReason.HeaderInvalid);
                return false;
            case PacketType.Initial:
                return HandleProtectedPacket(ref packet, EncryptionLevel.Initial);
            case PacketType.Handshake:
                return HandleProtectedPacket(ref packet, EncryptionLevel.Handshake);
            case PacketType.Retry:
                HandleRetry(packet);
                return false;
            case PacketType.VersionNegotiation:
                HandleVersionNegotiation(packet);
                return false;
            default:
                Drop(packet, PacketDropReason.Unexpected);
                return false;
        }
    }

    private bool HandleProtectedPacket(ref IncomingPacket packet, EncryptionLevel level)
    {
        packet.Level = level;
        packet.Space = (level == EncryptionLevel.OneRtt ? packet.ArrivalPath.ApplicationLevel : _levels[level]).Space;
        // HasSample is false if the packet is too short for its header protection to be removed.
        if (packet.Header.HasSample && level != EncryptionLevel.OneRtt && _handshake.IsSourceIdMismatch(packet.Header))
        {
            Drop(packet, PacketDropReason.ConnectionIdMismatch);
            return false;
        }
        var result = packet.Header.HasSample ? _levels.Decrypt(ref packet, IsHandshakeComplete) : DecryptionResult.HeaderInvalid;
        switch (result)
        {
            case DecryptionResult.Decrypted when packet.Number > PacketNumber.MaxValue || PacketHeader.HasReservedBits(packet.Bytes[0]):
                CloseWithError(packet.Now, QuicError.ProtocolViolation, frameType: 0, "reserved bits are set");
                return true;
            case DecryptionResult.Decrypted:
                OnPacketDecrypted(ref packet);
                return true;
            case DecryptionResult.UpdateViolation:
                CloseWithError(packet.Now, QuicError.KeyUpdateError, frameType: 0, OneRttKeys.ViolationReason);
                return true;
            case DecryptionResult.NoKeys:
                BufferUntilKeysArrive(packet);
                return false;
            case DecryptionResult.HeaderInvalid:
                Drop(packet, PacketDropReason.HeaderInvalid);
                return false;
            default:
                Statistics.DecryptionFailures++;
                Drop(packet, PacketDropReason.AuthenticationFailed);
                if (result == DecryptionResult.IntegrityLimitReached)
                    CloseWithError(packet.Now, QuicError.AeadLimitReached, frameType: 0, "integrity limit of the packet keys");
                return false;
        }
    }

    private void OnPacketDecrypted(ref IncomingPacket packet)
    {
        var space = packet.Space;
        var isNewest = space.Received.Largest is not { } largest || packet.Number > largest;
        // A client drops packets from unknown addresses, except for the server's NAT traversal probes.
        var isNatProbe = packet.IsFromUnknownAddress && _multipath is not null && IsProbingPacket(packet);
        if (!isNatProbe && !packet.ArrivalPath.Addresses.ShouldProcess(packet, isNewest))
        {
            Drop(packet, PacketDropReason.UnexpectedPath);
            return;
        }
        if (space.Received.IsDuplicate(packet.Number))
        {
            Statistics.DuplicatePackets++;
            Drop(packet, PacketDropReason.Duplicate);
            return;
        }
        space.Received.TryAdd(packet.Number);
        Statistics.PacketsReceived++;
        _trace?.OnPacketReceived(packet.Now, packet.Level, packet.ArrivalPath.Id, packet.Number, packet.Size, packet.Payload);
        _multipath?.OnPacket(packet.Now, packet.ArrivalPath);
        OnAuthenticated(packet);
        if (!ProcessFrames(ref packet))
            return;
        space.OnPacketReceived(packet.Now, packet.Number, packet.Size, packet.IsAckEliciting, packet.Ecn);
        if (space.Sent.AckOnlyCount > MaxUnconfirmedAcks)
        {
            CloseWithError(packet.Now, QuicError.ProtocolViolation, frameType: 0, "nothing is acknowledged");
            return;
        }
        // Connection migration: only the newest non-probing packet may change the client's address (RFC 9000 §9.3).
        if (packet.Level == EncryptionLevel.OneRtt && isNewest && !packet.IsProbing)
            packet.ArrivalPath.Addresses.FollowClientAddress(packet);
        if (_handshake.ConsumeNewTlsInputFlag())
            DrainTlsEvents(packet.Now);
    }

    /// <summary>Updates the idle timer, the peer's id and address validation (RFC 9000 §7.2, §8.1, §10.1; RFC 9001 §4.9.1).</summary>
    private void OnAuthenticated(in IncomingPacket packet)
    {
        _idleTimer.OnReceived(packet.Now);
        if (packet.Level == EncryptionLevel.OneRtt)
            return;
        if (_handshake.TryAdoptPeerId(packet.Header.SourceConnectionId))
            RemoteIds.SetInitial(packet.Header.SourceConnectionId);
        if (packet.Level != EncryptionLevel.Handshake || IsClient)
            return;
        _addresses.OnHandshakePacket(packet);
        _levels.Discard(packet.Now, EncryptionLevel.Initial);
    }

    private void BufferUntilKeysArrive(in IncomingPacket packet)
    {
        if (_levels[packet.Level].IsDiscarded)
            Drop(packet, PacketDropReason.KeysDiscarded);
        else if (State != ConnectionState.Handshaking || AwaitingKeysCount == MaxPacketsAwaitingKeys || (ulong)packet.Size > _settings.MaxUdpPayloadSize)
            Drop(packet, PacketDropReason.KeysUnavailable);
        else
            (_packetsAwaitingKeys ??= []).Add((packet.Address, packet.Ecn, packet.Bytes.ToArray(), packet.DatagramLength));
    }

    /// <summary>Retries the buffered packets after keys were installed.</summary>
    private void RetryPacketsAwaitingKeys(TimeSpan now)
    {
        var bufferedPackets = _packetsAwaitingKeys;
        _packetsAwaitingKeys = null;   // a packet that still has no keys is buffered again
        foreach (var buffered in bufferedPackets ?? [])
        {
            // The amplification allowance must come from the packet's own datagram, not from the datagram that delivered the keys.
            var packet = new IncomingPacket(now, _activePath, buffered.Path, buffered.Ecn, buffered.Bytes, buffered.DatagramLength);
            if (IsAlive && PacketHeader.TryParse(buffered.Bytes, 0, out packet.Header))
                HandlePacket(ref packet);
        }
    }

    private void Drop(in IncomingPacket packet, PacketDropReason reason) => _trace?.OnPacketDropped(packet.Now, reason, packet.Size);
}
