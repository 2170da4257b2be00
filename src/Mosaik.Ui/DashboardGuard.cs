using System.Net;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Mosaik.Monitoring.Driver;

namespace Mosaik.Ui;

/// <summary>Decides whether a request may use the dashboard.</summary>
/// <remarks>
/// A proxied request can be indistinguishable from a local request. By default, nginx connects from the loopback address, sets the Host
/// header to that address, and adds no forwarding header. Requests that appear local are therefore trusted only in the Development
/// environment.
/// </remarks>
internal sealed partial class DashboardGuard
{
    private static readonly string[] ProxyHeaderPrefixes = ["Forwarded", "X-Forwarded-", "X-Original-", "X-Real-IP", "Via"];

    private int _hasWarned;

    public static bool IsLocalDevelopment(HttpContext context) => context.RequestServices.GetService<IHostEnvironment>()?.IsDevelopment() == true && IsLocal(context);

    /// <summary>Rejects a request for application data, unless the route requires authorization or a local developer sent it.</summary>
    public static void RequireDataAccess(HttpContext context, string mapMethodName)
    {
        var metadata = context.GetEndpoint()?.Metadata;
        var requiresAuthorization = metadata?.GetMetadata<IAuthorizeData>() is not null && metadata.GetMetadata<IAllowAnonymous>() is null;
        if (requiresAuthorization || IsLocalDevelopment(context))
            return;
        var message = $"Application data requires authorization. Add RequireAuthorization to {mapMethodName}, without AllowAnonymous.";
        throw new BadHttpRequestException(message, StatusCodes.Status403Forbidden);
    }

    /// <summary>Prevents cross-site request forgery. Browsers send <c>Sec-Fetch-Site</c> over HTTPS, and <c>Origin</c> with every POST.</summary>
    /// <remarks>Unlike an antiforgery token, these headers need no shared key, so any replica behind a load balancer can check them.</remarks>
    public static void RequireSameOrigin(HttpRequest request)
    {
        var isSameOrigin = request.Headers["Sec-Fetch-Site"].FirstOrDefault() is { } site
            ? site == "same-origin"
            : Uri.TryCreate(request.Headers.Origin, UriKind.Absolute, out var origin)
                && string.Equals(origin.Authority, request.Host.Value, StringComparison.OrdinalIgnoreCase);
        if (!isSameOrigin)
            throw new BadHttpRequestException("The request did not come from the dashboard. Use 'mosaik jobs' in scripts.", StatusCodes.Status403Forbidden);
    }

    /// <summary>Returns the reason why a request for the cluster's status is refused, or null if the request is allowed.</summary>
    public async Task<string?> GetDenialReasonAsync(HttpContext context)
    {
        // ASP.NET Core refuses to run an endpoint with authorization metadata unless the authorization middleware has checked the request.
        if (context.GetEndpoint()?.Metadata.Any(static item => item is IAuthorizeData or IAllowAnonymous) == true)
            return null;
        var services = context.RequestServices;
        var policies = services.GetService<IAuthorizationPolicyProvider>();
        var fallbackPolicy = policies is null ? null : await policies.GetFallbackPolicyAsync().ConfigureAwait(false);
        if (fallbackPolicy is not null && await SatisfiesPolicyAsync(context, fallbackPolicy).ConfigureAwait(false))
            return null;
        if (services.GetService<IHostEnvironment>()?.IsDevelopment() == true)
            return IsLocal(context) ? null : "The dashboard is available only on localhost. To allow other hosts, add RequireAuthorization to MapMosaikUi.";
        if (fallbackPolicy is not null)
            return "The dashboard requires a signed-in user who satisfies the fallback authorization policy.";
        if (Interlocked.Exchange(ref _hasWarned, 1) == 0 && services.GetService<ILoggerFactory>() is { } loggers)
            NoAuthorization(loggers.CreateLogger("Mosaik.Ui"));
        return "The dashboard requires authorization outside the Development environment. Add RequireAuthorization or AllowAnonymous to MapMosaikUi.";
    }

    /// <summary>
    /// Evaluates the fallback policy explicitly. If the authorization middleware is missing from the pipeline, ASP.NET Core silently
    /// ignores the fallback policy, so this class cannot assume that the policy was enforced.
    /// </summary>
    private static async Task<bool> SatisfiesPolicyAsync(HttpContext context, AuthorizationPolicy fallbackPolicy) =>
        context.User.Identity?.IsAuthenticated == true && context.RequestServices.GetService<IAuthorizationService>() is { } authorization
        && (await authorization.AuthorizeAsync(context.User, context, fallbackPolicy).ConfigureAwait(false)).Succeeded;

    private static bool IsLocal(HttpContext context) =>
        context.Connection.RemoteIpAddress is { } address && IPAddress.IsLoopback(address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address)
        && DashboardPage.IsLoopback(context.Request.Host.Value ?? "") && !context.Request.Headers.Keys.Any(IsProxyHeader);

    private static bool IsProxyHeader(string name) => ProxyHeaderPrefixes.Any(prefix => name.StartsWith(prefix, StringComparison.OrdinalIgnoreCase));

    [LoggerMessage(7301, LogLevel.Warning,
        "The dashboard refuses all requests, because MapMosaikUi has no authorization rule and the environment is not Development. "
        + "Add RequireAuthorization, or add AllowAnonymous if something else restricts access.")]
    private static partial void NoAuthorization(ILogger logger);
}
