using Mosaik.Quic.Recovery;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Streams;

/// <summary>The states of a stream's sending half (RFC 9000 §3.1).</summary>
internal enum SendState : byte
{
    /// <summary>Accepts and sends data (the RFC's "Ready" and "Send" states).</summary>
    Send,

    /// <summary>The application has finished writing. Data or the FIN may still need to be sent or retransmitted.</summary>
    DataSent,

    /// <summary>Everything, FIN included, is acknowledged. Terminal.</summary>
    DataReceived,

    /// <summary>The stream was reset, and the RESET_STREAM frame has not been acknowledged yet.</summary>
    ResetSent,

    /// <summary>RESET_STREAM is acknowledged. Terminal.</summary>
    ResetReceived,
}

/// <summary>The sending half of a stream: buffered data, flow control and FIN. <see cref="StreamSet"/> schedules when it sends.</summary>
internal sealed class SendStream(ulong limit, BlockPool pool)
{
    private readonly SendBuffer _buffer = new(pool);
    private SendCredit _credit = new(limit);
    private FinState _fin;

    private enum FinState : byte
    {
        None,
        Pending,
        InFlight,
        Acknowledged,
    }

    public SendState State { get; private set; }

    public bool IsTerminal => State is SendState.DataReceived or SendState.ResetReceived;

    /// <summary>The application error code to send in RESET_STREAM.</summary>
    public ulong ResetCode { get; private set; }

    /// <summary>Whether the stream was reset in response to STOP_SENDING.</summary>
    public bool IsStoppedByPeer { get; set; }

    /// <summary>The final size to send in RESET_STREAM, which equals the flow control credit used.</summary>
    public ulong FinalSize => _buffer.SentEnd;

    /// <summary>The peer's flow control limit.</summary>
    public ulong Limit => _credit.Limit;

    public int UnsentBytes => _buffer.UnsentBytes;

    public int UnacknowledgedBytes => _buffer.UnacknowledgedBytes;

    /// <inheritdoc cref="SendBuffer.AcknowledgedEnd"/>
    public ulong AcknowledgedEnd => _buffer.AcknowledgedEnd;

    /// <summary>Whether the application is waiting for buffer space.</summary>
    public bool IsWriterWaiting { get; set; }

    /// <summary>Whether the application is waiting for all data to be acknowledged.</summary>
    public bool HasAckWaiter { get; set; }

    /// <summary>Whether all written data is acknowledged, including the FIN if the stream is finished.</summary>
    public bool IsAllAcknowledged => _buffer.UnacknowledgedBytes == 0 && _fin is FinState.None or FinState.Acknowledged;

    private bool IsSending => State is SendState.Send or SendState.DataSent;

    private bool IsOnlyFinUnsent => _fin == FinState.Pending && _buffer.UnsentBytes == 0;

    /// <summary>Whether there is a retransmission or a FIN without data to send. Neither needs flow control credit.</summary>
    public bool HasRetransmissionOrFin => IsSending && (_buffer.HasLostData || IsOnlyFinUnsent);

    /// <summary>Whether there is unsent data and the stream has credit for it.</summary>
    public bool HasNewData => IsSending && _buffer.UnsentBytes > 0 && _credit.AvailableBytes > 0;

    /// <summary>Whether there is unsent data but the stream has no credit.</summary>
    public bool IsBlocked => IsSending && _buffer.UnsentBytes > 0 && _credit.AvailableBytes == 0;

    public int AllocatedBytes => _buffer.AllocatedBytes;

    public void Write(ReadOnlySpan<byte> data) => _buffer.Write(data);

    /// <summary>Queues a FIN after the written data.</summary>
    public void Finish()
    {
        State = SendState.DataSent;
        _fin = FinState.Pending;
    }

    /// <summary>Discards the buffered data and enters the ResetSent state. Returns the number of bytes discarded.</summary>
    public int Reset(ulong code)
    {
        State = SendState.ResetSent;
        ResetCode = code;
        return _buffer.Clear();
    }

    /// <summary>Handles MAX_STREAM_DATA. Returns false if the limit did not increase.</summary>
    public bool TryRaiseLimit(ulong limit) => _credit.TryRaise(limit);

    /// <summary>Returns true if a STREAM_DATA_BLOCKED frame should be sent. Returns true only once per limit value.</summary>
    public bool TryReportBlocked() => IsBlocked && _credit.TryReportBlocked();

    /// <summary>
    /// Writes one STREAM frame. Lost bytes take priority over new bytes, which must fit the flow control limits. The stream's last frame
    /// carries the FIN. Returns false if there is nothing to send or the frame does not fit.
    /// </summary>
    /// <param name="writer">The packet.</param>
    /// <param name="id">The stream.</param>
    /// <param name="connectionCredit">New bytes that the connection may send.</param>
    /// <param name="record">The frame's loss recovery record.</param>
    /// <param name="newBytes">How many bytes were sent for the first time.</param>
    public bool TryWriteFrame(
        ref FrameWriter writer, ulong id, ulong connectionCredit, out SentFrame record, out int newBytes)
    {
        record = default;
        newBytes = 0;
        var connectionLimit = _buffer.SentEnd + Math.Min(connectionCredit, VarInt.MaxValue - _buffer.SentEnd); // as a stream offset
        if (!_buffer.TryGetNextRange(Math.Min(_credit.Limit, connectionLimit), out var range))
        {
            if (!IsOnlyFinUnsent)
                return false;
            range = new ByteRange(_buffer.WrittenEnd, _buffer.WrittenEnd);
        }
        var desiredLength = (int)Math.Min(range.Length, int.MaxValue);
        var headerLength = FrameWriter.GetStreamHeaderLength(id, range.Start, length: 0, withLength: false);
        var length = FrameWriter.GetMaxDataLength(writer.RemainingBytes, headerLength, desiredLength); // allows for the length field
        if (length < 0 || (length == 0 && desiredLength > 0))
            return false;
        var isTinyFragment = length < desiredLength && length < StreamLimits.MinFragmentSize;
        if (isTinyFragment && writer.BytesWritten > 0)
            return false; // leave the data for the next packet
        var fin = State == SendState.DataSent && range.Start + (ulong)length == _buffer.WrittenEnd;
        if (!writer.TryBeginStream(id, range.Start, length, fin, withLength: true, out var data))
            return false;
        _buffer.CopyTo(range.Start, data);
        newBytes = _buffer.MarkSent(range.Start, length);
        _credit.Use(newBytes);
        if (fin && _fin == FinState.Pending)
            _fin = FinState.InFlight;
        record = new SentFrame(SentFrameKind.Stream, id, range.Start, length, fin);
        return true;
    }

    /// <summary>Handles the acknowledgement of a STREAM frame. Returns the bytes released from the buffer.</summary>
    public int OnAcknowledged(in SentFrame frame)
    {
        if (!IsSending)
            return 0;
        var releasedBytes = _buffer.OnAcknowledged(frame.Offset, frame.Length);
        if (frame.Fin)
            _fin = FinState.Acknowledged;
        if (_fin == FinState.Acknowledged && _buffer.UnacknowledgedBytes == 0)
            State = SendState.DataReceived;
        return releasedBytes;
    }

    /// <summary>Queues a lost STREAM frame for retransmission.</summary>
    public void OnLost(in SentFrame frame)
    {
        if (!IsSending)
            return;
        _buffer.OnLost(frame.Offset, frame.Length);
        if (frame.Fin && _fin == FinState.InFlight)
            _fin = FinState.Pending;
    }

    public void OnResetAcknowledged()
    {
        if (State == SendState.ResetSent)
            State = SendState.ResetReceived;
    }

    /// <summary>Returns the buffers to the pool.</summary>
    public void Release() => _buffer.Clear();
}
