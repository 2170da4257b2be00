using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.AspNetCore.Routing.Template;
using Microsoft.Extensions.DependencyInjection;

namespace Mosaik.Ui;

/// <summary>Endpoint metadata that marks a route from which the dashboard loads data.</summary>
/// <remarks>
/// Every route serves the same page, and the page requests each kind of data from the route that the application has mapped for that kind.
/// A user who may see the cluster's status therefore gains no access to jobs or collections.
/// </remarks>
/// <param name="Kind">The kind of data: status, backups, jobs or data.</param>
/// <param name="NodeKey">The service key of the node.</param>
/// <param name="IsDevelopmentOnly">Whether the route serves only local developers, and only if the application has mapped no route of this kind.</param>
internal sealed record DashboardSource(string Kind, string? NodeKey, bool IsDevelopmentOnly = false)
{
    /// <summary>Lists the paths of each kind. Paths below the requested page come first, because an application can map several dashboards.</summary>
    public static JsonTree ListPaths(HttpContext context, string? nodeKey)
    {
        var pagePath = new PathString(context.Request.Path.Value?.TrimEnd('/'));
        var binders = context.RequestServices.GetRequiredService<TemplateBinderFactory>();
        var paths = new JsonTree().Add("path", pagePath.ToUriComponent());
        var routes = FindRoutes(context).Where(route => route.Source.NodeKey == nodeKey && route.Source.IsAvailable(context));
        foreach (var routesOfKind in routes.GroupBy(static route => route.Source.Kind, StringComparer.Ordinal))
            paths.AddList(routesOfKind.Key, routesOfKind.Select(route => BindPath(route.Endpoint)).OfType<string>().OrderBy(GetDistanceFromPage));
        return paths;

        int GetDistanceFromPage(string path) =>
            PathString.FromUriComponent(path).StartsWithSegments(pagePath, StringComparison.OrdinalIgnoreCase) ? path.Length : int.MaxValue;

        // Fills in route parameters, such as {tenant}, from the current request. Returns null if a value is missing.
        string? BindPath(RouteEndpoint endpoint)
        {
            var binder = binders.Create(endpoint.RoutePattern);
            return binder.GetValues(context.Request.RouteValues, []) is { } values ? binder.BindValues(values.AcceptedValues) : null;
        }
    }

    public bool IsAvailable(HttpContext context)
    {
        if (!IsDevelopmentOnly)
            return true;
        var explicitlyMappedSource = this with { IsDevelopmentOnly = false };
        return DashboardGuard.IsLocalDevelopment(context) && !FindRoutes(context).Any(route => route.Source == explicitlyMappedSource);
    }

    private static IEnumerable<(RouteEndpoint Endpoint, DashboardSource Source)> FindRoutes(HttpContext context) =>
        context.RequestServices.GetRequiredService<EndpointDataSource>().Endpoints.OfType<RouteEndpoint>()
            .SelectMany(static endpoint => endpoint.Metadata.GetOrderedMetadata<DashboardSource>(), static (endpoint, source) => (endpoint, source));
}
