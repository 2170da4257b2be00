using System.Globalization;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Mosaik.Primitives;

namespace Mosaik.Ui;

/// <summary>Handles HTTP requests for the data browser, a read-only page that shows the contents of collections.</summary>
/// <param name="names">The collections that the application has exposed.</param>
/// <param name="key">The service key of the node.</param>
internal sealed class DataEndpoint(string[] names, string? key)
{
    private const int MaxSearchLength = 256;

    public Task HandleAsync(HttpContext context)
    {
        var response = context.Response;
        (response.Headers.CacheControl, response.Headers.XContentTypeOptions) = ("no-store", "nosniff");
        (response.Headers.ContentSecurityPolicy, response.Headers["Referrer-Policy"]) = (DataPage.Policy, "no-referrer");
        (response.StatusCode, response.ContentType, var body) = Render(context);
        return response.WriteAsync(body, context.RequestAborted);
    }

    // Checking the metadata is sufficient: ASP.NET Core refuses to run an endpoint with authorization metadata unless the authorization
    // middleware has checked the request.
    public static bool IsAuthorized(Endpoint? endpoint) =>
        endpoint is not null && endpoint.Metadata.GetMetadata<IAuthorizeData>() is not null && endpoint.Metadata.GetMetadata<IAllowAnonymous>() is null;

    private (int Status, string ContentType, string Body) Render(HttpContext context)
    {
        const string Text = "text/plain; charset=utf-8", Html = "text/html; charset=utf-8";
        if (!IsAuthorized(context.GetEndpoint()))
            return (StatusCodes.Status403Forbidden, Text, "The data browser requires authorization. Add RequireAuthorization to MapMosaikData, without AllowAnonymous.\n");
        var query = context.Request.Query;
        var (name, search, start) = (query["collection"].FirstOrDefault() ?? names[0], query["search"].FirstOrDefault() ?? "", 0);
        if (!names.Contains(name, StringComparer.Ordinal))
            return (StatusCodes.Status404NotFound, Text, "This collection is not among those that were passed to MapMosaikData.\n");
        if (search.Length > MaxSearchLength || (query["from"].FirstOrDefault() is { } from && !int.TryParse(from, NumberStyles.None, CultureInfo.InvariantCulture, out start)))
            return (StatusCodes.Status400BadRequest, Text, "The search text can have at most 256 characters, and 'from' must be a position from 0 on.\n");
        var page = new DataPage(names, name, search);
        try
        {
            return context.RequestServices.GetRequiredKeyedService<Network>(key).Collections.Browse(StoreId.From(name)) is var (table, state)
                ? (StatusCodes.Status200OK, Html, page.Render(table, state, start))
                : (StatusCodes.Status404NotFound, Html, page.Render("This replica has no open collection with this name. Check the name that is passed to MapMosaikData."));
        }
        catch (MosaikException error)
        {
            return (StatusCodes.Status503ServiceUnavailable, Html, page.Render(error.Message));
        }
    }
}
