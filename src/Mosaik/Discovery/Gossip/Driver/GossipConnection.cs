using Mosaik.Discovery.Gossip.Protocol;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Frames;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Driver;

/// <summary>A gossip connection. It sends on one unidirectional stream per topic, and reads the peer's streams.</summary>
/// <remarks>
/// The settable properties are accessed only by the <see cref="GossipDriver"/> event loop, never by this connection's send and receive
/// tasks.
/// </remarks>
internal sealed partial class GossipConnection(ITransportConnection transport, GossipContext context, GossipInbox inbox, LogLimiter logLimiter)
{
    /// <summary>
    /// The maximum number of finished streams to remember, so that shutdown can wait until the peer has acknowledged their data.
    /// </summary>
    private const int MaxFinishedStreams = 8;

    private readonly TaskSet _tasks = new(context.Scheduler);
    private readonly Dictionary<TopicId, ITransportStream> _streams = [];
    private readonly Queue<ITransportStream> _finishedStreams = new();
    private readonly FrameBatch _batch = new();

    /// <summary>How a connection is used. There can be several connections to the same peer.</summary>
    public enum Use
    {
        /// <summary>The connection is used for all outgoing messages to the peer.</summary>
        Sending,

        /// <summary>A newer connection is used for sending. This connection only receives.</summary>
        Superseded,

        /// <summary>No topic needs the connection. It will be closed unless it is reused soon.</summary>
        Lingering,
    }

    public ITransportConnection Transport { get; } = transport;

    public GossipSendQueue SendQueue { get; } = new(
        context.Options.SendQueueCapacity, context.Options.SendInterval, context.Scheduler, context.TimeProvider);

    public PeerId Peer => Transport.RemoteId;

    public int InboundStreamCount => Volatile.Read(ref _inboundStreamCount);

    public Use CurrentUse { get; set; }

    /// <summary>The last time that a message was sent or received, or that <see cref="CurrentUse"/> changed.</summary>
    public TimeSpan LastActivityAt { get; set; }

    /// <summary>The due time of the next idle check. Timers cannot be canceled, so an idle timer with any other due time is ignored.</summary>
    public TimeSpan? IdleCheckAt { get; set; }

    /// <summary>Whether a timer is checking that the full send queue makes progress.</summary>
    public bool IsStallTimerRunning { get; set; }

    /// <summary>The number of received payloads that did not match their message id. Too many close the connection.</summary>
    public int InvalidMessageIdCount { get; set; }

    /// <summary>Sends and receives until the connection closes, then posts a close notification after the last message.</summary>
    public async Task RunAsync()
    {
        _tasks.Start(SendAsync);
        _tasks.Start(AcceptAsync);
        await Transport.WaitClosedAsync().ConfigureAwait(false);
        SendQueue.Complete();
        try
        {
            await _tasks.WhenEmptyAsync().ConfigureAwait(false);
        }
        finally
        {
            // A null message reports the close. Without it, the driver would keep the peer as a gossip neighbor.
            await inbox.PostAsync(new InboundGossip(this, Topic: default, Message: null)).ConfigureAwait(false);
        }
    }

    /// <summary>Logs a protocol violation and closes the connection.</summary>
    public void AbortForViolation(string problem)
    {
        if (Transport.CloseInfo is not null)
            return;
        if (logLimiter.ShouldLog("gossip violation", out var suppressed))
            GossipLog.Violation(context.Logger, Peer, problem, suppressed);
        Transport.Abort(CloseCode.ProtocolViolation, CloseCode.ProtocolViolation.Name);
    }

    private async Task SendAsync()
    {
        var items = new List<GossipSendQueue.Item>();
        try
        {
            while (await SendQueue.DequeueBatchAsync(items).ConfigureAwait(false))
            {
                // An item is either a message or a finish marker, which asks to close all outbound streams.
                for (var start = 0; start < items.Count;)
                {
                    var messageCount = CountBatch(items, start);
                    if (messageCount > 0)
                        await SendBatchAsync(items, start, messageCount).ConfigureAwait(false);
                    else
                        await FinishStreamsAsync(items[start]).ConfigureAwait(false);
                    start += Math.Max(1, messageCount);
                }

                items.Clear();
            }
        }
        catch (TransportException e)
        {
            GossipLog.StreamEnded(context.Logger, Peer, e.Message); // the connection has closed; RunAsync reports that
        }
        finally
        {
            foreach (var item in items)
                item.AckCompletion?.TrySetResult(); // unblock a shutdown that is waiting for these unsent items
        }
    }

    /// <summary>
    /// Counts the consecutive messages that can be sent in one write. A batch has a single topic, and ends after a Disconnect message.
    /// Returns 0 if the first item is a finish marker.
    /// </summary>
    private static int CountBatch(List<GossipSendQueue.Item> items, int start)
    {
        var end = start;
        var topic = items[start].Message?.Topic;
        while (end < items.Count && items[end].Message is { } message && message.Topic == topic)
        {
            end++;
            if (message.Kind == GossipMessageKind.Disconnect)
                break;
        }

        return end - start;
    }

    /// <summary>Sends messages in one write. If the peer has stopped the stream, the next message opens a new stream.</summary>
    private async ValueTask SendBatchAsync(List<GossipSendQueue.Item> items, int start, int count)
    {
        var lastMessage = items[start + count - 1].Message!; // not null: a batch contains only messages
        var endsStream = lastMessage.Kind == GossipMessageKind.Disconnect;
        try
        {
            var isOpen = _streams.TryGetValue(lastMessage.Topic, out var stream);
            if (stream is null)
            {
                stream = await Transport.OpenStreamAsync(TransportStreamDirection.Unidirectional).ConfigureAwait(false);
                _streams.Add(lastMessage.Topic, stream);
            }

            // Send a new stream's header together with its first messages. The peer may not read other streams until the header arrives.
            if (!isOpen)
                _batch.Add(GossipCodec.EncodeHeader(lastMessage.Topic));
            for (var i = start; i < start + count; i++)
                _batch.Add(items[i].Message!.Frame); // not null: a batch contains only messages
            await stream.WriteAsync(_batch.Join(), endsStream).ConfigureAwait(false);
            if (endsStream)
                MarkStreamFinished(lastMessage.Topic, stream);
        }
        catch (TransportException e) when (Transport.CloseInfo is null)
        {
            GossipLog.StreamEnded(context.Logger, Peer, e.Message);
            _streams.Remove(lastMessage.Topic);
        }
        finally
        {
            _batch.Release();
        }
    }

    private async ValueTask FinishStreamsAsync(GossipSendQueue.Item marker)
    {
        try
        {
            foreach ((var topic, var stream) in _streams.ToArray())
            {
                stream.CompleteWrites();
                MarkStreamFinished(topic, stream);
            }

            if (marker.AckCompletion is null)
                return;
            while (_finishedStreams.TryDequeue(out var stream))
                await stream.WaitAllAcknowledgedAsync().ConfigureAwait(false);
        }
        catch (TransportException e) when (Transport.CloseInfo is null)
        {
            GossipLog.StreamEnded(context.Logger, Peer, e.Message);
        }
        finally
        {
            marker.AckCompletion?.TrySetResult();
        }
    }

    private void MarkStreamFinished(TopicId topic, ITransportStream stream)
    {
        _streams.Remove(topic);
        if (_finishedStreams.Count == MaxFinishedStreams)
            _finishedStreams.Dequeue();
        _finishedStreams.Enqueue(stream);
    }
}
