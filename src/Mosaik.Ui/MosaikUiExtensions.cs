using System.Diagnostics.CodeAnalysis;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik;
using Mosaik.Collections;
using Mosaik.Monitoring.Driver;
using Mosaik.Ui;

// The namespace deliberately differs from the folder, so that web applications need no additional using directive.
#pragma warning disable IDE0130
namespace Microsoft.AspNetCore.Builder;
#pragma warning restore IDE0130

/// <summary>Adds the dashboard of <c>mosaik ui</c> to a web application.</summary>
public static class MosaikUiExtensions
{
    /// <summary>Maps a dashboard that shows the health of the application's network and suggests fixes for its problems.</summary>
    /// <remarks>
    /// <para>This route shows names, addresses and statistics. With <c>RequireAuthorization</c> or a fallback policy, authorized users can
    /// open it. With <c>AllowAnonymous</c>, everyone can. Otherwise the route responds with 403. <see cref="MapMosaikJobs"/> and
    /// <see cref="MapMosaikData"/> add application data to the same dashboard, each with its own authorization rule.</para>
    /// <para>In the Development environment, local, unproxied requests to <c>localhost</c> need no authorization, and this call alone gives
    /// them access to all jobs and collections.</para>
    /// <para>The node monitors the network from the first request until ten minutes after the last request.</para>
    /// </remarks>
    /// <example>
    /// <code>app.MapMosaikUi("/mosaik").RequireAuthorization("operators");</code>
    /// </example>
    /// <param name="endpoints">The application. Its services must include a <see cref="Network"/>.</param>
    /// <param name="pattern">The path of the dashboard. Further endpoints, such as <c>state.json</c>, are mapped below this path.</param>
    /// <param name="key">The key that was passed to <c>AddKeyedMosaik</c>, or null for the node that <c>AddMosaik</c> registered.</param>
    /// <returns>A builder whose conventions, such as authorization, apply to all of these endpoints.</returns>
    /// <exception cref="InvalidOperationException">No node is registered with <paramref name="key"/>.</exception>
    public static IEndpointConventionBuilder MapMosaikUi(
        this IEndpointRouteBuilder endpoints, [StringSyntax("Route")] string pattern = "/mosaik", string? key = null)
    {
        RequireNode(endpoints, pattern, key, nameof(MapMosaikUi));
        var group = endpoints.MapGroup(pattern).WithMetadata(new AllowStaleReadsAttribute()); // operators must be able to sign in without a quorum
        var dashboard = new DashboardEndpoints(key);
        group.MapGet("/", dashboard.WithAccessCheck(DashboardEndpoints.WritePageAsync));
        group.MapGet("/state.json", dashboard.WithAccessCheck(DashboardEndpoints.WriteStateAsync));

        // The dashboard finds the route for each kind of data by its DashboardSource metadata.
        group.MapGet("/events", dashboard.WithAccessCheck(dashboard.StreamEventsAsync)).WithMetadata(new DashboardSource("status", key));
        group.MapGet("/backups.json", dashboard.WithAccessCheck(new BackupsEndpoint().HandleAsync)).WithMetadata(new DashboardSource("backups", key));
        if (endpoints.ServiceProvider.GetService<IHostEnvironment>()?.IsDevelopment() == true)
        {
            group.MapGet("/data.json", dashboard.WithAccessCheck(new DataEndpoint(exposedNames: null).HandleAsync))
                .WithMetadata(new DashboardSource("data", key, IsDevelopmentOnly: true));
            group.MapMethods("/jobs.json", ["GET", "POST"], dashboard.WithAccessCheck(JobsEndpoint.HandleAsync))
                .WithMetadata(new DashboardSource("jobs", key, IsDevelopmentOnly: true));
        }

        // Record the dashboard's path, so that the host can log it at startup. Inside a route group, the path's prefix is unknown.
        if (endpoints is not RouteGroupBuilder && endpoints.ServiceProvider.GetService<IHostApplicationLifetime>() is { } lifetime)
            new DashboardRoute(key, "/" + pattern.Trim('/')).Register(lifetime);
        return group;
    }

    /// <summary>Adds a read-only data browser for some of the node's collections to the dashboard.</summary>
    /// <remarks>
    /// The data browser shows keys and values, so it responds with 403 unless you add <c>RequireAuthorization</c>. Local requests in the
    /// Development environment are exempt. The browser reads the node's local copy, so each collection must be open on the node.
    /// </remarks>
    /// <example>
    /// <code>app.MapMosaikData("/mosaik/data", ["customers", "stock"]).RequireAuthorization("operators");</code>
    /// </example>
    /// <param name="endpoints">The application. Its services must include a <see cref="Network"/>.</param>
    /// <param name="pattern">The path of the data browser.</param>
    /// <param name="collections">
    /// The names of the collections to show. No other collection can be read. The name of a database shows all tables that the node declares,
    /// and a name such as <c>main/orders</c> shows one table.
    /// </param>
    /// <param name="key">The key that was passed to <c>AddKeyedMosaik</c>, or null for the node that <c>AddMosaik</c> registered.</param>
    /// <returns>A builder for conventions such as authorization.</returns>
    /// <exception cref="ArgumentException"><paramref name="collections"/> is empty, or contains an empty name.</exception>
    /// <exception cref="InvalidOperationException">No node is registered with <paramref name="key"/>.</exception>
    public static IEndpointConventionBuilder MapMosaikData(
        this IEndpointRouteBuilder endpoints, [StringSyntax("Route")] string pattern, IEnumerable<string> collections, string? key = null)
    {
        RequireNode(endpoints, pattern, key, nameof(MapMosaikData));
        ArgumentNullException.ThrowIfNull(collections);
        string[] names = [.. collections];
        if (names.Length == 0 || Array.Exists(names, string.IsNullOrEmpty))
            throw new ArgumentException("Name at least one collection, and use no empty name.", nameof(collections));
        return endpoints.MapGet(pattern, DashboardRequest.CreateDelegate(key, new DataEndpoint(names).HandleAsync))
            .WithMetadata(new DashboardSource("data", key));
    }

    /// <summary>Adds the jobs and schedules of the node's work queues to the dashboard, with actions such as requeue, cancel and pause.</summary>
    /// <remarks>
    /// The route shows job payloads, so it responds with 403 unless you add <c>RequireAuthorization</c>. Local requests in the Development
    /// environment are exempt.
    /// </remarks>
    /// <example>
    /// <code>app.MapMosaikJobs("/mosaik/jobs").RequireAuthorization("operators");</code>
    /// </example>
    /// <param name="endpoints">The application. Its services must include a <see cref="Network"/>.</param>
    /// <param name="pattern">The path of the page.</param>
    /// <param name="key">The key that was passed to <c>AddKeyedMosaik</c>, or null for the node that <c>AddMosaik</c> registered.</param>
    /// <returns>A builder for conventions such as authorization.</returns>
    /// <exception cref="InvalidOperationException">No node is registered with <paramref name="key"/>.</exception>
    public static IEndpointConventionBuilder MapMosaikJobs(
        this IEndpointRouteBuilder endpoints, [StringSyntax("Route")] string pattern = "/mosaik/jobs", string? key = null)
    {
        RequireNode(endpoints, pattern, key, nameof(MapMosaikJobs));
        return endpoints.MapMethods(pattern, ["GET", "POST"], DashboardRequest.CreateDelegate(key, JobsEndpoint.HandleAsync))
            .WithMetadata(new DashboardSource("jobs", key));
    }

    private static void RequireNode(IEndpointRouteBuilder endpoints, string pattern, string? key, string method)
    {
        ArgumentNullException.ThrowIfNull(endpoints);
        ArgumentNullException.ThrowIfNull(pattern);
        if (endpoints.ServiceProvider.GetService<IServiceProviderIsKeyedService>()?.IsKeyedService(typeof(Network), key) == false)
        {
            throw new InvalidOperationException(
                key is null
                    ? $"{method} found no Mosaik node. Call AddMosaik first, or pass the key that you gave to AddKeyedMosaik."
                    : $"{method} found no Mosaik node with the key \"{key}\". Register the node with AddKeyedMosaik first.");
        }
    }
}
