using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using Microsoft.AspNetCore.Components;
using Microsoft.AspNetCore.Components.Endpoints;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.AspNetCore.Routing.Patterns;
using Microsoft.Extensions.DependencyInjection;
using Mosaik.Collections;

namespace Mosaik.AspNetCore.Reads;

/// <summary>Finds the Blazor page of a URL. As an address scheme, this class lets <see cref="LinkParser"/> match a page's route and constraints.</summary>
internal sealed class BlazorPages(IServiceProvider provider) : IEndpointAddressScheme<BlazorPages.Page>
{
    private Page[] Pages => field ??= Load();

    /// <summary>Returns the page at a URL that is relative to the application's base, or null.</summary>
    public Page? Find(string relativeUrl)
    {
        var path = PathString.FromUriComponent("/" + relativeUrl.Split('?', '#')[0]);
        var parser = provider.GetRequiredService<LinkParser>();
        return Array.Find(Pages, page => parser.ParsePathByAddress(page, path) is not null);
    }

    public IEnumerable<Endpoint> FindEndpoints(Page address) => [address.Endpoint];

    // The pages of an application that uses MapBlazorHub have no endpoints. A route with parameters loses its attributes, because it could
    // also match the URL of a library's page that needs current reads.
    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "Blazor's router finds the pages in the same way, so a trimmed page cannot be shown.")]
    private static IEnumerable<RouteEndpoint> CreateEndpoints() =>
        from type in Assembly.GetEntryAssembly()?.GetExportedTypes() ?? []
        from route in type.GetCustomAttributes<RouteAttribute>(inherit: false)
        let pattern = RoutePatternFactory.Parse(route.Template)
        let attributes = pattern.Parameters.Count == 0 ? type.GetCustomAttributes(inherit: true) : []
        select new RouteEndpoint(static _ => Task.CompletedTask, pattern, order: 0, new(attributes), type.Name);

    private Page[] Load()
    {
        var mapped = provider.GetRequiredService<EndpointDataSource>().Endpoints.OfType<RouteEndpoint>()
            .Where(static endpoint => endpoint.Metadata.GetMetadata<ComponentTypeMetadata>() is not null).ToList();
        var endpoints = mapped.Count > 0 ? mapped : CreateEndpoints();

        // Pages on different host names can share a route.
        return [.. endpoints.Select(static endpoint => new Page(endpoint))
            .OrderBy(static page => (page.Endpoint.RoutePattern.InboundPrecedence, page.AllowsStaleReads))];
    }

    internal sealed record Page(RouteEndpoint Endpoint)
    {
        public bool AllowsStaleReads => Endpoint.Metadata.GetMetadata<AllowStaleReadsAttribute>() is not null;
    }
}
