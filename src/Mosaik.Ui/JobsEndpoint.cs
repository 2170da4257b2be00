using System.Globalization;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Mosaik.Jobs.Driver;
using Mosaik.Jobs.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Ui;

/// <summary>Handles HTTP requests for the jobs page, which shows work queues and lets operators requeue or remove dead letters.</summary>
/// <param name="key">The service key of the node.</param>
internal sealed class JobsEndpoint(string? key)
{
    public async Task HandleAsync(HttpContext context)
    {
        var (request, response) = (context.Request, context.Response);
        (response.Headers.CacheControl, response.Headers.XContentTypeOptions) = ("no-store", "nosniff");

        // Use "same-origin" because, with "no-referrer", browsers send "Origin: null" with form posts, which IsSameOrigin would reject.
        (response.Headers.ContentSecurityPolicy, response.Headers["Referrer-Policy"]) = (DataPage.Policy, "same-origin");
        var queues = context.RequestServices.GetRequiredKeyedService<Network>(key).Jobs.Opened;
        var queue = queues.Find(open => open.Name == (request.Query["queue"].FirstOrDefault() ?? open.Name));
        (response.StatusCode, var body) =
            !DataEndpoint.IsAuthorized(context.GetEndpoint())
                ? (StatusCodes.Status403Forbidden, "The jobs page requires authorization. Add RequireAuthorization to MapMosaikJobs, without AllowAnonymous.")
            : queue is null ? (StatusCodes.Status404NotFound, "This replica has no such work queue. Register it with AddWorkQueue.")
            : HttpMethods.IsPost(request.Method) ? await OperateAsync(context, queue).ConfigureAwait(false)
            : (StatusCodes.Status200OK, new JobsPage(queue).Render(queues.Select(static open => open.Name)));
        response.ContentType = response.StatusCode == StatusCodes.Status200OK ? "text/html; charset=utf-8" : "text/plain; charset=utf-8";
        await response.WriteAsync(body + "\n", context.RequestAborted).ConfigureAwait(false);
    }

    /// <summary>Prevents cross-site request forgery. Browsers send <c>Sec-Fetch-Site</c> over HTTPS, and <c>Origin</c> with every POST.</summary>
    private static bool IsSameOrigin(HttpRequest request) => request.Headers["Sec-Fetch-Site"].FirstOrDefault() is { } site
        ? site == "same-origin"
        : Uri.TryCreate(request.Headers.Origin, UriKind.Absolute, out var origin) && string.Equals(origin.Authority, request.Host.Value, StringComparison.OrdinalIgnoreCase);

    private static async Task<(int Status, string Body)> OperateAsync(HttpContext context, JobDriver queue)
    {
        if (!IsSameOrigin(context.Request))
            return (StatusCodes.Status403Forbidden, "The request did not come from the jobs page. Use 'mosaik jobs' in scripts.");
        var query = context.Request.Query;
        var (action, group) = (query["action"].FirstOrDefault(), query["group"].FirstOrDefault() ?? "");
        if (action is not ("requeue" or "remove") || (group.Length > 0 && !JobText.Fits(group, JobLimits.NameLength))
            || !long.TryParse(query["job"], NumberStyles.None, CultureInfo.InvariantCulture, out var number))
            return (StatusCodes.Status400BadRequest, "The request must have an action (requeue or remove), a consumer group and a job number.");
        try
        {
            await queue.OperateAsync(new Operation(action == "requeue" ? Verb.Requeue : Verb.Remove, group, number, ""), context.RequestAborted).ConfigureAwait(false);
        }
        catch (Exception error) when (error is MosaikException or ObjectDisposedException)
        {
            return (StatusCodes.Status503ServiceUnavailable, error.Message);
        }

        context.Response.Headers.Location = JobsPage.AddressOf(queue.Name);
        return (StatusCodes.Status303SeeOther, "");
    }
}
