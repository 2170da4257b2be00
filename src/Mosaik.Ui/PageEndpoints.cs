using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Monitoring.Driver;
using Mosaik.Monitoring.Protocol.Showing;
using Mosaik.Networking;

namespace Mosaik.Ui;

/// <summary>Handles the dashboard's three endpoints: the page, its event stream and <c>state.json</c>.</summary>
/// <param name="key">The service key of the node.</param>
internal sealed class PageEndpoints(string? key)
{
    private static readonly TimeSpan FirstLook = TimeSpan.FromSeconds(5);

    private readonly PageGuard _guard = new();
    private readonly Page _page = new(typeof(PageEndpoints).Assembly);
    private int _open;

    public static async Task TellStateAsync(HttpContext context, SharedWatcher shared)
    {
        var picture = await shared.Use().SettleAsync(FirstLook, context.RequestAborted).ConfigureAwait(false);
        context.Response.ContentType = "application/json";
        await context.Response.WriteAsync(PictureJson.Of(picture), context.RequestAborted).ConfigureAwait(false);
    }

    /// <summary>Wraps a handler with the access check.</summary>
    public RequestDelegate Guarded(Func<HttpContext, SharedWatcher, Task> answer) => async context =>
    {
        (context.Response.Headers.CacheControl, context.Response.Headers.XContentTypeOptions) = ("no-store", "nosniff");
        if (await _guard.CheckAsync(context).ConfigureAwait(false) is { } refusal)
        {
            await RefuseAsync(context, StatusCodes.Status403Forbidden, refusal).ConfigureAwait(false);
            return;
        }

        try
        {
            await answer(context, context.RequestServices.GetRequiredKeyedService<Network>(key).Monitor.Shared).ConfigureAwait(false);
        }
        catch (NetworkClosedException)
        {
            if (!context.Response.HasStarted)
                await RefuseAsync(context, StatusCodes.Status503ServiceUnavailable, "The node has stopped.").ConfigureAwait(false);
        }
    };

    public async Task ShowAsync(HttpContext context, SharedWatcher shared)
    {
        shared.Use(); // start monitoring now, so that data is ready when the page requests it
        context.Response.ContentType = "text/html; charset=utf-8";
        (context.Response.Headers.ContentSecurityPolicy, context.Response.Headers["Referrer-Policy"]) = (_page.Policy, "no-referrer");
        await context.Response.Body.WriteAsync(_page.Bytes, context.RequestAborted).ConfigureAwait(false);
    }

    /// <summary>Sends one event per update until the browser disconnects or the host begins to stop.</summary>
    public async Task FollowAsync(HttpContext context, SharedWatcher shared)
    {
        var stopping = context.RequestServices.GetService<IHostApplicationLifetime>()?.ApplicationStopping ?? default;
        using var end = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted, stopping);
        try
        {
            if (Interlocked.Increment(ref _open) > Page.MaxOpen)
            {
                await RefuseAsync(context, StatusCodes.Status503ServiceUnavailable, "Too many dashboards are open. Close one and try again.").ConfigureAwait(false);
                return;
            }

            var watcher = shared.Use();
            var feed = new PageFeed(watcher.History);
            (context.Response.ContentType, context.Response.Headers["X-Accel-Buffering"]) = ("text/event-stream", "no"); // disables nginx buffering
            context.Features.Get<IHttpResponseBodyFeature>()?.DisableBuffering();
            for (var picture = watcher.Picture; ; picture = await shared.Use().NextAsync(end.Token).ConfigureAwait(false))
            {
                await context.Response.Body.WriteAsync(Page.EventOf(feed.Next(picture)), end.Token).ConfigureAwait(false);
                await context.Response.Body.FlushAsync(end.Token).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException) when (end.IsCancellationRequested)
        {
            // The browser has disconnected, or the host is stopping.
        }
        finally
        {
            Interlocked.Decrement(ref _open);
        }
    }

    private static Task RefuseAsync(HttpContext context, int status, string text)
    {
        (context.Response.StatusCode, context.Response.ContentType) = (status, "text/plain; charset=utf-8");
        return context.Response.WriteAsync(text + "\n", context.RequestAborted);
    }
}
