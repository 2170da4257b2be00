namespace Mosaik.Quic.Streams;

/// <summary>The states of a stream's receiving half (RFC 9000 §3.2).</summary>
internal enum ReceiveState : byte
{
    /// <summary>Receiving data; the final size is not known yet.</summary>
    Receive,

    /// <summary>The final size is known; some data may be missing or unread.</summary>
    SizeKnown,

    /// <summary>The application has read everything, or has stopped reading and the final size is known. Terminal.</summary>
    DataRead,

    /// <summary>The peer reset the stream; the application has not been notified yet.</summary>
    ResetReceived,

    /// <summary>The application has been notified of the reset. Terminal.</summary>
    ResetRead,
}

/// <summary>
/// The receiving half of a stream, which handles reassembly, flow control and the final size. The final size is charged to the stream and
/// connection windows exactly once, whether it arrives in a STREAM or RESET_STREAM frame (RFC 9000 §4.5).
/// </summary>
internal sealed class ReceiveStream(ulong window, BlockPool pool)
{
    private readonly Reassembler _reassembler = new(pool, Math.Min(window, StreamLimits.MaxWindow));
    private ReceiveCredit _credit = new(Math.Min(window, StreamLimits.MaxWindow));
    private ulong _finalSize;
    private ulong _resetCode;

    public ReceiveState State { get; private set; }

    public bool IsTerminal => State is ReceiveState.DataRead or ReceiveState.ResetRead;

    /// <summary>Whether the application has stopped reading, so that incoming data is discarded.</summary>
    public bool IsStopped { get; private set; }

    /// <summary>The application error code to send in STOP_SENDING.</summary>
    public ulong StopCode { get; private set; }

    /// <summary>Whether a Readable event was raised and the available data has not been fully read since.</summary>
    public bool HasRaisedReadable { get; set; }

    /// <summary>The bytes that auto-tuning has added to the window.</summary>
    public ulong WindowGrowth { get; private set; }

    /// <summary>The flow control limit (a stream offset) that was last announced to the peer.</summary>
    public ulong Limit => _credit.Limit;

    public ulong BytesRead => _credit.ConsumedBytes;

    /// <summary>True when a MAX_STREAM_DATA frame is due.</summary>
    public bool IsUpdateDue => CanGrantCredit && _credit.IsUpdateDue;

    public bool CanGrantCredit => State == ReceiveState.Receive && !IsStopped;

    /// <summary>Whether data or the end of the stream can be read.</summary>
    public bool IsReadable => _reassembler.ReadableBytes > 0
        || (State == ReceiveState.SizeKnown && _reassembler.ReadOffset == _finalSize);

    public int AllocatedBytes => _reassembler.AllocatedBytes;

    /// <summary>Handles a STREAM frame and charges new bytes to the stream and connection windows.</summary>
    public QuicError? OnStream(
        ulong offset, ReadOnlySpan<byte> data, bool fin, ref ReceiveCredit connectionCredit, out bool hasMoreToRead)
    {
        hasMoreToRead = false;
        var end = offset + (ulong)data.Length;
        if (ValidateAndRecordSize(end, isFinal: fin, ref connectionCredit) is { } error)
            return error;
        if (State == ReceiveState.SizeKnown && IsStopped)
            State = ReceiveState.DataRead;
        if (IsStopped || State is not (ReceiveState.Receive or ReceiveState.SizeKnown))
        {
            DiscardUnread(ref connectionCredit);
            return null;
        }
        var wasReadable = IsReadable;
        var previousReadableEnd = _reassembler.ReadableEnd;
        if (!_reassembler.TryInsert(offset, data))
            return QuicError.ProtocolViolation;   // too many disjoint ranges
        hasMoreToRead = _reassembler.ReadableEnd > previousReadableEnd || ((!wasReadable || fin) && IsReadable);
        return null;
    }

    /// <summary>Handles RESET_STREAM. <paramref name="isAborted"/> is false if all data or an earlier reset had already arrived.</summary>
    public QuicError? OnReset(ulong code, ulong finalSize, ref ReceiveCredit connectionCredit, out bool isAborted)
    {
        isAborted = false;
        var isComplete = State == ReceiveState.SizeKnown && _reassembler.ReadableEnd == _finalSize;
        if (ValidateAndRecordSize(finalSize, isFinal: true, ref connectionCredit) is { } error)
            return error;
        if (isComplete || State is not (ReceiveState.Receive or ReceiveState.SizeKnown))
            return null;
        State = IsStopped ? ReceiveState.ResetRead : ReceiveState.ResetReceived;
        _resetCode = code;
        isAborted = true;
        return null;
    }

    /// <summary>Reads bytes and releases their credit. Sets <paramref name="fin"/> at the end of the stream.</summary>
    public int Read(Span<byte> destination, ref ReceiveCredit connectionCredit, out bool fin)
    {
        var count = _reassembler.Read(destination);
        _credit.Consume((ulong)count);
        connectionCredit.Consume((ulong)count);
        fin = State == ReceiveState.SizeKnown && _reassembler.ReadOffset == _finalSize;
        if (fin)
            State = ReceiveState.DataRead;
        if (_reassembler.ReadableBytes == 0)
            HasRaisedReadable = false;
        return count;
    }

    /// <summary>Marks the reset as delivered to the application and returns its code.</summary>
    public ulong AcceptReset()
    {
        State = ReceiveState.ResetRead;
        return _resetCode;
    }

    /// <summary>Stops reading, discards buffered data and releases its credit. Returns true if STOP_SENDING must be sent.</summary>
    public bool Stop(ulong code, ref ReceiveCredit connectionCredit)
    {
        IsStopped = true;
        StopCode = code;
        State = State switch
        {
            ReceiveState.SizeKnown => ReceiveState.DataRead,
            ReceiveState.ResetReceived => ReceiveState.ResetRead,
            _ => State,
        };
        DiscardUnread(ref connectionCredit);
        return State == ReceiveState.Receive;
    }

    /// <summary>
    /// Doubles the window if it is too small for the read rate, subject to <paramref name="maxWindow"/> and
    /// <paramref name="maxGrowth"/>. Returns the increase.
    /// </summary>
    public ulong GrowWindow(in PathTiming timing, ulong maxWindow, ulong maxGrowth)
    {
        if (_credit.Window >= maxWindow || !_credit.ShouldGrow(timing))
            return 0;
        var growth = Math.Min(Math.Min(_credit.Window, maxWindow - _credit.Window), maxGrowth);
        _credit.Window += growth;
        WindowGrowth += growth;
        _reassembler.OnWindowGrown(_credit.Window);
        return growth;
    }

    public ulong AnnounceLimit() => _credit.AdvanceLimit();

    /// <summary>Discards all unread data and releases its buffers and connection credit.</summary>
    public void DiscardUnread(ref ReceiveCredit connectionCredit)
    {
        var unreadBytes = _credit.ReceivedBytes - _credit.ConsumedBytes;
        _credit.Consume(unreadBytes);
        connectionCredit.Consume(unreadBytes);
        _reassembler.Clear();
    }

    /// <summary>Validates an end offset against the final size and both windows, and records it.</summary>
    private QuicError? ValidateAndRecordSize(ulong end, bool isFinal, ref ReceiveCredit connectionCredit)
    {
        var isSizeKnown = State != ReceiveState.Receive;
        // A known final size must not be exceeded or changed. A new final size must not be below the data already received.
        if (isSizeKnown
            ? end > _finalSize || (isFinal && end != _finalSize)
            : isFinal && end < _credit.ReceivedBytes)
            return QuicError.FinalSizeError;
        if (end > _credit.ReceivedBytes)
        {
            var growth = end - _credit.ReceivedBytes;
            if (!_credit.TryReceive(growth) || !connectionCredit.TryReceive(growth))
                return QuicError.FlowControlError;
        }
        if (isFinal && !isSizeKnown)
        {
            _finalSize = end;
            State = ReceiveState.SizeKnown;
        }
        return null;
    }
}
