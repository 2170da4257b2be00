using Mosaik.Quic.Recovery;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Streams;

/// <content>Schedules outgoing frames and handles their acknowledgement or loss.</content>
internal sealed partial class StreamSet
{
    private readonly LinkedList<StreamState> _controlStreams = new();
    private readonly LinkedList<StreamState> _retransmitStreams = new();
    private readonly LinkedList<StreamState> _newDataStreams = new();
    private bool _maxDataLost;
    private bool _dataBlockedPending;

    // A dirty flag that avoids checking every connection-level frame for each data packet.
    private bool _connectionFramesMayBeDue = true;

    /// <summary>Whether <see cref="WriteFrames"/> has any frames to write.</summary>
    public bool HasPendingFrames => _controlStreams.Count > 0 || _retransmitStreams.Count > 0 || (_newDataStreams.Count > 0 && _sendCredit.Available > 0)
        || (_connectionFramesMayBeDue && AreConnectionFramesDue());

    /// <summary>Checks all connection-level frames, and clears the dirty flag if none is due.</summary>
    private bool AreConnectionFramesDue() => _connectionFramesMayBeDue = _dataBlockedPending || IsMaxDataDue
        || _remoteStreams[0].IsUpdateDue || _remoteStreams[1].IsUpdateDue
        || _localStreams[0].BlockedPending || _localStreams[1].BlockedPending;

    private bool IsMaxDataDue => _maxDataLost || (!WindowsFrozen && _receiveCredit.IsUpdateDue);

    /// <summary>
    /// Writes and records the frames that fit: control frames, retransmissions, then new data in round-robin order. Receive windows grow
    /// only if <paramref name="clock"/> is given.
    /// </summary>
    public void WriteFrames(ref FrameWriter writer, ref SentFrameList sent, PathClock clock = default)
    {
        if (_connectionFramesMayBeDue && AreConnectionFramesDue())
            WriteConnectionFrames(ref writer, ref sent, clock);
        while (_controlStreams.First is { } node && TryWriteControl(node.Value, ref writer, ref sent, clock))
            Unlink(node);
        while (_retransmitStreams.First is { } node && TryWriteStream(node.Value, ref writer, ref sent))
        {
        }
        while (_sendCredit.Available > 0 && _newDataStreams.First is { } node && TryWriteStream(node.Value, ref writer, ref sent))
        {
        }
        ReportBlocked();
    }

    /// <summary>Handles the acknowledgement of a frame from <see cref="WriteFrames"/>. Other frame kinds are ignored.</summary>
    public void OnAcknowledged(in SentFrame frame)
    {
        if (frame.Kind is not (SentFrameKind.Stream or SentFrameKind.ResetStream)
            || !TryFind(frame.Id, out var stream) || stream.Send is not { } send)
        {
            return;
        }
        if (frame.Kind == SentFrameKind.ResetStream)
        {
            send.OnResetAcknowledged();
            ClearControl(stream, StreamControl.ResetStream);
            RemoveIfTerminal(stream);
            return;
        }
        var released = send.OnAcknowledged(frame);
        _unacknowledged -= released;
        if (stream.RetransmitNode.List is not null)
            Schedule(stream);   // a late ACK may cancel a pending retransmission
        if (send.WantsAcknowledged && send.IsAllAcknowledged)
        {
            send.WantsAcknowledged = false;
            _events.Enqueue(new StreamEvent(StreamEventKind.AllAcknowledged, stream.Id));
        }
        if (released > 0 && _memoryWaiters.Count > 0)
            ReleaseMemoryWaiters();
        if (send.State == SendState.DataReceived)
            RemoveIfTerminal(stream);
    }

    /// <summary>
    /// Requeues a frame from <see cref="WriteFrames"/> after a loss or for a probe. A frame that carries a flow control limit is skipped if
    /// a newer limit has been sent since. Otherwise the frame is resent with the current limit.
    /// </summary>
    public void OnLost(in SentFrame frame)
    {
        _connectionFramesMayBeDue |= frame.Kind != SentFrameKind.Stream;
        switch (frame.Kind)
        {
            case SentFrameKind.MaxData:
                _maxDataLost |= frame.Offset == _receiveCredit.Limit;
                return;
            case SentFrameKind.DataBlocked:
                _dataBlockedPending |= frame.Offset == _sendCredit.Limit && _newDataStreams.Count > 0 && _sendCredit.Available == 0;
                return;
            case SentFrameKind.MaxStreams:
                _remoteStreams[frame.Id].UpdateWanted |= frame.Offset == _remoteStreams[frame.Id].Limit;
                return;
            case SentFrameKind.StreamsBlocked:
                _localStreams[frame.Id].BlockedPending |=
                    frame.Offset == _localStreams[frame.Id].Limit && _localStreams[frame.Id].HasBlockedOpen;
                return;
        }
        if (!TryFind(frame.Id, out var stream))
            return;
        switch (frame.Kind)
        {
            case SentFrameKind.Stream when stream.Send is { } send:
                send.OnLost(frame);
                Schedule(stream);
                break;
            case SentFrameKind.ResetStream when stream.Send is { State: SendState.ResetSent }:
                AddControl(stream, StreamControl.ResetStream);
                break;
            case SentFrameKind.StopSending when stream.Receive is { State: ReceiveState.Receive, IsStopped: true }:
                AddControl(stream, StreamControl.StopSending);
                break;
            case SentFrameKind.MaxStreamData when stream.Receive is { WantsCredit: true } receive
                && receive.Limit == frame.Offset:
                AddControl(stream, StreamControl.MaxStreamData);
                break;
            case SentFrameKind.StreamDataBlocked when stream.Send is { IsBlocked: true } send && send.Limit == frame.Offset:
                AddControl(stream, StreamControl.StreamDataBlocked);
                break;
        }
    }

    private void WriteConnectionFrames(ref FrameWriter writer, ref SentFrameList sent, PathClock clock)
    {
        if (IsMaxDataDue)
        {
            if (!WindowsFrozen && _receiveCredit.ShouldGrow(clock))
                _receiveCredit.Window = Math.Min(2 * _receiveCredit.Window, _largestConnectionWindow);
            var limit = WindowsFrozen ? _receiveCredit.Limit : _receiveCredit.NextLimit;
            if (writer.TryWriteMaxData(limit))
            {
                if (!WindowsFrozen)
                    _receiveCredit.Announce();
                _maxDataLost = false;
                sent.Add(new SentFrame(SentFrameKind.MaxData, 0, limit));
            }
        }
        if (_dataBlockedPending && writer.TryWriteDataBlocked(_sendCredit.Limit))
        {
            _dataBlockedPending = false;
            sent.Add(new SentFrame(SentFrameKind.DataBlocked, 0, _sendCredit.Limit));
        }
        for (var kind = 0; kind < 2; kind++)
        {
            var bidirectional = kind == 0;
            var remote = _remoteStreams[kind];
            if (remote.IsUpdateDue && writer.TryWriteMaxStreams(bidirectional, remote.NextLimit))
            {
                remote.Announce();
                sent.Add(new SentFrame(SentFrameKind.MaxStreams, (ulong)kind, remote.Limit));
            }
            var local = _localStreams[kind];
            if (local.BlockedPending && writer.TryWriteStreamsBlocked(bidirectional, local.Limit))
            {
                local.BlockedPending = false;
                sent.Add(new SentFrame(SentFrameKind.StreamsBlocked, (ulong)kind, local.Limit));
            }
        }
    }

    /// <summary>Writes a stream's pending control frames. Returns false if they do not all fit.</summary>
    private bool TryWriteControl(StreamState stream, ref FrameWriter writer, ref SentFrameList sent, PathClock clock)
    {
        ulong id = stream.Id;
        if ((stream.Control & StreamControl.ResetStream) != StreamControl.None)
        {
            var send = stream.Send!;   // only sending halves are reset
            if (!writer.TryWriteResetStream(id, send.ResetCode, send.FinalSize))
                return false;
            stream.Control &= ~StreamControl.ResetStream;
            sent.Add(new SentFrame(SentFrameKind.ResetStream, id, send.ResetCode));
        }
        if ((stream.Control & StreamControl.StopSending) != StreamControl.None)
        {
            var code = stream.Receive!.StopCode;   // only receiving halves are stopped
            if (!writer.TryWriteStopSending(id, code))
                return false;
            stream.Control &= ~StreamControl.StopSending;
            sent.Add(new SentFrame(SentFrameKind.StopSending, id, code));
        }
        if ((stream.Control & StreamControl.MaxStreamData) != StreamControl.None)
        {
            // Check for the largest possible frame first, so that the limit is not raised unless the frame fits.
            if (writer.Remaining < 1 + 2 * 8)
                return false;
            stream.Control &= ~StreamControl.MaxStreamData;
            var receive = stream.Receive!;   // only receiving halves grant credit
            if (!WindowsFrozen)
                Grow(receive, clock);
            var limit = receive.AnnounceLimit();
            writer.TryWriteMaxStreamData(id, limit);
            sent.Add(new SentFrame(SentFrameKind.MaxStreamData, id, limit));
        }
        if ((stream.Control & StreamControl.StreamDataBlocked) != StreamControl.None)
        {
            var limit = stream.Send!.Limit;   // only sending halves are blocked
            if (!writer.TryWriteStreamDataBlocked(id, limit))
                return false;
            stream.Control &= ~StreamControl.StreamDataBlocked;
            sent.Add(new SentFrame(SentFrameKind.StreamDataBlocked, id, limit));
        }
        return true;
    }

    private void Grow(ReceiveStream receive, in PathClock clock)
    {
        _growthBudget -= receive.Grow(clock, _largestStreamWindow, _growthBudget);
        _receiveCredit.Window = Math.Max(_receiveCredit.Window, _largestConnectionWindow - _growthBudget);
        _connectionFramesMayBeDue = true;
    }

    /// <summary>
    /// Writes one STREAM frame and reschedules the stream. A stream that sent new data moves to the end of the round-robin list.
    /// </summary>
    private bool TryWriteStream(StreamState stream, ref FrameWriter writer, ref SentFrameList sent)
    {
        var send = stream.Send!;   // only sending streams are in the lists
        if (!send.TryWriteFrame(ref writer, stream.Id, _sendCredit.Available, out var record, out var newBytes))
            return false;
        _sendCredit.Use(newBytes);
        sent.Add(record);
        if (newBytes > 0)
            Unlink(stream.NewDataNode);
        Schedule(stream);
        if (newBytes > 0 && send.WantsWritable)
            RaiseWritable(stream);
        return true;
    }

    /// <summary>
    /// Adds the stream to, or removes it from, the retransmission list and the new data list, depending on what it has to send.
    /// </summary>
    private void Schedule(StreamState stream)
    {
        var send = stream.Send!;   // only called for sending streams
        if (send.HasRetransmissionOrFin)
            Link(_retransmitStreams, stream.RetransmitNode);
        else
            Unlink(stream.RetransmitNode);
        if (send.HasNewData)
        {
            Link(_newDataStreams, stream.NewDataNode);
            ReportBlocked();
        }
        else
        {
            Unlink(stream.NewDataNode);
            if (send.TryReportBlocked())
                AddControl(stream, StreamControl.StreamDataBlocked);
        }
    }

    /// <summary>
    /// Queues a DATA_BLOCKED frame if a stream has data and stream credit but the connection has no credit. The frame is queued once per
    /// limit value.
    /// </summary>
    private void ReportBlocked()
    {
        if (_newDataStreams.Count > 0 && _sendCredit.TryReportBlocked())
            _dataBlockedPending = _connectionFramesMayBeDue = true;
    }

    private void AddControl(StreamState stream, StreamControl control)
    {
        stream.Control |= control;
        Link(_controlStreams, stream.ControlNode);
    }

    private static void ClearControl(StreamState stream, StreamControl control)
    {
        stream.Control &= ~control;
        if (stream.Control == StreamControl.None)
            Unlink(stream.ControlNode);
    }

    private static void Link(LinkedList<StreamState> list, LinkedListNode<StreamState> node)
    {
        if (node.List is null)
            list.AddLast(node);
    }

    private static void Unlink(LinkedListNode<StreamState> node) => node.List?.Remove(node);
}
