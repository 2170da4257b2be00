using System.Globalization;
using System.Net;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Mosaik.Monitoring.Driver;
using Mosaik.Primitives;

namespace Mosaik.Ui;

/// <summary>Reads the parameters of a request to the dashboard, and writes the response.</summary>
/// <param name="context">The request.</param>
/// <param name="nodeKey">The service key of the node.</param>
internal sealed class DashboardRequest(HttpContext context, string? nodeKey)
{
    private static readonly DashboardPage Page = new(typeof(DashboardRequest).Assembly);

    public HttpContext Context => context;

    public Network Node => context.RequestServices.GetRequiredKeyedService<Network>(nodeKey);

    public CancellationToken RequestAborted => context.RequestAborted;

    /// <summary>Wraps a handler, so that a refused request or a failure of the node becomes a message that the page can show.</summary>
    public static RequestDelegate CreateDelegate(string? nodeKey, Func<DashboardRequest, Task> handler) => async context =>
    {
        var request = new DashboardRequest(context, nodeKey);
        context.Response.Headers.CacheControl = "no-store";
        context.Response.Headers.XContentTypeOptions = "nosniff";
        try
        {
            await handler(request).ConfigureAwait(false);
        }
        catch (Exception error) when (error is BadHttpRequestException or MosaikException or ObjectDisposedException)
        {
            if (context.Response.HasStarted)
                return; // the event stream closes, and the page reports the lost connection
            context.Response.StatusCode = (error as BadHttpRequestException)?.StatusCode ?? StatusCodes.Status503ServiceUnavailable;
            await request.WriteAsync("text/plain; charset=utf-8", error.Message + "\n").ConfigureAwait(false);
        }
    };

    /// <summary>Returns a query parameter, or null if the parameter is missing or empty.</summary>
    public string? GetQueryText(string name, int maxLength = 1024) => context.Request.Query[name].FirstOrDefault() switch
    {
        null or "" => null,
        var text when text.Length <= maxLength => text,
        _ => throw new BadHttpRequestException(FormattableString.Invariant($"The parameter '{name}' must have at most {maxLength} characters.")),
    };

    public long? GetQueryNumber(string name) => GetQueryText(name) is not { } text ? null
        : long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number
        : throw new BadHttpRequestException($"The parameter '{name}' must be an integer of at least 0.");

    /// <summary>Writes the HTML page. An attribute tells the page's script which URLs serve data, and which section to open first.</summary>
    public Task WritePageAsync(string initialSection)
    {
        const string RoutesAttribute = "<body data-routes=\"";
        var routes = WebUtility.HtmlEncode(DashboardSource.ListPaths(context, nodeKey).Add("home", initialSection).ToString());
        context.Response.Headers.ContentSecurityPolicy = Page.ContentSecurityPolicy;
        context.Response.Headers["Referrer-Policy"] = "no-referrer";
        return WriteAsync("text/html; charset=utf-8", Page.Html.Replace(RoutesAttribute, RoutesAttribute + routes, StringComparison.Ordinal));
    }

    /// <summary>Writes JSON. The node's time is included, so that ages and TTLs do not depend on the browser's clock.</summary>
    public Task WriteAsync(JsonTree json) => WriteAsync("application/json", json.Add("now", Node.TimeProvider.GetUtcNow()).ToString());

    public Task WriteAsync(string contentType, string body)
    {
        context.Response.ContentType = contentType;
        return context.Response.WriteAsync(body, RequestAborted);
    }
}
