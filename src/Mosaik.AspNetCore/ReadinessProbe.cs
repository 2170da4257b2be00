using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Options;

namespace Mosaik.AspNetCore;

/// <summary>
/// Runs Mosaik's readiness checks before the application's checks. It bypasses <see cref="HealthCheckService"/>, which logs every unhealthy
/// result as an error.
/// </summary>
internal sealed class ReadinessProbe(RequestDelegate next)
{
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
            await next(context).ConfigureAwait(false);
            return;
        }

        context.Response.StatusCode = StatusCodes.Status503ServiceUnavailable;
        context.Response.ContentType = "text/plain; charset=utf-8";
        context.Response.Headers.CacheControl = "no-store, no-cache";
        await context.Response.WriteAsync($"Unhealthy: {string.Join(". ", sentences)}.", context.RequestAborted).ConfigureAwait(false);
    }
}
