namespace Mosaik.Quic.Streams;

/// <content>Handlers for received stream and flow control frames.</content>
internal sealed partial class StreamSet
{
    public QuicError? OnStream(ulong id, ulong offset, ReadOnlySpan<byte> data, bool fin)
    {
        if (FindForFrame(id, isForReceivingHalf: true, out var stream) is { } error)
            return error;
        if (stream?.Receive is not { } receive)
            return null;
        // Discarded data releases its connection credit immediately.
        _connectionFramesMayBeDue |= !receive.WantsCredit || fin;
        if (receive.OnStream(offset, data, fin, ref _receiveCredit, out var progress) is { } violation)
            return violation;
        if (progress && !receive.ReadableRaised)
        {
            receive.ReadableRaised = true;
            _events.Enqueue(new StreamEvent(StreamEventKind.Readable, stream.Id));
        }
        if (fin)
        {
            ClearControl(stream, StreamControl.MaxStreamData | StreamControl.StopSending);
            RemoveIfTerminal(stream);
        }
        return null;
    }

    public QuicError? OnResetStream(ulong id, ulong code, ulong finalSize)
    {
        if (FindForFrame(id, isForReceivingHalf: true, out var stream) is { } error)
            return error;
        if (stream?.Receive is not { } receive)
            return null;
        if (receive.OnReset(code, finalSize, ref _receiveCredit, out var aborted) is { } violation)
            return violation;
        if (!aborted)
            return null;
        if (!IsLocal(stream.Id) && receive.BytesRead == 0)
            EarlyResets++;
        receive.Drop(ref _receiveCredit);
        _connectionFramesMayBeDue = true;
        ClearControl(stream, StreamControl.MaxStreamData | StreamControl.StopSending);
        if (receive.State == ReceiveState.ResetReceived)
            _events.Enqueue(new StreamEvent(StreamEventKind.ResetReceived, stream.Id, code));
        RemoveIfTerminal(stream);
        return null;
    }

    /// <summary>Responds to STOP_SENDING with RESET_STREAM and the same code (RFC 9000 §3.5).</summary>
    public QuicError? OnStopSending(ulong id, ulong code)
    {
        if (FindForFrame(id, isForReceivingHalf: false, out var stream) is { } error)
            return error;
        if (stream?.Send is not { State: SendState.Send or SendState.DataSent } send)
            return null;
        _events.Enqueue(new StreamEvent(StreamEventKind.SendStopped, stream.Id, code));
        send.IsStoppedByPeer = true;
        Reset(stream, send, code);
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
        if (FindForFrame(id, isForReceivingHalf: false, out var stream) is { } error)
            return error;
        if (stream?.Send is { } send && send.TryRaiseLimit(limit))
        {
            ClearControl(stream, StreamControl.StreamDataBlocked);
            Schedule(stream);
        }
        return null;
    }

    public QuicError? OnMaxStreams(bool bidirectional, ulong limit)
    {
        if (limit > Wire.FrameReader.MaxStreamCount)
            return QuicError.FrameEncodingError;
        if (_localStreams[KindIndex(bidirectional)].Raise(limit))
            RaiseStreamsAvailable(bidirectional);
        return null;
    }

    /// <summary>
    /// Handles DATA_BLOCKED by updating a counter. No response is needed, because credit is granted whenever the application reads.
    /// </summary>
    public QuicError? OnDataBlocked(ulong limit)
    {
        if (limit == _receiveCredit.Limit)
            TimesPeerWasBlocked++;
        return null;
    }

    /// <summary>Handles STREAM_DATA_BLOCKED. Its only effect is to implicitly open the stream if the stream id is new.</summary>
    public QuicError? OnStreamDataBlocked(ulong id) => FindForFrame(id, isForReceivingHalf: true, out _);

    /// <summary>Responds to STREAMS_BLOCKED with an immediate MAX_STREAMS if the limit can be raised.</summary>
    public QuicError? OnStreamsBlocked(bool bidirectional, ulong limit)
    {
        if (limit > Wire.FrameReader.MaxStreamCount)
            return QuicError.FrameEncodingError;
        var kind = _remoteStreams[KindIndex(bidirectional)];
        if (kind.NextLimit > kind.Limit)
        {
            kind.UpdateWanted = true;
            _connectionFramesMayBeDue = true;
        }
        return null;
    }
}
