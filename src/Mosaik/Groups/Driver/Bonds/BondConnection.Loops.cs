using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking;
using Mosaik.Networking.Frames;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Bonds;

// The read loop and the write loop of a bond (the connection to another group member).
// A slow transfer of a large message must not be mistaken for a stall. Both loops therefore pass each chunk to OnChunk, which returns true
// when it is time to report progress. The receiver then also sends ProgressAck.
internal sealed partial class BondConnection
{
    /// <summary>Unblocks the reader and the writer when the connection closes.</summary>
    private async Task WatchForCloseAsync()
    {
        await _link.Connection.WaitClosedAsync().ConfigureAwait(false);
        _inbox.Close();
        _sendQueue.Close();
        _writeSignal.Set();
    }

    private async ValueTask RunReadLoopAsync()
    {
        while (true)
        {
            var payload = await _link.Receiver.ReceiveAsync(CancellationToken.None).ConfigureAwait(false);
            var hasDelivered = false;
            _progress.Inbound.OnComplete(_context.NodeContext.ToElapsedTime(LastReadTimestamp));
            do
            {
                _context.Metrics.Bonds.RecordReceived(payload.Length);
                if (!TryHandle(payload, out var message))
                    throw _link.Receiver.AbortUndecodable(new DecodeError("not a valid group message", 0));
                if (message is not { } raftMessage)
                    continue;
                hasDelivered = true;

                // Backpressure: stop reading while the inbox has too many messages or too many bytes.
                if (!_inbox.TryAdd(raftMessage))
                {
                    _context.Loop.Wake(); // the group's event loop drains the inbox
                    if (!await _inbox.AddAsync(raftMessage).ConfigureAwait(false))
                        return;
                }

                if (_inbox.ExceedsByteLimit)
                {
                    _context.Loop.Wake();
                    await _inbox.WaitForSpaceAsync().ConfigureAwait(false);
                }
            }
            while (_link.Receiver.TryReceive(out payload));
            if (hasDelivered)
                _context.Loop.WakeOnCurrentThread();
        }
    }

    /// <summary>Handles a bond message, and returns false if it is invalid. A Raft message is returned in <paramref name="message"/>.</summary>
    private bool TryHandle(ReadOnlyMemory<byte> payload, out InboundMessage? message)
    {
        message = null;
        if (payload.IsEmpty)
            return false;

        HasRaftTraffic = SupportsExtensions && payload.Span[0] == BondMessage.Raft;
        switch (payload.Span[0])
        {
            case BondMessage.Ping:
                if (IsSendQueueEmpty) // otherwise, the queued messages show that this node is alive
                    Send(BondMessage.PongFrame, FrameKind.Message);
                return true;
            case BondMessage.Pong:
                // Four .NET extensions are encoded as variants of Pong: ProgressAck, the heartbeat that groups share, clock samples and lag probes.
                if (SupportsExtensions && payload.Span.SequenceEqual(BondMessage.ProgressAck))
                    _progress.OnProgress();
                SharedHeartbeat?.OnPong(payload.Span);
                _context.ClockSampler?.OnPong(this, payload.Span[1..]);
                HandleLagMessage(payload.Span);
                return true;
            case BondMessage.Departure:
                HasDeparted = true;
                Close(CloseCode.Cancelled);
                return true;
            case BondMessage.PeerEntryUpdate or BondMessage.BondFormed:
                if (!ParsedPeerEntry.TryRead(payload[1..], out var entry))
                    return false;
                _owner.OnPeerEntry(this, entry.Bytes.ToArray(), isUpdate: payload.Span[0] == BondMessage.PeerEntryUpdate);
                return true;
            case BondMessage.Raft:
                _receivedMessageCount++;
                message = InboundMessage.Copy(payload.Span[1..], _context.RetainsSyncMessages);
                return true;
            default:
                return false;
        }
    }

    private void OnChunkReceived()
    {
        if (!_progress.Inbound.OnChunk(_context.Now))
            return;
        _progress.OnProgress();
        if (SupportsExtensions && IsSendQueueEmpty)
            Send(BondMessage.ProgressAckFrame, FrameKind.Message);
    }

    private async Task RunWriteLoopAsync()
    {
        var batch = new FrameBatch();
        try
        {
            while (_link.Connection.CloseInfo is null)
            {
                _sendQueue.DequeueBatch(batch, MaxBatchBytes);
                if (batch.Count > 0)
                {
                    await WriteBatchAsync(batch).ConfigureAwait(false);
                    continue;
                }

                if (Volatile.Read(ref _isDeparting))
                {
                    await _link.WaitAllAcknowledgedAsync().ConfigureAwait(false);
                    _departureAcknowledged.TrySetResult();
                }

                await _writeSignal.WaitAsync().ConfigureAwait(false);
            }
        }
        catch (Exception error) when (error is MosaikException or OperationCanceledException)
        {
            // The link is closed, which the reader also detects.
        }
        catch (Exception error)
        {
            GroupsLog.BondFailed(_context.Logger, error, _context.GroupId, PeerId);
            Close(CloseCode.Cancelled);
        }
    }

    private async ValueTask WriteBatchAsync(FrameBatch batch)
    {
        try
        {
            var remainingBytes = batch.Join();
            var isLarge = remainingBytes.Length > LargeMessageBytes;

            // Send a large batch in chunks. The final send takes the rest, up to two chunks, and counts all the frames.
            while (isLarge && remainingBytes.Length > 2 * MaxBatchBytes)
            {
                await _link.Sender.SendFramedAsync(remainingBytes[..MaxBatchBytes], frameCount: 0, CancellationToken.None).ConfigureAwait(false);
                remainingBytes = remainingBytes[MaxBatchBytes..];
                if (_progress.Outbound.OnChunk(_context.Now))
                    _progress.OnProgress();
            }

            await _link.Sender.SendFramedAsync(remainingBytes, batch.Count, CancellationToken.None).ConfigureAwait(false);
            _progress.Outbound.OnComplete();
            _heartbeat.OnWriteCompleted();
            _context.Metrics.Bonds.RecordSent(batch.Count, batch.PayloadLength);
        }
        finally
        {
            batch.Release();
        }
    }
}
