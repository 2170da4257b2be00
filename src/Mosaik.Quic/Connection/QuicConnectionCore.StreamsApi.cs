using System.Diagnostics.CodeAnalysis;
using Mosaik.Quic.Streams;

namespace Mosaik.Quic.Connection;

// Stream and datagram operations, used by the asynchronous API. Calls that may produce output or events notify the endpoint.
internal sealed partial class QuicConnectionCore
{
    /// <summary>The amount by which the endpoint may overestimate this connection's unread bytes.</summary>
    private const int MaxUnreportedReadBytes = 1024;

    /// <summary>True while streams may be opened and written.</summary>
    public bool IsOpen => State == ConnectionState.Open;

    /// <inheritdoc cref="StreamSet.ReceivedBytes"/>
    public ulong ReceivedStreamBytes => _streams.ReceivedBytes;

    /// <summary>Bytes received and not yet read.</summary>
    public ulong BufferedReceiveBytes => _streams.BufferedReceiveBytes;

    /// <summary>Bytes written and not yet acknowledged.</summary>
    public ulong UnacknowledgedBytes => _streams.UnacknowledgedBytes;

    /// <summary>Opens a stream. Returns false if the connection is not open or the peer's stream limit is reached.</summary>
    public bool TryOpenStream(bool bidirectional, out StreamId id)
    {
        if (!IsOpen)
        {
            id = default;
            return false;
        }
        var opened = _streams.TryOpen(bidirectional, out id);
        SignalWork();
        CheckInvariants();
        return opened;
    }

    /// <summary>See <see cref="StreamSet.Write"/>. Accepts no data once the connection has closed.</summary>
    public StreamResult Write(ulong id, ReadOnlySpan<byte> data)
    {
        if (!IsOpen)
            return new StreamResult(StreamStatus.ConnectionClosed);
        var result = _streams.Write(id, data);
        if (!data.IsEmpty)
            SignalWork();
        CheckInvariants();
        return result;
    }

    /// <inheritdoc cref="StreamSet.FindSendStream"/>
    public SendStream? FindSendStream(ulong id) => _streams.FindSendStream(id);

    /// <summary>Ends the sending half with FIN.</summary>
    public void Finish(ulong id)
    {
        if (!IsOpen)
            return;
        _streams.Finish(id);
        SignalWork();
        CheckInvariants();
    }

    /// <summary>Ends the sending half with RESET_STREAM.</summary>
    public void Reset(ulong id, ulong code)
    {
        if (!IsOpen)
            return;
        _streams.Reset(id, code);
        SignalWork();
        CheckInvariants();
    }

    /// <summary>Raises the limit on the peer's concurrent streams.</summary>
    public void RaiseStreamLimit(bool bidirectional, ulong count)
    {
        if (!IsOpen)
            return;
        _streams.RaiseStreamLimit(bidirectional, count);
        SignalWork();
    }

    /// <summary>Asks the peer to stop sending.</summary>
    public void StopSending(ulong id, ulong code)
    {
        if (!IsOpen)
            return;
        _streams.StopSending(id, code);
        SignalWork();
        CheckInvariants();
    }

    /// <summary>See <see cref="StreamSet.Read"/>. Received data remains readable after the connection has closed.</summary>
    public StreamResult Read(ulong id, Span<byte> destination)
    {
        var result = _streams.Read(id, destination);
        // Notify the endpoint only if the read created work. Otherwise each small message would cost an extra event loop iteration.
        // There is work if the stream has ended, if frames must be sent, or if the endpoint's count of unread bytes may now be far too high.
        if (IsOpen && (result.Status != StreamStatus.Open || _streams.HasPendingFrames || Bookkeeping.BufferedBytes > MaxUnreportedReadBytes))
            SignalWork();
        CheckInvariants();
        return result;
    }

    /// <summary>
    /// Returns true if all data written to the stream has been acknowledged. Otherwise returns false, and an AllAcknowledged event is
    /// raised later.
    /// </summary>
    public bool NotifyWhenAcknowledged(ulong id) => State != ConnectionState.Drained && _streams.NotifyWhenAcknowledged(id);

    public bool TryPollEvent(out ConnectionEvent e) => _events.TryPoll(out e);

    /// <summary>
    /// Exports keying material (RFC 8446 §7.5). Returns false before the handshake is complete. Still works after the connection has
    /// closed.
    /// </summary>
    public bool ExportKeyingMaterial(ReadOnlySpan<byte> label, ReadOnlySpan<byte> context, Span<byte> output) =>
        _handshake.ExportKeyingMaterial(label, context, output);

    /// <summary>Sends a packet that the peer must acknowledge.</summary>
    public void Ping()
    {
        if (!IsOpen)
            return;
        _idleTimer.RequestPing();
        SignalWork();
    }

    /// <summary>Stops or resumes granting flow control credit to the peer.</summary>
    public void SetWithholdingCredit(bool isWithholding) => _streams.IsWithholdingCredit = isWithholding;

    /// <summary>The size of the largest datagram that can be sent now; 0 unless both sides enable datagrams.</summary>
    public int MaxDatagramLength => _datagrams?.MaxLength ?? 0;

    public long DroppedDatagrams => _datagrams?.DroppedCount ?? 0;

    /// <summary>Queues a datagram. Returns false if it exceeds <see cref="MaxDatagramLength"/> or the connection is not open.</summary>
    public bool TrySendDatagram(ReadOnlySpan<byte> datagram)
    {
        if (!IsOpen || _datagrams is null || !_datagrams.TrySend(datagram))
            return false;
        SignalWork();
        return true;
    }

    /// <summary>Dequeues the oldest received datagram, even after the connection has closed.</summary>
    public bool TryReadDatagram([NotNullWhen(true)] out byte[]? datagram)
    {
        datagram = null;
        return _datagrams is not null && _datagrams.TryRead(out datagram);
    }
}
