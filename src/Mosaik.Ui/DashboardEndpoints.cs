using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Monitoring.Driver;
using Mosaik.Monitoring.Protocol.Presentation;
using Mosaik.Networking;

namespace Mosaik.Ui;

/// <summary>Handles the dashboard's three endpoints: the page, its event stream and <c>state.json</c>.</summary>
/// <param name="key">The service key of the node.</param>
internal sealed class DashboardEndpoints(string? key)
{
    private static readonly TimeSpan SettleTimeout = TimeSpan.FromSeconds(5);

    private readonly DashboardGuard _guard = new();
    private readonly DashboardPage _page = new(typeof(DashboardEndpoints).Assembly);
    private int _openStreams;

    public static async Task WriteStateAsync(HttpContext context, SharedWatcher shared)
    {
        var overview = await shared.Use().SettleAsync(SettleTimeout, context.RequestAborted).ConfigureAwait(false);
        context.Response.ContentType = "application/json";
        await context.Response.WriteAsync(OverviewJson.Of(overview), context.RequestAborted).ConfigureAwait(false);
    }

    /// <summary>Wraps a handler with the access check.</summary>
    public RequestDelegate Guarded(Func<HttpContext, SharedWatcher, Task> handler) => async context =>
    {
        (context.Response.Headers.CacheControl, context.Response.Headers.XContentTypeOptions) = ("no-store", "nosniff");
        if (await _guard.CheckAsync(context).ConfigureAwait(false) is { } refusal)
        {
            await RefuseAsync(context, StatusCodes.Status403Forbidden, refusal).ConfigureAwait(false);
            return;
        }

        try
        {
            await handler(context, context.RequestServices.GetRequiredKeyedService<Network>(key).Monitor.Shared).ConfigureAwait(false);
        }
        catch (NetworkClosedException)
        {
            if (!context.Response.HasStarted)
                await RefuseAsync(context, StatusCodes.Status503ServiceUnavailable, "The node has stopped.").ConfigureAwait(false);
        }
    };

    public async Task WritePageAsync(HttpContext context, SharedWatcher shared)
    {
        shared.Use(); // start monitoring now, so that data is ready when the page requests it
        context.Response.ContentType = "text/html; charset=utf-8";
        (context.Response.Headers.ContentSecurityPolicy, context.Response.Headers["Referrer-Policy"]) = (_page.Policy, "no-referrer");
        await context.Response.Body.WriteAsync(_page.Bytes, context.RequestAborted).ConfigureAwait(false);
    }

    /// <summary>Sends one event per update until the browser disconnects or the host begins to stop.</summary>
    public async Task StreamEventsAsync(HttpContext context, SharedWatcher shared)
    {
        var stopping = context.RequestServices.GetService<IHostApplicationLifetime>()?.ApplicationStopping ?? default;
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted, stopping);
        try
        {
            if (Interlocked.Increment(ref _openStreams) > DashboardPage.MaxOpen)
            {
                await RefuseAsync(context, StatusCodes.Status503ServiceUnavailable, "Too many dashboards are open. Close one and try again.").ConfigureAwait(false);
                return;
            }

            var watcher = shared.Use();
            var feed = new DashboardFeed(watcher.History);
            (context.Response.ContentType, context.Response.Headers["X-Accel-Buffering"]) = ("text/event-stream", "no"); // disables nginx buffering
            context.Features.Get<IHttpResponseBodyFeature>()?.DisableBuffering();
            for (var overview = watcher.Overview; ; overview = await shared.Use().NextAsync(stop.Token).ConfigureAwait(false))
            {
                await context.Response.Body.WriteAsync(DashboardPage.EventOf(feed.Next(overview)), stop.Token).ConfigureAwait(false);
                await context.Response.Body.FlushAsync(stop.Token).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            // The browser has disconnected, or the host is stopping.
        }
        finally
        {
            Interlocked.Decrement(ref _openStreams);
        }
    }

    private static Task RefuseAsync(HttpContext context, int status, string text)
    {
        (context.Response.StatusCode, context.Response.ContentType) = (status, "text/plain; charset=utf-8");
        return context.Response.WriteAsync(text + "\n", context.RequestAborted);
    }
}
