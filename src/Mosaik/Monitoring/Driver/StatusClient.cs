using Mosaik.Monitoring.Protocol;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Monitoring.Driver;

/// <summary>Requests status reports from other nodes.</summary>
/// <param name="node">The local node.</param>
/// <param name="patience">Extends the timeout of each request to this duration.</param>
internal sealed class StatusClient(LocalNode node, TimeSpan patience = default)
{
    /// <summary>
    /// The maximum time for which a client keeps a link idle between requests. The remote node closes idle links after one minute.
    /// </summary>
    public static readonly TimeSpan MaxIdleTime = TimeSpan.FromSeconds(30);

    private TimeSpan RequestTimeout => TimeMath.Max(TimeSpan.FromSeconds(5), patience);

    /// <summary>Opens a status link to a peer. The caller must dispose the link.</summary>
    public ValueTask<Link> OpenAsync(EndpointAddress peer, CancellationToken cancellationToken) => Deadline.RunAsync(
        node.Links.TimeProvider, RequestTimeout, "Connecting", peer.Id,
        token => node.OpenLinkAsync(WireProtocol.Status, peer, node.Termination, token), cancellationToken);

    public ValueTask<NodeFigures> RequestAsync(Link link, StatusRequest request, CancellationToken cancellationToken) =>
        RequestAsync(link, request, offer: null, cancellationToken);

    /// <summary>Requests a report, and gives the peer this node's health assessment if the peer wants it.</summary>
    public async ValueTask<NodeFigures> RequestAsync(Link link, StatusRequest request, SharedAssessment? offer, CancellationToken cancellationToken)
    {
        if (offer is not null)
            request = request with { Offer = offer.Flags };
        using var deadline = new Deadline(node.Links.TimeProvider, RequestTimeout, "The status exchange", link.RemoteId, null, cancellationToken);
        await link.SendRawAsync(request.Encode(node.NetworkId), deadline).ConfigureAwait(false);
        var response = await link.ReceiveAsync(deadline).ConfigureAwait(false);
        if (offer is not null && response.Span.SequenceEqual(SharedAssessment.FindingsRequest.Span))
        {
            await link.SendRawAsync(offer.EncodeFindings(), deadline).ConfigureAwait(false);
            response = await link.ReceiveAsync(deadline).ConfigureAwait(false);
        }

        return StatusCodec.TryDecode(response.Span, link.RemoteId, out var report)
            ? report
            : throw link.Receiver.AbortUndecodable(new DecodeError("invalid status report", 0));
    }

    /// <summary>Waits for the interval between two requests, using the node's clock.</summary>
    public async ValueTask DelayAsync(TimeSpan interval, CancellationToken cancellationToken) =>
        await new Signal(node.Links.Scheduler, node.Links.TimeProvider).WaitAsync(interval, cancellationToken).ConfigureAwait(false);
}
