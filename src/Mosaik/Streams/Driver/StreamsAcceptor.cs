using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;
using Mosaik.Streams.Protocol.Sharing;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <summary>Validates the handshake of an inbound subscription, and passes the link to the stream's producer.</summary>
/// <remarks>
/// Each connection has its own task and deadline. Two checks run before anything is read. A peer that is not in the catalog is refused with
/// UnknownPeer, after which it syncs catalogs and retries. A peer that exceeds the round-trip time limit is refused with NotAllowed. If
/// <see cref="MaxConcurrentHandshakes"/> handshakes are in progress, the connection waits, and the wait counts against its deadline.
/// </remarks>
internal sealed class StreamsAcceptor(StreamContext context, NetworkStreams streams) : IProtocolHandler
{
    internal const int MaxConcurrentHandshakes = 256;

    // A bounded mailbox, used as an async semaphore with one item per handshake in progress.
    private readonly Mailbox<PeerId> _handshakeSlots = new(MaxConcurrentHandshakes, context.Scheduler);

    public async ValueTask ServeAsync(InboundConnection inbound, CancellationToken termination)
    {
        if (CheckPeer(inbound) is { } refusal)
        {
            RecordRefusal(inbound.RemoteId, refusal);
            await inbound.Connection.CloseAsync(refusal, refusal.Name).ConfigureAwait(false);
            return;
        }

        if (await ReadHandshakeAsync(inbound, termination).ConfigureAwait(false) is not var (link, payload))
            return;
        try
        {
            Task serveTask;
            try
            {
                serveTask = DispatchAsync(inbound, link, payload); // validates synchronously, so the slot can then be released
            }
            finally
            {
                _handshakeSlots.TryRead(out _);
            }

            await serveTask.ConfigureAwait(false);
        }
        catch (LinkException error)
        {
            // The peer disconnected while it was being refused.
            StreamsLog.HandshakeFailed(context.Logger, inbound.RemoteId, error.Message);
        }
        finally
        {
            await link.DisposeAsync().ConfigureAwait(false);
        }
    }

    /// <summary>Validates the handshake, and then runs or refuses the subscription.</summary>
    private async Task DispatchAsync(InboundConnection inbound, Link link, ReadOnlyMemory<byte> payload)
    {
        var refusal = CheckHandshake(payload, out var producer, out var requestedStreamId, out var criteria, out var sharing, out var hints);
        if (producer is not null && context.FindPeer(inbound.RemoteId) is { } peer)
        {
            peer = new PeerInfo(peer.Entry, context.Discovery.PreviewSmoothedRtt(peer.Id, inbound.Connection.Rtt));

            // Only a broadcast listener appends this marker.
            var isBroadcast = sharing is null && payload.Span[StreamHandshake.Size..].StartsWith(StreamHandshake.AddressingMarker);
            using var slot = context.Limits.TryAcquire(peer.Id, isInbound: true, isBroadcast, out var limit);
            if (slot is null)
            {
                context.Discovery.Driver.Node.Links.OnRefused("too many connections", peer.Id, link.Alpn, limit);
                await link.Connection.CloseAsync(CloseCode.NoCapacity, limit).ConfigureAwait(false);
                return;
            }

            context.Metrics.OnConnectionAccepted();
            if (sharing is not null)
                await producer.ServeMemberAsync(link, peer, requestedStreamId, sharing, hints).ConfigureAwait(false);
            else
                await producer.ServeAsync(link, peer, requestedStreamId, criteria, hints).ConfigureAwait(false);
        }
        else
        {
            // If there is no refusal code, the peer left the catalog during the handshake.
            var code = refusal ?? CloseCode.UnknownPeer;
            RecordRefusal(inbound.RemoteId, code);
            if (code == CloseCode.StreamNotFound && streams.FindStreamWithOtherFormat(requestedStreamId) is { } stream
                && context.LogLimiter.ShouldLog($"{nameof(StreamsLog.ConsumerHasOtherFormat)} {stream}", out _))
                StreamsLog.ConsumerHasOtherFormat(context.Logger, stream.Describe(), inbound.RemoteId);
            await link.CloseAsync(code).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Accepts the link and reads the handshake. On success, the caller must release a slot in <see cref="_handshakeSlots"/>. If the consumer
    /// disconnects, times out or sends an invalid frame, closes the link and returns null.
    /// </summary>
    private async ValueTask<(Link Link, ReadOnlyMemory<byte> Payload)?> ReadHandshakeAsync(
        InboundConnection inbound, CancellationToken termination)
    {
        Link? link = null;
        var holdsSlot = false;
        using var deadline = inbound.StartDeadline(context.Options.HandshakeTimeout, termination);
        try
        {
            holdsSlot = await _handshakeSlots.PostAsync(inbound.RemoteId, deadline.Token).ConfigureAwait(false);

            // On shutdown, producers close their links with GracefulShutdown. The termination token is only a fallback.
            link = await inbound.AcceptLinkAsync(deadline, termination).ConfigureAwait(false);
            return (link, await link.ReceiveAsync(deadline).ConfigureAwait(false));
        }
        catch (Exception error) when (error is MosaikException or OperationCanceledException)
        {
            if (holdsSlot)
                _handshakeSlots.TryRead(out _);
            context.Metrics.OnConnectionRejected();
            StreamsLog.HandshakeFailed(context.Logger, inbound.RemoteId, error.Message);
            if (link is not null)
                await link.DisposeAsync().ConfigureAwait(false);
            else
                inbound.Connection.Abort(CloseCode.Cancelled, CloseCode.Cancelled.Name); // no effect if already closed
            return null;
        }
    }

    private void RecordRefusal(PeerId peer, CloseCode code)
    {
        context.Metrics.OnConnectionRejected();
        StreamsLog.SubscriptionRefused(context.Logger, peer, code);
    }

    private CloseCode? CheckPeer(InboundConnection inbound)
    {
        if (context.FindPeer(inbound.RemoteId) is null)
            return CloseCode.UnknownPeer;
        if (inbound.Connection.Rtt is not { } rtt)
            return null;

        // Check the limit against the smoothed round-trip time as it will be once this connection's sample is included.
        var smoothedRtt = context.Discovery.PreviewSmoothedRtt(inbound.RemoteId, rtt);
        context.Discovery.RecordRttSample(inbound.RemoteId, rtt);
        return context.MaxRtt is { } limit && smoothedRtt > limit ? CloseCode.NotAllowed : null;
    }

    private CloseCode? CheckHandshake(
        ReadOnlyMemory<byte> payload, out ProducerDriver? producer, out StreamId requestedStreamId, out Criteria criteria, out SharingRequest? sharing,
        out ConsumerHints hints)
    {
        (producer, requestedStreamId, sharing, hints) = (null, default, null, default);
        criteria = Criteria.Default;
        if (!StreamHandshake.TryDecode(payload.Span, out var handshake))
            return CloseCode.ProtocolViolation;
        var extension = payload.Span[StreamHandshake.Size..];
        if (!context.Options.EmulatesRust)
            hints = ConsumerHints.TakeFrom(ref extension);
        var isMember = handshake.Network == SharingRequest.GetHandshakeId(context.NetworkId) && !context.Options.EmulatesRust;
        if (isMember ? (sharing = SharingRequest.Decode(extension)) is null : !CriteriaCodec.TryDecode(extension, out criteria))
            return CloseCode.ProtocolViolation;
        if (context.Options.EmulatesRust)
            criteria = Criteria.Default; // like a Rust producer, ignore the consumer's filter
        if (handshake.Network != context.NetworkId && !isMember)
            return CloseCode.DifferentNetwork;
        requestedStreamId = handshake.Stream;
        producer = streams.FindProducerForSubscription(requestedStreamId);
        return producer is null ? CloseCode.StreamNotFound : null;
    }
}
