using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <summary>
/// The producer node's side of an inbound subscription, up to the stream's driver.
/// </summary>
/// <remarks>
/// Each inbound connection is served by a task of its own with its own deadline. Before a byte is read the caller must
/// be in the catalog (else 401: it synchronises and comes again) and near enough (else 10403). Whoever passes that waits
/// for its turn while <see cref="MaxChecks"/> others are being checked; the wait counts against its deadline.
/// </remarks>
internal sealed class StreamsAcceptor(StreamContext context, NetworkStreams streams) : IProtocolHandler
{
    /// <summary>How many callers of a node are between their first byte and the decision.</summary>
    internal const int MaxChecks = 256;

    // Who is in it is being checked; a full one keeps the others in line.
    private readonly Mailbox<PeerId> _checks = new(MaxChecks, context.Scheduler);

    /// <inheritdoc/>
    public async ValueTask ServeAsync(InboundConnection inbound, CancellationToken termination)
    {
        if (CheckCaller(inbound) is { } stranger)
        {
            Refused(inbound.RemoteId, stranger);
            await inbound.Connection.CloseAsync(stranger, stranger.Name).ConfigureAwait(false);
            return;
        }

        if (await ReadHandshakeAsync(inbound, termination).ConfigureAwait(false) is not var (link, payload))
            return;
        try
        {
            Task served;
            try
            {
                served = DecideAsync(inbound, link, payload); // everything is decided before it first waits
            }
            finally
            {
                _checks.TryRead(out _);
            }

            await served.ConfigureAwait(false);
        }
        catch (LinkException error)
        {
            // It left while it was being refused.
            StreamsLog.HandshakeFailed(context.Logger, inbound.RemoteId, error.Message);
        }
        finally
        {
            await link.DisposeAsync().ConfigureAwait(false);
        }
    }

    /// <summary>Steps 4 to 9, then the whole subscription.</summary>
    private async Task DecideAsync(InboundConnection inbound, Link link, ReadOnlyMemory<byte> payload)
    {
        var refusal = Check(payload, out var producer, out var asked, out var criteria);
        if (producer is not null && context.Find(inbound.RemoteId) is { } peer)
        {
            context.Metrics.ConnectionAccepted();
            peer = new PeerInfo(peer.Entry, context.Discovery.RttWith(peer.Id, inbound.Connection.Rtt));
            var isAddressable = payload.Span[StreamHandshake.Size..].StartsWith(StreamHandshake.AddressedMark);
            await producer.ServeAsync(link, peer, asked, criteria, isAddressable).ConfigureAwait(false);
        }
        else
        {
            // Without a refusal: it left the catalog while it was shaking hands.
            var code = refusal ?? CloseCode.UnknownPeer;
            Refused(inbound.RemoteId, code);
            await link.CloseAsync(code).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Steps 1 and 3: null when the consumer left, was too late or broke the framing; the link is closed then. Otherwise
    /// the caller holds a place among <see cref="_checks"/>.
    /// </summary>
    private async ValueTask<(Link Link, ReadOnlyMemory<byte> Payload)?> ReadHandshakeAsync(
        InboundConnection inbound, CancellationToken termination)
    {
        Link? link = null;
        var hasTurn = false;
        using var deadline = inbound.StartDeadline(context.Options.HandshakeTimeout, termination);
        try
        {
            hasTurn = await _checks.PostAsync(inbound.RemoteId, deadline.Token).ConfigureAwait(false);

            // A producer ends its subscriptions itself, with 204, while the node leaves: the link's owner is the last
            // resort.
            link = await inbound.AcceptLinkAsync(deadline, termination).ConfigureAwait(false);
            return (link, await link.ReceiveAsync(deadline).ConfigureAwait(false));
        }
        catch (Exception error) when (error is MosaikException or OperationCanceledException)
        {
            if (hasTurn)
                _checks.TryRead(out _);
            context.Metrics.ConnectionRejected();
            StreamsLog.HandshakeFailed(context.Logger, inbound.RemoteId, error.Message);
            if (link is not null)
                await link.DisposeAsync().ConfigureAwait(false);
            else
                inbound.Connection.Abort(CloseCode.Cancelled, CloseCode.Cancelled.Name); // nothing, if it has ended
            return null;
        }
    }

    private void Refused(PeerId peer, CloseCode code)
    {
        context.Metrics.ConnectionRejected();
        StreamsLog.SubscriptionRefused(context.Logger, peer, code);
    }

    private CloseCode? CheckCaller(InboundConnection inbound)
    {
        if (context.Find(inbound.RemoteId) is null)
            return CloseCode.UnknownPeer;
        if (inbound.Connection.Rtt is not { } rtt)
            return null;

        // Step 2b: this connection's own time counts before it is judged, and it is judged by the smoothed one.
        var smoothed = context.Discovery.RttWith(inbound.RemoteId, rtt);
        context.Discovery.SampleRtt(inbound.RemoteId, rtt);
        return smoothed > context.MaxRtt ? CloseCode.NotAllowed : null;
    }

    private CloseCode? Check(
        ReadOnlyMemory<byte> payload, out ProducerDriver? producer, out StreamId asked, out Criteria criteria)
    {
        (producer, asked) = (null, default);
        criteria = Criteria.Default;
        if (!StreamHandshake.TryDecode(payload.Span, out var handshake)
            || !CriteriaCodec.TryDecode(payload.Span[StreamHandshake.Size..], out criteria))
            return CloseCode.ProtocolViolation;
        if (context.Options.IsPlain)
            criteria = Criteria.Default;
        if (handshake.Network != context.NetworkId)
            return CloseCode.DifferentNetwork;
        asked = handshake.Stream;
        producer = streams.Find(asked);
        return producer is null ? CloseCode.StreamNotFound : null;
    }
}
