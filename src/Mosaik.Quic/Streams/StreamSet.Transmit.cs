using Mosaik.Quic.Recovery;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Streams;

// Fills outgoing packets with frames, and handles their acknowledgement or loss. Frames are written in this order:
// 1. Connection frames: MAX_DATA, DATA_BLOCKED, MAX_STREAMS and STREAMS_BLOCKED.
// 2. Control frames of single streams: RESET_STREAM, STOP_SENDING, MAX_STREAM_DATA and STREAM_DATA_BLOCKED.
// 3. Lost data and FINs without data, which need no flow control credit.
// 4. New data, round robin.
// Steps 2 to 4 each have a list of waiting streams. The stream counters track the limits on streams opened by this side (local) and by
// the peer (remote). They are indexed by stream type: 0 is bidirectional, 1 is unidirectional.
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
    public bool HasPendingFrames => _controlStreams.Count > 0 || _retransmitStreams.Count > 0 || CanSendNewData || AreConnectionFramesDue();

    private bool CanSendNewData => _newDataStreams.Count > 0 && _sendCredit.AvailableBytes > 0;

    /// <summary>Checks all connection frames, and clears the dirty flag if none is due.</summary>
    private bool AreConnectionFramesDue()
    {
        if (_connectionFramesMayBeDue)
            _connectionFramesMayBeDue = _dataBlockedPending || IsMaxDataDue || IsMaxStreamsDue || IsStreamsBlockedDue;
        return _connectionFramesMayBeDue;
    }

    private bool IsMaxStreamsDue => _remoteStreamCounters[0].IsUpdateDue || _remoteStreamCounters[1].IsUpdateDue;

    private bool IsStreamsBlockedDue => _localStreamCounters[0].IsBlockedFramePending || _localStreamCounters[1].IsBlockedFramePending;

    // Credit is withheld (the MAX_DATA limit is not raised) while the endpoint buffers too much unread data.
    private bool IsMaxDataDue => _maxDataLost || (!IsWithholdingCredit && _receiveCredit.IsUpdateDue);

    /// <summary>Writes and records the frames that fit. Receive windows grow only if <paramref name="timing"/> is given.</summary>
    public void WriteFrames(ref FrameWriter writer, ref SentFrameList sentFrames, PathTiming timing = default)
    {
        if (AreConnectionFramesDue())
            WriteConnectionFrames(ref writer, ref sentFrames, timing);
        while (_controlStreams.First is { } node && TryWriteControlFrames(node.Value, ref writer, ref sentFrames, timing))
            Unlink(node);
        // TryWriteStream removes a stream from a list when the stream has no more data of that kind.
        while (_retransmitStreams.First is { } node)
        {
            if (!TryWriteStream(node.Value, ref writer, ref sentFrames))
                break;
        }
        while (_sendCredit.AvailableBytes > 0 && _newDataStreams.First is { } node)
        {
            if (!TryWriteStream(node.Value, ref writer, ref sentFrames))
                break;
        }
        QueueDataBlockedIfDue();
    }

    /// <summary>Handles the acknowledgement of a frame from <see cref="WriteFrames"/>. Other frame kinds are ignored.</summary>
    public void OnAcknowledged(in SentFrame frame)
    {
        if (frame.Kind is not (SentFrameKind.Stream or SentFrameKind.ResetStream))
            return;
        if (!TryFind(frame.Id, out var stream) || stream.Send is not { } sendStream)
            return;
        if (frame.Kind == SentFrameKind.ResetStream)
        {
            sendStream.OnResetAcknowledged();
            CancelControlFrame(stream, StreamControl.ResetStream);
            RemoveIfTerminal(stream);
            return;
        }
        var releasedBytes = sendStream.OnAcknowledged(frame);
        _unacknowledgedBytes -= releasedBytes;
        if (stream.RetransmitNode.List is not null)
            Schedule(stream);   // a late ACK may cancel a pending retransmission
        if (sendStream.HasAckWaiter && sendStream.IsAllAcknowledged)
        {
            sendStream.HasAckWaiter = false;
            _events.Enqueue(new StreamEvent(StreamEventKind.AllAcknowledged, stream.Id));
        }
        if (releasedBytes > 0 && _blockedWriters.Count > 0)
            WakeBlockedWriters();
        if (sendStream.State == SendState.DataReceived)
            RemoveIfTerminal(stream);
    }

    /// <summary>
    /// Requeues a frame from <see cref="WriteFrames"/> after a loss or for a probe. A frame that carries a flow control limit (recorded in
    /// <c>frame.Offset</c>) is skipped if a newer limit has been sent since. Otherwise the frame is resent with the current limit.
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
                _dataBlockedPending |= frame.Offset == _sendCredit.Limit && _newDataStreams.Count > 0 && _sendCredit.AvailableBytes == 0;
                return;
            case SentFrameKind.MaxStreams: // here and in the next case, frame.Id is the stream type
                _remoteStreamCounters[frame.Id].IsUpdateForced |= frame.Offset == _remoteStreamCounters[frame.Id].Limit;
                return;
            case SentFrameKind.StreamsBlocked:
                _localStreamCounters[frame.Id].IsBlockedFramePending |=
                    frame.Offset == _localStreamCounters[frame.Id].Limit && _localStreamCounters[frame.Id].HasBlockedOpen;
                return;
        }
        if (!TryFind(frame.Id, out var stream))
            return;
        switch (frame.Kind)
        {
            case SentFrameKind.Stream when stream.Send is { } sendStream:
                sendStream.OnLost(frame);
                Schedule(stream);
                break;
            case SentFrameKind.ResetStream when stream.Send is { State: SendState.ResetSent }:
                QueueControlFrame(stream, StreamControl.ResetStream);
                break;
            case SentFrameKind.StopSending when stream.Receive is { State: ReceiveState.Receive, IsStopped: true }:
                QueueControlFrame(stream, StreamControl.StopSending);
                break;
            case SentFrameKind.MaxStreamData when stream.Receive is { CanGrantCredit: true } receiveStream
                && receiveStream.Limit == frame.Offset:
                QueueControlFrame(stream, StreamControl.MaxStreamData);
                break;
            case SentFrameKind.StreamDataBlocked when stream.Send is { IsBlocked: true } sendStream && sendStream.Limit == frame.Offset:
                QueueControlFrame(stream, StreamControl.StreamDataBlocked);
                break;
        }
    }

    private void WriteConnectionFrames(ref FrameWriter writer, ref SentFrameList sentFrames, PathTiming timing)
    {
        if (IsMaxDataDue)
        {
            if (!IsWithholdingCredit && _receiveCredit.ShouldGrow(timing))
                _receiveCredit.Window = Math.Min(2 * _receiveCredit.Window, _maxConnectionWindow);
            var limit = IsWithholdingCredit ? _receiveCredit.Limit : _receiveCredit.NextLimit;
            if (writer.TryWriteMaxData(limit))
            {
                if (!IsWithholdingCredit)
                    _receiveCredit.AdvanceLimit();
                _maxDataLost = false;
                sentFrames.Add(new SentFrame(SentFrameKind.MaxData, 0, limit));
            }
        }
        if (_dataBlockedPending && writer.TryWriteDataBlocked(_sendCredit.Limit))
        {
            _dataBlockedPending = false;
            sentFrames.Add(new SentFrame(SentFrameKind.DataBlocked, 0, _sendCredit.Limit));
        }
        for (var typeIndex = 0; typeIndex < 2; typeIndex++)
        {
            var bidirectional = typeIndex == 0;
            var remote = _remoteStreamCounters[typeIndex];
            if (remote.IsUpdateDue && writer.TryWriteMaxStreams(bidirectional, remote.NextLimit))
            {
                remote.OnLimitSent();
                sentFrames.Add(new SentFrame(SentFrameKind.MaxStreams, (ulong)typeIndex, remote.Limit));
            }
            var local = _localStreamCounters[typeIndex];
            if (local.IsBlockedFramePending && writer.TryWriteStreamsBlocked(bidirectional, local.Limit))
            {
                local.IsBlockedFramePending = false;
                sentFrames.Add(new SentFrame(SentFrameKind.StreamsBlocked, (ulong)typeIndex, local.Limit));
            }
        }
    }

    /// <summary>Writes a stream's pending control frames. Returns false if they do not all fit.</summary>
    private bool TryWriteControlFrames(StreamState stream, ref FrameWriter writer, ref SentFrameList sentFrames, PathTiming timing)
    {
        ulong id = stream.Id;
        if ((stream.PendingControlFrames & StreamControl.ResetStream) != StreamControl.None)
        {
            var sendStream = stream.Send!;   // only sending halves are reset
            if (!writer.TryWriteResetStream(id, sendStream.ResetCode, sendStream.FinalSize))
                return false;
            stream.PendingControlFrames &= ~StreamControl.ResetStream;
            sentFrames.Add(new SentFrame(SentFrameKind.ResetStream, id, sendStream.ResetCode));
        }
        if ((stream.PendingControlFrames & StreamControl.StopSending) != StreamControl.None)
        {
            var code = stream.Receive!.StopCode;   // only receiving halves are stopped
            if (!writer.TryWriteStopSending(id, code))
                return false;
            stream.PendingControlFrames &= ~StreamControl.StopSending;
            sentFrames.Add(new SentFrame(SentFrameKind.StopSending, id, code));
        }
        if ((stream.PendingControlFrames & StreamControl.MaxStreamData) != StreamControl.None)
        {
            // Check for the largest possible frame (a type byte and two 8-byte varints), so that the limit is not raised unless the frame
            // fits.
            if (writer.RemainingBytes < 1 + 2 * 8)
                return false;
            stream.PendingControlFrames &= ~StreamControl.MaxStreamData;
            var receiveStream = stream.Receive!;   // only receiving halves grant credit
            if (!IsWithholdingCredit)
                GrowWindows(receiveStream, timing);
            var limit = receiveStream.AnnounceLimit();
            writer.TryWriteMaxStreamData(id, limit);
            sentFrames.Add(new SentFrame(SentFrameKind.MaxStreamData, id, limit));
        }
        if ((stream.PendingControlFrames & StreamControl.StreamDataBlocked) != StreamControl.None)
        {
            var limit = stream.Send!.Limit;   // only sending halves are blocked
            if (!writer.TryWriteStreamDataBlocked(id, limit))
                return false;
            stream.PendingControlFrames &= ~StreamControl.StreamDataBlocked;
            sentFrames.Add(new SentFrame(SentFrameKind.StreamDataBlocked, id, limit));
        }
        return true;
    }

    // The streams' receive windows share one growth budget. The connection window grows at least as much as they do together, so that a
    // stalled stream with a large window cannot starve the other streams.
    private void GrowWindows(ReceiveStream receiveStream, in PathTiming timing)
    {
        _streamWindowGrowthBudget -= receiveStream.GrowWindow(timing, _maxStreamWindow, _streamWindowGrowthBudget);
        _receiveCredit.Window = Math.Max(_receiveCredit.Window, _maxConnectionWindow - _streamWindowGrowthBudget);
        _connectionFramesMayBeDue = true;
    }

    /// <summary>
    /// Writes one STREAM frame and reschedules the stream. A stream that sent new data moves to the end of the round-robin list.
    /// </summary>
    private bool TryWriteStream(StreamState stream, ref FrameWriter writer, ref SentFrameList sentFrames)
    {
        var sendStream = stream.Send!;   // only sending streams are in the lists
        if (!sendStream.TryWriteFrame(ref writer, stream.Id, _sendCredit.AvailableBytes, out var record, out var newBytes))
            return false;
        _sendCredit.Use(newBytes);
        sentFrames.Add(record);
        if (newBytes > 0)
            Unlink(stream.NewDataNode);
        Schedule(stream);
        if (newBytes > 0 && sendStream.IsWriterWaiting)
            WakeOrQueueWriter(stream);
        return true;
    }

    /// <summary>
    /// Adds the stream to, or removes it from, the retransmission list and the new data list, depending on what it has to send.
    /// </summary>
    private void Schedule(StreamState stream)
    {
        var sendStream = stream.Send!;   // only called for sending streams
        if (sendStream.HasRetransmissionOrFin)
            Link(_retransmitStreams, stream.RetransmitNode);
        else
            Unlink(stream.RetransmitNode);
        if (sendStream.HasNewData)
        {
            Link(_newDataStreams, stream.NewDataNode);
            QueueDataBlockedIfDue();
        }
        else
        {
            Unlink(stream.NewDataNode);
            if (sendStream.TryReportBlocked())
                QueueControlFrame(stream, StreamControl.StreamDataBlocked);
        }
    }

    /// <summary>
    /// Queues a DATA_BLOCKED frame if a stream has data and stream credit but the connection has no credit. The frame is queued once per
    /// limit value.
    /// </summary>
    private void QueueDataBlockedIfDue()
    {
        if (_newDataStreams.Count > 0 && _sendCredit.TryReportBlocked())
            _dataBlockedPending = _connectionFramesMayBeDue = true;
    }

    private void QueueControlFrame(StreamState stream, StreamControl control)
    {
        stream.PendingControlFrames |= control;
        Link(_controlStreams, stream.ControlNode);
    }

    private static void CancelControlFrame(StreamState stream, StreamControl control)
    {
        stream.PendingControlFrames &= ~control;
        if (stream.PendingControlFrames == StreamControl.None)
            Unlink(stream.ControlNode);
    }

    private static void Link(LinkedList<StreamState> list, LinkedListNode<StreamState> node)
    {
        if (node.List is null)
            list.AddLast(node);
    }

    private static void Unlink(LinkedListNode<StreamState> node) => node.List?.Remove(node);
}
