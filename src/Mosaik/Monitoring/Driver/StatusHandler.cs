using Mosaik.Monitoring.Protocol;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Monitoring.Driver;

/// <summary>Serves status reports: one response per request, until the client stops sending requests.</summary>
internal sealed class StatusHandler(NetworkId network, StatusSource source, LinkContext context, HealthExchange? health = null) : IProtocolHandler
{
    private const int MaxRequestBytes = 2 * UniqueId.Length; // a request is the network id plus a few bytes

    /// <summary>The minimum time between two responses on a connection.</summary>
    public static readonly TimeSpan MinInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>How long a report without details is cached, which limits the cost of serving many clients.</summary>
    private static readonly TimeSpan CacheDuration = TimeSpan.FromMilliseconds(50);

    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(1);

    private CachedResponse? _cachedResponse;

    public async ValueTask ServeAsync(InboundConnection inbound, CancellationToken termination)
    {
        using var firstRequestDeadline = inbound.StartDeadline(termination);
        var link = await inbound.AcceptLinkAsync(firstRequestDeadline, termination).ConfigureAwait(false);
        await using var linkDisposal = link.ConfigureAwait(false);

        // On a graceful shutdown, notify the client directly. The client could otherwise miss the gossiped leave notification and report a
        // crash. Cancellation callbacks run in reverse registration order, so this callback runs before the link is closed.
        await using var departure = termination.UnsafeRegister(_ => NotifyDeparture(link), null).ConfigureAwait(false);
        link.Receiver.MaxPayload = MaxRequestBytes;
        var request = await link.ReceiveAsync(firstRequestDeadline).ConfigureAwait(false);
        var delayTimer = new Signal(context.Scheduler, context.TimeProvider); // never set, so each wait lasts until its timeout
        while (true)
        {
            if (request.Length < UniqueId.Length || NetworkId.FromRaw(request.Span[..UniqueId.Length]) != network)
            {
                await link.CloseAsync(CloseCode.DifferentNetwork).ConfigureAwait(false);
                return;
            }

            using var deadline = new Deadline(context.TimeProvider, IdleTimeout, "The status exchange", link.RemoteId, null, termination);
            var statusRequest = StatusRequest.Read(request.Span[UniqueId.Length..]);
            await ReceiveAssessmentAsync(link, statusRequest.Offer, deadline).ConfigureAwait(false);
            await link.SendRawAsync(CreateResponse(statusRequest), deadline).ConfigureAwait(false);
            await delayTimer.WaitAsync(MinInterval, termination).ConfigureAwait(false);
            request = await link.ReceiveAsync(deadline).ConfigureAwait(false);
        }
    }

    private async ValueTask ReceiveAssessmentAsync(Link link, AssessmentOffer offer, Deadline deadline)
    {
        var isFromVoter = offer.HasFlag(AssessmentOffer.FromVoter);
        if (health is null || !offer.HasFlag(AssessmentOffer.Present) || !health.Accepts(link.RemoteId, isFromVoter))
            return;
        var assessment = new HealthAssessment([]);
        if (offer.HasFlag(AssessmentOffer.HasFindings))
        {
            link.Receiver.MaxPayload = WireProtocol.Status.MaxInboundPayload;
            await link.SendRawAsync(SharedAssessment.FindingsRequest, deadline).ConfigureAwait(false);
            var findings = await link.ReceiveAsync(deadline).ConfigureAwait(false);
            assessment = SharedAssessment.DecodeFindings(findings.Span) ?? throw link.Receiver.AbortUndecodable(new DecodeError("invalid health findings", 0));
            link.Receiver.MaxPayload = MaxRequestBytes;
        }

        health.OnAssessment(link.RemoteId, new SharedAssessment(isFromVoter, assessment));
    }

    private void NotifyDeparture(Link link)
    {
        if (source.IsGracefulShutdown)
            link.Connection.Abort(CloseCode.GracefulShutdown, "");
    }

    private byte[] CreateResponse(StatusRequest request) => request.Depth switch
    {
        StatusDepth.Name => StatusCodec.Encode(source.ReadMinimalReport()),
        StatusDepth.Details => EncodeWithinLimit(source.ReadDetails(request)),
        _ => GetCachedResponse(),
    };

    /// <summary>
    /// Encodes a report within the size limit. If necessary, it omits the recent activity first, then the stream, group, function and database
    /// details, and then all details.
    /// </summary>
    private static byte[] EncodeWithinLimit(NodeFigures report)
    {
        var bytes = StatusCodec.Encode(report);
        if (bytes.Length > WireProtocol.Status.MaxInboundPayload && report.Details is { } fullDetails)
        {
            report = report with { Details = fullDetails with { Calls = [], Tables = [], SharedSubscriptions = [] } };
            bytes = StatusCodec.Encode(report);
        }

        if (bytes.Length > WireProtocol.Status.MaxInboundPayload && report.Details is { } details)
        {
            var configuration = details.Configuration is null ? null : details.Configuration with { Groups = [] };
            bytes = StatusCodec.Encode(report with { Details = details with { Streams = [], Groups = [], Functions = [], Databases = [], Configuration = configuration } });
        }

        return bytes.Length > WireProtocol.Status.MaxInboundPayload ? StatusCodec.Encode(report with { Details = null }) : bytes;
    }

    private byte[] GetCachedResponse()
    {
        if (Volatile.Read(ref _cachedResponse) is { } cachedResponse && context.TimeProvider.GetElapsedTime(cachedResponse.CreatedAt) < CacheDuration)
            return cachedResponse.Bytes;
        var response = new CachedResponse(StatusCodec.Encode(source.Read()), context.TimeProvider.GetTimestamp());
        Volatile.Write(ref _cachedResponse, response);
        return response.Bytes;
    }

    private sealed record CachedResponse(byte[] Bytes, long CreatedAt);
}
