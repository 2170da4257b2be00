namespace Mosaik.Quic.Streams;

// Stream operations called by the application. Two limits bound a write: the stream's unsent bytes and the connection's unacknowledged
// bytes. A write that does not fit is accepted in part, and the writer waits for a Writable event. That event is raised when the stream's
// unsent bytes have dropped to half their limit and the connection's unacknowledged bytes have dropped to _writeResumeThreshold.
internal sealed partial class StreamSet
{
    private readonly LinkedList<StreamState> _blockedWriters = new(); // streams whose writer waits only for the connection's limit

    /// <summary>Copies as many bytes as the send buffer limits allow.</summary>
    public StreamResult Write(ulong id, ReadOnlySpan<byte> data)
    {
        if (!TryFind(id, out var stream) || stream.Send is not { } sendStream)
            return new StreamResult(StreamStatus.AlreadyClosed);
        if (sendStream.State != SendState.Send)
        {
            return sendStream.IsStoppedByPeer
                ? new StreamResult(StreamStatus.Aborted, Code: sendStream.ResetCode)
                : new StreamResult(StreamStatus.AlreadyClosed);
        }
        var freeBytes = Math.Min(_unacknowledgedLimit - _unacknowledgedBytes, _unsentLimit - sendStream.UnsentBytes);
        var acceptedBytes = Math.Clamp(freeBytes, 0, data.Length);
        if (acceptedBytes > 0)
        {
            sendStream.Write(data[..acceptedBytes]);
            _unacknowledgedBytes += acceptedBytes;
            Schedule(stream);
        }
        if (acceptedBytes < data.Length)
        {
            sendStream.IsWriterWaiting = true;
            WakeOrQueueWriter(stream);
        }
        return new StreamResult(StreamStatus.Open, acceptedBytes);
    }

    /// <summary>Raises the peer's limit of concurrent streams of one type. Never lowers it.</summary>
    public void RaiseStreamLimit(bool bidirectional, ulong count)
    {
        _remoteStreamCounters[GetTypeIndex(bidirectional)].RaiseMaxConcurrent(count);
        _connectionFramesMayBeDue = true;
    }

    /// <summary>Closes the sending half with a FIN after the written data.</summary>
    public void Finish(ulong id)
    {
        if (!TryFind(id, out var stream) || stream.Send is not { State: SendState.Send } sendStream)
            return;
        sendStream.Finish();
        StopWaitingToWrite(stream, sendStream);
        Schedule(stream);
    }

    /// <summary>Aborts the sending half with RESET_STREAM and discards unacknowledged data.</summary>
    public void Reset(ulong id, ulong code)
    {
        if (TryFind(id, out var stream) && stream.Send is { State: SendState.Send or SendState.DataSent } sendStream)
            Reset(stream, sendStream, code);
    }

    /// <summary>Sends STOP_SENDING and discards buffered and future data, as if the application had read it.</summary>
    public void StopSending(ulong id, ulong code)
    {
        if (!TryFind(id, out var stream) || stream.Receive is not { IsStopped: false, IsTerminal: false } receiveStream)
            return;
        CancelControlFrame(stream, StreamControl.MaxStreamData);
        _connectionFramesMayBeDue = true;
        if (receiveStream.Stop(code, ref _receiveCredit))
            QueueControlFrame(stream, StreamControl.StopSending);
        RemoveIfTerminal(stream);
    }

    /// <summary>Reads the available bytes and releases their credit. The end of the stream or a reset is reported only once.</summary>
    public StreamResult Read(ulong id, Span<byte> destination)
    {
        if (!TryFind(id, out var stream) || stream.Receive is not { IsStopped: false, IsTerminal: false } receiveStream)
            return new StreamResult(StreamStatus.AlreadyClosed);
        if (receiveStream.State == ReceiveState.ResetReceived)
        {
            var code = receiveStream.AcceptReset();
            RemoveIfTerminal(stream);
            return new StreamResult(StreamStatus.Aborted, Code: code);
        }
        var count = receiveStream.Read(destination, ref _receiveCredit, out var fin);
        _connectionFramesMayBeDue |= count > 0;
        if (receiveStream.IsUpdateDue)
            QueueControlFrame(stream, StreamControl.MaxStreamData);
        if (fin)
        {
            CancelControlFrame(stream, StreamControl.MaxStreamData);
            RemoveIfTerminal(stream);
        }
        return new StreamResult(fin ? StreamStatus.Finished : StreamStatus.Open, count);
    }

    /// <summary>
    /// Returns true if all written data and any FIN are acknowledged, or the stream was removed. Otherwise an AllAcknowledged event
    /// follows, unless the stream is reset.
    /// </summary>
    public bool NotifyWhenAcknowledged(ulong id)
    {
        if (!TryFind(id, out var stream) || stream.Send is not { } sendStream || sendStream.IsAllAcknowledged)
            return true;
        sendStream.HasAckWaiter = true;
        return false;
    }

    /// <summary>The sending half of a stream; null if it has none or was removed.</summary>
    public SendStream? FindSendStream(ulong id) => TryFind(id, out var stream) ? stream.Send : null;

    private void Reset(StreamState stream, SendStream sendStream, ulong code)
    {
        _unacknowledgedBytes -= sendStream.Reset(code);
        StopWaitingToWrite(stream, sendStream);
        sendStream.HasAckWaiter = false;
        CancelControlFrame(stream, StreamControl.StreamDataBlocked);
        QueueControlFrame(stream, StreamControl.ResetStream);
        Schedule(stream);
        WakeBlockedWriters();
    }

    private static void StopWaitingToWrite(StreamState stream, SendStream sendStream)
    {
        sendStream.IsWriterWaiting = false;
        Unlink(stream.BlockedWriterNode);
    }

    /// <summary>Wakes a blocked writer, or queues it if the connection's send buffer is still too full.</summary>
    private void WakeOrQueueWriter(StreamState stream)
    {
        var sendStream = stream.Send!;   // only sending streams have writers
        if (!sendStream.IsWriterWaiting || sendStream.UnsentBytes > _unsentLimit / 2)
            return;
        if (_unacknowledgedBytes > _writeResumeThreshold)
        {
            Link(_blockedWriters, stream.BlockedWriterNode);
            return;
        }
        StopWaitingToWrite(stream, sendStream);
        _events.Enqueue(new StreamEvent(StreamEventKind.Writable, stream.Id));
    }

    /// <summary>
    /// Wakes all writers that wait for buffer space. If only one writer were woken and it did not write, the others could wait
    /// indefinitely.
    /// </summary>
    private void WakeBlockedWriters()
    {
        while (_unacknowledgedBytes <= _writeResumeThreshold && _blockedWriters.First is { } node)
        {
            _blockedWriters.Remove(node);
            WakeOrQueueWriter(node.Value);
        }
    }
}
