namespace Mosaik.Quic.Streams;

// Handlers for received stream and flow control frames. Each returns the error with which to close the connection, or null. A late frame
// for a stream that has already closed is ignored: FindOrOpenStream then returns neither an error nor a stream.
internal sealed partial class StreamSet
{
    public QuicError? OnStream(ulong id, ulong offset, ReadOnlySpan<byte> data, bool fin)
    {
        if (FindOrOpenStream(id, isForReceivingHalf: true, out var stream) is { } error)
            return error;
        if (stream?.Receive is not { } receiveStream)
            return null;
        // A stopped or reset stream discards the data, which releases connection credit immediately, so a MAX_DATA frame may become due.
        _connectionFramesMayBeDue |= !receiveStream.CanGrantCredit || fin;
        if (receiveStream.OnStream(offset, data, fin, ref _receiveCredit, out var hasNewData) is { } violation)
            return violation;
        if (hasNewData && !receiveStream.HasRaisedReadable)
        {
            receiveStream.HasRaisedReadable = true;
            _events.Enqueue(new StreamEvent(StreamEventKind.Readable, stream.Id));
        }
        if (fin)
        {
            CancelControlFrame(stream, StreamControl.MaxStreamData | StreamControl.StopSending);
            RemoveIfTerminal(stream);
        }
        return null;
    }

    public QuicError? OnResetStream(ulong id, ulong code, ulong finalSize)
    {
        if (FindOrOpenStream(id, isForReceivingHalf: true, out var stream) is { } error)
            return error;
        if (stream?.Receive is not { } receiveStream)
            return null;
        if (receiveStream.OnReset(code, finalSize, ref _receiveCredit, out var resetTookEffect) is { } violation)
            return violation;
        if (!resetTookEffect)
            return null;
        if (!IsLocal(stream.Id) && receiveStream.BytesRead == 0)
            EarlyResetCount++; // lets the connection detect a rapid reset attack
        receiveStream.DiscardUnread(ref _receiveCredit);
        _connectionFramesMayBeDue = true;
        CancelControlFrame(stream, StreamControl.MaxStreamData | StreamControl.StopSending);
        if (receiveStream.State == ReceiveState.ResetReceived)
            _events.Enqueue(new StreamEvent(StreamEventKind.ResetReceived, stream.Id, code));
        RemoveIfTerminal(stream);
        return null;
    }

    /// <summary>Responds to STOP_SENDING with RESET_STREAM and the same code (RFC 9000 §3.5).</summary>
    public QuicError? OnStopSending(ulong id, ulong code)
    {
        if (FindOrOpenStream(id, isForReceivingHalf: false, out var stream) is { } error)
            return error;
        if (stream?.Send is not { State: SendState.Send or SendState.DataSent } sendStream)
            return null;
        _events.Enqueue(new StreamEvent(StreamEventKind.SendStopped, stream.Id, code));
        sendStream.IsStoppedByPeer = true;
        Reset(stream, sendStream, code);
        return null;
    }

    public QuicError? OnMaxData(ulong limit)
    {
        if (_sendCredit.TryRaise(limit))
            _dataBlockedPending = false;
        return null;
    }

    public QuicError? OnMaxStreamData(ulong id, ulong limit)
    {
        if (FindOrOpenStream(id, isForReceivingHalf: false, out var stream) is { } error)
            return error;
        if (stream?.Send is { } sendStream && sendStream.TryRaiseLimit(limit))
        {
            CancelControlFrame(stream, StreamControl.StreamDataBlocked);
            Schedule(stream);
        }
        return null;
    }

    public QuicError? OnMaxStreams(bool bidirectional, ulong limit)
    {
        if (limit > Wire.FrameReader.MaxStreamCount)
            return QuicError.FrameEncodingError;
        RaiseLocalStreamLimit(bidirectional, limit);
        return null;
    }

    /// <summary>Handles STREAM_DATA_BLOCKED. Its only effect is to implicitly open the stream if the stream id is new.</summary>
    public QuicError? OnStreamDataBlocked(ulong id) => FindOrOpenStream(id, isForReceivingHalf: true, out _);

    /// <summary>Responds to STREAMS_BLOCKED with an immediate MAX_STREAMS if the limit can be raised.</summary>
    public QuicError? OnStreamsBlocked(bool bidirectional, ulong limit)
    {
        if (limit > Wire.FrameReader.MaxStreamCount)
            return QuicError.FrameEncodingError;
        var counter = _remoteStreamCounters[GetTypeIndex(bidirectional)];
        if (counter.NextLimit > counter.Limit)
        {
            counter.IsUpdateForced = true;
            _connectionFramesMayBeDue = true;
        }
        return null;
    }
}
