using System.Diagnostics;
using Mosaik.Diagnostics;
using Mosaik.Functions.Protocol;
using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Functions.Driver;

/// <summary>Decodes requests, runs the application's handler, and converts its result or exception into a reply.</summary>
internal sealed class HandlerDriver<TRequest, TResponse>(
    FunctionServer server, FunctionDefinition<TRequest, TResponse> function, Func<TRequest, CallContext, ValueTask<TResponse>> handler, HandlerOptions options)
    : HandlerDriver(
        server, function.Id, function.Name, new FunctionCodecs<TRequest, TResponse>(function, server.Context.DefaultFormat),
        server.Context.CreateAuthorizer(function.Name, function.CallersMust, function.CallerTickets), options)
{
    public override async Task RunAsync(IncomingCall call)
    {
        Metrics.OnStarted();
        var codecs = (FunctionCodecs<TRequest, TResponse>)call.Codecs;
        var span = Metrics.StartSpan(ActivityKind.Server, call.Trace);
        var leadership = call.Leadership.UnsafeRegister(static call => ((IncomingCall)call!).Cancel(), call); // the state is not null
        var hasReturned = false;
        CallReply reply;
        try
        {
            call.Cancellation.Token.ThrowIfCancellationRequested();
            if (codecs.Request.TryDecode(call.Request, out var request, out var problem, call.SharesBinaryForm))
            {
                var response = await handler(request, new CallContext(call)).ConfigureAwait(false);
                hasReturned = true;
                reply = new CallReply(ReplyStatus.Response, codecs.Response.Encode(response, call.MaxReplyBytes, call.SharesBinaryForm));
            }
            else
            {
                LogRejection(call.Caller.Id, problem);
                reply = CallReply.Explain(ReplyStatus.Rejected, $"The handler cannot decode the request. {problem}");
            }

            Tracing.StopSpan(span);
        }
        catch (DatumEncodingException error) when (hasReturned && error.Datum is null)
        {
            // Null is a valid response in the handler's own format, so it must not depend on the format that the caller has brought.
            var isValid = call.Session is not null && Codecs.Signature.Format == JsonFormat.Adopted.Name && call.Codecs != Codecs;
            reply = isValid ? CallReply.Null : CallReply.Explain(ReplyStatus.Failed, CallReply.NullText);
            if (isValid)
            {
                Tracing.StopSpan(span);
            }
            else
            {
                LogFailure(call, error);
                Tracing.StopSpan(span, error);
            }
        }
        catch (Exception error)
        {
            reply = ToReply(call, error, codecs.Error);
            Tracing.StopSpan(span, error);
        }

        leadership.Unregister();
        Finish(call, reply);
    }

    /// <summary>Includes a group or collection that has stopped on this node, because other replicas still serve it.</summary>
    private static bool IsTransient(Exception? error) => error is AggregateException { InnerExceptions.Count: 1 }
        ? IsTransient(error.InnerException)
        : error is MosaikException { IsTransient: true } or GroupTerminatedException or GroupDivergedException or NetworkClosedException
            or GroupOfflineException { Reason: OfflineReason.Diverged };

    // The outcome of a nested call says nothing about this call, which has started, so no exception becomes a refusal.
    private CallReply ToReply(IncomingCall call, Exception error, ErrorCodec? errorCodec)
    {
        try
        {
            if (error is FunctionException typed && errorCodec?.Encode(typed, call.MaxReplyBytes) is { } body)
                return new CallReply(ReplyStatus.Error, body);
        }
        catch (MosaikException encodingError)
        {
            error = encodingError;
        }

        if (error is OperationCanceledException && call.Leadership.IsCancellationRequested)
            return CallReply.Explain(ReplyStatus.Interrupted, "The handler's node lost the leadership during the call.");
        if (error is OperationCanceledException && call.Cancellation.IsCancellationRequested)
            return CallReply.Explain(ReplyStatus.Interrupted, "The handler was canceled.");
        LogFailure(call, error);
        var isTransient = IsTransient(error);
        var reply = CallReply.Explain(ReplyStatus.Failed, Options.IncludeExceptionDetails || error is DatumTooLargeException
            ? $"{error.GetType().Name}: {error.Message}"
            : $"The handler threw {(isTransient ? "a transient" : "an")} exception. Read the log of its node, or set IncludeExceptionDetails in its options.");
        return isTransient ? reply with { Detail = ReplyDetail.Transient } : reply;
    }
}
