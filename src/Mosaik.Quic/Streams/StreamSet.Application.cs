namespace Mosaik.Quic.Streams;

/// <content>Operations of the application.</content>
internal sealed partial class StreamSet
{
    private readonly LinkedList<StreamState> _memoryWaiters = new();

    /// <summary>Takes over a copy of as many bytes as there is room for.</summary>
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

    /// <summary>Lets the peer have so many streams of a kind at a time, if that is more than before.</summary>
    public void Allow(bool bidirectional, ulong count)
    {
        _remoteStreams[KindIndex(bidirectional)].Widen(count);
        _connectionFramesMayBeDue = true;
    }

    /// <summary>Ends the sending half with FIN behind what was written.</summary>
    public void Finish(ulong id)
    {
        if (!TryFind(id, out var stream) || stream.Send is not { State: SendState.Send } send)
            return;
        send.Finish();
        StopWaitingToWrite(stream, send);
        Schedule(stream);
    }

    /// <summary>Ends the sending half at once with RESET_STREAM; data not yet acknowledged is dropped.</summary>
    public void Reset(ulong id, ulong code)
    {
        if (TryFind(id, out var stream) && stream.Send is { State: SendState.Send or SendState.DataSent } send)
            Reset(stream, send, code);
    }

    /// <summary>
    /// Asks the peer to stop sending; what was buffered and what still arrives is dropped. Counts as having consumed
    /// the receiving half.
    /// </summary>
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

    /// <summary>Reads available bytes and returns credit for them. The end, or a reset, is told once.</summary>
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
    /// True when everything written to the stream is acknowledged (FIN too, once finished), or the stream is forgotten;
    /// else an AllAcknowledged event follows, unless the stream is reset.
    /// </summary>
    public bool NotifyWhenAcknowledged(ulong id)
    {
        if (!TryFind(id, out var stream) || stream.Send is not { } send || send.IsAllAcknowledged)
            return true;
        send.WantsAcknowledged = true;
        return false;
    }

    /// <summary>The sending half of a stream; null if it has none, or is forgotten.</summary>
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
        Leave(stream.MemoryNode);
    }

    /// <summary>Tells a waiting writer to go on, or lets it wait for memory of the connection.</summary>
    private void RaiseWritable(StreamState stream)
    {
        var send = stream.Send!;   // only sending streams have writers
        if (!send.WantsWritable || send.Unsent > _unsentLimit / 2)
            return;
        if (_unacknowledged > _unacknowledgedResume)
        {
            Join(_memoryWaiters, stream.MemoryNode);
            return;
        }
        send.WantsWritable = false;
        Leave(stream.MemoryNode);
        _events.Enqueue(new StreamEvent(StreamEventKind.Writable, stream.Id));
    }

    /// <summary>
    /// Wakes all writers that wait for memory once there is some. All, because one that does not write after all would
    /// otherwise keep the others asleep for ever.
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
