using Mosaik.Functions.Protocol;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Functions.Driver.Rust;

/// <summary>Serves the calls of Rust nodes, with one link per call.</summary>
internal sealed class RustCallAcceptor(FunctionServer server) : IProtocolHandler
{
    private static readonly TimeSpan TransferTimeout = TimeSpan.FromSeconds(30);

    private FunctionsContext Context => server.Context;

    public async ValueTask ServeAsync(InboundConnection inbound, CancellationToken termination)
    {
        server.CountConnection(1);
        try
        {
            await Context.Scheduler.StartApplicationCode(() => ExchangeAsync(inbound, termination)).ConfigureAwait(false);
        }
        finally
        {
            server.CountConnection(-1);
        }
    }

    private static byte[] EncodeReply(CallReply reply)
    {
        var writer = new PostcardWriter([]);
        writer.WriteBool(reply.Status == ReplyStatus.Error);
        writer.WriteBytes(reply.Body);
        return writer.ToArrayAndDispose();
    }

    private async Task ExchangeAsync(InboundConnection inbound, CancellationToken termination)
    {
        using var requestDeadline = inbound.StartDeadline(TransferTimeout, termination);
        var link = await inbound.AcceptLinkAsync(requestDeadline, termination).ConfigureAwait(false);
        await using (link.ConfigureAwait(false))
        {
            link.Receiver.MaxPayload = server.GetMaxMessageBytes() + RustFunctionCodes.EnvelopeBytes;
            var completion = new Completion<CallReply>(Context.Scheduler);
            if (Start(link, (await link.ReceiveAsync(requestDeadline).ConfigureAwait(false)).Span, completion) is { } refusal)
            {
                link.Abort(refusal);
                return;
            }

            link.Receiver.ReleasePayload();
            var reply = await completion.WaitAsync(termination).ConfigureAwait(false);
            if (!reply.HasValue)
            {
                link.Abort(RustFunctionCodes.ToCode(reply.Status));
                return;
            }

            using var replyDeadline = new Deadline(Context.TimeProvider, TransferTimeout, "Sending a reply", link.RemoteId, null, termination);
            await link.SendRawAsync(EncodeReply(reply), replyDeadline).ConfigureAwait(false);
            await link.WaitClosedAsync(replyDeadline.Token).ConfigureAwait(false);
        }
    }

    /// <summary>Starts the call and returns null, or returns the code with which the call is refused.</summary>
    private CloseCode? Start(Link link, ReadOnlySpan<byte> frame, Completion<CallReply> completion)
    {
        var reader = new PostcardReader(frame);
        var network = (NetworkId)reader.ReadId();
        var handler = server.Find(reader.ReadId());
        var body = reader.ReadBytes(handler?.Codecs.Signature.MaxMessageBytes ?? int.MaxValue);
        if (!reader.IsValid())
            return CloseCode.ProtocolViolation;
        if (network != Context.NetworkId)
            return CloseCode.DifferentNetwork;
        if (Context.Discovery.Catalog.GetKnown(link.RemoteId) is not { } caller)
            return CloseCode.UnknownPeer;
        if (handler is null)
            return RustFunctionCodes.NotFound;
        if (handler.Authorizer.Evaluate(caller.Entry).RejectionReason is { } reason)
        {
            handler.LogRejection(caller.Id, $"The handler does not allow the caller: {reason}.");
            return RustFunctionCodes.NotAllowed;
        }

        var call = new IncomingCall(handler, handler.Leadership)
        {
            Caller = caller,
            Codecs = handler.Codecs.Find(DatumFormat.Postcard.Name) ?? handler.Codecs,
            Request = body.ToArray(),
            MaxReplyBytes = handler.Codecs.Signature.MaxMessageBytes,
            StartedAt = Context.Now,
            Completion = completion,
        };
        lock (server.Lock)
        {
            if (handler.Admit(call, binding: null) is { } refusal)
                return RustFunctionCodes.ToCode(refusal);
        }

        Context.Tasks.Start(async () =>
        {
            await link.Connection.WaitClosedAsync().ConfigureAwait(false);
            if (!completion.IsCompleted)
                call.Cancel();
        });
        call.Start();
        return null;
    }
}
