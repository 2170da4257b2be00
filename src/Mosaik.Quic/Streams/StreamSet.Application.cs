namespace Mosaik.Quic.Streams;

/// <content>Stream operations called by the application.</content>
internal sealed partial class StreamSet
{
    private readonly LinkedList<StreamState> _memoryWaiters = new();

    /// <summary>Copies as many bytes as the send buffer limits allow.</summary>
    public StreamResult Write(ulong id, ReadOnlySpan<byte> data)
    {
        if (!TryFind(id, out var stream) || stream.Send is not { } send)
            return new StreamResult(StreamStatus.Ended);
        if (send.State != SendState.Send)
            return send.IsStoppedByPeer ? new StreamResult(StreamStatus.Aborted, Code: send.ResetCode) : new StreamResult(StreamStatus.Ended);
        var memory = Math.Max(0, _unacknowledgedLimit - _unacknowledged);
        var accepted = Math.Min(Math.Min(data.Length, memory), Math.Max(0, _unsentLimit - send.Unsent));
        if (accepted > 0)
        {
            send.Write(data[..accepted]);
            _unacknowledged += accepted;
            Schedule(stream);
        }
        if (accepted < data.Length)
        {
            send.WantsWritable = true;
            RaiseWritable(stream);
        }
        return new StreamResult(StreamStatus.Open, accepted);
    }

    /// <summary>Raises the peer's limit of concurrent streams of one type. Never lowers it.</summary>
    public void Allow(bool bidirectional, ulong count)
    {
        _remoteStreams[KindIndex(bidirectional)].Widen(count);
        _connectionFramesMayBeDue = true;
    }

    /// <summary>Closes the sending half with a FIN after the written data.</summary>
    public void Finish(ulong id)
    {
        if (!TryFind(id, out var stream) || stream.Send is not { State: SendState.Send } send)
            return;
        send.Finish();
        StopWaitingToWrite(stream, send);
        Schedule(stream);
    }

    /// <summary>Aborts the sending half with RESET_STREAM and discards unacknowledged data.</summary>
    public void Reset(ulong id, ulong code)
    {
        if (TryFind(id, out var stream) && stream.Send is { State: SendState.Send or SendState.DataSent } send)
            Reset(stream, send, code);
    }

    /// <summary>Sends STOP_SENDING and discards buffered and future data, as if the application had read it.</summary>
    public void StopSending(ulong id, ulong code)
    {
        if (!TryFind(id, out var stream) || stream.Receive is not { IsStopped: false, IsTerminal: false } receive)
            return;
        ClearControl(stream, StreamControl.MaxStreamData);
        _connectionFramesMayBeDue = true;
        if (receive.Stop(code, ref _receiveCredit))
            AddControl(stream, StreamControl.StopSending);
        RemoveIfTerminal(stream);
    }

    /// <summary>Reads the available bytes and releases their credit. The end of the stream or a reset is reported only once.</summary>
    public StreamResult Read(ulong id, Span<byte> destination)
    {
        if (!TryFind(id, out var stream) || stream.Receive is not { IsStopped: false, IsTerminal: false } receive)
            return new StreamResult(StreamStatus.Ended);
        if (receive.State == ReceiveState.ResetReceived)
        {
            var code = receive.AcceptReset();
            RemoveIfTerminal(stream);
            return new StreamResult(StreamStatus.Aborted, Code: code);
        }
        var count = receive.Read(destination, ref _receiveCredit, out var fin);
        _connectionFramesMayBeDue |= count > 0;
        if (receive.IsUpdateDue)
            AddControl(stream, StreamControl.MaxStreamData);
        if (fin)
        {
            ClearControl(stream, StreamControl.MaxStreamData);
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
        if (!TryFind(id, out var stream) || stream.Send is not { } send || send.IsAllAcknowledged)
            return true;
        send.WantsAcknowledged = true;
        return false;
    }

    /// <summary>The sending half of a stream; null if it has none or was removed.</summary>
    public SendStream? SendingHalf(ulong id) => TryFind(id, out var stream) ? stream.Send : null;

    private void Reset(StreamState stream, SendStream send, ulong code)
    {
        _unacknowledged -= send.Reset(code);
        StopWaitingToWrite(stream, send);
        send.WantsAcknowledged = false;
        ClearControl(stream, StreamControl.StreamDataBlocked);
        AddControl(stream, StreamControl.ResetStream);
        Schedule(stream);
        ReleaseMemoryWaiters();
    }

    private static void StopWaitingToWrite(StreamState stream, SendStream send)
    {
        send.WantsWritable = false;
        Unlink(stream.MemoryNode);
    }

    /// <summary>Wakes a blocked writer, or queues it if the connection's send buffer is still too full.</summary>
    private void RaiseWritable(StreamState stream)
    {
        var send = stream.Send!;   // only sending streams have writers
        if (!send.WantsWritable || send.Unsent > _unsentLimit / 2)
            return;
        if (_unacknowledged > _unacknowledgedResume)
        {
            Link(_memoryWaiters, stream.MemoryNode);
            return;
        }
        send.WantsWritable = false;
        Unlink(stream.MemoryNode);
        _events.Enqueue(new StreamEvent(StreamEventKind.Writable, stream.Id));
    }

    /// <summary>
    /// Wakes all writers that wait for buffer space. If only one writer were woken and it did not write, the others could wait
    /// indefinitely.
    /// </summary>
    private void ReleaseMemoryWaiters()
    {
        while (_unacknowledged <= _unacknowledgedResume && _memoryWaiters.First is { } node)
        {
            _memoryWaiters.Remove(node);
            RaiseWritable(node.Value);
        }
    }
}
