using System.Security.Cryptography;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Diagnostics;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Mvc;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Mosaik.AspNetCore.Errors;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.AspNetCore;

/// <summary>
/// Responds with 503 when Mosaik is unavailable on this replica, and with 409 when a write violates a unique index or has lost its reply.
/// A gRPC call gets the corresponding status. The exception's message is logged but not sent to the client, because it reveals node and group names.
/// </summary>
internal sealed partial class UnavailableHandler(ILoggerFactory loggers) : IExceptionHandler, IDeveloperPageExceptionFilter
{
    private const string SafeToRepeatProperty = "safeToRepeat";

    /// <summary>The retry delay is short, because a leader election is usually almost complete by the time a call fails.</summary>
    private const string RetryAfterSeconds = "1";

    private readonly ILogger _logger = loggers.CreateLogger("Mosaik.AspNetCore");

    public async Task InvokeAsync(HttpContext context, RequestDelegate next)
    {
        if (context.Features.Get<HeldResponse>() is not null) // an error page runs the pipeline again, and the outer call owns its response
        {
            await next(context).ConfigureAwait(false);
            return;
        }

        CallerWrites.Track();
        var body = context.Features.Get<IHttpResponseBodyFeature>();
        try
        {
            await next(context).ConfigureAwait(false);
        }
        catch (Exception exception) when (FindHandledCause(exception) is not null || context.Features.Get<HeldResponse>() is not null)
        {
            // If the response is held, the application's exception handler has failed too.
            if (!await TryRespondAsync(context, HeldResponse.End(context, body)?.Error ?? exception).ConfigureAwait(false))
                throw;
            return;
        }

        if (HeldResponse.End(context, body) is { } held)
        {
            held.CorrectStatus();
            if (!held.IsReplaced || !await TryRespondAsync(context, held.Error).ConfigureAwait(false))
                await held.SendAsync().ConfigureAwait(false);
        }
        else if (GrpcFailure.Find(context) is { } failure)
        {
            SetGrpcStatus(failure);
        }
    }

    public async Task HandleExceptionAsync(ErrorContext errorContext, Func<ErrorContext, Task> next)
    {
        if (!await TryRespondAsync(errorContext.HttpContext, errorContext.Exception).ConfigureAwait(false))
            await next(errorContext).ConfigureAwait(false);
    }

    /// <summary>Leaves the exception to the application's handlers. <see cref="InvokeAsync"/> then decides whether to send their response.</summary>
    public ValueTask<bool> TryHandleAsync(HttpContext httpContext, Exception exception, CancellationToken cancellationToken)
    {
        if (FindHandledCause(exception) is { } error)
            ErrorDiagnostics.Watch(HeldResponse.Begin(httpContext, exception, GetStatus(error)));
        return new(false);
    }

    private async ValueTask<bool> TryRespondAsync(HttpContext context, Exception exception)
    {
        if (FindHandledCause(exception) is not { } error || context.Response.HasStarted)
            return false;
        context.Response.Clear();
        context.Response.StatusCode = GetStatus(error);
        if (DescribeConflict(error) is { } conflict)
        {
            LogConflict(_logger, error.Message);
            await WriteProblemAsync(context, "Conflict", conflict, isSafeToRepeat: error is DuplicateKeyException ? null : false).ConfigureAwait(false);
            return true;
        }

        LogRefused(_logger, error.Message);
        var isSafeToRepeat = IsIdempotent(context.Request.Method) || HasNoEffect(error);
        if (isSafeToRepeat)
            context.Response.Headers.RetryAfter = RetryAfterSeconds;
        await WriteProblemAsync(context, "Service Unavailable", DescribeOutage(isSafeToRepeat), isSafeToRepeat).ConfigureAwait(false);
        return true;
    }

    // The gRPC server has already logged the exception.
    private static void SetGrpcStatus(GrpcFailure failure)
    {
        var error = FindHandledCause(failure.Error);
        if (DescribeConflict(error) is { } conflict)
            failure.SetAlreadyExists(conflict);
        else if (error is not null)
            failure.SetUnavailable(DescribeOutage(HasNoEffect(error)), HasNoEffect(error));
    }

    private static int GetStatus(MosaikException error) =>
        DescribeConflict(error) is not null ? StatusCodes.Status409Conflict : StatusCodes.Status503ServiceUnavailable;

    private static bool HasNoEffect(MosaikException error) => error.IsSafeToRepeat && !CallerWrites.HasWritten;

    private static string? DescribeConflict(MosaikException? error) => error switch
    {
        DuplicateKeyException duplicate => $"The value of {duplicate.IndexName} is already in use.",
        GroupOfflineException { Reason: OfflineReason.ReplyLost } or CollectionOfflineException { Reason: OfflineReason.ReplyLost } =>
            "The command has run, but its reply is not available. Do not repeat the request. Read the current state instead.",
        _ => null,
    };

    private static string DescribeOutage(bool isSafeToRepeat) => isSafeToRepeat
        ? "This replica cannot serve the request at the moment. Retry the request."
        : "This replica cannot determine whether the request took effect. Check the outcome before you retry.";

    private static MosaikException? FindHandledCause(Exception exception) =>
        FindMosaikCause(exception) is { } error && (DescribeConflict(error) is not null || IsUnavailability(error)) ? error : null;

    /// <summary>Includes groups and collections that have stopped on this node, because other replicas still serve them.</summary>
    private static bool IsUnavailability(MosaikException error) =>
        error is { IsTransient: true } or GroupTerminatedException or GroupDivergedException or CollectionClosedException or NetworkClosedException
            or GroupOfflineException { Reason: OfflineReason.Diverged };

    /// <summary>Returns the underlying Mosaik exception, if any. Data Protection wraps the exceptions that its key repository throws.</summary>
    private static MosaikException? FindMosaikCause(Exception? error) =>
        error is CryptographicException or AggregateException { InnerExceptions.Count: 1 } ? FindMosaikCause(error.InnerException) : error as MosaikException;

    // RFC 9110, 9.2.2.
    private static bool IsIdempotent(string method) =>
        HttpMethods.IsGet(method) || HttpMethods.IsHead(method) || HttpMethods.IsPut(method) || HttpMethods.IsDelete(method) || HttpMethods.IsOptions(method);

    private static async Task WriteProblemAsync(HttpContext context, string title, string detail, bool? isSafeToRepeat)
    {
        var problem = new ProblemDetails { Status = context.Response.StatusCode, Title = title, Detail = detail };
        if (isSafeToRepeat is not null)
            problem.Extensions[SafeToRepeatProperty] = isSafeToRepeat;
        if (context.RequestServices.GetService<IProblemDetailsService>() is { } service
            && await service.TryWriteAsync(new ProblemDetailsContext { HttpContext = context, ProblemDetails = problem }).ConfigureAwait(false))
        {
            return;
        }

        // Write the JSON manually, because a Native AOT application has no serializer for ProblemDetails unless it registers one.
        context.Response.ContentType = "application/problem+json";
        var json = new JsonObject { ["title"] = title, ["status"] = context.Response.StatusCode, ["detail"] = detail };
        if (isSafeToRepeat is not null)
            json[SafeToRepeatProperty] = isSafeToRepeat;
        await context.Response.WriteAsync(json.ToJsonString(), context.RequestAborted).ConfigureAwait(false);
    }

    [LoggerMessage(7101, LogLevel.Information, "Responded to a request with 503 Service Unavailable: {Reason}")]
    private static partial void LogRefused(ILogger logger, string reason);

    [LoggerMessage(7109, LogLevel.Debug, "Responded to a request with 409 Conflict: {Reason}")]
    private static partial void LogConflict(ILogger logger, string reason);
}
