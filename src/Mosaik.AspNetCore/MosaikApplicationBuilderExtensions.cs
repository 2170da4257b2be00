using Microsoft.AspNetCore.Diagnostics.HealthChecks;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Mosaik.AspNetCore;

// Where every web application already looks.
#pragma warning disable IDE0130
namespace Microsoft.AspNetCore.Builder;
#pragma warning restore IDE0130

/// <summary>Adds to a web application what the replicas of a Mosaik network need.</summary>
public static class MosaikApplicationBuilderExtensions
{
    /// <summary>
    /// Answers 503 where a request fails because this replica cannot serve it now: a group or collection has no leader, or has ended here.
    /// Later, or at another replica, it can succeed.
    /// </summary>
    /// <remarks>
    /// The answer is a problem (RFC 9457) with the member <c>safeToRepeat</c>. It has <c>Retry-After</c> unless a write may have been carried
    /// out and the method is not idempotent, as <c>POST</c> is not. Other exceptions pass: call this after <c>UseExceptionHandler</c>.
    /// </remarks>
    /// <example>
    /// <code>app.UseMosaikExceptionHandler();</code>
    /// </example>
    /// <param name="app">The application.</param>
    /// <returns>The same.</returns>
    public static IApplicationBuilder UseMosaikExceptionHandler(this IApplicationBuilder app)
    {
        ArgumentNullException.ThrowIfNull(app);
        var logger = app.ApplicationServices.GetRequiredService<ILoggerFactory>().CreateLogger("Mosaik.AspNetCore");
        return app.Use(next => new UnavailableMiddleware(next, logger).InvokeAsync);
    }

    /// <summary>Maps the endpoints for the probes of an orchestrator: all health checks with the tag <c>live</c>, and all with <c>ready</c>.</summary>
    /// <remarks>
    /// A replica that waits for a leader answers 503 with the reason. Unlike with <c>MapHealthChecks</c> that is not logged as an error:
    /// every start has such seconds.
    /// </remarks>
    /// <param name="endpoints">The application.</param>
    /// <param name="live">The path that says whether the process is to be restarted.</param>
    /// <param name="ready">The path that says whether it is to get requests.</param>
    /// <returns>For what is to hold for both, such as <c>RequireHost</c>.</returns>
    public static IEndpointConventionBuilder MapMosaikHealthChecks(this IEndpointRouteBuilder endpoints, string live = "/live", string ready = "/ready")
    {
        ArgumentNullException.ThrowIfNull(endpoints);
        ArgumentException.ThrowIfNullOrEmpty(live);
        ArgumentException.ThrowIfNullOrEmpty(ready);
        var both = endpoints.MapGroup("");
        both.MapHealthChecks(live, new HealthCheckOptions { Predicate = static check => check.Tags.Contains("live") });
        both.MapHealthChecks(ready, new HealthCheckOptions { Predicate = ReadinessProbe.IsOfOthers })
            .Finally(static endpoint => endpoint.RequestDelegate = new ReadinessProbe(endpoint.RequestDelegate!).InvokeAsync); // mapped with one
        return both;
    }
}
