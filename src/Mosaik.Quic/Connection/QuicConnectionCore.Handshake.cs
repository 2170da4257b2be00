using Mosaik.Quic.Tls;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection;

// Applies TLS handshake events to the connection (RFC 9001 §4.1).
internal sealed partial class QuicConnectionCore
{
    /// <summary>
    /// Passes contiguous CRYPTO data to TLS immediately. The resulting TLS events are handled after all frames of the packet have been
    /// processed.
    /// </summary>
    private QuicError? OnCrypto(in IncomingPacket packet, in Frame frame, out string reason)
    {
        reason = "CRYPTO data beyond the buffer"; // for the error that crypto.OnCrypto may return
        var crypto = _levels[packet.Level].Crypto;
        if (crypto.OnCrypto(frame.Offset, frame.Data) is { } error)
            return error;
        var alert = _handshake.Receive(_ids, packet.Level, crypto, out reason);
        // Apply the events that TLS queued before it failed: they may include the key needed to send the alert.
        if (alert is not null)
            DrainTlsEvents(packet.Now);
        return alert;
    }

    private void DrainTlsEvents(TimeSpan now)
    {
        var canDecryptMorePackets = false;
        while (_handshake.TryPollTlsEvent(out var e))
        {
            switch (e.Kind)
            {
                case TlsEventKind.SendCrypto:
                    _levels[e.Level].Crypto.Write(e.Data.Span);
                    break;
                case TlsEventKind.InstallWriteKeys:
                    _levels.InstallWriteKeys(now, e.Level, e.Keys!);   // key events always have keys
                    break;
                case TlsEventKind.InstallReadKeys when _levels.HasUnreadDataAtPreviousLevel(e.Level):
                    e.Keys!.Dispose();  // key events always have keys
                    CloseWithError(now, QuicError.ProtocolViolation, (ulong)FrameType.Crypto, "unread CRYPTO data at the previous encryption level");
                    break;
                case TlsEventKind.InstallReadKeys:
                    _levels.InstallReadKeys(now, e.Level, e.Keys!);    // key events always have keys
                    canDecryptMorePackets = true;
                    break;
                case TlsEventKind.PeerTransportParameters:
                    ApplyPeerParameters(now, e.Data.Span);
                    break;
                case TlsEventKind.HandshakeComplete:
                    OnHandshakeComplete(now);
                    canDecryptMorePackets = true;
                    break;
                default:
                    throw new InvalidOperationException($"unknown TLS event {e.Kind}");
            }
            if (!IsAlive)
                return;
        }
        if (canDecryptMorePackets)
            RetryPacketsAwaitingKeys(now);
    }

    private void ApplyPeerParameters(TimeSpan now, ReadOnlySpan<byte> encoded)
    {
        if (_handshake.TryAcceptParameters(encoded, out var reason) is not { } parameters)
        {
            CloseWithError(now, QuicError.TransportParameterError, frameType: 0, reason);
            return;
        }
        _loss.SetPeerAckDelay((int)parameters.AckDelayExponent, TimeSpan.FromMilliseconds(parameters.MaxAckDelayMilliseconds));
        _streams.ApplyPeerParameters(parameters);
        _idleTimer.ApplyPeerParameters(parameters);
        _ids.ApplyPeerParameters(parameters);
    }

    private void OnHandshakeComplete(TimeSpan now)
    {
        SetState(now, ConnectionState.Open);
        _handshake.OnComplete();
        _idleTimer.OnHandshakeComplete();
        _events.Raise(ConnectionEventKind.Connected);
        _ids.BeginIssuing(_handshake.PeerParameters!.ActiveConnectionIdLimit);  // no handshake completes without parameters
        if (_handshake.Extensions.HasFlag(FrameExtensions.Multipath))
            BeginMultipath(now, _handshake.PeerParameters);
        if (_handshake.Extensions.HasFlag(FrameExtensions.ObservedAddress))
            _addressReports = new AddressReports(IsClient);
        if (IsClient)
            return;

        // A server confirms the handshake as soon as it completes. A client waits for HANDSHAKE_DONE (RFC 9001 §4.1.2).
        _handshake.Confirm(_owner.CreateAddressToken(now, Path));
        OnHandshakeConfirmed(now);
    }

    private void OnHandshakeConfirmed(TimeSpan now)
    {
        if (IsHandshakeConfirmed)
            return;
        _loss.OnHandshakeConfirmed(now);
        _levels.Discard(now, EncryptionLevel.Initial);
        _levels.Discard(now, EncryptionLevel.Handshake);
        _mtu.OnHandshakeConfirmed();
        _addresses.EnableMigration(now, _handshake.PeerParameters);
        _events.Raise(ConnectionEventKind.Confirmed);
    }

    /// <summary>
    /// Handles a Retry packet. Its source id replaces the random destination id of our first Initial packet (RFC 9000 §17.2.5.2).
    /// </summary>
    private void HandleRetry(in IncomingPacket packet)
    {
        if (!_handshake.TryAcceptRetry(packet))
        {
            Drop(packet, PacketDropReason.Unexpected);
            return;
        }
        RemoteIds.SetInitial(packet.Header.SourceConnectionId);
        _levels.InstallInitialKeys(packet.Header.SourceConnectionId);
        _loss.OnRetry(packet.Now);
    }

    private void HandleVersionNegotiation(in IncomingPacket packet)
    {
        if (_handshake.IsValidVersionNegotiation(packet))
            EnterDraining(packet.Now, QuicCloseKind.VersionNegotiation);
        else
            Drop(packet, PacketDropReason.Unexpected);
    }
}
