using System.Text;
using Mosaik.Quic.Tls;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection;

// Connection termination (RFC 9000 §10). A local close enters Closing, which sends CONNECTION_CLOSE. A close by the peer enters Draining,
// which sends nothing. After three probe timeouts the connection is Drained, and the endpoint removes it.
internal sealed partial class QuicConnectionCore
{
    private CloseFrameSender? _closeSender;      // while closing
    private TimeSpan? _closeDeadline;       // while closing or draining

    /// <summary>Why the connection closed; null until then.</summary>
    public QuicCloseInfo? CloseInfo { get; private set; }

    public bool IsClosePending => _closeSender is { IsPending: true };

    /// <summary>
    /// Closes with an application error code. Unsent data is not flushed; received data stays readable. Does nothing if already closed.
    /// </summary>
    public void Close(TimeSpan now, ulong code, string reason)
    {
        ArgumentNullException.ThrowIfNull(reason);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(code, VarInt.MaxValue);
        EnterClosing(now, new QuicCloseInfo(QuicCloseKind.Application, IsRemote: false, code, reason), frameType: 0);
        CheckInvariants();
    }

    /// <summary>Closes without notifying the peer. The endpoint removes the connection immediately.</summary>
    public void Abort(TimeSpan now)
    {
        if (State == ConnectionState.Drained)
            return;
        MarkClosed(new QuicCloseInfo(QuicCloseKind.Application, IsRemote: false, Code: 0, Reason: ""));
        EnterDrained(now);
        CheckInvariants();
    }

    /// <summary>Discards a server connection whose first datagram was invalid, without raising events.</summary>
    public void Discard(TimeSpan now)
    {
        _events.Clear();
        SetState(now, ConnectionState.Drained);
        Dispose();
    }

    /// <summary>Called when the endpoint has removed the connection.</summary>
    public void OnRemoved()
    {
        _events.Raise(ConnectionEventKind.Drained);
        SignalWork();
    }

    /// <summary>Closes with a locally detected transport error.</summary>
    private void CloseWithError(TimeSpan now, QuicError error, ulong frameType, string reason) =>
        EnterClosing(now, new QuicCloseInfo(QuicCloseKind.Transport, IsRemote: false, (ulong)error, reason), frameType);

    private void EnterClosing(TimeSpan now, QuicCloseInfo info, ulong frameType)
    {
        if (!IsAlive)
            return;
        _closeSender = new CloseFrameSender(info, frameType);
        BeginClosePeriod(now, info, ConnectionState.Closing);
    }

    /// <summary>Stops sending after the peer has closed or reset the connection (RFC 9000 §10.2.2).</summary>
    private void EnterDraining(TimeSpan now, QuicCloseKind kind, ulong code = 0, string reason = "") =>
        BeginClosePeriod(now, new QuicCloseInfo(kind, IsRemote: true, code, reason), ConnectionState.Draining);

    private void BeginClosePeriod(TimeSpan now, QuicCloseInfo info, ConnectionState state)
    {
        MarkClosed(info);
        _closeDeadline = now + _loss.ThreeProbeTimeouts;
        SetState(now, state);
        SignalWork();
    }

    private void EnterDrained(TimeSpan now)
    {
        SetState(now, ConnectionState.Drained);
        ReleaseAll();
        SignalWork();
    }

    private void MarkClosed(QuicCloseInfo info)
    {
        if (CloseInfo is not null)
            return;
        CloseInfo = info;
        _packetsAwaitingKeys = null;
        _events.Raise(ConnectionEventKind.Closed);
    }

    private void OnDatagramWhileClosing(CloseFrameSender closeSender, in IncomingPacket packet)
    {
        // Respond on the path that the peer is using.
        if (packet.ArrivalPath != _activePath && packet.ArrivalPath is { IsValidated: true, CanSend: true })
            SetActivePath(packet.ArrivalPath);

        // Bytes from the active path's current address (Path) raise the anti-amplification limit for the response (RFC 9000 §8).
        if (packet.Address == Path)
            _addresses.Current.OnDatagramReceived(packet.DatagramLength);
        closeSender.OnDatagramReceived();
    }

    private void OnConnectionClose(TimeSpan now, in Frame frame) => EnterDraining(
        now, frame.Type == FrameType.ApplicationClose ? QuicCloseKind.Application : QuicCloseKind.Transport, frame.ErrorCode,
        UntrustedText.SanitizeLine(Encoding.UTF8.GetString(frame.Data)));

    /// <summary>Builds a datagram with CONNECTION_CLOSE at every level whose keys the peer may have (RFC 9000 §10.2.3).</summary>
    private bool TryBuildCloseDatagram(TimeSpan now, Span<byte> buffer, out Transmit transmit)
    {
        transmit = default;
        if (_closeSender is not { } closeSender || !closeSender.TryClearPending())
            return false;
        var path = _addresses.Current;
        var datagram = buffer[..(int)Math.Min(Math.Min(path.MaxDatagramSize, buffer.Length), path.SendAllowance)];
        var hasInitial = false;
        foreach (var state in _levels.All)
        {
            if (!_levels.HasWriteKeys(state) || (state.Level == EncryptionLevel.OneRtt && !IsHandshakeComplete))
                continue;
            if (!_builder.TryBeginPacket(datagram, state, RemoteIds.Current, out var payload))
                break;
            var writer = new FrameWriter(payload);
            if (state.Space.Acks.HasUnreportedPackets)
                _builder.WriteAck(now, ref writer);
            if (!closeSender.TryWrite(state.Level, ref writer))
            {
                _builder.DiscardPacket();
                break;
            }
            _builder.CompletePacket(ref writer, ackEliciting: false);
            hasInitial |= state.Level == EncryptionLevel.Initial;
        }
        if (_builder.Length == 0)
            return false;
        if (hasInitial && IsClient)
            _builder.PadTo(datagram, PacketHeader.MinInitialDatagramSize);
        var length = _builder.Seal(now, datagram);
        path.OnDatagramSent(length);
        transmit = new Transmit(path.Address, length, length, Ecn.NotEct);
        return true;
    }

    private void ReleaseAll()
    {
        _levels.Release();
        // Received data stays readable; its buffers are released as it is read.
        _streams.ReleaseSendBuffers();
        _ids.UnregisterPeerToken();
        foreach (var slot in PathSlots)
            slot.Release();
        _closeSender = null;
        _closeDeadline = null;
    }
}
