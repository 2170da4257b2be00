using System.Diagnostics.CodeAnalysis;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Mosaik;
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
    /// <para>The dashboard is read-only. It shows names, addresses and statistics, but never application data. With
    /// <c>RequireAuthorization</c> or a fallback policy, authorized users can open it. With <c>AllowAnonymous</c>, everyone can. Otherwise
    /// the dashboard responds with 403. The one exception is the Development environment, which allows local, unproxied requests to
    /// <c>localhost</c>.</para> <para>The node monitors the network from the first request until ten minutes after the last request.</para>
    /// </remarks>
    /// <example>
    /// <code>app.MapMosaikUi("/mosaik").RequireAuthorization("operators");</code>
    /// </example>
    /// <param name="endpoints">The application. Its services must include a <see cref="Network"/>.</param>
    /// <param name="pattern">The path of the dashboard. The endpoints <c>events</c> and <c>state.json</c> are mapped below this path.</param>
    /// <param name="key">The key that was passed to <c>AddKeyedMosaik</c>, or null for the node that <c>AddMosaik</c> registered.</param>
    /// <returns>A builder whose conventions, such as authorization, apply to all three endpoints.</returns>
    /// <exception cref="InvalidOperationException">No node is registered with <paramref name="key"/>.</exception>
    public static IEndpointConventionBuilder MapMosaikUi(
        this IEndpointRouteBuilder endpoints, [StringSyntax("Route")] string pattern = "/mosaik", string? key = null)
    {
        RequireNode(endpoints, pattern, key, nameof(MapMosaikUi));
        var (group, page) = (endpoints.MapGroup(pattern), new DashboardEndpoints(key));
        group.MapGet("/", page.Guarded(page.WritePageAsync));
        group.MapGet("/events", page.Guarded(page.StreamEventsAsync));
        group.MapGet("/state.json", page.Guarded(DashboardEndpoints.WriteStateAsync));
        return group;
    }

    /// <summary>Maps a read-only data browser with search and paging for some of the node's collections.</summary>
    /// <remarks>
    /// The data browser shows keys and values, so it responds with 403 unless you add <c>RequireAuthorization</c>, even in the Development
    /// environment. It reads the node's local copy of each collection, so the collection must be open on the node.
    /// </remarks>
    /// <example>
    /// <code>app.MapMosaikData("/mosaik/data", ["customers", "stock"]).RequireAuthorization("operators");</code>
    /// </example>
    /// <param name="endpoints">The application. Its services must include a <see cref="Network"/>.</param>
    /// <param name="pattern">The path of the data browser.</param>
    /// <param name="collections">The names of the collections to show. No other collection can be read.</param>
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
        return names.Length > 0 && !Array.Exists(names, string.IsNullOrEmpty)
            ? endpoints.MapGet(pattern, new DataEndpoint(names, key).HandleAsync)
            : throw new ArgumentException("Name at least one collection, and use no empty name.", nameof(collections));
    }

    /// <summary>
    /// Maps a page that shows the backlog, running jobs and dead letters of the node's work queues. Operators can use the page to requeue
    /// and remove dead letters.
    /// </summary>
    /// <remarks>
    /// The page shows job payloads, so it responds with 403 unless you add <c>RequireAuthorization</c>, even in the Development
    /// environment.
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
        return endpoints.MapMethods(pattern, ["GET", "POST"], new JobsEndpoint(key).HandleAsync);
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
