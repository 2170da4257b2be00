using Mosaik.Discovery.Driver;
using Mosaik.Functions.Protocol;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Functions.Driver.Rust;

/// <summary>Calls Rust handlers, with one link per call. The public members require <see cref="FunctionClient.Lock"/>.</summary>
internal static class RustCaller
{
    private const int MaxLinksPerHandler = 64, MaxPings = 8;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    // A Rust handler declares nothing, so the caller's definition decides.
    private static readonly FunctionSignature Signature = new(DatumFormat.Postcard.Name, IsIdempotent: true, FunctionWire.MaxMessageBytes, null, null, null);

    /// <summary>Binds a route after its node has answered a ping, and polls a busy handler. Returns the time of the next timer.</summary>
    public static TimeSpan Update(CallerRoute route, TimeSpan now)
    {
        if (route.PollAt > now)
            return route.PollAt;
        route.OfferedSlots = null;
        if (route.Signature is null)
        {
            route.PollAt = TimeSpan.MaxValue;
            route.Caller.Context.StartApplicationCode(() => BindAsync(route));
        }

        return TimeSpan.MaxValue;
    }

    public static void Start(OutgoingCall call, CallerRoute route)
    {
        var caller = call.Caller;
        var attempt = call.RustAttempt = new CancellationTokenSource();
        caller.Context.StartApplicationCode(async () =>
        {
            var reply = await CallAsync(call, route.Entry.Address, attempt.Token).ConfigureAwait(false);
            lock (caller.Client.Lock)
            {
                // This includes a timeout, which is the only sign of a killed handler. The next ping restores a live handler.
                if (reply.Status is ReplyStatus.NotServed or ReplyStatus.Interrupted)
                    caller.Unbind(route, FunctionWire.DecodeText(reply.Body));
                if (reply.HasValue)
                    route.OfferedSlots = null;
                if (reply.Status == ReplyStatus.Busy && route.IsAvailable)
                    caller.Client.ScheduleTick(route.PollAt = caller.Context.Now + PollInterval);
                if (call.RustAttempt == attempt)
                    caller.OnReply(call, reply);
            }
        });
    }

    private static async Task BindAsync(CallerRoute route)
    {
        var caller = route.Caller;
        var context = caller.Context;
        var ping = await Ping.TryRunAsync(context.Discovery.Driver, route.Entry.Address, context.Termination).ConfigureAwait(false);
        var problem = ping is not { } result ? "The node does not respond."
            : !result.Entry.Entry.HasFunction(caller.Key.Id) ? HandlerDriver.NotServedText
            : null;

        // No lasting connection corrects the first estimate. Noise only lengthens a round trip, so the shortest of several is the distance.
        var rtt = ping?.Rtt;
        for (var count = 1; count < MaxPings && ping is not null && route.Rtt == TimeSpan.Zero && rtt > RoutingCore.NearMargin; count++)
        {
            ping = await Ping.TryRunAsync(context.Discovery.Driver, route.Entry.Address, context.Termination).ConfigureAwait(false);
            rtt = TimeMath.Earliest(rtt, ping?.Rtt);
        }

        lock (caller.Client.Lock)
        {
            route.PollAt = TimeSpan.Zero;
            if (rtt is { } sample)
                route.OnRttSample(sample);
            if (problem is not null)
                caller.Unbind(route, problem);
            else if (route is { Session: null, IsAllowed: true })
                caller.Bind(route, Signature, MaxLinksPerHandler);
        }

        context.Changed.Set();
    }

    private static async Task<CallReply> CallAsync(OutgoingCall call, EndpointAddress address, CancellationToken cancellationToken)
    {
        var context = call.Caller.Context;
        var failure = ReplyStatus.Rejected;
        try
        {
            var request = EncodeRequest(call);
            failure = ReplyStatus.NotServed;
            var link = await context.OpenLinkAsync(address, cancellationToken).ConfigureAwait(false);
            await using (link.ConfigureAwait(false))
            {
                failure = ReplyStatus.Interrupted;
                try
                {
                    link.Receiver.MaxPayload = call.Caller.Key.MaxMessageBytes + RustFunctionCodes.EnvelopeBytes;
                    await link.SendRawAsync(request, cancellationToken).ConfigureAwait(false);
                    return DecodeReply(link, (await link.ReceiveAsync(cancellationToken).ConfigureAwait(false)).Span);
                }
                catch (LinkException error)
                {
                    failure = error.Kind is LinkErrorKind.Decode or LinkErrorKind.FrameTooLarge ? ReplyStatus.Failed : RustFunctionCodes.ToStatus(error.RemoteCode);
                    if (error.RemoteCode == CloseCode.UnknownPeer)
                        await context.Discovery.SyncIgnoringClockSkewAsync(address, cancellationToken).ConfigureAwait(false);
                    throw;
                }
            }
        }
        catch (Exception error) when (error is MosaikException or OperationCanceledException)
        {
            return CallReply.Explain(failure, error.Message);
        }
    }

    private static byte[] EncodeRequest(OutgoingCall call)
    {
        var body = call.Caller.Codecs.ConvertForRust(call.Request);
        var writer = new PostcardWriter([]);
        call.Caller.Context.NetworkId.CopyTo(writer.Take(UniqueId.Length));
        call.Caller.Key.Id.CopyTo(writer.Take(UniqueId.Length));
        writer.WriteBytes(body);
        return writer.ToArrayAndDispose();
    }

    private static CallReply DecodeReply(Link link, ReadOnlySpan<byte> frame)
    {
        var reader = new PostcardReader(frame);
        if (!reader.TryReadBool(out var isError) || !reader.TryReadBytes(out var body))
            throw link.Receiver.AbortUndecodable(new("The reply is malformed.", reader.Position));
        link.Abort(CloseCode.Success);
        return new CallReply(isError ? ReplyStatus.Error : ReplyStatus.Response, body.ToArray(), IsFromRust: true);
    }
}
