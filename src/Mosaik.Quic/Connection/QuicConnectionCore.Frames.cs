using Mosaik.Quic.Recovery;
using Mosaik.Quic.Streams;
using Mosaik.Quic.Tls;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection;

// Dispatches received frames (RFC 9000 §19) and handles the acknowledgement or loss of sent frames (§13.3). The fields of a SentFrame
// depend on its kind. For Ack and MtuProbe, Id is the path id, and an Ack's Offset is its largest packet number. For NewConnectionId and
// RetireConnectionId, Id is the sequence number and Offset is the path id.
internal sealed partial class QuicConnectionCore
{
    /// <summary>The application error code for a peer that resets streams too fast.</summary>
    private const ulong RapidResetCloseCode = 400;

    private RapidResetDetector _rapidResetDetector;

    /// <summary>Returns false if the packet closed the connection.</summary>
    private bool ProcessFrames(ref IncomingPacket packet)
    {
        packet.IsAckEliciting = false;
        packet.IsProbing = true;
        var reader = new FrameReader(packet.Payload, packet.Header.Type, receiverIsServer: !IsClient, _handshake.Extensions);
        while (reader.TryRead(out var frame))
        {
            packet.IsAckEliciting |= FrameTypes.IsAckEliciting(frame.Type);
            packet.IsProbing &= FrameTypes.IsProbing(frame.Type);
            if (frame.Type is FrameType.Padding or FrameType.Ping)
                continue;
            if (HandleFrame(packet, frame, out var reasonIfError) is { } error)
                CloseWithError(packet.Now, error, reader.LastFrameType, reasonIfError);
            if (!IsAlive)
                return false;
        }
        if (reader.Error is not { } readError)
            return true;
        CloseWithError(packet.Now, readError, reader.LastFrameType, reader.Reason ?? "");
        return false;
    }

    private QuicError? HandleFrame(in IncomingPacket packet, in Frame frame, out string reasonIfError)
    {
        reasonIfError = "";
        switch (frame.Type)
        {
            case FrameType.Stream:
                reasonIfError = "stream data";
                return _streams.OnStream(frame.StreamId, frame.Offset, frame.Data, frame.Fin);
            case FrameType.Ack or FrameType.AckEcn:
                return OnAck(packet, frame, out reasonIfError);
            case FrameType.Crypto:
                return OnCrypto(packet, frame, out reasonIfError);
            case FrameType.ConnectionClose or FrameType.ApplicationClose:
                OnConnectionClose(packet.Now, frame);
                return null;
            case FrameType.HandshakeDone:
                OnHandshakeConfirmed(packet.Now);
                return null;
            case FrameType.NewToken:
                _owner.StoreAddressToken(this, frame.Data);
                return null;
            case FrameType.NewConnectionId:
                reasonIfError = "connection ids";
                return FindConnectionIds(frame.PathId) is { } pathIds ? pathIds.OnNewConnectionId(frame) : OnFrameForClosedPath(frame.PathId);
            case FrameType.RetireConnectionId:
                reasonIfError = "retired connection id";
                return FindConnectionIds(frame.PathId) is { } ids ? ids.OnRetireConnectionId(packet, frame) : OnFrameForClosedPath(frame.PathId);
            case FrameType.Datagram when _datagrams is not null:
                _datagrams.OnReceived(frame.Data);
                _events.Raise(ConnectionEventKind.Datagram);
                return null;
            case FrameType.Datagram:
                reasonIfError = "DATAGRAM frames are not enabled";
                return QuicError.ProtocolViolation;
            case FrameType.PathChallenge:
                packet.ArrivalPath.Addresses.OnPathChallenge(packet, frame.PathData);
                return null;
            case FrameType.PathResponse when _multipath is not null:
                _multipath.OnPathResponse(packet.Now, frame.PathData);
                return null;
            case FrameType.PathResponse:
                _addresses.OnPathResponse(packet.Now, frame.PathData);
                return null;
            case FrameType.ObservedAddress:
                if (_addressReports!.TryAccept(frame))   // FrameReader accepts only negotiated frame types
                    _events.Raise(ConnectionEventKind.AddressObserved);
                return null;
            case >= FrameType.PathAbandon: // the multipath and NAT traversal frames
                reasonIfError = "path id exceeds the limit";
                return _multipath!.OnFrame(packet.Now, frame);  // FrameReader accepts only negotiated frame types
            default:
                reasonIfError = "stream control";
                return HandleStreamControl(packet.Now, frame);
        }
    }

    private QuicError? HandleStreamControl(TimeSpan now, in Frame frame)
    {
        switch (frame.Type)
        {
            case FrameType.ResetStream:
                var error = _streams.OnResetStream(frame.StreamId, frame.ErrorCode, frame.FinalSize);
                if (_rapidResetDetector.CheckRateExceeded(now, _streams.EarlyResetCount))
                    Close(now, RapidResetCloseCode, "streams are reset too fast");
                return error;
            case FrameType.StopSending:
                return _streams.OnStopSending(frame.StreamId, frame.ErrorCode);
            case FrameType.MaxData:
                return _streams.OnMaxData(frame.Limit);
            case FrameType.MaxStreamData:
                return _streams.OnMaxStreamData(frame.StreamId, frame.Limit);
            case FrameType.MaxStreamsBidirectional or FrameType.MaxStreamsUnidirectional:
                return _streams.OnMaxStreams(frame.Type == FrameType.MaxStreamsBidirectional, frame.Limit);
            case FrameType.DataBlocked:
                return null;    // informational: credit is granted when the application reads
            case FrameType.StreamDataBlocked:
                return _streams.OnStreamDataBlocked(frame.StreamId);
            case FrameType.StreamsBlockedBidirectional or FrameType.StreamsBlockedUnidirectional:
                return _streams.OnStreamsBlocked(frame.Type == FrameType.StreamsBlockedBidirectional, frame.Limit);
            default:
                // Unreachable: FrameReader rejects unknown types, and every known type has a case.
                return QuicError.FrameEncodingError;
        }
    }

    private QuicError? OnAck(in IncomingPacket packet, in Frame frame, out string reasonIfError)
    {
        reasonIfError = "acknowledgement of a packet that was never sent";

        // Only a multipath connection can lack the path. No packet was ever sent on an unused path, so nothing can be acknowledged there.
        if (FindPathById(frame.PathId) is not { } path)
            return _multipath!.Table.Find(frame.PathId) is { IsUnused: true } ? QuicError.ProtocolViolation : OnFrameForClosedPath(frame.PathId);
        var loss = path.Loss;
        if (loss.BeginAck(packet.Space.Id, frame.LargestAcknowledged, frame.AckDelay) is { } error)
            return error;

        // Check whether the ACK confirms a key update. With multipath, each path does this itself, because it has its own packet numbers.
        if (packet.Level == EncryptionLevel.OneRtt && _multipath is not null)
        {
            path.OnAcknowledged(frame.LargestAcknowledged, OneRttKeys);
        }
        else if (packet.Level == EncryptionLevel.OneRtt && !OneRttKeys.OnAcknowledged(frame.LargestAcknowledged, packet.KeyGeneration))
        {
            reasonIfError = "old keys used to acknowledge a packet with new keys";
            return QuicError.KeyUpdateError;
        }
        foreach (var range in frame.AckRanges)
        {
            if (loss.ProcessAckRange(range.Smallest, range.Largest) is { } rangeError)
                return rangeError;
        }
        EcnCounts? ecn = frame.Type == FrameType.AckEcn ? frame.EcnCounts : null;
        var previousLostCount = loss.LostPacketCount;
        loss.EndAck(packet.Now, ecn);
        path.Mtu.Update(packet.Now);
        TraceRecovery(packet.Now, loss, packet.Level, previousLostCount);
        return null;
    }

    private void TraceRecovery(TimeSpan now, LossDetector loss, EncryptionLevel level, ulong previousLostCount)
    {
        if (_trace is null)
            return;
        if (loss.LostPacketCount != previousLostCount)
            _trace.OnPacketsLost(now, level, (int)(loss.LostPacketCount - previousLostCount));
        if (loss == _loss) // only the active path's metrics are traced
            _trace.OnMetricsUpdated(now, loss.Rtt.Smoothed, loss.Congestion.Window, loss.Congestion.BytesInFlight);
    }

    void ISentFrameHandler.OnFramesAcknowledged(PacketSpaceId space, ReadOnlySpan<SentFrame> frames)
    {
        Statistics.PacketsAcknowledged++;
        var state = _levels.All[(int)space];
        foreach (ref readonly var frame in frames)
        {
            switch (frame.Kind)
            {
                case SentFrameKind.Ack:
                    FindPathById(frame.Id)?.Loss[space].Received.RemoveThrough(frame.Offset);
                    break;
                case SentFrameKind.Crypto:
                    state.Crypto.OnAcknowledged(frame);
                    break;
                case SentFrameKind.RetireConnectionId:
                    FindConnectionIds(frame.Offset)?.Remote.OnAcknowledged(frame.Id);
                    break;
                case SentFrameKind.MtuProbe:
                    FindPathById(frame.Id)?.Mtu.OnAcknowledged(frame.Length);
                    break;
                case SentFrameKind.NewToken:
                    _handshake.OnNewTokenAcknowledged();
                    break;
                case SentFrameKind.HandshakeDone or SentFrameKind.Ping or SentFrameKind.NewConnectionId
                    or SentFrameKind.PathChallenge or SentFrameKind.PathResponse or SentFrameKind.Datagram or SentFrameKind.ObservedAddress:
                    break;
                case >= SentFrameKind.PathAbandon: // the multipath and NAT traversal frames
                    _multipath!.OnAcknowledged(frame);  // only _multipath sends these frames
                    break;
                default:
                    Statistics.StreamBytesAcknowledged += (ulong)frame.Length;
                    _streams.OnAcknowledged(frame);
                    break;
            }
        }
    }

    void ISentFrameHandler.OnFramesLost(PacketSpaceId space, ReadOnlySpan<SentFrame> frames)
    {
        var state = _levels.All[(int)space];
        foreach (ref readonly var frame in frames)
        {
            switch (frame.Kind)
            {
                case SentFrameKind.Crypto:
                    state.Crypto.OnLost(frame);
                    break;
                case SentFrameKind.HandshakeDone or SentFrameKind.NewToken:
                    _handshake.OnLost(frame.Kind);
                    break;
                case SentFrameKind.NewConnectionId:
                    FindConnectionIds(frame.Offset)?.Local.OnLost(frame.Id);
                    break;
                case SentFrameKind.RetireConnectionId:
                    FindConnectionIds(frame.Offset)?.Remote.OnLost(frame.Id);
                    break;
                case SentFrameKind.MtuProbe:
                    FindPathById(frame.Id)?.Mtu.OnLost(frame.Length);
                    break;
                case SentFrameKind.Ack or SentFrameKind.Ping or SentFrameKind.PathResponse or SentFrameKind.PathChallenge
                    or SentFrameKind.Datagram:
                    // Not retransmitted: an ACK is rebuilt from newer state, and a challenge has its own timer.
                    break;
                case SentFrameKind.ObservedAddress:
                    _addressReports!.OnLost(frame.Id);     // only _addressReports sends this frame
                    break;
                case >= SentFrameKind.PathAbandon:
                    _multipath!.OnLost(frame);  // only _multipath sends these frames
                    break;
                default:
                    _streams.OnLost(frame);
                    break;
            }
        }
    }
}
