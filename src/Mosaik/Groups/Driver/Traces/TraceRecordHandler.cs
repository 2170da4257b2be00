using Mosaik.Diagnostics;
using Mosaik.Groups.Protocol.Traces;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;

namespace Mosaik.Groups.Driver.Traces;

/// <summary>Receives trace context records from other members.</summary>
internal sealed class TraceRecordHandler(GroupsContext context, NetworkGroups groups) : IProtocolHandler
{
    public static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(1);

    public async ValueTask ServeAsync(InboundConnection inbound, CancellationToken termination)
    {
        using var initialDeadline = inbound.StartDeadline(termination);
        var link = await inbound.AcceptLinkAsync(initialDeadline, termination).ConfigureAwait(false);
        await using var linkScope = link.ConfigureAwait(false);
        if (context.Discovery.Catalog.GetSigned(link.RemoteId) is null)
        {
            await link.CloseAsync(CloseCode.UnknownPeer).ConfigureAwait(false);
            return;
        }

        var message = await link.ReceiveAsync(initialDeadline).ConfigureAwait(false);
        while (true)
        {
            if (!TraceRecordCodec.TryDecode(message.Span, out var records))
                throw link.Receiver.AbortUndecodable(new DecodeError("not a valid trace context message", 0));
            if (Tracing.IsEnabled)
                await DispatchAsync(records).ConfigureAwait(false);
            using var deadline = new Deadline(context.TimeProvider, IdleTimeout, "Receiving trace context", link.RemoteId, null, termination);
            message = await link.ReceiveAsync(deadline).ConfigureAwait(false);
        }
    }

    private async ValueTask DispatchAsync(TraceRecord[] records)
    {
        foreach (var batch in records.GroupBy(static record => record.Group))
        {
            if (groups.Find(batch.Key) is { } group)
                await group.Loop.PostAsync(() => group.Traces.Add(batch)).ConfigureAwait(false);
        }
    }
}
