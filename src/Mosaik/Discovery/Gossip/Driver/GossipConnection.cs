using Mosaik.Discovery.Gossip.Protocol;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Frames;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Gossip.Driver;

/// <summary>A gossip connection. It sends on one unidirectional stream per topic, and reads the peer's streams.</summary>
/// <remarks>The settable properties belong to the driver's loop. The connection's tasks never access them.</remarks>
internal sealed partial class GossipConnection
{
    /// <summary>The maximum number of finished streams whose acknowledgment is awaited on shutdown.</summary>
    private const int MaxFinished = 8;

    private readonly GossipContext _context;
    private readonly GossipInbox _inbox;
    private readonly LogLimiter _limiter;
    private readonly TaskSet _tasks;
    private readonly Dictionary<TopicId, ITransportStream> _streams = [];
    private readonly Queue<ITransportStream> _finished = new();
    private readonly FrameBatch _batch = new();

    public GossipConnection(ITransportConnection transport, GossipContext context, GossipInbox inbox, LogLimiter limiter)
    {
        Transport = transport;
        _context = context;
        _inbox = inbox;
        _limiter = limiter;
        _tasks = new TaskSet(context.Scheduler);
        _headerSlot = new Signal(context.Scheduler);
        Queue = new GossipSendQueue(
            context.Options.SendQueueCapacity, context.Options.SendInterval, context.Scheduler, context.TimeProvider);
    }

    /// <summary>The role of a connection among the connections to its peer.</summary>
    public enum Use
    {
        /// <summary>Messages are sent over it.</summary>
        Sending,

        /// <summary>A newer connection has replaced it for sending. It is still read.</summary>
        Superseded,

        /// <summary>No topic needs it. It is closed unless it is reused soon.</summary>
        Lingering,
    }

    public ITransportConnection Transport { get; }

    public GossipSendQueue Queue { get; }

    public PeerId Peer => Transport.RemoteId;

    /// <summary>The number of open inbound streams.</summary>
    public int OpenInbound => Volatile.Read(ref _openInbound);

    public Use CurrentUse { get; set; }

    /// <summary>The time of the last received message, sent message or role change.</summary>
    public TimeSpan LastActivity { get; set; }

    /// <summary>The time of the next idle check. Timers set for other times are ignored.</summary>
    public TimeSpan? IdleCheckAt { get; set; }

    /// <summary>Whether a timer is running to detect a stalled send queue.</summary>
    public bool IsQueueWatched { get; set; }

    /// <summary>The number of received payloads that did not match their message id.</summary>
    public int BadIds { get; set; }

    /// <summary>Sends and receives until the connection closes, then posts a close notification after the last message.</summary>
    public async Task RunAsync()
    {
        _tasks.Start(SendAsync);
        _tasks.Start(AcceptAsync);
        await Transport.WaitClosedAsync().ConfigureAwait(false);
        Queue.Complete();
        try
        {
            await _tasks.WhenEmptyAsync().ConfigureAwait(false);
        }
        finally
        {
            await _inbox.PostAsync(new Inbound(this, default, null)).ConfigureAwait(false); // otherwise the peer would stay a neighbor
        }
    }

    /// <summary>Logs a protocol violation and closes the connection.</summary>
    public void AbortForViolation(string problem)
    {
        if (Transport.CloseInfo is not null)
            return;
        if (_limiter.TryPass("gossip violation", out var suppressed))
            GossipLog.Violation(_context.Logger, Peer, problem, suppressed);
        Transport.Abort(CloseCode.ProtocolViolation, CloseCode.ProtocolViolation.Name);
    }

    private async Task SendAsync()
    {
        var items = new List<GossipSendQueue.Item>();
        try
        {
            while (await Queue.TakeAsync(items).ConfigureAwait(false))
            {
                for (int at = 0, count; at < items.Count; at += Math.Max(1, count))
                {
                    count = CountBatch(items, at);
                    if (count > 0)
                        await SendAsync(items, at, count).ConfigureAwait(false);
                    else
                        await FinishAsync(items[at]).ConfigureAwait(false);
                }

                items.Clear();
            }
        }
        catch (TransportException e)
        {
            GossipLog.StreamEnded(_context.Logger, Peer, e.Message); // the connection has closed; RunAsync reports that
        }
        finally
        {
            foreach (var item in items)
                item.Acknowledged?.TrySetResult(); // release a shutdown that waits for the unsent items
        }
    }

    /// <summary>Counts the consecutive messages that can share a write: those of one topic, up to and including a Disconnect.</summary>
    private static int CountBatch(List<GossipSendQueue.Item> items, int at)
    {
        var end = at;
        var topic = items[at].Message?.Topic;
        while (end < items.Count && items[end].Message is { } message && message.Topic == topic)
        {
            end++;
            if (message.Kind == GossipMessageKind.Disconnect)
                break;
        }

        return end - at;
    }

    /// <summary>Sends messages in one write. If the peer has stopped the stream, the next message opens a new stream.</summary>
    private async ValueTask SendAsync(List<GossipSendQueue.Item> items, int at, int count)
    {
        var last = items[at + count - 1].Message!; // not null: a batch contains only messages
        var isLast = last.Kind == GossipMessageKind.Disconnect;
        try
        {
            var isOpen = _streams.TryGetValue(last.Topic, out var stream);
            if (stream is null)
            {
                stream = await Transport.OpenStreamAsync(TransportStreamDirection.Unidirectional).ConfigureAwait(false);
                _streams.Add(last.Topic, stream);
            }

            // Send the header in the same write, because a peer may wait for it before it reads other streams.
            if (!isOpen)
                _batch.Add(GossipCodec.EncodeHeader(last.Topic));
            for (var i = at; i < at + count; i++)
                _batch.Add(items[i].Message!.Frame); // as above
            await stream.WriteAsync(_batch.Join(), isLast).ConfigureAwait(false);
            if (isLast)
                Retire(last.Topic, stream);
        }
        catch (TransportException e) when (Transport.CloseInfo is null)
        {
            GossipLog.StreamEnded(_context.Logger, Peer, e.Message);
            _streams.Remove(last.Topic);
        }
        finally
        {
            _batch.Release();
        }
    }

    private async ValueTask FinishAsync(GossipSendQueue.Item marker)
    {
        try
        {
            foreach ((var topic, var stream) in _streams.ToArray())
            {
                stream.CompleteWrites();
                Retire(topic, stream);
            }

            if (marker.Acknowledged is null)
                return;
            while (_finished.TryDequeue(out var stream))
                await stream.WaitAllAcknowledgedAsync().ConfigureAwait(false);
        }
        catch (TransportException e) when (Transport.CloseInfo is null)
        {
            GossipLog.StreamEnded(_context.Logger, Peer, e.Message);
        }
        finally
        {
            marker.Acknowledged?.TrySetResult();
        }
    }

    private void Retire(TopicId topic, ITransportStream stream)
    {
        _streams.Remove(topic);
        if (_finished.Count == MaxFinished)
            _finished.Dequeue();
        _finished.Enqueue(stream);
    }
}
