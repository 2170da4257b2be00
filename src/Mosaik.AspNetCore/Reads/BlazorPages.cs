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

    // The pages of an application that uses MapBlazorHub have no endpoints.
    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "Blazor's router finds the pages in the same way, so a trimmed page cannot be shown.")]
    private static IEnumerable<RouteEndpoint> CreateEndpoints() =>
        from type in Assembly.GetEntryAssembly()?.GetExportedTypes() ?? []
        from route in type.GetCustomAttributes<RouteAttribute>(inherit: false)
        select new RouteEndpoint(static _ => Task.CompletedTask, RoutePatternFactory.Parse(route.Template), order: 0, new(type.GetCustomAttributes(inherit: true)), type.Name);

    private Page[] Load()
    {
        var mapped = provider.GetRequiredService<EndpointDataSource>().Endpoints.OfType<RouteEndpoint>()
            .Where(static endpoint => endpoint.Metadata.GetMetadata<ComponentTypeMetadata>() is not null).ToList();
        var endpoints = mapped.Count > 0 ? mapped : CreateEndpoints();
        return [.. endpoints.OrderBy(static endpoint => endpoint.RoutePattern.InboundPrecedence).Select(static endpoint => new Page(endpoint))];
    }

    internal sealed record Page(RouteEndpoint Endpoint)
    {
        public bool AllowsStaleReads => Endpoint.Metadata.GetMetadata<AllowStaleReadsAttribute>() is not null;
    }
}
