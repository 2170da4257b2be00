using Mosaik.Quic.Paths;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Streams;
using Mosaik.Quic.Tls;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection;

// Packs pending frames into encrypted datagrams (RFC 9000 §12–14). Each poll returns the first of these that is due:
// 1. With the multipath extension, a datagram for a path other than the active one.
// 2. An "off-path" datagram, which validates another address of the peer. A path can migrate between addresses (_addresses).
// 3. An MTU probe.
// 4. A batch for the current address: datagrams (segments) that go to the socket together. All but the last have the same size.
// One ACK covers everything received since the last poll.
internal sealed partial class QuicConnectionCore
{
    /// <summary>The maximum padding that is added to give a datagram the same size as the other datagrams in its batch.</summary>
    private const int MaxSegmentPadding = 32;

    // Why the last batch ended. These flags decide which timers are armed.
    private bool _blockedByPacer; // wake at the pacer's next send time
    private bool _blockedByAmplification; // do not wake for a delayed ACK, which the anti-amplification limit would block

    /// <summary>
    /// Fills <paramref name="buffer"/> with datagrams, of equal size where possible. Returns false if there is nothing to send. After
    /// received datagrams, timeouts and stream operations, call it until it returns false.
    /// </summary>
    /// <param name="now">The time of sending.</param>
    /// <param name="buffer">At least 1472 bytes; <see cref="Transmit.MaxBytes"/> is always enough.</param>
    /// <param name="transmit">Describes the written datagrams.</param>
    public bool PollTransmit(TimeSpan now, Span<byte> buffer, out Transmit transmit)
    {
        var hasOutput = IsAlive ? PollWhileAlive(now, buffer, out transmit) : TryBuildCloseDatagram(now, buffer, out transmit);
        CheckInvariants();
        return hasOutput;
    }

    private bool PollWhileAlive(TimeSpan now, Span<byte> buffer, out Transmit transmit)
    {
        if (_multipath is not null && PollOtherPaths(now, _multipath, buffer, out transmit))
            return true;
        if (PollOffPath(now, _activePath, buffer, out transmit) || PollMtuProbe(now, buffer, out transmit))
            return true;
        if (_levels.TryRefreshKeys(now))
            return PollBatch(now, buffer, out transmit);
        CloseWithError(now, QuicError.AeadLimitReached, frameType: 0, "confidentiality limit of the packet keys");
        return TryBuildCloseDatagram(now, buffer, out transmit);
    }

    /// <summary>Builds a PATH_CHALLENGE or PATH_RESPONSE for an address other than the path's current address.</summary>
    private bool PollOffPath(TimeSpan now, ConnectionPath path, Span<byte> buffer, out Transmit transmit)
    {
        transmit = default;
        if (!OneRttKeys.CanWrite || buffer.Length < PathState.MinDatagramSize || !path.Addresses.TryTakeOffPathPacket(now, out var packet))
            return false;
        // A client that has only a relayed path adds its own PATH_CHALLENGE to a response, to test whether it can reach the sender directly.
        var challenge = packet.Frame.Kind == SentFrameKind.PathResponse ? _multipath?.GetReverseChallenge(now, packet.To) : null;
        if (!path.Builder.TryBuildProbe(now, buffer[..packet.Size], packet.Destination, packet.Frame, isOffPath: true, challenge))
            return false;
        path.Addresses.OnOffPathSent(packet.To, packet.Size);
        transmit = new Transmit(packet.To, packet.Size, packet.Size, Ecn.NotEct);
        return true;
    }

    /// <summary>Builds an MTU probe (a padded PING) if one is due.</summary>
    private bool PollMtuProbe(TimeSpan now, Span<byte> buffer, out Transmit transmit)
    {
        transmit = default;
        var path = _addresses.Current;
        // A larger MTU is worth probing for during a bulk transfer, and whenever DATAGRAM frames, which cannot be split, are enabled.
        bool IsBulkTransfer() => Statistics.BytesSent >= PathMtuController.MinBytesBeforeProbing && _streams.HasPendingFrames;
        var shouldProbe = path.IsValidated && (IsBulkTransfer() || _datagrams is { MaxLength: > 0 });
        if (!_mtu.TryTakeProbe(now, shouldProbe, out var size, out var frame) || buffer.Length < size)
            return false;
        if (!_builder.TryBuildProbe(now, buffer[..size], RemoteIds.Current, frame, isOffPath: false))
            return false;
        path.OnDatagramSent(size);
        transmit = new Transmit(path.Address, size, size, Ecn.NotEct);
        return true;
    }

    private bool PollBatch(TimeSpan now, Span<byte> buffer, out Transmit transmit)
    {
        var path = _addresses.Current;
        // After a probe timeout (PTO), use the minimum size, in case the path MTU has decreased.
        var segmentSize = _loss.ProbeTimeoutCount == 0 ? path.MaxDatagramSize : PathState.MinDatagramSize;
        var limit = Math.Min(buffer.Length, Transmit.MaxBytes);
        var pacingBudget = path.Pacer.GetBudget(now, _loss.Rtt.Smoothed, _loss.Congestion.Window, segmentSize, _loss.Congestion.PacingRate);
        _blockedByPacer = false;
        _blockedByAmplification = false;
        _loss.IsEcnMarking = pacingBudget >= segmentSize && ShouldMarkEcn(segmentSize); // tells loss detection that this batch is marked
        var ecn = _loss.IsEcnMarking ? Ecn.Ect0 : Ecn.NotEct;
        // Congestion.BytesSent excludes ACK-only packets, so they do not consume the pacing budget (RFC 9002 §7.7).
        var bytesSentBefore = _loss.Congestion.BytesSent;
        var length = 0;
        var count = 0;
        while (count < Transmit.MaxSegments && limit - length >= segmentSize)
        {
            if (_addresses.IsAmplificationLimited)
            {
                _blockedByAmplification = true;
                break;
            }
            var maxSize = (int)Math.Min(segmentSize, path.SendAllowance);
            var isPacingLimited = pacingBudget - (_loss.Congestion.BytesSent - bytesSentBefore) < segmentSize;
            var canSendData = !isPacingLimited && _loss.Congestion.AvailableBytes >= segmentSize;
            var written = BuildDatagram(now, buffer.Slice(length, maxSize), canSendData);
            if (written == 0)
            {
                _blockedByPacer = isPacingLimited && (HasApplicationFrames || _levels.HasPendingHandshakeData);
                if (canSendData)
                    _loss.Congestion.RateEstimator?.OnAppLimited(_loss.Congestion.BytesInFlight);
                break;
            }
            length += written;
            count++;
            path.OnDatagramSent(written);
            if (written < segmentSize)
                break; // only the last datagram of a batch may be shorter
        }
        _loss.IsEcnMarking = false;
        // This also rearms the PTO timer if the address has been validated in the meantime.
        _loss.SetAmplificationLimited(now, _addresses.IsAmplificationLimited);
        transmit = default;
        if (count == 0)
            return false;
        path.Pacer.OnSent(_loss.Congestion.BytesSent - bytesSentBefore);
        transmit = new Transmit(path.Address, length, count == 1 ? length : segmentSize, ecn);
        return true;
    }

    /// <summary>
    /// Whether to mark this batch as ECN-capable. Some paths drop marked packets. ACK-only packets are therefore never marked, because
    /// their loss would go unnoticed. Packets are not marked after a probe timeout either, or with a rate-based controller, which ignores
    /// ECN.
    /// </summary>
    private bool ShouldMarkEcn(int segmentSize) =>
        IsHandshakeConfirmed && _loss is { ProbeTimeoutCount: 0, Congestion: { Ecn.ShouldMark: true, RateEstimator: null } congestion }
        && congestion.AvailableBytes >= segmentSize && HasApplicationFrames;

    /// <summary>Builds one datagram and returns its length, 0 when there is nothing to send.</summary>
    private int BuildDatagram(TimeSpan now, Span<byte> datagram, bool canSendData)
    {
        // Coalesce one packet per encryption level. Datagrams with an Initial packet must be padded to 1200 bytes (RFC 9000 §14.1).
        var padToMinimum = false;
        foreach (var state in _levels.All)
        {
            if (_levels.HasWriteKeys(state) && TryBuildPacket(now, datagram, state, canSendData, out var ackEliciting))
                padToMinimum |= state.Level == EncryptionLevel.Initial && (IsClient || ackEliciting);
        }
        if (_builder.Length == 0)
            return 0;
        var validatesPath = _addresses.TryClearPaddingFlag(); // path validation and migration need the same padding
        var isAlmostFull = datagram.Length - _builder.Length is > 0 and <= MaxSegmentPadding;
        if (validatesPath || padToMinimum)
            _builder.PadTo(datagram, PacketHeader.MinInitialDatagramSize);
        else if (isAlmostFull && canSendData && _streams.HasPendingFrames)
            _builder.PadTo(datagram, datagram.Length); // a shorter datagram would end the batch
        return _builder.Seal(now, datagram);
    }

    private bool TryBuildPacket(TimeSpan now, Span<byte> datagram, EncryptionLevelState state, bool canSendData, out bool ackEliciting)
    {
        ackEliciting = false;
        var space = state.Space;
        var isApplication = state.Level == EncryptionLevel.OneRtt;
        // After a probe timeout (PTO), an ack-eliciting packet must be sent regardless of the congestion window and the pacer.
        var isProbe = space.PendingProbeCount > 0;
        var shouldSendData = isProbe || (canSendData && (isApplication ? HasApplicationFrames : state.Crypto.HasPendingFrames));
        // Path validation frames bypass the congestion window, which may be full of packets sent to the old address.
        var hasPathFrames = isApplication && _addresses.HasPendingFrames;
        if (!shouldSendData && !hasPathFrames && !space.Acks.IsDue(now))
            return false;
        if (!_builder.TryBeginPacket(datagram, state, RemoteIds.Current, out var payload))
            return false;
        if (state.Level == EncryptionLevel.Initial && _settings.TestOptions.MaxInitialFrameBytes is > 0 and int maxBytes)
            payload = payload[..Math.Min(payload.Length, maxBytes)];
        var writer = new FrameWriter(payload);
        ref var frames = ref _builder.Frames;
        // Reserve space for the path frames. The anti-amplification limit can make the packet so small that a long ACK frame would leave no
        // space for the PATH_CHALLENGE.
        if (space.Acks.IsPending)
            _builder.WriteAck(now, ref writer, reservedBytes: hasPathFrames ? PathAddressManager.MaxFrameBytes : 0);
        var ackBytes = writer.BytesWritten;

        // After the ACK comes data, or else path frames, or else an occasional PING that makes the peer acknowledge our ACKs.
        if (shouldSendData)
        {
            if (isApplication)
                WriteApplicationFrames(now, ref writer, ref frames, datagram.Length);
            else
                state.Crypto.WriteFrames(ref writer, ref frames);
            if (writer.BytesWritten == ackBytes && isProbe && writer.TryWritePing())
                frames.Add(new SentFrame(SentFrameKind.Ping));
        }
        else if (hasPathFrames)
        {
            _addresses.WriteFrames(ref writer, ref frames, datagram.Length);
        }
        else if (space.ShouldElicitAck && canSendData && writer.TryWritePing())
        {
            frames.Add(new SentFrame(SentFrameKind.Ping));
        }
        if (writer.BytesWritten == 0)
        {
            _builder.DiscardPacket();
            return false;
        }
        ackEliciting = writer.BytesWritten > ackBytes;
        _builder.CompletePacket(ref writer, ackEliciting);
        return true;
    }

    private bool HasApplicationFrames =>
        _streams.HasPendingFrames || _idleTimer.IsPingPending || _handshake.HasPendingFrames || _datagrams is { HasPendingFrames: true }
        || _ids.HasPendingFrames || _addresses.HasPendingFrames || _levels.ApplicationLevel.Crypto.HasPendingFrames
        || _multipath is { HasPendingFrames: true } || _addressReports?.IsReportDue(Path.Remote) == true;

    private void WriteApplicationFrames(TimeSpan now, ref FrameWriter writer, ref SentFrameList frames, int maxDatagramSize)
    {
        if (_handshake.HasPendingFrames)
            _handshake.WriteFrames(ref writer, ref frames);
        if (_addresses.HasPendingFrames)
            _addresses.WriteFrames(ref writer, ref frames, maxDatagramSize);
        _ids.WriteFrames(ref writer, ref frames);
        _multipath?.WriteFrames(ref writer, ref frames);
        _addressReports?.WriteFrame(Path.Remote, ref writer, ref frames); // tells a client its address as the server sees it
        if (_levels.ApplicationLevel.Crypto.HasPendingFrames)
            _levels.ApplicationLevel.Crypto.WriteFrames(ref writer, ref frames);
        _datagrams?.WriteFrames(ref writer, ref frames);
        // Send no stream data until the handshake has authenticated the peer.
        if (IsHandshakeComplete && _streams.HasPendingFrames)
            _streams.WriteFrames(ref writer, ref frames, new PathTiming(now, _loss.Rtt.Min));
        if (_idleTimer.IsPingPending)
            _idleTimer.WritePing(ref writer, ref frames);
    }
}
