using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Diagnostics.HealthChecks;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Mosaik.AspNetCore;
using Mosaik.AspNetCore.Reads;

// Web applications already import this namespace.
#pragma warning disable IDE0130
namespace Microsoft.AspNetCore.Builder;
#pragma warning restore IDE0130

/// <summary>Provides the middleware and health endpoints for a web application that runs a Mosaik node.</summary>
public static class MosaikApplicationBuilderExtensions
{
    /// <summary>
    /// Adds middleware that responds with 503 Service Unavailable when a request fails because a group or collection
    /// has no leader or has stopped on this replica. The request can succeed later or on another replica. A write that
    /// violates a unique index gets 409 Conflict. A gRPC call gets the status <c>Unavailable</c> or <c>AlreadyExists</c>.
    /// </summary>
    /// <remarks>
    /// The 503 response is a problem details document (RFC 9457) with a <c>safeToRepeat</c> property. It includes
    /// <c>Retry-After</c>, unless a write may have taken effect and the HTTP method is not idempotent (for example
    /// <c>POST</c>). Other exceptions propagate, so call this method after <c>UseExceptionHandler</c>.
    /// </remarks>
    /// <example>
    /// <code>app.UseMosaikExceptionHandler();</code>
    /// </example>
    /// <param name="app">The application.</param>
    /// <returns>The same builder, for chaining.</returns>
    public static IApplicationBuilder UseMosaikExceptionHandler(this IApplicationBuilder app)
    {
        ArgumentNullException.ThrowIfNull(app);
        return app.Use(new UnavailableHandler(app.ApplicationServices.GetRequiredService<ILoggerFactory>()).InvokeAsync);
    }

    /// <summary>
    /// Maps liveness and readiness endpoints, which run the health checks tagged <c>live</c> and <c>ready</c>
    /// respectively.
    /// </summary>
    /// <remarks>
    /// A replica that is waiting for a leader responds with 503. The reason can contain the addresses of peers, so it is only
    /// logged (event 7110). Unlike with <c>MapHealthChecks</c>, it is not an error, because it occurs briefly during every start.
    /// The endpoints allow anonymous callers, also under a fallback policy, unless you call <c>RequireAuthorization</c> on the returned
    /// builder or on an enclosing route group.
    /// </remarks>
    /// <param name="endpoints">The application.</param>
    /// <param name="live">
    /// The path of the liveness probe, which reports whether the process should be restarted.
    /// </param>
    /// <param name="ready">
    /// The path of the readiness probe, which reports whether the process should receive requests.
    /// </param>
    /// <returns>A builder for conventions that apply to both endpoints, such as <c>RequireHost</c>.</returns>
    public static IEndpointConventionBuilder MapMosaikHealthChecks(this IEndpointRouteBuilder endpoints, string live = "/live", string ready = "/ready")
    {
        ArgumentNullException.ThrowIfNull(endpoints);
        ArgumentException.ThrowIfNullOrEmpty(live);
        ArgumentException.ThrowIfNullOrEmpty(ready);
        if (endpoints.ServiceProvider.GetService<RequestReadScopes>() is { } scopes)
            Array.ForEach([live, ready], scopes.AddProbePath);
        var probeGroup = endpoints.MapGroup("").AllowStaleReads();
        probeGroup.MapHealthChecks(live, new HealthCheckOptions { Predicate = static check => check.Tags.Contains("live") });

        // MapHealthChecks runs only the application's checks. ReadinessProbe wraps it and first runs Mosaik's checks, without error logs.
        var loggers = endpoints.ServiceProvider.GetRequiredService<ILoggerFactory>();
        probeGroup.MapHealthChecks(ready, new HealthCheckOptions { Predicate = ReadinessProbe.IsApplicationCheck })
            .Finally(endpoint => endpoint.RequestDelegate = new ReadinessProbe(endpoint.RequestDelegate!, loggers).InvokeAsync); // MapHealthChecks sets the delegate

        // AllowAnonymous overrides all authorization rules, so it is added last, and only if the application has set none.
        ((IEndpointConventionBuilder)probeGroup).Finally(static endpoint =>
        {
            if (!endpoint.Metadata.Any(static item => item is IAuthorizeData or AuthorizationPolicy or IAuthorizationRequirementData))
                endpoint.Metadata.Add(new AllowAnonymousAttribute());
        });
        return probeGroup;
    }
}
