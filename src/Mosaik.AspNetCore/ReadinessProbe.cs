using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Mosaik.Networking.Driver;

namespace Mosaik.AspNetCore;

/// <summary>
/// Runs Mosaik's readiness checks before the application's checks. It bypasses <see cref="HealthCheckService"/>, which logs every unhealthy
/// result as an error. The reason goes to the log instead of the response, because it names peers and their addresses, and probes are anonymous.
/// </summary>
internal sealed partial class ReadinessProbe(RequestDelegate next, ILoggerFactory loggers)
{
    // The host's category stays visible in applications that silence the other categories of Mosaik.
    private readonly ILogger _logger = loggers.CreateLogger("Mosaik.Hosting");
    private readonly LogLimiter _logLimiter = new(TimeProvider.System);
    private readonly LogLimiter _repeatLimiter = new(TimeProvider.System, TimeSpan.FromSeconds(30));
    private volatile string? _loggedReason;

    public static bool IsApplicationCheck(HealthCheckRegistration check) => check.Tags.Contains("ready") && !check.Tags.Contains("mosaik");

    public async Task InvokeAsync(HttpContext context)
    {
        var isReady = true;
        var sentences = new List<string>();
        foreach (var check in context.RequestServices.GetRequiredService<IOptions<HealthCheckServiceOptions>>().Value.Registrations)
        {
            if (!check.Tags.Contains("ready") || IsApplicationCheck(check))
                continue;
            var result = await check.Factory(context.RequestServices)
                .CheckHealthAsync(new HealthCheckContext { Registration = check }, context.RequestAborted).ConfigureAwait(false);
            isReady &= result.Status != HealthStatus.Unhealthy;

            // Remove duplicate sentences, because the node's check and a component's check can report the same problem.
            if (result.Status == HealthStatus.Unhealthy && result.Description is { } text)
                sentences.AddRange(text.TrimEnd('.').Split(". ").Except(sentences, StringComparer.Ordinal).ToArray());
        }

        if (isReady)
        {
            _loggedReason = null;
            await next(context).ConfigureAwait(false);
            return;
        }

        // A new reason is logged at most once a second, and an unchanged one at most every 30 s.
        var reason = $"{string.Join(". ", sentences)}.";
        if ((_repeatLimiter.ShouldLog(nameof(LogNotReady), out _) || reason != _loggedReason) && _logLimiter.ShouldLog(nameof(LogNotReady), out _))
        {
            _loggedReason = reason;
            LogNotReady(_logger, reason);
        }

        context.Response.StatusCode = StatusCodes.Status503ServiceUnavailable;
        context.Response.ContentType = "text/plain; charset=utf-8";
        context.Response.Headers.CacheControl = "no-store, no-cache";
        await context.Response.WriteAsync("Unhealthy: the replica's log has the reason (event 7110).", context.RequestAborted).ConfigureAwait(false);
    }

    [LoggerMessage(7110, LogLevel.Information, "This replica is not ready: {Reason}")]
    private static partial void LogNotReady(ILogger logger, string reason);
}
