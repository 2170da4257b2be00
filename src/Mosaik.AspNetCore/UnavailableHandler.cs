using System.Security.Cryptography;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Diagnostics;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Mvc;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.AspNetCore;

/// <summary>
/// Responds with 503 when Mosaik is unavailable on this replica, and with 409 when a write violates a unique index. The exception's message
/// is logged but not sent to the client, because it reveals node and group names.
/// </summary>
internal sealed partial class UnavailableHandler(ILoggerFactory loggers) : IExceptionHandler, IDeveloperPageExceptionFilter
{
    private const string SafeToRepeatProperty = "safeToRepeat";

    /// <summary>The retry delay is short, because a leader election is usually almost complete by the time a call fails.</summary>
    private const string RetryAfterSeconds = "1";

    private readonly ILogger _logger = loggers.CreateLogger("Mosaik.AspNetCore");

    public async Task InvokeAsync(HttpContext context, RequestDelegate next)
    {
        CallerWrites.Track();
        try
        {
            await next(context).ConfigureAwait(false);
        }
        catch (Exception exception) when (FindMosaikCause(exception) is not null)
        {
            if (!await TryHandleAsync(context, exception, context.RequestAborted).ConfigureAwait(false))
                throw;
        }
    }

    public async Task HandleExceptionAsync(ErrorContext errorContext, Func<ErrorContext, Task> next)
    {
        if (!await TryHandleAsync(errorContext.HttpContext, errorContext.Exception, errorContext.HttpContext.RequestAborted).ConfigureAwait(false))
            await next(errorContext).ConfigureAwait(false);
    }

    public async ValueTask<bool> TryHandleAsync(HttpContext httpContext, Exception exception, CancellationToken cancellationToken)
    {
        if (FindMosaikCause(exception) is not { } error || httpContext.Response.HasStarted)
            return false;
        if (error is DuplicateKeyException duplicate)
        {
            LogConflict(_logger, error.Message);
            httpContext.Response.Clear();
            httpContext.Response.StatusCode = StatusCodes.Status409Conflict;
            await WriteProblemAsync(httpContext, "Conflict", $"The value of {duplicate.IndexName} is already in use.", isSafeToRepeat: null).ConfigureAwait(false);
            return true;
        }

        if (!IsUnavailability(error))
            return false;
        LogRefused(_logger, error.Message);
        var isSafeToRepeat = IsIdempotent(httpContext.Request.Method) || (error.IsSafeToRepeat && !CallerWrites.HasWritten);
        httpContext.Response.Clear();
        httpContext.Response.StatusCode = StatusCodes.Status503ServiceUnavailable;
        if (isSafeToRepeat)
            httpContext.Response.Headers.RetryAfter = RetryAfterSeconds;
        var detail = isSafeToRepeat
            ? "This replica cannot serve the request at the moment. Retry the request."
            : "This replica cannot determine whether the request took effect. Check the outcome before you retry.";
        await WriteProblemAsync(httpContext, "Service Unavailable", detail, isSafeToRepeat).ConfigureAwait(false);
        return true;
    }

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
