using System.Runtime.InteropServices;
using Mosaik.Groups.Protocol.Traces;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Traces;

/// <summary>Queues trace records for one peer, and sends them over a link that is closed when idle.</summary>
/// <remarks>A record tells the peer which distributed trace a range of Raft log entries belongs to.</remarks>
internal sealed class PeerTraceQueue(PeerId peer, GroupsContext context, LocalNode node)
{
    public const int MaxQueuedRecords = 4096;

    /// <summary>The delay between messages, during which records are batched.</summary>
    private static readonly TimeSpan BatchDelay = TimeSpan.FromMilliseconds(50);

    /// <summary>How long an idle link stays open. The receiver waits twice as long.</summary>
    private static readonly TimeSpan IdleTimeout = TraceRecordHandler.IdleTimeout / 2;

    /// <summary>How long to back off after a failure. The peer may be a Rust node, or may be shutting down.</summary>
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan OperationTimeout = TimeSpan.FromSeconds(5);

    private readonly Mailbox<TraceRecord> _records = new(MaxQueuedRecords, context.Scheduler);
    private readonly Signal _recordSignal = new(context.Scheduler, context.TimeProvider);
    private readonly Signal _delaySignal = new(context.Scheduler, context.TimeProvider);
    private bool _isBackingOff;
    private bool _isFinishing;

    public PeerId Peer => peer;

    public bool HasRecords => _records.Count > 0;

    /// <summary>Queues a record. Returns false if the queue is full.</summary>
    public bool TryAdd(in TraceRecord record)
    {
        if (Volatile.Read(ref _isBackingOff))
            return true; // the peer does not accept records, so this is not counted as a drop
        if (!_records.TryPost(record))
            return false;
        _recordSignal.Set();
        return true;
    }

    /// <summary>Makes the sender flush the queue without delays, and then stop.</summary>
    public void Finish()
    {
        Volatile.Write(ref _isFinishing, true);
        _recordSignal.Set();
        _delaySignal.Set();
    }

    /// <summary>Sends records until the idle timeout. It does not throw.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            await SendAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (MosaikException error)
        {
            GroupsLog.TraceContextNotSent(context.Logger, peer, error.Message);
            await BackOffAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // The node is stopping.
        }
    }

    private async Task SendAsync(CancellationToken cancellationToken)
    {
        var link = await Deadline.RunAsync(
            context.TimeProvider, OperationTimeout, "Connecting", peer,
            token => node.OpenLinkAsync(WireProtocol.Traces, peer, node.Termination, token), cancellationToken).ConfigureAwait(false);
        await using var linkScope = link.ConfigureAwait(false);
        do
        {
            while (HasRecords)
            {
                using var deadline = new Deadline(context.TimeProvider, OperationTimeout, "Sending trace context", peer, null, cancellationToken);
                await link.SendRawAsync(DequeueMessage(), deadline).ConfigureAwait(false);
                if (!Volatile.Read(ref _isFinishing))
                    await _delaySignal.WaitAsync(BatchDelay, cancellationToken).ConfigureAwait(false);
            }
        }
        while (!Volatile.Read(ref _isFinishing) && await _recordSignal.WaitAsync(IdleTimeout, cancellationToken).ConfigureAwait(false));

        // Closing the link would discard unacknowledged data.
        using var flushDeadline = new Deadline(context.TimeProvider, OperationTimeout, "Sending the remaining trace context", peer, null, cancellationToken);
        await link.WaitAllAcknowledgedAsync(flushDeadline.Token).ConfigureAwait(false);
    }

    private byte[] DequeueMessage()
    {
        List<TraceRecord> records = [];
        while (records.Count < TraceRecordCodec.MaxRecords && _records.TryRead(out var record))
            records.Add(record);
        return TraceRecordCodec.Encode(CollectionsMarshal.AsSpan(records));
    }

    private async Task BackOffAsync(CancellationToken cancellationToken)
    {
        Volatile.Write(ref _isBackingOff, true);
        try
        {
            await _delaySignal.WaitAsync(RetryDelay, cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // The node is stopping.
        }

        while (_records.TryRead(out _))
        {
            // Discard the records, which are stale by now.
        }

        Volatile.Write(ref _isBackingOff, false);
    }
}
