using System.Diagnostics.CodeAnalysis;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Mosaik;
using Mosaik.Ui;

// Where every web application already looks.
#pragma warning disable IDE0130
namespace Microsoft.AspNetCore.Builder;
#pragma warning restore IDE0130

/// <summary>Adds the page of <c>mosaik ui</c> to a web application.</summary>
public static class MosaikUiExtensions
{
    /// <summary>Maps a page that shows the network of the application's node, and says what is wrong with it.</summary>
    /// <remarks>
    /// <para>It shows names, addresses and figures, never content, and changes nothing. With <c>RequireAuthorization</c> or a fallback policy it
    /// is for those whom that lets in, with <c>AllowAnonymous</c> for everybody. With none of them it answers only requests from this machine
    /// that name it <c>localhost</c> and have come through no proxy.</para>
    /// <para>The node watches the network from the first request until ten minutes after the last.</para>
    /// </remarks>
    /// <example>
    /// <code>app.MapMosaikUi("/mosaik").RequireAuthorization("operators");</code>
    /// </example>
    /// <param name="endpoints">The application; it has a <see cref="Network"/> among its services.</param>
    /// <param name="pattern">The path of the page. Below it are <c>events</c> and <c>state.json</c>.</param>
    /// <param name="key">Of <c>AddKeyedMosaik</c>; null = the only node.</param>
    /// <returns>For what is to hold for all three.</returns>
    /// <exception cref="InvalidOperationException">The application has no such node.</exception>
    public static IEndpointConventionBuilder MapMosaikUi(
        this IEndpointRouteBuilder endpoints, [StringSyntax("Route")] string pattern = "/mosaik", string? key = null)
    {
        ArgumentNullException.ThrowIfNull(endpoints);
        ArgumentNullException.ThrowIfNull(pattern);
        if (endpoints.ServiceProvider.GetService<IServiceProviderIsKeyedService>()?.IsKeyedService(typeof(Network), key) == false)
        {
            throw new InvalidOperationException(
                key is null ? "There is no node to show: call AddMosaik, or give the key of AddKeyedMosaik." : $"No node has the key \"{key}\".");
        }

        var (group, page) = (endpoints.MapGroup(pattern), new PageEndpoints(key));
        group.MapGet("/", page.Guarded(page.ShowAsync));
        group.MapGet("/events", page.Guarded(page.FollowAsync));
        group.MapGet("/state.json", page.Guarded(PageEndpoints.TellStateAsync));
        return group;
    }
}
